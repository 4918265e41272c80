//! LDAP authentication and group lookup.
//!
//! Nothing is rotated here, so a directory is not a [`RotationTarget`](crate::RotationTarget). A node queries it during a login.
//!
//! Invariants:
//! - **An empty password never authenticates.** Servers treat it as an anonymous bind and report success.
//! - **No password is sent in cleartext**, except to a loopback address.
//! - A user name is always a single value in a filter or a distinguished name (DN), whatever characters it contains.

mod filter;
mod names;
mod session;
mod users;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use ldap3_proto::LdapFilter;
use ldap3_proto::proto::LdapDerefAliases;

use crate::dialer::Dialer;
use crate::{Login, TargetError, Tls, panics};
use filter::parse_filter;
use names::{common_name, format_sid};
use session::{Search, Server, Session};

/// Timeout for a whole login, including all its LDAP requests.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(20);
/// Default and upper bound for the connection and request timeouts.
const TIMEOUT_MAX: Duration = Duration::from_secs(10);
/// Connection timeout for the first pass over several servers.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of groups per user.
const GROUPS_MAX: usize = 1_000;
/// Template variables in filters, such as `{{.Username}}`.
const USERNAME: &str = "Username";
const USER_DN: &str = "UserDN";
const USER_ATTR: &str = "UserAttr";

/// Connection and search settings for an LDAP directory.
pub struct Directory {
    /// Comma-separated server URLs, such as `ldaps://dc1.example.org`. The first that responds is used.
    pub url: String,
    /// Whether to use StartTLS with `ldap://`. It is always used for a host that is not loopback.
    pub starttls: bool,
    /// The only trusted CA certificates, as PEM. `None` uses the system's roots.
    pub ca_pem: Option<String>,
    /// Whether a server that offers only TLS 1.2 is refused.
    pub requires_tls13: bool,
    /// The account that searches for users and groups (`binddn`, `bindpass`). It is unused if either is empty.
    pub bind_login: Login,
    /// Whether to search for the user anonymously if there is no bind account. Otherwise the bind name is derived from the user
    /// name.
    pub discover_dn: bool,
    /// The base DN for user searches.
    pub user_dn: String,
    /// The attribute that contains the user name.
    pub user_attr: String,
    /// The user search filter, with `{{.UserAttr}}` and `{{.Username}}`.
    pub user_filter: String,
    /// The domain of user principal names (UPNs) such as `ana@example.org`, or empty.
    pub upn_domain: String,
    /// The base DN for group searches. Empty disables them.
    pub group_dn: String,
    /// The group search filter, with `{{.UserDN}}` and `{{.Username}}`. Empty disables the search.
    pub group_filter: String,
    /// The attribute of a search result that contains the group name.
    pub group_attr: String,
    /// Whether to search for groups anonymously.
    pub anonymous_group_search: bool,
    /// Whether to use Active Directory's `tokenGroups`, which includes nested groups.
    pub use_token_groups: bool,
    /// When to dereference aliases: `never`, `finding`, `searching` or `always`.
    pub deref_aliases: String,
    /// The page size for group searches; 0 disables paging.
    pub page_size: u32,
    /// The connection timeout and the request timeout.
    pub timeouts: [Duration; 2],
}

/// Why a directory could not check a login. The message contains no password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LdapError {
    /// The server rejected Holdfast's own login, and not a user's.
    #[error("the LDAP server {url} rejected the bind as {user}: correct binddn and bindpass")]
    BindRejected {
        /// The directory's server URLs.
        url: String,
        /// The configured `binddn`.
        user: String,
    },
    /// The server answered that it cannot check a password now.
    #[error("{server} is busy ({diagnostic}): check the load of the LDAP server")]
    Busy {
        /// The server's address.
        server: String,
        /// The server's own message.
        diagnostic: String,
    },
    /// The server is unreachable, or refused a request.
    #[error(transparent)]
    Other(#[from] TargetError),
}

/// An authenticated LDAP user.
#[derive(Debug, PartialEq, Eq)]
pub struct LdapUser {
    /// The unique, canonical login name, regardless of the spelling that the user entered.
    pub name: String,
    /// The name in Vault's entity aliases.
    pub alias: String,
    /// The names of the user's groups.
    pub groups: Vec<String>,
    /// Further attributes of the user's entry.
    pub contact: Contact,
}

/// Attributes of a user's entry. Each is empty if the entry lacks it, or it may not be read.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Contact {
    /// `entryUUID`, or Active Directory's `objectGUID` in hexadecimal.
    pub entry_id: String,
    /// `displayName`, or else `cn`.
    pub full_name: String,
    /// `mail`.
    pub email: String,
}

/// The addresses and TLS settings of a directory's servers.
pub struct Servers(Vec<Server>);

/// Whether `text` is a valid filter whose only variable, if any, is `{{.Username}}`. Only the fuzz targets call it.
#[doc(hidden)]
#[must_use]
pub fn is_filter(text: &str) -> bool {
    parse_filter(text, &[("Username", "ana")]).is_ok()
}

/// Validates the server URLs, and the template variables in the filters.
///
/// # Errors
/// If one is invalid. The message contains no password.
pub fn check(directory: &Directory) -> Result<(), String> {
    parse_urls(&directory.url, directory.starttls, &Tls::Off).map_err(|error| error.to_string())?;
    let check_filter =
        |setting: &str, text: &str, known: &[&str]| filter::check(text, known).map_err(|why| format!("invalid {setting}: {why}"));
    check_filter("userfilter", &directory.user_filter, &[USER_ATTR, USERNAME])?;
    check_filter("groupfilter", &directory.group_filter, &[USER_DN, USERNAME])
}

/// Parses comma-separated LDAP URLs.
fn parse_urls(url: &str, starttls: bool, tls: &Tls) -> Result<Vec<Server>, TargetError> {
    let parse = |url: &str| {
        // URLs are stored and displayed, so credentials are rejected, and not quoted in the error.
        if url.contains('@') {
            return Err(TargetError::Refused(
                "an LDAP URL must not contain a user or password: use binddn and bindpass".to_owned(),
            ));
        }
        let invalid = || TargetError::Refused(format!("invalid LDAP URL {url:?}: write it like ldaps://dc1.example.org"));
        let (scheme, address) = url.split_once("://").ok_or_else(invalid)?;
        let address = address.trim_end_matches('/');
        match scheme {
            "ldaps" => Ok(Server { dialer: Dialer::new(address, 636, tls)?, starttls: false }),
            "ldap" => {
                let plain = Dialer::new(address, 389, &Tls::Off)?;
                let needs_tls = starttls || !is_loopback(&plain.host);
                Ok(Server { dialer: if needs_tls { Dialer::new(address, 389, tls)? } else { plain }, starttls: needs_tls })
            }
            _ => Err(invalid()),
        }
    };
    url.split(',').map(|url| parse(url.trim())).collect()
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

impl Directory {
    /// Prepares the server list. This may read the system's root certificates from disk.
    ///
    /// # Errors
    /// If a URL or a CA certificate is invalid.
    pub fn servers(&self) -> Result<Servers, TargetError> {
        let mut servers = parse_urls(&self.url, self.starttls, &Tls::Verified { ca_pem: self.ca_pem.clone() })?;
        if self.requires_tls13 {
            servers.iter_mut().try_for_each(|server| server.dialer.require_tls13())?;
        }
        Ok(Servers(servers))
    }

    /// Authenticates a user. Returns `None` if the name or the password is wrong, or the account is locked.
    ///
    /// # Errors
    /// If no server responds, or the directory rejects the configured binds or searches.
    pub async fn authenticate(&self, servers: &Servers, name: &str, password: &str) -> Result<Option<LdapUser>, LdapError> {
        if name.is_empty() || password.is_empty() {
            return Ok(None);
        }
        let unavailable = |why: String| Err(LdapError::Other(TargetError::Unavailable(why)));
        let timed_out = |_| {
            unavailable(format!(
                "the LDAP server {} did not complete the login within {} seconds",
                self.url,
                LOGIN_TIMEOUT.as_secs()
            ))
        };
        let panicked = |_| unavailable(format!("the driver for {} panicked; the node's log has the details", self.url));
        let login = async { panics::catch(self.log_in(&servers.0, name, password)).await.unwrap_or_else(panicked) };
        tokio::time::timeout(LOGIN_TIMEOUT, login).await.unwrap_or_else(timed_out)
    }

    async fn log_in(&self, servers: &[Server], name: &str, password: &str) -> Result<Option<LdapUser>, LdapError> {
        let mut session = self.open(servers).await?;
        let user = if self.has_bind_login() || self.discover_dn {
            // Unknown users cause the same number of requests as wrong passwords, so that timing does not reveal which users
            // exist.
            let Some(dn) = self.find_dn(&mut session, name).await? else {
                let _ = session.try_bind(&self.bind_name(name), password).await;
                return Ok(None);
            };
            if !session.try_bind(&dn, password).await? {
                return Ok(None);
            }
            self.bind_for_search(&mut session).await?;
            let user = self.resolve_user(&mut session, dn, name).await?;
            // Without a bind account, rebind as the user for the group search.
            if !self.has_bind_login() && !session.try_bind(&user.dn, password).await? {
                return Ok(None);
            }
            user
        } else {
            if !session.try_bind(&self.bind_name(name), password).await? {
                return Ok(None);
            }
            let Some(user) = self.resolve_bound_user(&mut session, name).await? else { return Ok(None) };
            user
        };
        let groups = if self.anonymous_group_search {
            self.find_groups(&mut self.open(servers).await?, &user.dn, &user.member_name).await?
        } else {
            self.find_groups(&mut session, &user.dn, &user.member_name).await?
        };
        let contact = self.read_contact(&mut session, &user.dn).await;
        Ok(Some(LdapUser { name: user.name, alias: user.alias, groups: groups.into_iter().collect(), contact }))
    }

    /// Reads the contact attributes. Errors are ignored, because the user is already authenticated.
    async fn read_contact(&self, session: &mut Session, entry: &str) -> Contact {
        let found = session.search(self.base_search(entry, "displayName cn mail entryUUID objectGUID")).await.unwrap_or_default();
        let Some(entry) = found.first() else { return Contact::default() };
        let first = |attribute| session::values(entry, attribute).into_iter().next();
        let guid = entry
            .attributes
            .iter()
            .filter(|attr| attr.atype.eq_ignore_ascii_case("objectGUID"))
            .find_map(|attr| attr.vals.first());
        Contact {
            entry_id: first("entryUUID").or_else(|| guid.map(|bytes| storage_crypto::hex::encode(bytes))).unwrap_or_default(),
            full_name: first("displayName").or_else(|| first("cn")).unwrap_or_default(),
            email: first("mail").unwrap_or_default(),
        }
    }

    /// Connects to the first server that responds. Several servers are first tried with a short timeout, then with the full one.
    async fn open(&self, servers: &[Server]) -> Result<Session, TargetError> {
        let [connect_timeout, request_timeout] =
            self.timeouts.map(|wanted| if wanted.is_zero() { TIMEOUT_MAX } else { wanted.min(TIMEOUT_MAX) });
        let mut last_error = TargetError::Refused("no LDAP server is configured".to_owned());
        let pass = |limit: Duration| servers.iter().map(move |server| (server, limit));
        let attempts: Vec<_> = if servers.len() > 1 {
            pass(connect_timeout.min(FAILOVER_TIMEOUT)).chain(pass(connect_timeout)).collect()
        } else {
            pass(connect_timeout).collect()
        };
        for (server, connect_timeout) in attempts {
            match tokio::time::timeout(connect_timeout, Session::open(server, request_timeout)).await {
                Ok(Ok(session)) => return Ok(session),
                Ok(Err(error)) => last_error = error,
                Err(_) => last_error = server.dialer.unavailable(&"the connection timed out"),
            }
        }
        Err(last_error)
    }

    fn has_bind_login(&self) -> bool {
        !self.bind_login.user.is_empty() && !self.bind_login.password.expose().is_empty()
    }

    async fn bind_for_search(&self, session: &mut Session) -> Result<(), LdapError> {
        if !self.has_bind_login() {
            return session.bind_anonymously().await.map_err(LdapError::Other);
        }
        let user = &self.bind_login.user;
        let password = String::from_utf8_lossy(self.bind_login.password.expose());
        if session.try_bind(user, &password).await? {
            return Ok(());
        }
        Err(LdapError::BindRejected { url: self.url.clone(), user: user.clone() })
    }

    async fn find_groups(&self, session: &mut Session, dn: &str, name: &str) -> Result<BTreeSet<String>, TargetError> {
        let attribute = self.group_attr.as_str();
        let found = if self.use_token_groups {
            self.token_groups(session, dn).await?
        } else if self.group_dn.is_empty() || self.group_filter.is_empty() {
            Vec::new()
        } else {
            // Some membership attributes are case-sensitive, unlike those used to find users.
            let names = [name.to_owned(), name.to_lowercase()];
            let filters = names.iter().map(|name| self.filter(&self.group_filter, &[(USER_DN, dn), (USERNAME, name.as_str())]));
            let filters = filters.collect::<Result<BTreeSet<_>, _>>()?;
            let filter = LdapFilter::Or(filters.into_iter().collect());
            session.search(Search { page_size: self.page_size, ..self.subtree(&self.group_dn, filter, attribute, 0) }).await?
        };
        let names = found.iter().flat_map(|group| {
            let values = session::values(group, attribute);
            // Without the attribute, the entry's DN names the group.
            if values.is_empty() { vec![group.dn.clone()] } else { values }
        });
        let names: BTreeSet<String> = names.map(|name| common_name(&name)).collect();
        if names.len() > GROUPS_MAX {
            return Err(TargetError::Refused(format!("the user is in more than {GROUPS_MAX} LDAP groups: narrow groupfilter")));
        }
        Ok(names)
    }

    /// Resolves the user's `tokenGroups` in Active Directory.
    async fn token_groups(
        &self,
        session: &mut Session,
        entry: &str,
    ) -> Result<Vec<ldap3_proto::LdapSearchResultEntry>, TargetError> {
        let entries = session.search(self.base_search(entry, "tokenGroups")).await?;
        let sids = entries.iter().flat_map(|entry| &entry.attributes).flat_map(|attribute| &attribute.vals);
        let sids: Vec<String> = sids.take(GROUPS_MAX + 1).filter_map(|id| format_sid(id)).collect();
        // Every user has at least one group. Continuing without groups would bypass their deny rules.
        if sids.is_empty() {
            return Err(TargetError::Refused(format!(
                "the LDAP server {} did not return the user's groups: allow the bind user to read tokenGroups",
                self.url
            )));
        }
        let mut groups = Vec::new();
        for id in sids {
            groups.extend(session.search(self.base_search(&format!("<SID={id}>"), session::NO_ATTRS)).await?);
        }
        Ok(groups)
    }

    fn filter(&self, text: &str, variables: &[(&str, &str)]) -> Result<LdapFilter, TargetError> {
        parse_filter(text, variables).map_err(|why| TargetError::Refused(format!("invalid LDAP filter {text:?}: {why}")))
    }

    /// Builds a subtree search for `attribute`. A `size_limit` of 0 means no limit.
    fn subtree<'a>(&self, base: &'a str, filter: LdapFilter, attribute: &'a str, size_limit: i32) -> Search<'a> {
        let aliases = match self.deref_aliases.as_str() {
            "finding" => LdapDerefAliases::FindingBaseObj,
            "searching" => LdapDerefAliases::InSearching,
            "always" => LdapDerefAliases::Always,
            _ => LdapDerefAliases::Never,
        };
        Search { base, is_base_only: false, filter, attribute, size_limit, aliases, page_size: 0 }
    }

    /// Builds a base-scope search, which reads `attribute` from one entry.
    fn base_search<'a>(&self, dn: &'a str, attribute: &'a str) -> Search<'a> {
        let any = LdapFilter::Present("objectClass".to_owned());
        Search { is_base_only: true, ..self.subtree(dn, any, attribute, 0) }
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// A directory whose people are found by their `uid`.
    pub(super) fn directory(url: String) -> Directory {
        Directory {
            url,
            starttls: false,
            ca_pem: None,
            requires_tls13: false,
            bind_login: Login { user: String::new(), password: String::new().into() },
            discover_dn: true,
            user_dn: "ou=people".into(),
            user_attr: "uid".into(),
            user_filter: "({{.UserAttr}}={{.Username}})".into(),
            upn_domain: String::new(),
            group_dn: String::new(),
            group_filter: String::new(),
            group_attr: "cn".into(),
            anonymous_group_search: false,
            use_token_groups: false,
            deref_aliases: String::new(),
            page_size: 0,
            timeouts: [Duration::ZERO; 2],
        }
    }

    #[tokio::test]
    async fn a_server_that_is_away_keeps_nobody_from_the_next_one() {
        // Both take connections and say nothing. Only the first one has to, for TLS.
        let [first, second] = [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
        let url = format!("ldaps://{},ldap://{}", first.local_addr().unwrap(), second.local_addr().unwrap());
        let authority = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap().cert.pem();
        let directory = Directory { ca_pem: Some(authority), ..directory(url) };
        let ways = directory.servers().unwrap();
        let opened = tokio::time::timeout(TIMEOUT_MAX / 2, directory.open(&ways.0)).await;
        assert!(opened.is_ok_and(|session| session.is_ok()));
    }

    #[tokio::test]
    async fn a_server_without_tls_13_is_refused_where_that_is_required() {
        let certified = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = rustls::pki_types::PrivateKeyDer::Pkcs8(certified.signing_key.serialize_der().into());
        let config = rustls::ServerConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into());
        let config = config.with_protocol_versions(&[&rustls::version::TLS12]).unwrap().with_no_client_auth();
        let config = config.with_single_cert(vec![certified.cert.der().clone()], key).unwrap();
        let acceptor = tokio_rustls::TlsAcceptor::from(std::sync::Arc::new(config));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("ldaps://{}", listener.local_addr().unwrap());
        for requires_tls13 in [false, true] {
            let directory = Directory { ca_pem: Some(certified.cert.pem()), requires_tls13, ..directory(url.clone()) };
            let ways = directory.servers().unwrap();
            let accept = async { acceptor.accept(listener.accept().await.unwrap().0).await };
            let (opened, _) = tokio::join!(directory.open(&ways.0), accept);
            assert_eq!(opened.is_err(), requires_tls13);
        }
    }

    #[test]
    fn a_password_goes_to_another_machine_under_tls_alone() {
        let begins =
            |url: &str| parse_urls(url, false, &Tls::Off).map(|ways| ways.iter().map(|way| way.starttls).collect::<Vec<_>>());
        assert_eq!(begins("ldap://dc1.example.org, ldaps://dc2.example.org:6360").unwrap(), [true, false]);
        assert_eq!(begins("ldap://localhost:3890,ldap://[::1]/,ldap://127.0.0.1").unwrap(), [false; 3]);
        for wrong in ["", "dc1.example.org", "https://dc1.example.org", "ldap://ana:hunter2@dc1.example.org", "ldap://a/dc=b"] {
            assert!(begins(wrong).is_err(), "{wrong}");
        }
    }
}
