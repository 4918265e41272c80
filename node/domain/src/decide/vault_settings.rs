//! Who may change the settings that only Vault has, of policies, roles and logins.
//!
//! A setting takes effect later, in the name of an administrator who mounts something or changes another setting. He then gives rights that
//! somebody else wrote down. So only a caller who could give these rights himself may write them.

use super::RequestContext;
use crate::event::Cause;
use crate::folder::Folder;
use crate::identity::{Grants, IssuerKeys, machine_principal, user_principal};
use crate::ids::{EnvironmentName, IdentityName, PolicyName, PrincipalName, RoleName, SecretPath, Stamp};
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

/// Settings of a mount of certificates that say what its authority signs, each with the path of the authority at which it is changed.
const CA_SETTINGS: [(&str, &str); 6] = [
    ("cluster_aia_path", "config/cluster"),
    ("cluster_path", "config/cluster"),
    ("crl_distribution_points", "config/urls"),
    ("default_follows_latest_issuer", "config/issuers"),
    ("issuing_certificates", "config/urls"),
    ("ocsp_servers", "config/urls"),
];

impl RequestContext<'_> {
    /// Refuses a change of a setting by which the caller would give rights that he could not give himself.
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
            // Holdfast has no policies of such names, so it does not know who would hold this one.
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
                // The roles of a directory count whether their entries are there or not.
                let keys = IssuerKeys::for_ldap(mount);
                let ldap_roles = self.state.identity.issuers().filter(|issuer| issuer.keys == keys).collect::<Vec<_>>();
                if !matches!(capability, Capability::Delete | Capability::Destroy) {
                    // The role of all its people says where their logins count. Those of groups and of one person do not.
                    let mut base_roles = ldap_roles.iter().filter(|issuer| issuer.bound_claims.is_empty());
                    base_roles.try_for_each(|issuer| self.check_networks_within(&issuer.grants))?;
                }
                self.check_could_grant_roles(capability, stored.chain(ldap_roles.iter().map(|issuer| issuer.name.to_string())))
            }
            // It depends on the folder that the mount gets: `check_mount` looks at that.
            GrantSource::Mount => Ok(()),
        }
    }

    /// Refuses to undelete a setting that gives rights, to move one, or to promote one to this path, unless the caller holds root.
    ///
    /// Its author stays the same, or becomes whoever applies the promotion. The setting would take effect as if he had just written it for this path.
    /// And a path that a setting has left does not tell any more what was there.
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

    /// Refuses to change the metadata of a setting that [counts in the name](is_signed) of another author, unless the caller holds root. Metadata
    /// can change what a text means: the namespace of a policy is kept there. Who else wrote the text stays noted in any case.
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

    /// The metadata that a change gives to a setting, with a note of all who wrote any of its new text.
    ///
    /// Invariant: a text that [counts in the name](is_signed) of its author counts in the names of all who wrote any of it, whatever the way. Whoever
    /// sends a whole text has written all of it. Any other change keeps some of what others wrote, here or where it comes from.
    pub(super) fn with_writers(
        &self,
        (environment, path): (&EnvironmentName, &SecretPath),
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

    /// Refuses to give a mount the folder or the path of something else, unless the caller holds root. `after` is the metadata that its entry will
    /// have. Invariants:
    /// - A path that clients of Vault know means what it means to them. Otherwise this mount would take what others write there, such as passwords of
    ///   administrators to `database/config/orders-db`.
    /// - What a policy gives in a mount, it gives at the path that it names. Its rules name folders, so no folder goes to the mount of another path.
    /// - What an authority signs is said by whoever may say it to the authority.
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
        let (mount, settings) = (&path.as_str()[MOUNTS.len()..], &after.custom);
        let location = MountLocation::from_settings(settings);
        // What was said of another mount at this path is not said of this one.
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

    /// Refuses a mount at a path that clients of Vault know as something else. In place of secrets of an environment, whoever may read and write all
    /// that can stand there may mount something: he learns and changes nothing by that.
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
            // Clients see that environment by its mounts alone.
            if name != VAULT_ENV {
                self.check_full_access(mount, name, &folder)?;
            }
        }
        Ok(())
    }

    /// Refuses a caller who could not read and write all secrets that clients of Vault find in this folder of `name/`, by now or once there is
    /// another environment.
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
        // Its settings say from which networks it logs in.
        self.check_networks_within(&machine.grants)
    }

    /// Refuses a caller whose token is bound to networks, where a login counts from others as it is now.
    fn check_networks_within(&self, grants: &Grants) -> Result<(), Rejection> {
        let why = "this login is allowed from networks outside those of the calling token: restrict it first";
        self.check_login_networks(&grants.networks).map_err(|_| Rejection::invalid(why))
    }

    /// Refuses a caller who could not give the rights of this login: its own, and those of its entity.
    fn check_could_grant_login(&self, who: &PrincipalName, grants: &Grants) -> Result<(), Rejection> {
        self.check_could_grant(self.state.areas.entities.login_policies(who), &[])?;
        self.check_could_grant_all(grants)
    }

    /// Refuses a caller who could not give the policies of the issuers and certificate roles with these names. A caller who controls such a role
    /// can log in as any of its people, so he must also keep the denials that their entities lack.
    pub(super) fn check_could_grant_roles(
        &self,
        capability: Capability,
        names: impl IntoIterator<Item = String>,
    ) -> Result<(), Rejection> {
        // A role that is deleted lets nobody in.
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

/// Everybody who is known to have written any text of a setting, at any time.
fn writers_of(setting: Option<&Arc<Secret>>) -> Vec<&str> {
    let Some(setting) = setting else { return Vec::new() };
    let noted = [WRITERS, FORMER_WRITERS].into_iter().flat_map(|list| authors(&setting.about.custom, list));
    setting.versions.iter().map(|version| version.created_by.as_str()).chain(noted).collect()
}

impl State {
    /// The environment that `secret/` and `database/` lead to for clients of Vault that name none: the only one besides [`HOME`], or else
    /// `production`. With several others, and none of that name, there is no such environment.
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

    /// When paths of clients of Vault last came to lead elsewhere, by their first segment as mounts are kept.
    #[must_use]
    pub fn paths_changed(&self) -> BTreeMap<String, Stamp> {
        let mut changed = BTreeMap::new();
        let mut record = |first: &str, at: Stamp| {
            let last = changed.entry(first.to_owned()).or_insert(at);
            *last = at.max(*last);
        };
        for mount in self.mounts() {
            record(path_of(mount).split('/').next().unwrap_or_default(), mount.updated);
        }
        // These lead to another environment once that of production is made.
        if let Some(default) = self.default_environment() {
            [SECRET_MOUNT, DATABASE].into_iter().for_each(|first| record(first, default.metadata.created));
        }
        changed
    }

    /// The folder for a new mount with this path, by what else is said of it. A mount that comes back has its own again. `None` where the mount can
    /// have no folder, because of other mounts or of policies.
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

    /// A mount that would take what clients of Vault write to an environment of this name.
    pub(super) fn shadowing_mount(&self, environment: &EnvironmentName) -> Option<&str> {
        let mut paths = self.mounts().into_iter().filter(|mount| is_mounted(mount)).map(path_of);
        paths.find(|path| folder_at(path, environment.as_str()).is_some())
    }

    /// Whether a mount can have the folder that is said of it. No other mount has any of it, or a path above or below. All that policies give there
    /// is about this path, and so is all that stands there.
    ///
    /// Whoever takes a mount away may not be allowed to change all policies about it, so rules can outlive it. They are about the same path when the
    /// mount comes back, if no other was ever above, below or in that folder.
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
        // One that comes back with versions and had none is another: its paths are, too.
        let is_as_before = |before: &BTreeMap<String, String>| is_same_mount(before, settings) && is_same_mount(settings, before);
        let is_reenabled = is_alone && vault_env.secrets.get(mount).is_some_and(|entry| is_as_before(&entry.about.custom));
        // Whoever deletes the entry of a mount alone leaves them there.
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
            // The folder is that of one authority.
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

    /// Where passwords stand that mounts of databases keep for names that begin so: those of administrators and of static roles. Deleted ones are
    /// among them, because they can be brought back.
    #[must_use]
    pub fn database_passwords(&self, prefix: &str) -> Vec<SecretPath> {
        let Some(vault_env) = self.environments.get(VAULT_ENV).filter(|_| !prefix.is_empty()) else { return Vec::new() };
        let starts = [ADMINISTRATORS, STATIC_ROLES].map(|folder| format!("{folder}{prefix}"));
        let is_match = |secret: &&Arc<Secret>| starts.iter().any(|start| secret.path.as_str().starts_with(start.as_str()));
        let stored = vault_env.secrets.values().filter(is_match).filter(|secret| has_value(secret));
        stored.map(|secret| secret.path.clone()).collect()
    }

    /// What is kept of mounts, also of those that are gone.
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

/// The folder of a mount, also of one that is gone. An entry without one is no mount.
fn folder_of(mount: &Secret) -> Option<&str> {
    mount.about.custom.get(FOLDER).map(String::as_str).filter(|folder| !folder.is_empty())
}

fn is_mounted(mount: &Secret) -> bool {
    mount.live().is_some() && folder_of(mount).is_some() && !mount.about.custom.contains_key(UNMOUNTED)
}

/// Whether a policy that clients of Vault wrote gives something in a mount. Rules in words of Holdfast are about a folder, whatever is mounted there.
fn grants_in_mount(vault_env: &Environment, policy: &Policy, settings: &BTreeMap<String, String>) -> bool {
    let text = SecretPath::parse(&format!("{POLICY_TEXTS}{}", policy.name)).ok();
    let is_translated = text.is_none_or(|text| vault_env.secrets.contains_key(&text));
    is_translated && policy.rules.iter().any(|rule| !rule.deny && targets_mount(rule, settings))
}
