//! Which paths a way to log in may have, for clients of Vault. People show their passwords at a path, and names of roles begin with it.

use super::Desk;
use crate::command::{TransactChange, TransactItem};
use crate::folder::Folder;
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::Capability;
use crate::policy::vault_settings::{HOME, LOGIN_TYPE, LOGINS, LOGINS_ELSEWHERE, OFF, is_mount};
use crate::rejection::Rejection;
use crate::secret::{About, Secret};
use crate::state::Environment;

/// The type that sends the passwords that it is shown to a server of its own.
const LDAP: &str = "ldap";
/// Types that may pass on what they are shown, or send a browser somewhere.
const PASSING_ON: [&str; 4] = [LDAP, "kubernetes", "jwt", "oidc"];
/// The type that checks passwords of users. One is there from the start, at a path of this name.
const USERPASS: &str = "userpass";
/// The type by which machines log in.
const APPROLE: &str = "approle";
/// Types of which one way to log in is there from the start, at a path of the same name.
const FROM_THE_START: [&str; 6] = ["token", APPROLE, USERPASS, "jwt", "kubernetes", "cert"];
/// Paths that need no settings: whoever comes by an issuer of `holdfast issuer` logs in there.
const FOR_ALL_ISSUERS: [&str; 2] = ["jwt", "kubernetes"];

/// The type of a way to log in; `None` where it is disabled.
fn type_of(about: &About) -> Option<&str> {
    about.custom.get(LOGIN_TYPE).map(String::as_str).filter(|_| !about.custom.contains_key(OFF))
}

fn mounted(entry: &Secret) -> Option<&str> {
    entry.live().and_then(|_| type_of(&entry.about))
}

/// The path of each way to log in that somebody has enabled.
fn mounts(home: &Environment) -> Result<impl Iterator<Item = &str>, Rejection> {
    let entries: Vec<_> = home.under(&Folder::parse(LOGINS)?, "").filter(|entry| mounted(entry).is_some()).collect();
    Ok(entries.into_iter().map(|entry| &entry.path.as_str()[LOGINS.len()..]))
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
        let Some(path) = path else { return Ok(()) };
        if type_of(after) != Some(USERPASS) {
            self.check_no_users_stay(environment, entry.as_str())?;
        }
        let Some(kind) = type_of(after) else { return Ok(()) };
        if before.and_then(mounted) == Some(kind) || (kind == path && FROM_THE_START.contains(&kind)) {
            return Ok(());
        }
        let (home, start) = (self.state.environment(environment)?, start_of_names(path));
        let meets = |other: &str| {
            other != path && (start_of_names(other).starts_with(&start) || start.starts_with(&start_of_names(other)))
        };
        if mounts(home)?.any(meets) || (kind != path && self.has_names(kind, path)) {
            return Err(self.may_not_write(
                "way to log in",
                path,
                "its names would be those of another one: choose another path",
            ));
        }
        if kind == LDAP && self.takes_passwords(home, path) {
            return Err(self.may_not_write("way to log in", path, "users show their passwords there: choose another path"));
        }
        if FROM_THE_START.contains(&path) {
            return Err(self.may_not_write("way to log in", path, "clients know that path as another type: choose another path"));
        }
        if PASSING_ON.contains(&kind) { self.permit_covering(home, path) } else { Ok(()) }
    }

    /// Refuses to take a way to log in away from under its users, unless the caller holds root. They would show their passwords to whatever
    /// answers at that path then.
    pub(super) fn check_no_users_stay(&self, environment: &EnvironmentName, entry: &str) -> Result<(), Rejection> {
        let Some(path) = entry.strip_prefix(LOGINS).filter(|_| environment.as_str() == HOME && !self.holds_root()) else {
            return Ok(());
        };
        let kind = self.state.environment(environment)?.secrets.get(entry).and_then(|entry| mounted(entry));
        if kind == Some(USERPASS) && path != USERPASS && self.has_names(USERPASS, path) {
            return Err(self.may_not_write(
                "way to log in",
                path,
                "it still has users: `vault auth disable` takes them away with it",
            ));
        }
        Ok(())
    }

    /// Refuses several mounts in one transaction, unless the caller holds root: each would be checked without the others.
    pub(super) fn check_one_mount(&self, environment: &EnvironmentName, items: &[TransactItem]) -> Result<(), Rejection> {
        let is_of_mount = |item: &&TransactItem| is_mount(environment, item.path.as_str());
        let puts = items.iter().filter(|item| matches!(item.change, TransactChange::Put { .. }));
        match puts.filter(is_of_mount).nth(1).filter(|_| !self.holds_root()) {
            Some(second) => Err(self.may_not_write("setting", second.path.as_str(), "a transaction writes one mount at most")),
            None => Ok(()),
        }
    }

    /// Clients that name a namespace log in at a mount of the cluster until the namespace has one of that path. Whoever makes that one gets what
    /// they show, so he needs the right by which he could lead the mount of the cluster elsewhere.
    fn permit_covering(&self, home: &Environment, path: &str) -> Result<(), Rejection> {
        let Some((namespace, covered)) = path.split_once('/') else { return Ok(()) };
        if !self.state.environments.contains_key(namespace) || !self.is_in_use(home, covered)? {
            return Ok(());
        }
        // Its settings go by its path, and its roles by their names.
        for subject in [covered.to_owned(), covered.replace('/', ".")] {
            let permit = self.state.authorize(&self.asking(), Capability::Identities, None, subject);
            permit.map_err(|rejection| {
                rejection.because(&format!("; people of {namespace} log in at {covered}/: choose another path"))
            })?;
        }
        self.check_vault_setting(Capability::Update, &home.about.name, &format!("{LOGINS_ELSEWHERE}{covered}"))?;
        let start = start_of_names(covered);
        let names = self.state.identity.issuers().map(|issuer| issuer.name.to_string()).filter(|name| name.starts_with(&start));
        let entry = home.secrets.get(format!("{LOGINS}{covered}").as_str());
        let others =
            if entry.and_then(|entry| mounted(entry)) == Some(LDAP) { Vec::new() } else { self.issuers_of_no_mount(home)? };
        self.check_could_say_who(Capability::Update, names.chain(others))
    }

    /// Names of the issuers that people come by at any mount for signed tokens.
    fn issuers_of_no_mount(&self, home: &Environment) -> Result<Vec<String>, Rejection> {
        let starts: Vec<String> = mounts(home)?.map(start_of_names).collect();
        let names = self.state.identity.issuers().map(|issuer| issuer.name.to_string());
        Ok(names.filter(|name| !starts.iter().any(|start| name.starts_with(start))).collect())
    }

    /// Whether people whom others vouch for can log in at this path.
    fn is_in_use(&self, home: &Environment, path: &str) -> Result<bool, Rejection> {
        let kept = |folder: &str| home.secrets.get(format!("{folder}{path}").as_str());
        let is_enabled = kept(LOGINS).and_then(|entry| mounted(entry)).is_some_and(|kind| PASSING_ON.contains(&kind));
        if is_enabled || kept(LOGINS_ELSEWHERE).is_some_and(|settings| settings.live().is_some()) {
            return Ok(true);
        }
        Ok(FOR_ALL_ISSUERS.contains(&path) && !self.issuers_of_no_mount(home)?.is_empty())
    }

    /// Whether users or machines have names already that a way to log in of this type would take for its own.
    fn has_names(&self, kind: &str, path: &str) -> bool {
        let (start, identity) = (start_of_names(path), &self.state.identity);
        match kind {
            USERPASS => identity.users().any(|user| user.name.as_str().starts_with(&start)),
            APPROLE => identity.machines().any(|machine| machine.name.as_str().starts_with(&start)),
            _ => false,
        }
    }

    /// Whether users log in at this path. Clients that name a namespace, also one that is made later, find the mounts of the cluster below its name.
    fn takes_passwords(&self, home: &Environment, path: &str) -> bool {
        let is_for_users = |path: &str| {
            let entry = home.secrets.get(format!("{LOGINS}{path}").as_str());
            path == USERPASS || entry.and_then(|entry| mounted(entry)) == Some(USERPASS) || self.has_names(USERPASS, path)
        };
        let is_in_a_namespace = self.state.environments.keys().any(|namespace| is_for_users(&format!("{namespace}/{path}")));
        is_for_users(path) || is_in_a_namespace || path.split_once('/').is_some_and(|(_, rest)| is_for_users(rest))
    }
}
