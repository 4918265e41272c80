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

use crate::dialer::Wire;
use crate::{Fault, Login, Tls, panics};
use filter::filled;
use names::{common_name, security_id};
use session::{Search, Session, Way};

const BIND_ADVICE: &str = "correct binddn and bindpass";

/// How long it may take to let somebody in, with all that is asked for that.
const LIMIT: Duration = Duration::from_secs(20);
/// How long a server may take to answer one question, or to be reached, whatever the settings say.
const ANSWER: Duration = Duration::from_secs(10);
/// How long a server may take to be reached at first, where others can be asked instead.
const DETOUR: Duration = Duration::from_secs(1);
/// Most groups that somebody is in.
const GROUPS_MAX: usize = 1_000;
/// Names that filters can have in place of somebody's: `{{.Username}}`.
const NAME: &str = "Username";
const ENTRY: &str = "UserDN";
const ATTRIBUTE: &str = "UserAttr";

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
    pub finder: Login,
    /// Whether people are looked for even where nobody in particular does it. Otherwise their entry follows from their name.
    pub is_searched: bool,
    /// Below which entry people are.
    pub people: String,
    /// The attribute that has their name.
    pub attribute: String,
    /// What finds somebody, with `{{.UserAttr}}` and `{{.Username}}`.
    pub people_filter: String,
    /// The domain behind their names, where they log in so: `ana@example.org`.
    pub domain: String,
    /// Below which entry groups are. Empty: nobody looks for groups.
    pub groups: String,
    /// What finds the groups of somebody, with `{{.UserDN}}` and `{{.Username}}`. Empty: nobody looks for groups.
    pub groups_filter: String,
    /// The attribute of what is found that has the name of the group.
    pub groups_attribute: String,
    /// Whether nobody in particular looks for groups.
    pub are_groups_open: bool,
    /// Whether Active Directory says the groups, also those by other groups.
    pub has_token_groups: bool,
    /// `never`, `finding`, `searching` or `always`: when entries lead to others.
    pub follows_aliases: String,
    /// How many entries come at once; 0: all.
    pub page: u32,
    /// How long a server may take to be reached, and to answer one question.
    pub patience: [Duration; 2],
}

/// Somebody whom a directory knows, and whose password he has.
#[derive(Debug, PartialEq, Eq)]
pub struct Person {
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
pub struct Ways(Vec<Way>);

/// Whether a text is a filter in which `{{.Username}}` is known. Only the fuzz targets call it.
#[doc(hidden)]
#[must_use]
pub fn is_filter(text: &str) -> bool {
    filled(text, &[("Username", "ana")]).is_ok()
}

/// Refuses settings by which nobody could be asked: addresses, and names in filters that stand for nothing.
///
/// # Errors
/// What is wrong, without any password.
pub fn check(directory: &Directory) -> Result<(), String> {
    ways(&directory.url, directory.starttls, &Tls::Off).map_err(|fault| fault.to_string())?;
    let has_names =
        |setting: &str, text: &str, known: &[&str]| filter::check(text, known).map_err(|why| format!("invalid {setting}: {why}"));
    has_names("userfilter", &directory.people_filter, &[ATTRIBUTE, NAME])?;
    has_names("groupfilter", &directory.groups_filter, &[ENTRY, NAME])
}

/// The ways to these addresses.
fn ways(url: &str, starttls: bool, tls: &Tls) -> Result<Vec<Way>, Fault> {
    let way = |url: &str| {
        // It is kept and shown, so it is not even quoted.
        if url.contains('@') {
            return Err(Fault::Refused("an LDAP URL must not contain a user or password: use binddn and bindpass".to_owned()));
        }
        let wrong = || Fault::Refused(format!("invalid LDAP URL {url:?}: write it like ldaps://dc1.example.org"));
        let (scheme, address) = url.split_once("://").ok_or_else(wrong)?;
        let address = address.trim_end_matches('/');
        match scheme {
            "ldaps" => Ok(Way { wire: Wire::new(address, 636, tls)?, begins_tls: false }),
            "ldap" => {
                let plain = Wire::new(address, 389, &Tls::Off)?;
                let begins_tls = starttls || !is_here(&plain.host);
                Ok(Way { wire: if begins_tls { Wire::new(address, 389, tls)? } else { plain }, begins_tls })
            }
            _ => Err(wrong()),
        }
    };
    url.split(',').map(|url| way(url.trim())).collect()
}

fn is_here(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

impl Directory {
    /// The ways to its servers. This may read the authorities of the machine from the disk.
    ///
    /// # Errors
    /// When an address or an authority cannot be used.
    pub fn ways(&self) -> Result<Ways, Fault> {
        let mut ways = ways(&self.url, self.starttls, &Tls::Verified { ca_pem: self.ca_pem.clone() })?;
        if self.requires_tls13 {
            ways.iter_mut().try_for_each(|way| way.wire.require_tls13())?;
        }
        Ok(Ways(ways))
    }

    /// Whom the directory knows by this name and password: `None` where the name or the password is wrong, or he is shut out there.
    ///
    /// # Errors
    /// When no server answers, or the directory cannot be asked so.
    pub async fn ask(&self, ways: &Ways, name: &str, password: &str) -> Result<Option<Person>, Fault> {
        if name.is_empty() || password.is_empty() {
            return Ok(None);
        }
        let late = |_| {
            Err(Fault::Away(format!(
                "the LDAP server {} did not complete the login within {} seconds",
                self.url,
                LIMIT.as_secs()
            )))
        };
        let panicked = |_| Err(Fault::Away(format!("the driver for {} panicked; the node's log has the details", self.url)));
        let found = async { panics::catch(self.find(&ways.0, name, password)).await.unwrap_or_else(panicked) };
        tokio::time::timeout(LIMIT, found).await.unwrap_or_else(late)
    }

    async fn find(&self, ways: &[Way], name: &str, password: &str) -> Result<Option<Person>, Fault> {
        let mut session = self.open(ways).await?;
        let found = if self.has_finder() || self.is_searched {
            // It is as many questions for each name, known or not, until a password is right: otherwise the time would tell which names are.
            let Some(entry) = self.found(&mut session, name).await? else {
                let _ = session.lets_in(&self.bound_as(name), password).await;
                return Ok(None);
            };
            if !session.lets_in(&entry, password).await? {
                return Ok(None);
            }
            self.become_finder(&mut session).await?;
            let found = self.named(&mut session, entry, name).await?;
            // Where nobody in particular looks for people, everybody looks for his groups himself.
            if !self.has_finder() && !session.lets_in(&found.entry, password).await? {
                return Ok(None);
            }
            found
        } else {
            if !session.lets_in(&self.bound_as(name), password).await? {
                return Ok(None);
            }
            let Some(found) = self.himself(&mut session, name).await? else { return Ok(None) };
            found
        };
        let groups = if self.are_groups_open {
            self.groups_of(&mut self.open(ways).await?, &found.entry, &found.listed).await?
        } else {
            self.groups_of(&mut session, &found.entry, &found.listed).await?
        };
        let contact = self.contact_of(&mut session, &found.entry).await;
        Ok(Some(Person { name: found.name, alias: found.alias, groups: groups.into_iter().collect(), contact }))
    }

    /// A failure does not refuse the login, which has been checked by now.
    async fn contact_of(&self, session: &mut Session, entry: &str) -> Contact {
        let found = session.search(self.itself(entry, "displayName cn mail entryUUID objectGUID")).await.unwrap_or_default();
        let Some(entry) = found.first() else { return Contact::default() };
        let first = |attribute| session::values(entry, attribute).into_iter().next();
        let guid =
            entry.attributes.iter().filter(|own| own.atype.eq_ignore_ascii_case("objectGUID")).find_map(|own| own.vals.first());
        Contact {
            entry_id: first("entryUUID").or_else(|| guid.map(|bytes| storage_crypto::hex::encode(bytes))).unwrap_or_default(),
            full_name: first("displayName").or_else(|| first("cn")).unwrap_or_default(),
            email: first("mail").unwrap_or_default(),
        }
    }

    /// A session with the first server that answers: one that answers soon, or else any.
    async fn open(&self, ways: &[Way]) -> Result<Session, Fault> {
        let [reaching, answering] = self.patience.map(|wanted| if wanted.is_zero() { ANSWER } else { wanted.min(ANSWER) });
        let mut last = Fault::Refused("no LDAP server is configured".to_owned());
        let within = |limit: Duration| ways.iter().map(move |way| (way, limit));
        let tries: Vec<_> = if ways.len() > 1 {
            within(reaching.min(DETOUR)).chain(within(reaching)).collect()
        } else {
            within(reaching).collect()
        };
        for (way, reaching) in tries {
            match tokio::time::timeout(reaching, Session::open(way, answering)).await {
                Ok(Ok(session)) => return Ok(session),
                Ok(Err(fault)) => last = fault,
                Err(_) => last = way.wire.away(&"the connection timed out"),
            }
        }
        Err(last)
    }

    /// Whether the server rejected Holdfast's own login, and not a user's.
    #[must_use]
    pub fn rejected_own_login(fault: &Fault) -> bool {
        matches!(fault, Fault::Refused(why) if why.ends_with(BIND_ADVICE))
    }

    /// Whether the server answered that it cannot check a password now.
    #[must_use]
    pub fn is_busy(fault: &Fault) -> bool {
        matches!(fault, Fault::Away(why) if why.ends_with(session::BUSY_ADVICE))
    }

    /// Whether somebody in particular looks for people.
    fn has_finder(&self) -> bool {
        !self.finder.user.is_empty() && !self.finder.password.expose().is_empty()
    }

    async fn become_finder(&self, session: &mut Session) -> Result<(), Fault> {
        if !self.has_finder() {
            return session.become_nobody().await;
        }
        let (user, password) = (&self.finder.user, String::from_utf8_lossy(self.finder.password.expose()));
        if session.lets_in(user, &password).await? {
            return Ok(());
        }
        Err(Fault::Refused(format!("the LDAP server {} rejected the bind as {user}: {BIND_ADVICE}", self.url)))
    }

    async fn groups_of(&self, session: &mut Session, entry: &str, name: &str) -> Result<BTreeSet<String>, Fault> {
        let attribute = self.groups_attribute.as_str();
        let found = if self.has_token_groups {
            self.token_groups(session, entry).await?
        } else if self.groups.is_empty() || self.groups_filter.is_empty() {
            Vec::new()
        } else {
            // Case counts in some attributes by which groups list people, and not in those by which people are found.
            let names = [name.to_owned(), name.to_lowercase()];
            let filters = names.iter().map(|name| self.filter(&self.groups_filter, &[(ENTRY, entry), (NAME, name.as_str())]));
            let filters = filters.collect::<Result<BTreeSet<_>, _>>()?;
            let filter = LdapFilter::Or(filters.into_iter().collect());
            session.search(Search { page: self.page, ..self.search(&self.groups, filter, attribute, 0) }).await?
        };
        let names = found.iter().flat_map(|group| {
            let values = session::values(group, attribute);
            // What has no such attribute is the group itself.
            if values.is_empty() { vec![group.dn.clone()] } else { values }
        });
        let names: BTreeSet<String> = names.map(|name| common_name(&name)).collect();
        if names.len() > GROUPS_MAX {
            return Err(Fault::Refused(format!("the user is in more than {GROUPS_MAX} LDAP groups: narrow groupfilter")));
        }
        Ok(names)
    }

    /// The groups that Active Directory itself has found for somebody.
    async fn token_groups(&self, session: &mut Session, entry: &str) -> Result<Vec<ldap3_proto::LdapSearchResultEntry>, Fault> {
        let whole = session.search(self.itself(entry, "tokenGroups")).await?;
        let ids = whole.iter().flat_map(|entry| &entry.attributes).flat_map(|attribute| &attribute.vals);
        let ids: Vec<String> = ids.take(GROUPS_MAX + 1).filter_map(|id| security_id(id)).collect();
        // Everybody is in one at least. Somebody without his groups would lack what they deny.
        if ids.is_empty() {
            return Err(Fault::Refused(format!(
                "the LDAP server {} did not return the user's groups: allow the bind user to read tokenGroups",
                self.url
            )));
        }
        let mut groups = Vec::new();
        for id in ids {
            groups.extend(session.search(self.itself(&format!("<SID={id}>"), session::NOTHING)).await?);
        }
        Ok(groups)
    }

    fn filter(&self, text: &str, names: &[(&str, &str)]) -> Result<LdapFilter, Fault> {
        filled(text, names).map_err(|why| Fault::Refused(format!("invalid LDAP filter {text:?}: {why}")))
    }

    /// A search below an entry for this attribute. `most` is how many entries are wanted; 0: all.
    fn search<'a>(&self, base: &'a str, filter: LdapFilter, attribute: &'a str, most: i32) -> Search<'a> {
        let aliases = match self.follows_aliases.as_str() {
            "finding" => LdapDerefAliases::FindingBaseObj,
            "searching" => LdapDerefAliases::InSearching,
            "always" => LdapDerefAliases::Always,
            _ => LdapDerefAliases::Never,
        };
        Search { base, is_one: false, filter, attribute, most, aliases, page: 0 }
    }

    /// A search for this entry itself, for this attribute.
    fn itself<'a>(&self, entry: &'a str, attribute: &'a str) -> Search<'a> {
        let any = LdapFilter::Present("objectClass".to_owned());
        Search { is_one: true, ..self.search(entry, any, attribute, 0) }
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
            finder: Login { user: String::new(), password: String::new().into() },
            is_searched: true,
            people: "ou=people".into(),
            attribute: "uid".into(),
            people_filter: "({{.UserAttr}}={{.Username}})".into(),
            domain: String::new(),
            groups: String::new(),
            groups_filter: String::new(),
            groups_attribute: "cn".into(),
            are_groups_open: false,
            has_token_groups: false,
            follows_aliases: String::new(),
            page: 0,
            patience: [Duration::ZERO; 2],
        }
    }

    #[tokio::test]
    async fn a_server_that_is_away_keeps_nobody_from_the_next_one() {
        // Both take connections and say nothing. Only the first one has to, for TLS.
        let [first, second] = [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
        let url = format!("ldaps://{},ldap://{}", first.local_addr().unwrap(), second.local_addr().unwrap());
        let authority = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap().cert.pem();
        let directory = Directory { ca_pem: Some(authority), ..directory(url) };
        let ways = directory.ways().unwrap();
        let opened = tokio::time::timeout(ANSWER / 2, directory.open(&ways.0)).await;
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
            let ways = directory.ways().unwrap();
            let accept = async { acceptor.accept(listener.accept().await.unwrap().0).await };
            let (opened, _) = tokio::join!(directory.open(&ways.0), accept);
            assert_eq!(opened.is_err(), requires_tls13);
        }
    }

    #[test]
    fn a_password_goes_to_another_machine_under_tls_alone() {
        let begins =
            |url: &str| ways(url, false, &Tls::Off).map(|ways| ways.iter().map(|way| way.begins_tls).collect::<Vec<_>>());
        assert_eq!(begins("ldap://dc1.example.org, ldaps://dc2.example.org:6360").unwrap(), [true, false]);
        assert_eq!(begins("ldap://localhost:3890,ldap://[::1]/,ldap://127.0.0.1").unwrap(), [false; 3]);
        for wrong in ["", "dc1.example.org", "https://dc1.example.org", "ldap://ana:hunter2@dc1.example.org", "ldap://a/dc=b"] {
            assert!(begins(wrong).is_err(), "{wrong}");
        }
    }
}
