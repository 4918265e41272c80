//! Finds a user's LDAP entry and canonical name.
//!
//! Invariants:
//! - **One user has one name.** Directories ignore case and some invisible characters, and a filter may match several attributes.
//!   A second name would be a separate principal, which bypasses deny rules and a disabled account.
//! - **Two users never share a name**, even if the configured attribute, such as the common name, is not unique.
//!
//! The canonical name is the login name. Rules for `ana` apply to the user who logs in as `ana`, not to one with that value in
//! another attribute.

use ldap3_proto::LdapFilter;

use super::names::{escape, rdn_value};
use super::session::{self, Session};
use super::{Directory, LdapError, USER_ATTR, USERNAME};
use crate::TargetError;

/// Active Directory's attribute for `name@domain`.
const PRINCIPAL: &str = "userPrincipalName";
/// A user name that does not occur literally in a filter.
const PLACEHOLDER: &str = "\0";

/// A user's entry and names.
pub(super) struct UserEntry {
    /// The distinguished name.
    pub(super) dn: String,
    /// The canonical name in Holdfast.
    pub(super) name: String,
    /// The name in Vault's entity aliases.
    pub(super) alias: String,
    /// The value of `{{.Username}}` in the group filter.
    pub(super) member_name: String,
}

impl Directory {
    /// Searches for the user's DN. Returns `None` unless exactly one entry matches.
    pub(super) async fn find_dn(&self, session: &mut Session, name: &str) -> Result<Option<String>, LdapError> {
        self.bind_for_search(session).await?;
        let mut entries = session.search(self.subtree(&self.user_dn, self.filter_for(name)?, session::NO_ATTRS, 2)).await?;
        // Servers accept a bind with an empty DN as anonymous, whatever the password.
        Ok(entries.pop().map(|entry| entry.dn).filter(|entry| entries.is_empty() && !entry.is_empty()))
    }

    /// Resolves the canonical name of the user found by `input`: a unique value of a login attribute, or else the DN.
    pub(super) async fn resolve_user(&self, session: &mut Session, dn: String, input: &str) -> Result<UserEntry, TargetError> {
        let mut attributes = attributes_with(&self.filter_for(PLACEHOLDER)?, &self.with_domain(PLACEHOLDER));
        // Prefer `userattr` if the filter matches on it. It is the only candidate if `userfilter` has no equality match on the
        // name.
        attributes.sort_by_key(|attribute| !attribute.eq_ignore_ascii_case(&self.user_attr));
        attributes.push(self.user_attr.clone());
        for attribute in attributes {
            if let Some(name) = self.unique_value(session, &dn, &attribute).await? {
                return Ok(UserEntry { dn, member_name: name.clone(), alias: name.clone(), name });
            }
        }
        Ok(UserEntry { name: dn.clone(), alias: dn.clone(), member_name: input.to_owned(), dn })
    }

    /// Returns the entry's value for `attribute`, if it identifies no other user.
    async fn unique_value(&self, session: &mut Session, entry: &str, attribute: &str) -> Result<Option<String>, TargetError> {
        let found = session.search(self.base_search(entry, attribute)).await?;
        let values = found.first().map(|entry| session::values(entry, attribute)).unwrap_or_default();
        let value = match values.as_slice() {
            [only] => Some(only.clone()),
            // Among several values, use the one in the DN.
            several => rdn_value(entry).filter(|value| several.contains(value)),
        };
        // A value that parses as a DN could be another user's DN.
        let value = value.map(|value| self.without_domain(value)).filter(|value| !value.is_empty() && rdn_value(value).is_none());
        let Some(value) = value else { return Ok(None) };
        let is_unique = match self.matches_only(session, self.filter_for(&value)?, entry).await? {
            Some(is_unique) => is_unique,
            // The value is not a login name, so it is enough that no other entry has it.
            None => {
                let filter = LdapFilter::Equality(attribute.to_owned(), value.clone());
                self.matches_only(session, filter, entry).await? == Some(true)
            }
        };
        Ok(is_unique.then_some(value))
    }

    /// Whether `filter` matches only `dn`. Returns `None` if it matches nothing.
    async fn matches_only(&self, session: &mut Session, filter: LdapFilter, dn: &str) -> Result<Option<bool>, TargetError> {
        let found = session.search(self.subtree(&self.user_dn, filter, session::NO_ATTRS, 2)).await?;
        Ok(match found.as_slice() {
            [] => None,
            [only] => Some(only.dn == dn),
            _ => Some(false),
        })
    }

    /// Builds the user search filter for `name`.
    fn filter_for(&self, name: &str) -> Result<LdapFilter, TargetError> {
        let attribute = if self.upn_domain.is_empty() { self.user_attr.as_str() } else { PRINCIPAL };
        self.filter(&self.user_filter, &[(USER_ATTR, attribute), (USERNAME, self.with_domain(name).as_str())])
    }

    /// Appends the UPN domain, if one is configured.
    fn with_domain(&self, name: &str) -> String {
        if self.upn_domain.is_empty() { name.to_owned() } else { format!("{name}@{}", self.upn_domain) }
    }

    /// Strips the configured UPN domain.
    fn without_domain(&self, qualified: String) -> String {
        match qualified.rsplit_once('@') {
            Some((name, domain)) if !self.upn_domain.is_empty() && domain.eq_ignore_ascii_case(&self.upn_domain) => {
                name.to_owned()
            }
            _ => qualified,
        }
    }

    /// Returns the DN or UPN for a direct bind, without a search.
    pub(super) fn bind_name(&self, name: &str) -> String {
        if self.upn_domain.is_empty() {
            return format!("{}={},{}", self.user_attr, escape(name), self.user_dn);
        }
        // A user principal name has no escapes (MS-ADTS, 5.1.1.1.1). A control character could cut it short at the server, and no name has one.
        if name.contains(char::is_control) { self.with_domain(&escape(name)) } else { self.with_domain(name) }
    }

    /// Resolves the user after a direct bind. Returns `None` if the directory does not reveal the canonical name and the spelling
    /// is ambiguous.
    pub(super) async fn resolve_bound_user(&self, session: &mut Session, name: &str) -> Result<Option<UserEntry>, TargetError> {
        let (dn, canonical) = if self.upn_domain.is_empty() {
            self.lookup_by_dn(session, name).await?
        } else {
            self.lookup_by_upn(session, name).await?
        };
        let canonical = canonical.or_else(|| is_plain(name).then(|| name.to_lowercase()));
        Ok(canonical.map(|canonical| UserEntry {
            dn,
            alias: self.bind_name(&canonical),
            member_name: canonical.clone(),
            name: canonical,
        }))
    }

    /// Looks up the DN and canonical name after a bind by DN. Users may lack permission to read their own entry.
    async fn lookup_by_dn(&self, session: &mut Session, name: &str) -> Result<(String, Option<String>), TargetError> {
        let dn = self.bind_name(name);
        let found = match session.search(self.base_search(&dn, session::NO_ATTRS)).await {
            Err(TargetError::Refused(_)) => Vec::new(),
            found => found?,
        };
        Ok(match found.as_slice() {
            [entry] => (entry.dn.clone(), rdn_value(&entry.dn)),
            _ => (dn, None),
        })
    }

    /// Looks up the DN and canonical name after a bind by UPN. Active Directory accepts two UPNs for a user, but a search finds
    /// only one of them.
    async fn lookup_by_upn(&self, session: &mut Session, name: &str) -> Result<(String, Option<String>), TargetError> {
        let filter = LdapFilter::Equality(PRINCIPAL.to_owned(), self.with_domain(name));
        let found = session.search(self.subtree(&self.user_dn, filter, PRINCIPAL, 2)).await?;
        let [entry] = found.as_slice() else {
            return Err(TargetError::Refused(format!(
                "{} accepted the password, but no entry below userdn has that {PRINCIPAL}: set binddn and bindpass so that \
                 Holdfast can search for users",
                self.url
            )));
        };
        let canonical = session::values(entry, PRINCIPAL).first().and_then(|upn| Some(upn.rsplit_once('@')?.0.to_owned()));
        Ok((entry.dn.clone(), canonical))
    }
}

/// Returns the attributes that the filter compares with `value` for equality, in order.
fn attributes_with(filter: &LdapFilter, value: &str) -> Vec<String> {
    match filter {
        LdapFilter::And(children) | LdapFilter::Or(children) => {
            children.iter().flat_map(|child| attributes_with(child, value)).collect()
        }
        LdapFilter::Equality(attribute, wanted) if wanted == value => vec![attribute.clone()],
        _ => Vec::new(),
    }
}

/// Whether lowercasing is enough to canonicalize the name: it is printable ASCII without repeated spaces.
fn is_plain(name: &str) -> bool {
    name.bytes().all(|byte| (b' '..=b'~').contains(&byte)) && !name.contains("  ")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use bytes::BytesMut;
    use ldap3_proto::proto::{LdapBindCred, LdapBindRequest, LdapBindResponse, LdapOp, LdapPartialAttribute, LdapResult};
    use ldap3_proto::{LdapCodec, LdapMsg, LdapResultCode, LdapSearchResultEntry, LdapSearchScope};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;
    use tokio_util::codec::{Decoder as _, Encoder as _};

    use super::*;
    use crate::ldap::tests::directory;

    const PASSWORD: &str = "of everybody";
    const ATTRIBUTES: [&str; 4] = ["uid", "cn", "mail", PRINCIPAL];
    /// What the attributes say of each person. Two have the same common name.
    const PEOPLE: [[&str; 4]; 3] = [
        ["ana", "Ana Diaz", "ana@example.org", "ana@corp.example.org"],
        ["adiaz", "Ana Diaz", "adiaz@example.org", "adiaz@corp.example.org"],
        ["Jörg", "Jörg K", "j@example.org", "Jörg@corp.example.org"],
    ];

    /// A name as a directory compares it: without case, and without a hyphen that nobody sees.
    fn meant(name: &str) -> String {
        name.to_lowercase().replace('\u{ad}', "")
    }

    fn is_entry_of(person: &[&str; 4], entry: &str) -> bool {
        rdn_value(entry).is_some_and(|own| meant(&own) == meant(person[0]))
    }

    fn fits(person: &[&str; 4], filter: &LdapFilter) -> bool {
        match filter {
            LdapFilter::Or(all) => all.iter().any(|one| fits(person, one)),
            // The groups of somebody. Case counts there.
            LdapFilter::Equality(name, value) if name == "memberUid" => value == person[0],
            LdapFilter::Equality(name, value) | LdapFilter::Approx(name, value) => {
                ATTRIBUTES.iter().zip(person).any(|(known, own)| known == name && meant(own) == meant(value))
            }
            _ => true,
        }
    }

    fn answers(asked: LdapOp) -> Vec<LdapOp> {
        let result = |code| LdapResult { code, matcheddn: String::new(), message: String::new(), referral: Vec::new() };
        match asked {
            LdapOp::BindRequest(LdapBindRequest { dn, cred: LdapBindCred::Simple(password), .. }) => {
                let is_known = password == PASSWORD && PEOPLE.iter().any(|person| is_entry_of(person, &dn));
                let code = if dn.is_empty() || is_known { LdapResultCode::Success } else { LdapResultCode::InvalidCredentials };
                vec![LdapOp::BindResponse(LdapBindResponse { res: result(code), saslcreds: None })]
            }
            LdapOp::SearchRequest(asked) => {
                let is_one = asked.scope == LdapSearchScope::Base;
                let is_found =
                    |person: &&[&str; 4]| if is_one { is_entry_of(person, &asked.base) } else { fits(person, &asked.filter) };
                // All that it has: `ldap3_proto` does not read which attributes are asked for.
                let entry = |person: &[&str; 4]| {
                    let own = |(name, own): (&&str, &&str)| LdapPartialAttribute {
                        atype: (*name).to_owned(),
                        vals: vec![own.as_bytes().to_vec()],
                    };
                    let attributes = ATTRIBUTES.iter().zip(person).map(own).collect();
                    LdapOp::SearchResultEntry(LdapSearchResultEntry { dn: format!("uid={},ou=people", person[0]), attributes })
                };
                let done = LdapOp::SearchResultDone(result(LdapResultCode::Success));
                PEOPLE.iter().filter(is_found).map(entry).chain([done]).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The address of a directory with these people.
    async fn served() -> String {
        counting(Arc::default()).await
    }

    /// As `served`, for a directory that counts what it is asked.
    async fn counting(asked_for: Arc<AtomicUsize>) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("ldap://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut codec = LdapCodec::default();
                let mut unread = BytesMut::new();
                while stream.read_buf(&mut unread).await.is_ok_and(|read| read > 0) {
                    while let Ok(Some(asked)) = codec.decode(&mut unread) {
                        asked_for.fetch_add(1, Ordering::Relaxed);
                        let mut bytes = BytesMut::new();
                        for answer in answers(asked.op) {
                            codec.encode(LdapMsg::new(asked.msgid, answer), &mut bytes).unwrap();
                        }
                        let _ = stream.write_all(&bytes).await;
                    }
                }
            }
        });
        url
    }

    /// What somebody is called here who writes his name so.
    async fn name_of(directory: &Directory, written: &str) -> String {
        let found = directory.authenticate(&directory.servers().unwrap(), written, PASSWORD).await.unwrap();
        found.map_or_else(|| "nobody".to_owned(), |person| person.name)
    }

    #[tokio::test]
    async fn every_spelling_of_a_username_resolves_to_the_same_name() {
        let by_uid = directory(served().await);
        let by_mail = Directory { user_filter: "(|(uid={{.Username}})(mail={{.Username}}))".into(), ..directory(served().await) };
        let alone = Directory { discover_dn: false, ..directory(served().await) };
        for directory in [&by_uid, &by_mail, &alone] {
            for (written, name) in [("ana", "ana"), ("a\u{ad}na", "ana"), ("ANA", "ana"), ("jörg", "Jörg"), ("eve", "nobody")] {
                assert_eq!(name_of(directory, written).await, name, "{written}");
            }
        }
        assert_eq!(name_of(&by_mail, "ana@example.org").await, "ana");
    }

    #[tokio::test]
    async fn people_are_called_by_the_name_that_they_log_in_by() {
        let by_uid = Directory { user_attr: "cn".into(), user_filter: "(uid={{.Username}})".into(), ..directory(served().await) };
        let by_domain = Directory { user_attr: "cn".into(), upn_domain: "corp.example.org".into(), ..directory(served().await) };
        for directory in [by_uid, by_domain] {
            for (written, name) in [("ana", "ana"), ("ADiaz", "adiaz"), ("jörg", "Jörg"), ("ana diaz", "nobody")] {
                assert_eq!(name_of(&directory, written).await, name, "{written}");
            }
        }
    }

    #[tokio::test]
    async fn every_spelling_of_a_username_resolves_to_the_same_groups() {
        let directory = Directory {
            user_attr: "cn".into(),
            user_filter: "(|(uid={{.Username}})(mail={{.Username}}))".into(),
            group_dn: "ou=groups".into(),
            group_filter: "(memberUid={{.Username}})".into(),
            group_attr: "mail".into(),
            ..directory(served().await)
        };
        let [ana, other] = [PEOPLE[0], PEOPLE[2]].map(|person| person[2]);
        for (written, group) in [("ana", ana), ("a\u{ad}na", ana), (ana, ana), ("jörg", other)] {
            let found = directory.authenticate(&directory.servers().unwrap(), written, PASSWORD).await.unwrap();
            assert_eq!(found.map(|person| person.groups), Some(vec![group.to_owned()]), "{written}");
        }
    }

    #[test]
    fn a_user_principal_name_is_not_escaped_like_a_distinguished_name() {
        let directory = Directory { upn_domain: "corp".into(), ..directory(String::new()) };
        for (name, bound) in [("jörg", "jörg@corp"), ("#ops", "#ops@corp"), ("a+b", "a+b@corp"), ("a\0", "a\\00@corp")] {
            assert_eq!(directory.bind_name(name), bound);
        }
    }

    #[tokio::test]
    async fn nobody_comes_in_without_the_groups_that_active_directory_hides() {
        let directory = Directory { use_token_groups: true, ..directory(served().await) };
        assert!(matches!(
            directory.authenticate(&directory.servers().unwrap(), "ana", PASSWORD).await,
            Err(LdapError::Other(TargetError::Refused(_)))
        ));
    }

    #[tokio::test]
    async fn known_and_unknown_users_cause_the_same_number_of_directory_queries() {
        let questions = Arc::<AtomicUsize>::default();
        let by_uid = directory(counting(questions.clone()).await);
        let called_otherwise = directory(counting(questions.clone()).await);
        let filter = "(uid={{.Username}})".to_owned();
        let called_otherwise = Directory { user_attr: "cn".into(), user_filter: filter, ..called_otherwise };
        for directory in [by_uid, called_otherwise] {
            let ways = directory.servers().unwrap();
            let mut asked = [0; 2];
            for (count, name) in asked.iter_mut().zip(["ana", "eve"]) {
                assert_eq!(directory.authenticate(&ways, name, "wrong").await, Ok(None));
                *count = questions.swap(0, Ordering::Relaxed);
            }
            assert_eq!(asked[0], asked[1], "{}", directory.user_attr);
        }
    }

    #[tokio::test]
    async fn two_people_whom_an_attribute_calls_the_same_have_two_names() {
        let by_common_name =
            Directory { user_attr: "cn".into(), user_filter: "(uid~={{.Username}})".into(), ..directory(served().await) };
        for (written, name) in [("ana", "uid=ana,ou=people"), ("adiaz", "uid=adiaz,ou=people"), ("jörg", "Jörg K")] {
            assert_eq!(name_of(&by_common_name, written).await, name);
        }
        let directory = Directory { user_filter: "({{.UserAttr}}={{.Username}})".into(), ..by_common_name };
        assert_eq!(name_of(&directory, "ana diaz").await, "nobody");
    }
}
