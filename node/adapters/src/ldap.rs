//! Directories (LDAP): whether a password is somebody's, and which groups he is in.
//!
//! Nothing rotates there, so a directory is no [`Outside`](crate::Outside). A node asks it while somebody waits to be let in.
//!
//! Invariants:
//! - **An empty password binds nobody.** Servers take it for no password at all, and say that all is well.
//! - **No password is sent in clear**, except to a server on this machine.
//! - What somebody calls himself is one value in a filter and in a distinguished name, whatever signs it has.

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

const BIND_ADVICE: &str = "correct binddn and bindpass";

/// How long it may take to let somebody in, with all that is asked for that.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a server may take to answer one question, or to be reached, whatever the settings say.
const TIMEOUT_MAX: Duration = Duration::from_secs(10);
/// How long a server may take to be reached at first, where others can be asked instead.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(1);
/// Most groups that somebody is in.
const GROUPS_MAX: usize = 1_000;
/// Names that filters can have in place of somebody's: `{{.Username}}`.
const USERNAME: &str = "Username";
const USER_DN: &str = "UserDN";
const USER_ATTR: &str = "UserAttr";

/// Where a directory is, and how people and groups are found in it.
pub struct Directory {
    /// Addresses of its servers, with commas between: `ldaps://dc1.example.org`. The first that answers is asked.
    pub url: String,
    /// Whether TLS begins on a connection to `ldap://`. For a server on another machine it does in any case.
    pub starttls: bool,
    /// Who may sign for the servers, as PEM, and nobody else. `None`: the authorities that this machine believes.
    pub ca_pem: Option<String>,
    /// Whether a server that offers only TLS 1.2 is refused.
    pub requires_tls13: bool,
    /// Who looks for people and groups. Without a password it is nobody in particular.
    pub bind_login: Login,
    /// Whether people are looked for even where nobody in particular does it. Otherwise their entry follows from their name.
    pub discover_dn: bool,
    /// Below which entry people are.
    pub user_dn: String,
    /// The attribute that has their name.
    pub user_attr: String,
    /// What finds somebody, with `{{.UserAttr}}` and `{{.Username}}`.
    pub user_filter: String,
    /// The domain behind their names, where they log in so: `ana@example.org`.
    pub upn_domain: String,
    /// Below which entry groups are. Empty: nobody looks for groups.
    pub group_dn: String,
    /// What finds the groups of somebody, with `{{.UserDN}}` and `{{.Username}}`. Empty: nobody looks for groups.
    pub group_filter: String,
    /// The attribute of what is found that has the name of the group.
    pub group_attr: String,
    /// Whether nobody in particular looks for groups.
    pub anonymous_group_search: bool,
    /// Whether Active Directory says the groups, also those by other groups.
    pub use_token_groups: bool,
    /// `never`, `finding`, `searching` or `always`: when entries lead to others.
    pub deref_aliases: String,
    /// How many entries come at once; 0: all.
    pub page_size: u32,
    /// How long a server may take to be reached, and to answer one question.
    pub timeouts: [Duration; 2],
}

/// Somebody whom a directory knows, and whose password he has.
#[derive(Debug, PartialEq, Eq)]
pub struct LdapUser {
    /// The name by which he logs in, which nobody else has, whichever of several he has written.
    pub name: String,
    /// The name by which aliases of Vault know him.
    pub alias: String,
    /// The names of his groups.
    pub groups: Vec<String>,
    /// What else the user's entry says.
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

/// The ways to the servers of a directory.
pub struct Servers(Vec<Server>);

/// Whether a text is a filter in which `{{.Username}}` is known. Only the fuzz targets call it.
#[doc(hidden)]
#[must_use]
pub fn is_filter(text: &str) -> bool {
    parse_filter(text, &[("Username", "ana")]).is_ok()
}

/// Refuses settings by which nobody could be asked: addresses, and names in filters that stand for nothing.
///
/// # Errors
/// What is wrong, without any password.
pub fn check(directory: &Directory) -> Result<(), String> {
    parse_urls(&directory.url, directory.starttls, &Tls::Off).map_err(|error| error.to_string())?;
    let check_filter =
        |setting: &str, text: &str, known: &[&str]| filter::check(text, known).map_err(|why| format!("invalid {setting}: {why}"));
    check_filter("userfilter", &directory.user_filter, &[USER_ATTR, USERNAME])?;
    check_filter("groupfilter", &directory.group_filter, &[USER_DN, USERNAME])
}

/// The ways to these addresses.
fn parse_urls(url: &str, starttls: bool, tls: &Tls) -> Result<Vec<Server>, TargetError> {
    let parse = |url: &str| {
        // It is kept and shown, so it is not even quoted.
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
    /// The ways to its servers. This may read the authorities of the machine from the disk.
    ///
    /// # Errors
    /// When an address or an authority cannot be used.
    pub fn servers(&self) -> Result<Servers, TargetError> {
        let mut servers = parse_urls(&self.url, self.starttls, &Tls::Verified { ca_pem: self.ca_pem.clone() })?;
        if self.requires_tls13 {
            servers.iter_mut().try_for_each(|server| server.dialer.require_tls13())?;
        }
        Ok(Servers(servers))
    }

    /// Whom the directory knows by this name and password: `None` where the name or the password is wrong, or he is shut out there.
    ///
    /// # Errors
    /// When no server answers, or the directory cannot be asked so.
    pub async fn authenticate(&self, servers: &Servers, name: &str, password: &str) -> Result<Option<LdapUser>, TargetError> {
        if name.is_empty() || password.is_empty() {
            return Ok(None);
        }
        let timed_out = |_| {
            Err(TargetError::Unavailable(format!(
                "the LDAP server {} did not complete the login within {} seconds",
                self.url,
                LOGIN_TIMEOUT.as_secs()
            )))
        };
        let panicked =
            |_| Err(TargetError::Unavailable(format!("the driver for {} panicked; the node's log has the details", self.url)));
        let login = async { panics::catch(self.log_in(&servers.0, name, password)).await.unwrap_or_else(panicked) };
        tokio::time::timeout(LOGIN_TIMEOUT, login).await.unwrap_or_else(timed_out)
    }

    async fn log_in(&self, servers: &[Server], name: &str, password: &str) -> Result<Option<LdapUser>, TargetError> {
        let mut session = self.open(servers).await?;
        let user = if self.has_bind_login() || self.discover_dn {
            // It is as many questions for each name, known or not, until a password is right: otherwise the time would tell which names are.
            let Some(dn) = self.find_dn(&mut session, name).await? else {
                let _ = session.try_bind(&self.bind_name(name), password).await;
                return Ok(None);
            };
            if !session.try_bind(&dn, password).await? {
                return Ok(None);
            }
            self.bind_for_search(&mut session).await?;
            let user = self.resolve_user(&mut session, dn, name).await?;
            // Where nobody in particular looks for people, everybody looks for his groups himself.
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

    /// A failure does not refuse the login, which has been checked by now.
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

    /// A session with the first server that answers: one that answers soon, or else any.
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

    /// Whether the server rejected Holdfast's own login, and not a user's.
    #[must_use]
    pub fn rejected_own_login(error: &TargetError) -> bool {
        matches!(error, TargetError::Refused(why) if why.ends_with(BIND_ADVICE))
    }

    /// Whether the server answered that it cannot check a password now.
    #[must_use]
    pub fn is_busy(error: &TargetError) -> bool {
        matches!(error, TargetError::Unavailable(why) if why.ends_with(session::BUSY_ADVICE))
    }

    /// Whether somebody in particular looks for people.
    fn has_bind_login(&self) -> bool {
        !self.bind_login.user.is_empty() && !self.bind_login.password.expose().is_empty()
    }

    async fn bind_for_search(&self, session: &mut Session) -> Result<(), TargetError> {
        if !self.has_bind_login() {
            return session.bind_anonymously().await;
        }
        let (user, password) = (&self.bind_login.user, String::from_utf8_lossy(self.bind_login.password.expose()));
        if session.try_bind(user, &password).await? {
            return Ok(());
        }
        Err(TargetError::Refused(format!("the LDAP server {} rejected the bind as {user}: {BIND_ADVICE}", self.url)))
    }

    async fn find_groups(&self, session: &mut Session, dn: &str, name: &str) -> Result<BTreeSet<String>, TargetError> {
        let attribute = self.group_attr.as_str();
        let found = if self.use_token_groups {
            self.token_groups(session, dn).await?
        } else if self.group_dn.is_empty() || self.group_filter.is_empty() {
            Vec::new()
        } else {
            // Case counts in some attributes by which groups list people, and not in those by which people are found.
            let names = [name.to_owned(), name.to_lowercase()];
            let filters = names.iter().map(|name| self.filter(&self.group_filter, &[(USER_DN, dn), (USERNAME, name.as_str())]));
            let filters = filters.collect::<Result<BTreeSet<_>, _>>()?;
            let filter = LdapFilter::Or(filters.into_iter().collect());
            session.search(Search { page_size: self.page_size, ..self.subtree(&self.group_dn, filter, attribute, 0) }).await?
        };
        let names = found.iter().flat_map(|group| {
            let values = session::values(group, attribute);
            // What has no such attribute is the group itself.
            if values.is_empty() { vec![group.dn.clone()] } else { values }
        });
        let names: BTreeSet<String> = names.map(|name| common_name(&name)).collect();
        if names.len() > GROUPS_MAX {
            return Err(TargetError::Refused(format!("the user is in more than {GROUPS_MAX} LDAP groups: narrow groupfilter")));
        }
        Ok(names)
    }

    /// The groups that Active Directory itself has found for somebody.
    async fn token_groups(
        &self,
        session: &mut Session,
        entry: &str,
    ) -> Result<Vec<ldap3_proto::LdapSearchResultEntry>, TargetError> {
        let entries = session.search(self.base_search(entry, "tokenGroups")).await?;
        let sids = entries.iter().flat_map(|entry| &entry.attributes).flat_map(|attribute| &attribute.vals);
        let sids: Vec<String> = sids.take(GROUPS_MAX + 1).filter_map(|id| format_sid(id)).collect();
        // Everybody is in one at least. Somebody without his groups would lack what they deny.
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

    /// A search below an entry for this attribute. `most` is how many entries are wanted; 0: all.
    fn subtree<'a>(&self, base: &'a str, filter: LdapFilter, attribute: &'a str, size_limit: i32) -> Search<'a> {
        let aliases = match self.deref_aliases.as_str() {
            "finding" => LdapDerefAliases::FindingBaseObj,
            "searching" => LdapDerefAliases::InSearching,
            "always" => LdapDerefAliases::Always,
            _ => LdapDerefAliases::Never,
        };
        Search { base, is_base_only: false, filter, attribute, size_limit, aliases, page_size: 0 }
    }

    /// A search for this entry itself, for this attribute.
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
        let (acceptor, listener) =
            (tokio_rustls::TlsAcceptor::from(std::sync::Arc::new(config)), TcpListener::bind("127.0.0.1:0").await.unwrap());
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
