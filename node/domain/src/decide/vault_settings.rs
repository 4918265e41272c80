//! Authorizes changes to the Vault-specific settings of policies, roles, logins and mounts.
//!
//! A setting takes effect later, on behalf of an administrator who mounts something or changes another setting, and who then
//! grants permissions that another user wrote. So writing a setting requires being able to grant those permissions.

use super::RequestContext;
use crate::event::Cause;
use crate::folder::Folder;
use crate::identity::{Grants, IssuerKeys, machine_principal, user_principal};
use crate::ids::{EnvironmentName, IdentityName, PolicyName, PrincipalName, RoleName, SecretPath};
use crate::policy::vault_settings::{
    ADMINISTRATORS, DATABASE, DEFAULT_ENV, EXTERNAL_ROLES, FOLDER, FORMER_WRITERS, GrantSource, MACHINE, MOUNTS, MountLocation,
    PKI, POLICY_TEXTS, SECRET_MOUNT, SSH, STATIC_ROLES, TRANSIT, UNMOUNTED, VAULT_ENV, WRITERS, add_authors, all_role_names,
    authors, folder_at, folders, grant_source, is_author_bound, is_checked_when_written, is_reserved_folder, is_reserved_mount,
    is_same_mount, targets_mount,
};
use crate::policy::{AccessContext, Capability, Policy, PolicyView};
use crate::rejection::Rejection;
use crate::secret::{MetadataPatch, Secret, SecretMetadata, VersionState};
use crate::state::acl::Delegation;
use crate::state::{Environment, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The PKI mount settings that affect what its CA signs, each with the CA path on which changing it needs `update`.
const CA_SETTINGS: [(&str, &str); 6] = [
    ("cluster_aia_path", "config/cluster"),
    ("cluster_path", "config/cluster"),
    ("crl_distribution_points", "config/urls"),
    ("default_follows_latest_issuer", "config/issuers"),
    ("issuing_certificates", "config/urls"),
    ("ocsp_servers", "config/urls"),
];

impl RequestContext<'_> {
    /// Rejects a change of a setting that would grant permissions which the caller could not grant directly.
    pub(super) fn check_vault_setting(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        path: &str,
    ) -> Result<(), Rejection> {
        if matches!(capability, Capability::Delete | Capability::Destroy) {
            self.permit_mount_retention(environment, path, None)?;
            self.check_no_users_left(environment, path)?;
        }
        let Some(kind) = grant_source(capability, environment, path).filter(|_| !self.holds_root()) else { return Ok(()) };
        match kind {
            // No native policy can have this name, so its holders are unknown.
            GrantSource::Policy(name) => match PolicyName::parse(name) {
                Ok(name) => self.check_changeable(&name),
                Err(_) => Err(self.write_denied(
                    "policy",
                    name,
                    "only a holder of the policy root may store a policy text under this name",
                )),
            },
            GrantSource::Machine(name) => self.check_machine(name),
            // An alias of an entity names a machine by its role id. If the role id goes to another machine, so do the policies of the entity.
            GrantSource::RoleId => {
                let stored = self.state.environment(environment)?.secrets.get(path).filter(|stored| stored.live().is_some());
                stored.and_then(|stored| stored.about.custom.get(MACHINE)).map_or(Ok(()), |name| self.check_machine(name))
            }
            GrantSource::User(name) => {
                let user = IdentityName::parse(name).ok().and_then(|name| self.state.identity.user(&name));
                user.map_or(Ok(()), |user| self.check_could_grant_login(&user_principal(&user.name), &user.grants))
            }
            GrantSource::Role(stored) => self.check_could_grant_roles(capability, all_role_names(stored)),
            GrantSource::Roles(mount) => {
                let folder = Folder::parse(&format!("{EXTERNAL_ROLES}{mount}"))?;
                let stored = self.state.environment(environment)?.under(&folder, "").filter(|role| role.live().is_some());
                let stored = stored.flat_map(|role| all_role_names(&role.path.as_str()[EXTERNAL_ROLES.len()..]));
                // LDAP roles apply whether or not their settings entries exist.
                let keys = IssuerKeys::for_ldap(mount);
                let ldap_roles = self.state.identity.issuers().filter(|issuer| issuer.keys == keys).collect::<Vec<_>>();
                if !matches!(capability, Capability::Delete | Capability::Destroy) {
                    // Only the mount's base role restricts login networks; group and user roles do not.
                    let mut base_roles = ldap_roles.iter().filter(|issuer| issuer.bound_claims.is_empty());
                    base_roles.try_for_each(|issuer| self.check_networks_within(&issuer.grants))?;
                }
                self.check_could_grant_roles(capability, stored.chain(ldap_roles.iter().map(|issuer| issuer.name.to_string())))
            }
            // The result depends on the mount's folder, which `check_mount` validates.
            GrantSource::Mount => Ok(()),
        }
    }

    /// Rejects undeleting, moving or promoting a setting that grants permissions, unless the caller holds root.
    ///
    /// The setting would take effect as if its author, or the caller who applies the promotion, had just written it for this
    /// path. After a move, the old path also no longer shows what it held.
    pub(super) fn check_setting_transfer(&self, environment: &EnvironmentName, path: &SecretPath) -> Result<(), Rejection> {
        if self.holds_root() || !is_checked_when_written(environment, path.as_str()) {
            return Ok(());
        }
        Err(self.write_denied(
            "setting",
            path.as_str(),
            "only a holder of the policy root may restore or move this entry: write it again instead",
        ))
    }

    /// Rejects a metadata change of a setting that [applies on behalf of](is_author_bound) another author, unless the caller holds
    /// root. Metadata can change a text's meaning: it stores a policy's namespace. The lists of writers are always preserved.
    pub(super) fn permit_setting_metadata(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        mut change: MetadataPatch,
    ) -> Result<MetadataPatch, Rejection> {
        if !is_author_bound(environment, secret.path.as_str()) {
            return Ok(change);
        }
        let is_own = secret.live().is_some_and(|version| version.created_by == self.token.principal);
        if !is_own && !self.holds_root() {
            let why = "this entry is valid only on behalf of its author: write it again instead";
            return Err(self.write_denied("setting", secret.path.as_str(), why));
        }
        if let Some(custom) = &mut change.custom {
            [WRITERS, FORMER_WRITERS].into_iter().for_each(|list| add_authors(custom, list, authors(&secret.about.custom, list)));
        }
        Ok(change)
    }

    /// Adds to a setting's metadata change the list of all who contributed to its new text.
    ///
    /// Invariant: a text that [applies on behalf of](is_author_bound) its author applies on behalf of every contributor. A caller who
    /// sends a whole text is its only writer. Any other change keeps some text by others, from this path or from its source.
    pub(super) fn with_writers(
        &self,
        environment: &EnvironmentName,
        path: &SecretPath,
        existing: Option<&Arc<Secret>>,
        cause: &Cause,
        mut change: MetadataPatch,
    ) -> MetadataPatch {
        if !is_author_bound(environment, path.as_str()) {
            return change;
        }
        let lookup =
            |environment: &EnvironmentName, path: &SecretPath| self.state.environments.get(environment)?.secrets.get(path);
        let others = match cause {
            Cause::Put | Cause::Transaction => Vec::new(),
            Cause::Patch | Cause::Rollback { .. } | Cause::Rotation { .. } => writers_of(existing),
            Cause::Copy { from, .. } => writers_of(lookup(environment, from)),
            Cause::Promotion(from) => writers_of(lookup(&from.environment, &from.path)),
        };
        let custom = change.custom.get_or_insert_with(|| existing.map(|secret| secret.about.custom.clone()).unwrap_or_default());
        add_authors(custom, WRITERS, others);
        add_authors(custom, FORMER_WRITERS, writers_of(existing));
        change
    }

    /// Rejects a mount that would take over a folder or path in use, unless the caller holds root. `after` is the new metadata of
    /// its entry. Invariants:
    /// - Well-known Vault paths keep their meaning. Otherwise the mount would capture what others write there, such as
    ///   administrator passwords sent to `database/config/orders-db`.
    /// - A policy grants access only at the mount path that it names. Its rules name folders, so a folder is never reassigned to
    ///   another path.
    /// - Settings that affect what a CA signs need permission on that CA.
    pub(super) fn check_mount(
        &self,
        environment: &EnvironmentName,
        path: &SecretPath,
        before: Option<&Arc<Secret>>,
        after: &SecretMetadata,
    ) -> Result<(), Rejection> {
        match grant_source(Capability::Update, environment, path.as_str()).filter(|_| !self.holds_root()) {
            Some(GrantSource::Mount) => {}
            // A role id is another setting whose meaning is known only from the new metadata.
            Some(GrantSource::RoleId) => return after.custom.get(MACHINE).map_or(Ok(()), |name| self.check_machine(name)),
            _ => return Ok(()),
        }
        let mount = &path.as_str()[MOUNTS.len()..];
        let settings = &after.custom;
        let location = MountLocation::from_settings(settings);
        // The settings of a previous, different mount at this path do not carry over.
        let before = before.filter(|before| is_mounted(before)).map(|before| &before.about.custom);
        let before = before.filter(|before| is_same_mount(before, settings));
        if let MountLocation::Folder(PKI, folder) = location {
            let is_changed = |name: &str| before.and_then(|before| before.get(name)) != settings.get(name);
            for (_, at) in CA_SETTINGS.iter().filter(|(name, _)| is_changed(name)) {
                self.permit(Capability::Update, environment, SecretPath::parse(&format!("{folder}{at}"))?)?;
            }
        }
        if before.is_some() {
            return Ok(());
        }
        self.check_not_reserved(mount, &location)?;
        let is_new = location.is_valid_for(mount) && self.state.is_folder_free(path, settings);
        if is_new || self.is_delegated_remount() { Ok(()) } else { Err(self.mount_needs_root(mount)) }
    }

    /// Whether a Vault policy allows the caller to move a mount, which takes its folder along.
    fn is_delegated_remount(&self) -> bool {
        self.delegation().is_some_and(|Delegation { request, .. }| {
            let prefix = request.namespace.as_ref().map(|name| self.state.namespace_prefix(name.as_str())).unwrap_or_default();
            request.path().strip_prefix(&prefix) == Some("sys/remount")
        })
    }

    fn mount_needs_root(&self, mount: &str) -> Rejection {
        self.write_denied("mount", mount, "only a holder of the policy root may give it a folder or path that is already in use")
    }

    /// Rejects a mount at a path that already has a meaning to Vault clients. A caller may shadow an environment's secrets only
    /// with read and write access to all of them, since that gains them nothing.
    fn check_not_reserved(&self, mount: &str, location: &MountLocation<'_>) -> Result<(), Rejection> {
        let MountLocation::Folder(engine, _) = *location else { return Ok(()) };
        if is_reserved_mount(mount, engine) {
            return Err(self.mount_needs_root(mount));
        }
        let named = self.state.environments.keys().map(EnvironmentName::as_str).filter(|name| *name != SECRET_MOUNT);
        for (name, folder) in named.chain([SECRET_MOUNT]).filter_map(|name| Some((name, folder_at(mount, name)?))) {
            if is_reserved_folder(&folder) {
                return Err(self.mount_needs_root(mount));
            }
            // Vault clients reach `VAULT_ENV` only through mounts, so there is nothing to shadow.
            if name != VAULT_ENV {
                self.check_full_access(mount, name, &folder)?;
            }
        }
        Ok(())
    }

    /// Requires read and write access to all secrets that Vault clients find in this folder of `name/`, now or after another
    /// environment is created.
    fn check_full_access(&self, mount: &str, name: &str, folder: &str) -> Result<(), Rejection> {
        let default = self.state.default_environment().map(|default| default.metadata.name.clone());
        let exposed: Vec<EnvironmentName> = match name {
            SECRET_MOUNT => default.into_iter().chain([EnvironmentName::parse(DEFAULT_ENV)?]).collect(),
            name => vec![EnvironmentName::parse(name)?],
        };
        for environment in exposed {
            // Permission to mount is no permission to hide secrets.
            let access = if self.has_values(&environment, folder) {
                AccessContext { vault: None, ..self.access() }
            } else {
                self.access()
            };
            let may = |capability| self.state.authorize_all_under(&access, capability, &environment, folder).is_ok();
            if ![Capability::Read, Capability::Create, Capability::Update].into_iter().all(may) {
                let why = format!(
                    "that path exposes the secrets of {environment} to Vault clients, and you may not read and write all of them"
                );
                return Err(self.write_denied("mount", mount, &why));
            }
        }
        Ok(())
    }

    fn check_machine(&self, name: &str) -> Result<(), Rejection> {
        let machine = IdentityName::parse(name).ok().and_then(|name| self.state.identity.machine(&name));
        let Some(machine) = machine else { return Ok(()) };
        self.check_could_grant_login(&machine_principal(&machine.name), &machine.grants)?;
        // Its settings include its login networks.
        self.check_networks_within(&machine.grants)
    }

    /// Rejects a network-bound caller if the login is currently allowed from other networks.
    fn check_networks_within(&self, grants: &Grants) -> Result<(), Rejection> {
        let why = "this login is allowed from networks outside those of the calling token: restrict it first";
        self.check_login_networks(&grants.networks).map_err(|_| Rejection::invalid(why))
    }

    /// Checks that the caller could grant this login's policies and roles, and those of its entity.
    fn check_could_grant_login(&self, who: &PrincipalName, grants: &Grants) -> Result<(), Rejection> {
        self.check_could_grant(self.state.areas.entities.login_policies(who), &[])?;
        self.check_could_grant_all(grants)
    }

    /// Checks that the caller could grant the policies of the named issuers and certificate roles. Controlling such a role allows
    /// logging in as any of its users, so it must also keep those of the caller's deny rules that their entities lack.
    pub(super) fn check_could_grant_roles(
        &self,
        capability: Capability,
        names: impl IntoIterator<Item = String>,
    ) -> Result<(), Rejection> {
        // A deleted role allows no logins.
        let is_deletion = matches!(capability, Capability::Delete | Capability::Destroy);
        let by_entities = if is_deletion { BTreeSet::new() } else { self.check_federated_policies(None)? };
        let identity = &self.state.identity;
        for name in names.into_iter().filter_map(|name| IdentityName::parse(&name).ok()) {
            let issuer = identity.issuer(&name).map(|issuer| &issuer.grants);
            issuer.into_iter().chain(identity.cert_role(&name).map(|role| &role.grants)).try_for_each(|grants| {
                self.check_could_grant_all(grants)?;
                self.check_denials_kept(&grants.policies, &grants.roles, &by_entities)
            })?;
        }
        Ok(())
    }

    fn check_could_grant_all(&self, grants: &Grants) -> Result<(), Rejection> {
        self.check_could_grant(grants.policies.iter().cloned(), &grants.roles)
    }

    /// As `check_grants`, but both lists may be empty, and may name policies and roles that no longer exist.
    fn check_could_grant(&self, policies: impl IntoIterator<Item = PolicyName>, roles: &[RoleName]) -> Result<(), Rejection> {
        let policies: Vec<_> = policies.into_iter().filter(|name| self.state.policies.contains_key(name)).collect();
        let roles: Vec<_> = roles.iter().filter(|name| self.state.roles.contains_key(*name)).cloned().collect();
        if policies.is_empty() && roles.is_empty() { Ok(()) } else { self.check_grants(&policies, &roles) }
    }
}

/// All known writers of any version of a setting.
fn writers_of(setting: Option<&Arc<Secret>>) -> Vec<&str> {
    let Some(setting) = setting else { return Vec::new() };
    let noted = [WRITERS, FORMER_WRITERS].into_iter().flat_map(|list| authors(&setting.about.custom, list));
    setting.versions.iter().map(|version| version.created_by.as_str()).chain(noted).collect()
}

impl State {
    /// The environment that `secret/` and `database/` map to for Vault clients that name none: the only one besides [`VAULT_ENV`], or
    /// else `production`. `None` if neither applies.
    #[must_use]
    pub fn default_environment(&self) -> Option<&Environment> {
        let name = self
            .mount_index
            .default_environment
            .get(|| self.find_default_environment().map(|default| default.metadata.name.clone()));
        self.environments.get(name.as_ref()?)
    }

    fn find_default_environment(&self) -> Option<&Environment> {
        let all = || self.environments.values().filter(|environment| environment.metadata.name.as_str() != VAULT_ENV);
        // Creating a namespace must not change what `secret/` means outside it.
        let has_native = all().any(|environment| environment.namespace_path().is_none());
        let mut candidates = all().filter(|environment| !has_native || environment.namespace_path().is_none());
        match (candidates.next(), candidates.next()) {
            (Some(only), None) => Some(only),
            _ => self.environments.get(DEFAULT_ENV),
        }
    }

    /// Chooses the storage folder for a new mount with this path and these settings, preferring the one that it had before.
    /// `None` if it needs none, or none is free.
    #[must_use]
    pub fn folder_for(&self, mount: &str, settings: &BTreeMap<String, String>) -> Option<String> {
        let path = SecretPath::parse(&format!("{MOUNTS}{mount}")).ok()?;
        let MountLocation::Folder(engine, _) = MountLocation::from_settings(settings) else { return None };
        let last = self
            .environments
            .get(VAULT_ENV)
            .and_then(|vault_env| vault_env.secrets.get(&path)?.about.custom.get(FOLDER))
            .cloned();
        let candidates = folders(engine, mount);
        let previous = last.filter(|last| candidates.contains(last));
        previous.into_iter().chain(candidates).find(|folder| {
            let mut settings = settings.clone();
            settings.insert(FOLDER.to_owned(), folder.clone());
            self.is_folder_free(&path, &settings)
        })
    }

    /// A mount that would capture the writes of Vault clients to an environment of this name.
    pub(super) fn shadowing_mount(&self, environment: &EnvironmentName) -> Option<&str> {
        let mut paths = self.mounts().into_iter().filter(|mount| is_mounted(mount)).map(path_of);
        paths.find(|path| folder_at(path, environment.as_str()).is_some())
    }

    /// Whether a mount can have the folder in its settings. No enabled mount may overlap its folder or path, and all data and
    /// policy grants in the folder must belong to this path.
    ///
    /// Rules can outlive a mount, because a caller who disables it may not be allowed to change them. They still refer to the
    /// same path when it is re-enabled, provided that no other mount ever overlapped it.
    fn is_folder_free(&self, mount: &SecretPath, settings: &BTreeMap<String, String>) -> bool {
        let (MountLocation::Folder(engine, folder), Some(vault_env)) =
            (MountLocation::from_settings(settings), self.environments.get(VAULT_ENV))
        else {
            return true;
        };
        let overlaps = |one: &str, two: &str| one.starts_with(two) || two.starts_with(one);
        let nests = |other: &Secret, separator: &str| {
            let [one, two] = [&other.path, mount].map(|path| format!("{}{separator}", path.as_str().replace('/', separator)));
            overlaps(&one, &two)
        };
        let shares = |other: &Secret| folder_of(other).is_some_and(|other_folder| overlaps(other_folder, folder));
        let others: Vec<&Arc<Secret>> = self.mounts().into_iter().filter(|other| other.path != *mount).collect();
        if others.iter().any(|other| is_mounted(other) && (shares(other) || nests(other, "/"))) {
            return false;
        }
        // Names of databases have a dot where their mount has a slash.
        let separator = if engine == DATABASE { "." } else { "/" };
        let is_alone = !others.iter().any(|other| shares(other) || nests(other, separator));
        // An unversioned mount that returns as a versioned one is a different mount, with different paths.
        let is_as_before = |before: &BTreeMap<String, String>| is_same_mount(before, settings) && is_same_mount(settings, before);
        let is_reenabled = is_alone && vault_env.secrets.get(mount).is_some_and(|entry| is_as_before(&entry.about.custom));
        // Deleting only a mount's entry leaves its secrets behind.
        let holds_secrets = Folder::parse(folder).is_ok_and(|folder| vault_env.under(&folder, "").any(has_value));
        let is_empty = !holds_secrets && !self.engine_has_data(&vault_env.metadata.name, engine, folder);
        is_reenabled
            || (is_empty
                && !self.policies().filter_map(PolicyView::native).any(|policy| grants_in_mount(vault_env, policy, settings)))
    }

    /// Whether an engine has something in the folder of a mount: keys, roles, authorities or connections.
    fn engine_has_data(&self, vault_env: &EnvironmentName, engine: &str, folder: &str) -> bool {
        let Some(prefix) = folder.strip_prefix(engine).and_then(|rest| rest.strip_prefix('/')) else { return false };
        let is_inside = |name: &SecretPath| name.as_str().starts_with(prefix);
        match engine {
            TRANSIT => self.areas.transit.keys(vault_env).any(|(key, _)| is_inside(key)),
            SSH => {
                let ssh = &self.areas.ssh;
                ssh.roles(vault_env).any(|(role, _)| is_inside(role))
                    || ssh.authorities(vault_env).any(|(name, _)| is_inside(name))
            }
            // The folder belongs to one CA.
            PKI => self.areas.pki.authorities(vault_env).any(|(name, _)| prefix.strip_suffix('/') == Some(name.as_str())),
            // Names of databases have a dot where their mount has a slash.
            DATABASE => {
                let prefix = prefix.replace('/', ".");
                let has_connection =
                    self.rotation.environment(vault_env).connections.keys().any(|name| name.as_str().starts_with(&prefix));
                has_connection || !self.database_passwords(&prefix).is_empty()
            }
            _ => false,
        }
    }

    /// The paths of the administrator and static role passwords that database mounts store for names with this prefix. Includes
    /// deleted ones, which can be undeleted.
    #[must_use]
    pub fn database_passwords(&self, prefix: &str) -> Vec<SecretPath> {
        let Some(vault_env) = self.environments.get(VAULT_ENV).filter(|_| !prefix.is_empty()) else { return Vec::new() };
        let starts = [ADMINISTRATORS, STATIC_ROLES].map(|folder| format!("{folder}{prefix}"));
        let is_match = |secret: &&Arc<Secret>| starts.iter().any(|start| secret.path.as_str().starts_with(start.as_str()));
        let stored = vault_env.secrets.values().filter(is_match).filter(|secret| has_value(secret));
        stored.map(|secret| secret.path.clone()).collect()
    }

    /// The entries of all mounts, including disabled and deleted ones.
    fn mounts(&self) -> Vec<&Arc<Secret>> {
        let (Some(vault_env), Ok(folder)) = (self.environments.get(VAULT_ENV), Folder::parse(MOUNTS)) else { return Vec::new() };
        vault_env.under(&folder, "").collect()
    }
}

fn has_value(secret: &Arc<Secret>) -> bool {
    secret.versions.iter().any(|version| version.state != VersionState::Destroyed)
}

/// The path of a mount, by its entry.
fn path_of(mount: &Arc<Secret>) -> &str {
    &mount.path.as_str()[MOUNTS.len()..]
}

/// The folder of a current or former mount. An entry without one is not a mount.
fn folder_of(mount: &Secret) -> Option<&str> {
    mount.about.custom.get(FOLDER).map(String::as_str).filter(|folder| !folder.is_empty())
}

fn is_mounted(mount: &Secret) -> bool {
    mount.live().is_some() && folder_of(mount).is_some() && !mount.about.custom.contains_key(UNMOUNTED)
}

/// Whether a policy translated from Vault's syntax grants anything in a mount. Native policies are ignored: they refer to a
/// folder, whatever is mounted there.
fn grants_in_mount(vault_env: &Environment, policy: &Policy, settings: &BTreeMap<String, String>) -> bool {
    let text = SecretPath::parse(&format!("{POLICY_TEXTS}{}", policy.name)).ok();
    let is_translated = text.is_none_or(|text| vault_env.secrets.contains_key(&text));
    is_translated && policy.rules.iter().any(|rule| !rule.deny && targets_mount(rule, settings))
}
