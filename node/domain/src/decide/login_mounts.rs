//! Which paths a way to log in may have, for clients of Vault. People show their passwords at a path, and names of roles begin with it.

use super::Desk;
use crate::command::{TransactChange, TransactItem};
use crate::folder::Folder;
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::Capability;
use crate::policy::vault_settings::{HOME, LOGIN_TYPE, LOGINS, LOGINS_ELSEWHERE, MOUNTS, OFF};
use crate::rejection::Rejection;
use crate::secret::{About, Secret};
use crate::state::Environment;

/// The type that sends the passwords that it is shown to a server of its own.
const LDAP: &str = "ldap";
/// Types that may pass on what they are shown, or send a browser somewhere.
const PASSING_ON: [&str; 4] = [LDAP, "kubernetes", "jwt", "oidc"];
/// The type that checks passwords of users. One is there from the start, at a path of this name.
const USERPASS: &str = "userpass";

/// The type of a way to log in; `None` where it is disabled.
fn type_of(about: &About) -> Option<&str> {
    about.custom.get(LOGIN_TYPE).map(String::as_str).filter(|_| !about.custom.contains_key(OFF))
}

fn mounted(entry: &Secret) -> Option<&str> {
    entry.live().and_then(|_| type_of(&entry.about))
}

/// How the names of its users, machines and roles begin.
fn start_of_names(path: &str) -> String {
    format!("{}.", path.replace('/', "."))
}

impl Desk<'_> {
    /// Refuses a new way to log in that would get the names of another one, or the passwords of users, unless the caller holds root. `after` is the
    /// metadata that its entry will have.
    pub(super) fn check_login_mount(
        &self,
        (environment, entry): (&EnvironmentName, &SecretPath),
        before: Option<&Secret>,
        after: &About,
    ) -> Result<(), Rejection> {
        let path = entry.as_str().strip_prefix(LOGINS).filter(|_| environment.as_str() == HOME && !self.holds_root());
        let (Some(path), Some(kind)) = (path, type_of(after)) else { return Ok(()) };
        if before.and_then(mounted) == Some(kind) {
            return Ok(());
        }
        let (home, start) = (self.state.environment(environment)?, start_of_names(path));
        let meets = |other: &Secret| {
            let names = start_of_names(&other.path.as_str()[LOGINS.len()..]);
            other.path != *entry && mounted(other).is_some() && (names.starts_with(&start) || start.starts_with(&names))
        };
        if home.under(&Folder::parse(LOGINS)?, "").any(|other| meets(other)) {
            return Err(self.may_not_write(
                "way to log in",
                path,
                "its names would be those of another one: choose another path",
            ));
        }
        if kind == LDAP && self.takes_passwords(home, path) {
            return Err(self.may_not_write("way to log in", path, "users show their passwords there: choose another path"));
        }
        if PASSING_ON.contains(&kind) { self.permit_covering(home, path) } else { Ok(()) }
    }

    /// Refuses several mounts in one transaction, unless the caller holds root: each would be checked without the others.
    pub(super) fn check_one_mount(&self, environment: &EnvironmentName, items: &[TransactItem]) -> Result<(), Rejection> {
        let is_mount = |item: &&TransactItem| [LOGINS, MOUNTS].iter().any(|folder| item.path.as_str().starts_with(folder));
        let puts = items.iter().filter(|item| matches!(item.change, TransactChange::Put { .. }));
        match puts.filter(is_mount).nth(1).filter(|_| environment.as_str() == HOME && !self.holds_root()) {
            Some(second) => Err(self.may_not_write("setting", second.path.as_str(), "a transaction writes one mount at most")),
            None => Ok(()),
        }
    }

    /// Clients that name a namespace log in at a mount of the cluster until the namespace has one of that path. Whoever makes that one gets what
    /// they show, so he needs the right by which he could lead the mount of the cluster elsewhere.
    fn permit_covering(&self, home: &Environment, path: &str) -> Result<(), Rejection> {
        let Some((namespace, covered)) = path.split_once('/') else { return Ok(()) };
        let settings = home.secrets.get(format!("{LOGINS_ELSEWHERE}{covered}").as_str());
        if !self.state.environments.contains_key(namespace) || settings.is_none_or(|settings| settings.live().is_none()) {
            return Ok(());
        }
        let permit = self.state.authorize(&self.asking(), Capability::Identities, None, covered.replace('/', "."));
        permit
            .map(drop)
            .map_err(|rejection| rejection.because(&format!("; people of {namespace} log in at {covered}/: choose another path")))
    }

    /// Whether users log in at this path. Clients that name a namespace, also one that is made later, find the mounts of the cluster below its name.
    fn takes_passwords(&self, home: &Environment, path: &str) -> bool {
        let has_users = |start: String| self.state.identity.users().any(|user| user.name.as_str().starts_with(&start));
        let is_for_users = |path: &str| {
            let entry = home.secrets.get(format!("{LOGINS}{path}").as_str());
            path == USERPASS || entry.and_then(|entry| mounted(entry)) == Some(USERPASS) || has_users(start_of_names(path))
        };
        is_for_users(path) || path.split_once('/').is_some_and(|(_, rest)| is_for_users(rest))
    }
}
