//! Finds the mount that a stored path, an identity or an accessor belongs to, without looking at the other mounts.
//!
//! Mounts are stored by their own path. Each index for the other direction is built at its first use after one of its entries has changed.

use super::State;
use crate::cached::Cached;
use crate::folder::Folder;
use crate::ids::{EnvironmentName, SecretPath};
use crate::mount_names::{BUILT_IN, name_prefix, short_prefix};
use crate::policy::vault_settings::{
    AUTH_MOUNTS, EXTERNAL_AUTH, EXTERNAL_ROLES, FOLDER, MOUNTS, UNMOUNTED, VAULT_ENV, accessor, role_names,
};
use crate::prefix_map::PrefixMap;
use crate::secret::Secret;
use crate::vault_paths::to_vault;
use std::collections::{BTreeMap, BTreeSet};

type Settings = BTreeMap<String, String>;

/// The indexes hold paths, so settings are always read from the entries themselves.
#[derive(Clone, Debug, Default)]
pub(crate) struct MountIndex {
    by_folder: Cached<PrefixMap<SecretPath>>,
    auth_by_name: Cached<PrefixMap<String>>,
    auth_by_accessor: Cached<BTreeMap<String, String>>,
    config_by_name: Cached<PrefixMap<String>>,
    config_by_accessor: Cached<BTreeMap<String, SecretPath>>,
    roles_by_identity: Cached<BTreeMap<String, BTreeSet<SecretPath>>>,
    /// The environment of `secret/`. It depends on the names, descriptions and number of environments.
    pub(crate) default_environment: Cached<Option<EnvironmentName>>,
}

impl MountIndex {
    /// Must be called when the secret at this path is created, changed or moved.
    pub(super) fn note_change(&mut self, environment: &EnvironmentName, path: &SecretPath) {
        let is_in = |folder: &str| environment.as_str() == VAULT_ENV && path.as_str().starts_with(folder);
        if is_in(MOUNTS) {
            self.by_folder.invalidate();
        } else if is_in(AUTH_MOUNTS) {
            self.auth_by_name.invalidate();
            self.auth_by_accessor.invalidate();
        } else if is_in(EXTERNAL_AUTH) {
            self.config_by_name.invalidate();
            self.config_by_accessor.invalidate();
        } else if is_in(EXTERNAL_ROLES) {
            self.roles_by_identity.invalidate();
        }
    }
}

impl State {
    /// The stored paths of the enabled auth mounts whose users, machines or roles can have this name, in order.
    pub fn auth_mounts_naming<'a>(&'a self, identity: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let index = || index_by_name_prefix(self.vault_mounts(AUTH_MOUNTS).into_iter().map(|(path, _)| path));
        self.mount_index.auth_by_name.get(index).matching(identity).map(String::as_str)
    }

    /// Like `auth_mounts_naming`, for the mounts that have a JWT, Kubernetes or LDAP configuration, enabled or not.
    pub fn configured_mounts_naming<'a>(&'a self, identity: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let index = || {
            let entries = self.live_settings(EXTERNAL_AUTH).into_iter();
            index_by_name_prefix(entries.map(|entry| &entry.path.as_str()[EXTERNAL_AUTH.len()..]))
        };
        self.mount_index.config_by_name.get(index).matching(identity).map(String::as_str)
    }

    /// The auth role entries that may correspond to an issuer with this name, ordered by path.
    #[must_use]
    pub fn role_entries_of(&self, identity: &str) -> Vec<&Secret> {
        let index = self.mount_index.roles_by_identity.get(|| {
            let mut index: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
            for role in self.live_settings(EXTERNAL_ROLES) {
                for name in role_names(&role.path.as_str()[EXTERNAL_ROLES.len()..]) {
                    index.entry(name).or_default().insert(role.path.clone());
                }
            }
            index
        });
        let paths = index.get(identity).into_iter().flatten();
        paths.filter_map(|path| Some(&**self.environments.get(VAULT_ENV)?.secrets.get(path)?)).collect()
    }

    /// The path of the enabled auth mount with this accessor.
    #[must_use]
    pub fn auth_mount_path(&self, accessor: &str) -> Option<&str> {
        let index = || self.auth_mounts().into_iter().map(|mount| (mount.accessor(), mount.path)).collect();
        self.mount_index.auth_by_accessor.get(index).get(accessor).map(String::as_str)
    }

    /// The configuration of the JWT, Kubernetes or LDAP mount with this accessor.
    pub(crate) fn auth_mount_config(&self, mount: &str) -> Option<&Settings> {
        let index = self.mount_index.config_by_accessor.get(|| {
            let with_accessors = self.live_settings(EXTERNAL_AUTH).into_iter().flat_map(|entry| {
                // Names of issuers begin with the path of such a mount, so it has only characters that are stored unchanged.
                let path = format!("auth/{}/", &entry.path.as_str()[EXTERNAL_AUTH.len()..]);
                // The configuration does not say which type its mount has.
                BUILT_IN.into_iter().chain(["aws", "ldap", "oidc"]).map(move |kind| (accessor(kind, &path), entry.path.clone()))
            });
            with_accessors.collect()
        });
        self.vault_setting(index.get(mount)?.as_str())
    }

    /// Like [`State::mount_entries_above`], but only enabled mounts.
    pub(super) fn mounts_above(&self, engine: &str, name: &str) -> Vec<(&str, &Settings)> {
        let mut found = self.mount_entries_above(engine, name);
        found.retain(|(_, settings)| !settings.contains_key(UNMOUNTED));
        found
    }

    /// Path and settings of the mounts whose folder may contain `name`, by path. `name` is relative to the folder of the engine.
    ///
    /// Names of databases have a dot where their mount has a slash. The index takes both as equal, so callers compare the folder again.
    pub(super) fn mount_entries_above(&self, engine: &str, name: &str) -> Vec<(&str, &Settings)> {
        let index = self.mount_index.by_folder.get(|| {
            let entries = self.live_settings(MOUNTS).into_iter();
            entries.filter_map(|entry| Some((entry.about.custom.get(FOLDER)?.replace('/', "."), entry.path.clone()))).collect()
        });
        let paths = index.matching(&format!("{engine}/{name}").replace('/', ".")).map(SecretPath::as_str);
        paths.filter_map(|path| Some((&path[MOUNTS.len()..], self.vault_setting(path)?))).collect()
    }

    /// The entries in a folder of the environment `vault` that are not deleted.
    pub(super) fn live_settings(&self, folder: &str) -> Vec<&Secret> {
        let (Some(env), Ok(folder)) = (self.environments.get(VAULT_ENV), Folder::parse(folder)) else { return Vec::new() };
        env.under(&folder, "").filter(|entry| entry.live().is_some()).map(|entry| &**entry).collect()
    }
}

/// The Vault API shortens the path as its clients write it, and the domain shortens the stored path.
fn index_by_name_prefix<'a>(paths: impl Iterator<Item = &'a str>) -> PrefixMap<String> {
    let prefixes = |path: &str| BTreeSet::from([name_prefix(path), short_prefix(path), short_prefix(&to_vault(path))]);
    paths.flat_map(|path| prefixes(path).into_iter().map(move |prefix| (prefix, path.to_owned()))).collect()
}
