//! LDAP authentication: verifies a password against an external directory.

use super::queue::{AttemptError, Busy, OVERLOAD_PAUSE, Waiter};
use super::rate_limit::LoginLimiter;
use node_adapters::Login;
use node_adapters::ldap::{Directory, LdapError, LdapUser};
use node_domain::Rejection;
use node_domain::ids::IdentityName;
use node_domain::limits;
use serde_json::{Map, Value};
use std::time::Duration;

/// The mount setting that makes user and group names case-sensitive.
pub const CASE_SENSITIVE: &str = "case_sensitive_names";
/// Setting of a user's entry: the groups that the mount itself lists for them, separated by commas.
pub const LOCAL_GROUPS: &str = "groups";
/// The user search filter that applies if `userfilter` is unset or empty.
pub const DEFAULT_USER_FILTER: &str = "({{.UserAttr}}={{.Username}})";
/// The role that applies to every user of a directory, without the mount's role prefix.
pub const ALL_USERS_ROLE: &str = "people";
/// Hex digits of the hash that is appended to a truncated name.
const HASH_DIGITS: usize = 12;

/// Performs LDAP logins under a rate limit.
pub(crate) struct LdapAuth(LoginLimiter);

impl LdapAuth {
    pub(crate) fn new() -> LdapAuth {
        LdapAuth(LoginLimiter::new("too many LDAP logins have failed"))
    }

    /// Authenticates a user against a mount's directory. `None` means that the credentials were rejected.
    ///
    /// # Errors
    /// If the rate limit is reached, or on overload. The inner error means that the directory could not be queried.
    pub(crate) async fn authenticate(
        &self,
        mount: &str,
        directory: Directory,
        name: &str,
        password: &str,
        waiter: Waiter,
    ) -> Result<Result<Option<LdapUser>, LdapError>, AttemptError> {
        let attempt = self.0.acquire(mount, waiter, Some((name, password))).await?;
        // This may read the system's CA certificates from disk.
        let ready = raft::offload(move || (directory.servers(), directory)).await;
        let (routes, directory) = ready.map_err(|error| Rejection::NodeFault(error.to_string()))?;
        let found = match routes {
            Ok(routes) => directory.authenticate(&routes, name, password).await,
            Err(error) => Err(LdapError::Other(error)),
        };
        match &found {
            Ok(Some(_)) => self.0.record_success(&attempt),
            Err(error @ LdapError::Busy { .. }) => {
                tokio::time::sleep(OVERLOAD_PAUSE).await;
                self.0.refund(&attempt);
                return Err(Busy::report(mount, &error.to_string()).into());
            }
            _ => {}
        }
        Ok(found)
    }
}

/// Builds the directory client from Vault's LDAP settings, which must be complete and correctly typed. `password` belongs to
/// `binddn`.
pub fn directory(settings: &Map<String, Value>, password: Option<String>) -> Directory {
    let text = |name: &str| settings.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
    let flag = |name: &str| settings.get(name).and_then(Value::as_bool).unwrap_or(false);
    let number = |name: &str| settings.get(name).and_then(Value::as_u64).unwrap_or(0);
    Directory {
        url: text("url"),
        starttls: flag("starttls"),
        ca_pem: Some(text("certificate")).filter(|pem| !pem.is_empty()),
        requires_tls13: text("tls_min_version") == "tls13",
        bind_login: Login { user: text("binddn"), password: password.unwrap_or_default().into_bytes().into() },
        discover_dn: flag("discoverdn"),
        user_dn: text("userdn"),
        user_attr: text("userattr"),
        user_filter: Some(text("userfilter")).filter(|text| !text.is_empty()).unwrap_or_else(|| DEFAULT_USER_FILTER.to_owned()),
        upn_domain: text("upndomain"),
        group_dn: text("groupdn"),
        group_filter: text("groupfilter"),
        group_attr: text("groupattr"),
        anonymous_group_search: flag("anonymous_group_search"),
        use_token_groups: flag("use_token_groups"),
        deref_aliases: text("dereference_aliases"),
        page_size: u32::try_from(number("max_page_size")).unwrap_or(u32::MAX),
        timeouts: ["connection_timeout", "request_timeout"].map(|name| Duration::from_secs(number(name))),
    }
}

/// Normalizes a name for comparison. It is trimmed, because LDAP servers may ignore surrounding spaces.
pub fn normalize_name(name: &str, is_case_sensitive: bool) -> String {
    if is_case_sensitive { name.trim().to_owned() } else { name.trim().to_lowercase() }
}

/// Returns the name of the Holdfast role for an LDAP group or user. `prefix` is, for example, `ldap.groups.`
///
/// LDAP allows longer names and more characters than Holdfast. Such a name is sanitized and truncated, and a hash of the full
/// name is appended. The same applies to names that only look truncated, so that one group cannot impersonate another.
pub fn role_name(prefix: &str, name: &str) -> Option<IdentityName> {
    let max_len = limits::IDENTITY_NAME_BYTES_MAX.checked_sub(prefix.len())?;
    let is_legal = |character: char| character.is_ascii_alphanumeric() || "-_.@".contains(character);
    let suffix = name.rsplit_once('-').map_or("", |(_, suffix)| suffix);
    let looks_truncated = suffix.len() == HASH_DIGITS && suffix.bytes().all(|byte| byte.is_ascii_hexdigit());
    if !name.is_empty() && name.len() <= max_len && name.chars().all(is_legal) && !looks_truncated {
        return IdentityName::parse(&format!("{prefix}{name}")).ok();
    }
    let truncated = name
        .chars()
        .map(|character| if is_legal(character) { character } else { '-' })
        .take(max_len.checked_sub(HASH_DIGITS + 1)?);
    let hash = blake3::hash(name.as_bytes()).to_hex();
    IdentityName::parse(&format!("{prefix}{}-{}", truncated.collect::<String>(), &hash[..HASH_DIGITS])).ok()
}

/// Returns the names of the roles that may apply to a user and their groups. `prefix` is the mount's role prefix.
pub(crate) fn role_names(prefix: &str, name: &str, groups: &[String]) -> Vec<IdentityName> {
    let group_roles = groups.iter().filter_map(|group| role_name(&format!("{prefix}groups."), group));
    group_roles.chain(role_name(&format!("{prefix}users."), name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authn::queue::waiter_at;

    #[test]
    fn every_group_has_a_role_of_its_own() {
        let role = |name: &str| role_name("ldap.groups.", name).unwrap().to_string();
        assert_eq!(role("vault-users"), "ldap.groups.vault-users");
        let admins = role("domain admins");
        assert!(admins.starts_with("ldap.groups.domain-admins-") && admins != role("domain-admins"), "{admins}");
        assert_ne!(
            role(admins.strip_prefix("ldap.groups.").unwrap()),
            admins,
            "nobody takes the name of another by writing it down"
        );
        let long = |end: &str| role(&format!("{}{end}", "x".repeat(60)));
        assert!(long("a") != long("b") && long("a").len() == limits::IDENTITY_NAME_BYTES_MAX);
        assert!(role_name(&"p".repeat(30), "ops").is_some() && role_name(&"p".repeat(30), "domain admins").is_none());
        assert_eq!(role_names("ldap.", "ana", &["ops".to_owned()]).len(), 2);
    }

    #[test]
    fn an_empty_filter_for_people_is_the_usual_one() {
        let settings = Map::from_iter([("userfilter".to_owned(), "".into())]);
        assert_eq!(directory(&settings, None).user_filter, DEFAULT_USER_FILTER);
    }

    /// A directory that nobody is asked for an empty password.
    fn of_nobody() -> Directory {
        directory(&Map::from_iter([("url".to_owned(), "ldap://127.0.0.1:9".into())]), None)
    }

    #[tokio::test]
    async fn password_attempts_from_an_unknown_address_are_limited() {
        let directories = LdapAuth::new();
        let from = waiter_at(Some("192.0.2.1".parse().unwrap()));
        let tried = async |name: &str| {
            let mut tries = 0;
            while directories.authenticate("ldap.", of_nobody(), name, "", from).await.is_ok() {
                tries += 1;
            }
            tries
        };
        assert_eq!([tried("ana").await, tried("bo").await, tried("eve").await], [25, 25, 0]);
        assert!(
            directories
                .authenticate("ldap.", of_nobody(), "ana", "", waiter_at(Some("192.0.2.2".parse().unwrap())))
                .await
                .is_ok()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_directory_that_does_not_answer_holds_up_no_other() {
        let directories = LdapAuth::new();
        let mut all = Vec::new();
        while let Ok(turn) = directories.0.acquire("away.", waiter_at(None), None).await {
            all.push(turn);
        }
        assert!(directories.authenticate("away.", of_nobody(), "ana", "", waiter_at(None)).await.is_err());
        assert!(directories.authenticate("ldap.", of_nobody(), "ana", "", waiter_at(None)).await.is_ok());
    }
}
