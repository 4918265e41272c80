//! Restricts the paths of Vault auth mounts. The path determines where users send their passwords, and prefixes the mount's role
//! names.

use super::RequestContext;
use crate::command::{TransactChange, TransactItem};
use crate::folder::Folder;
use crate::ids::{EnvironmentName, SecretPath};
use crate::mount_names::{BUILT_IN, USERPASS, name_in_mount, names_overlap};
use crate::policy::Capability;
use crate::policy::vault_settings::{AUTH_MOUNTS, AUTH_TYPE, EXTERNAL_AUTH, UNMOUNTED, VAULT_ENV, is_mount};
use crate::rejection::Rejection;
use crate::secret::{Secret, SecretMetadata};
use crate::state::Environment;

/// The mount type that forwards passwords to an external server.
const LDAP: &str = "ldap";
/// Mount types that may forward credentials or redirect a browser.
const EXTERNAL_TYPES: [&str; 5] = [LDAP, "aws", "kubernetes", "jwt", "oidc"];
/// Built-in mounts that work without settings, because they accept the issuers that `holdfast issuer` makes.
const FOR_ALL_ISSUERS: [&str; 2] = ["jwt", "kubernetes"];

/// The type of an auth mount; `None` if it is disabled.
fn type_of(metadata: &SecretMetadata) -> Option<&str> {
    metadata.custom.get(AUTH_TYPE).map(String::as_str).filter(|_| !metadata.custom.contains_key(UNMOUNTED))
}

/// The type of the auth mount with this entry; `None` where it is disabled or deleted.
fn entry_type(entry: &Secret) -> Option<&str> {
    entry.live().and_then(|_| type_of(&entry.about))
}

/// The type of the auth mount at this path; `None` where nobody has enabled one.
fn type_at<'a>(vault_env: &'a Environment, path: &str) -> Option<&'a str> {
    entry_type(vault_env.secrets.get(format!("{AUTH_MOUNTS}{path}").as_str())?)
}

/// The paths of all enabled auth mounts. Built-in ones without an entry are not among them.
fn mounts(vault_env: &Environment) -> Result<impl Iterator<Item = &str>, Rejection> {
    let entries: Vec<_> = vault_env.under(&Folder::parse(AUTH_MOUNTS)?, "").filter(|entry| entry_type(entry).is_some()).collect();
    Ok(entries.into_iter().map(|entry| &entry.path.as_str()[AUTH_MOUNTS.len()..]))
}

impl RequestContext<'_> {
    /// Rejects a new auth mount that would capture another mount's names or its users' passwords, unless the caller holds root.
    /// `after` is the new metadata of its entry.
    pub(super) fn check_auth_mount(
        &self,
        environment: &EnvironmentName,
        entry: &SecretPath,
        before: Option<&Secret>,
        after: &SecretMetadata,
    ) -> Result<(), Rejection> {
        let path = entry.as_str().strip_prefix(AUTH_MOUNTS).filter(|_| environment.as_str() == VAULT_ENV && !self.holds_root());
        let Some(path) = path else { return Ok(()) };
        if type_of(after) != Some(USERPASS) {
            self.check_no_users_left(environment, entry.as_str())?;
        }
        let Some(kind) = type_of(after) else { return Ok(()) };
        if before.and_then(entry_type) == Some(kind) || (kind == path && BUILT_IN.contains(&kind)) {
            return Ok(());
        }
        let vault_env = self.state.environment(environment)?;
        let overlaps = |other: &str| other != path && names_overlap(other, path);
        if mounts(vault_env)?.any(overlaps) || (kind != path && self.state.identity.has_identities_in_mount(kind, path)) {
            return Err(self.write_denied(
                "auth method",
                path,
                "its user and role names would collide with those of another auth method: choose another path",
            ));
        }
        if kind == LDAP && self.takes_passwords(vault_env, path) {
            return Err(self.write_denied("auth method", path, "that path is used for password logins: choose another path"));
        }
        if BUILT_IN.contains(&path) {
            return Err(self.write_denied(
                "auth method",
                path,
                "Vault clients expect another type of auth method at that path: choose another path",
            ));
        }
        if EXTERNAL_TYPES.contains(&kind) { self.permit_shadowing(vault_env, path) } else { Ok(()) }
    }

    /// Rejects removing a userpass mount that still has users, unless the caller holds root. They would send their passwords to
    /// whatever is mounted there next.
    pub(super) fn check_no_users_left(&self, environment: &EnvironmentName, entry: &str) -> Result<(), Rejection> {
        let Some(path) = entry.strip_prefix(AUTH_MOUNTS).filter(|_| environment.as_str() == VAULT_ENV && !self.holds_root())
        else {
            return Ok(());
        };
        let kind = type_at(self.state.environment(environment)?, path);
        if kind == Some(USERPASS) && path != USERPASS && self.state.identity.has_identities_in_mount(USERPASS, path) {
            return Err(self.write_denied(
                "auth method",
                path,
                "the auth method still has users: `vault auth disable` deletes them together with it",
            ));
        }
        Ok(())
    }

    /// Refuses several mounts in one transaction, unless the caller holds root: each would be checked without the others.
    pub(super) fn check_one_mount(&self, environment: &EnvironmentName, items: &[TransactItem]) -> Result<(), Rejection> {
        let is_of_mount = |item: &&TransactItem| is_mount(environment, item.path.as_str());
        let puts = items.iter().filter(|item| matches!(item.change, TransactChange::Put { .. }));
        match puts.filter(is_of_mount).nth(1).filter(|_| !self.holds_root()) {
            Some(second) => Err(self.write_denied("setting", second.path.as_str(), "a transaction can write at most one mount")),
            None => Ok(()),
        }
    }

    /// A mount at `staging/ldap` shadows the cluster's `ldap` for clients of the namespace `staging`, and receives their
    /// passwords or tokens. So its creator needs permission to reconfigure `ldap`.
    fn permit_shadowing(&self, vault_env: &Environment, path: &str) -> Result<(), Rejection> {
        let Some((namespace, shadowed)) = path.split_once('/') else { return Ok(()) };
        if !self.state.environments.contains_key(namespace) || !self.is_in_use(vault_env, shadowed)? {
            return Ok(());
        }
        // Policy rules address its settings by path, and its roles by name.
        for subject in [shadowed.to_owned(), shadowed.replace('/', ".")] {
            let permit = self.state.authorize(&self.access(), Capability::Identities, None, subject);
            permit.map_err(|rejection| {
                rejection.with_detail(&format!("; users of {namespace} log in at {shadowed}/: choose another path"))
            })?;
        }
        self.check_vault_setting(Capability::Update, &vault_env.metadata.name, &format!("{EXTERNAL_AUTH}{shadowed}"))?;
        let names = self
            .state
            .identity
            .issuers()
            .map(|issuer| issuer.name.to_string())
            .filter(|name| name_in_mount(shadowed, name).is_some());
        let others = if type_at(vault_env, shadowed) == Some(LDAP) { Vec::new() } else { self.unmounted_issuers(vault_env)? };
        self.check_could_grant_roles(Capability::Update, names.chain(others))
    }

    /// The names of issuers that belong to no mount, and so work at any JWT mount.
    fn unmounted_issuers(&self, vault_env: &Environment) -> Result<Vec<String>, Rejection> {
        let paths: Vec<&str> = mounts(vault_env)?.collect();
        let names = self.state.identity.issuers().map(|issuer| issuer.name.to_string());
        Ok(names.filter(|name| !paths.iter().any(|path| name_in_mount(path, name).is_some())).collect())
    }

    /// Whether externally authenticated users can log in at this path.
    fn is_in_use(&self, vault_env: &Environment, path: &str) -> Result<bool, Rejection> {
        let settings = vault_env.secrets.get(format!("{EXTERNAL_AUTH}{path}").as_str());
        let is_enabled = type_at(vault_env, path).is_some_and(|kind| EXTERNAL_TYPES.contains(&kind));
        if is_enabled || settings.is_some_and(|settings| settings.live().is_some()) {
            return Ok(true);
        }
        Ok(FOR_ALL_ISSUERS.contains(&path) && !self.unmounted_issuers(vault_env)?.is_empty())
    }

    /// Whether password logins use this path. The cluster's mounts are also reachable below any namespace, including one created
    /// later.
    fn takes_passwords(&self, vault_env: &Environment, path: &str) -> bool {
        let is_for_users = |path: &str| {
            path == USERPASS
                || type_at(vault_env, path) == Some(USERPASS)
                || self.state.identity.has_identities_in_mount(USERPASS, path)
        };
        let is_in_a_namespace = self.state.environments.keys().any(|namespace| is_for_users(&format!("{namespace}/{path}")));
        is_for_users(path) || is_in_a_namespace || path.split_once('/').is_some_and(|(_, rest)| is_for_users(rest))
    }
}
