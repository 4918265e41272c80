//! Who may change the settings that only Vault has, of policies, roles and logins.
//!
//! A setting takes effect later, in the name of an administrator who mounts something or changes another setting. He then gives rights that
//! somebody else wrote down. So only a caller who could give these rights himself may write them.

use super::Desk;
use crate::event::Cause;
use crate::folder::Folder;
use crate::identity::{Grants, IssuerKeys, machine_principal, user_principal};
use crate::ids::{EnvironmentName, IdentityName, PolicyName, PrincipalName, RoleName, SecretPath, Stamp};
use crate::policy::vault_settings::{
    ADMINISTRATORS, DATABASE, FOLDER, FORMER, Giving, HOME, MACHINE, MOUNTS, OFF, PKI, Place, ROLES_ELSEWHERE, SECRET, SSH,
    STATIC_ROLES, TEXTS, TRANSIT, USUAL, WRITERS, all_identities_of, folder_at, folders, giving_by, is_about_mount,
    is_checked_when_written, is_of_environment, is_of_server, is_same_mount, is_signed, names_in, note_names,
};
use crate::policy::{Asking, Capability, Policy, PolicyView};
use crate::rejection::Rejection;
use crate::secret::{About, AboutChange, Secret, VersionState};
use crate::state::acl::Delegation;
use crate::state::{Environment, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Settings of a mount of certificates that say what its authority signs, each with the path of the authority at which it is changed.
const OF_AUTHORITY: [(&str, &str); 6] = [
    ("cluster_aia_path", "config/cluster"),
    ("cluster_path", "config/cluster"),
    ("crl_distribution_points", "config/urls"),
    ("default_follows_latest_issuer", "config/issuers"),
    ("issuing_certificates", "config/urls"),
    ("ocsp_servers", "config/urls"),
];

impl Desk<'_> {
    /// Refuses a change of a setting by which the caller would give rights that he could not give himself.
    pub(super) fn check_vault_setting(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        path: &str,
    ) -> Result<(), Rejection> {
        if matches!(capability, Capability::Delete | Capability::Destroy) {
            self.permit_keeping_in_mount(environment, path, None)?;
            self.check_no_users_stay(environment, path)?;
        }
        let Some(giving) = giving_by(capability, environment, path).filter(|_| !self.holds_root()) else { return Ok(()) };
        match giving {
            // Holdfast has no policies of such names, so it does not know who would hold this one.
            Giving::Policy(name) => match PolicyName::parse(name) {
                Ok(name) => self.check_changeable(&name),
                Err(_) => Err(self.may_not_write(
                    "policy",
                    name,
                    "only a holder of the policy root may store a policy text under this name",
                )),
            },
            Giving::Machine(name) => self.check_machine(name),
            // An alias of an entity names a machine by its role id. If the role id goes to another machine, so do the policies of the entity.
            Giving::RoleId => {
                let kept = self.state.environment(environment)?.secrets.get(path).filter(|kept| kept.live().is_some());
                kept.and_then(|kept| kept.about.custom.get(MACHINE)).map_or(Ok(()), |name| self.check_machine(name))
            }
            Giving::User(name) => {
                let user = IdentityName::parse(name).ok().and_then(|name| self.state.identity.user(&name));
                user.map_or(Ok(()), |user| self.check_lets_in(&user_principal(&user.name), &user.grants))
            }
            Giving::Role(kept) => self.check_could_say_who(capability, all_identities_of(kept)),
            Giving::Roles(mount) => {
                let folder = Folder::parse(&format!("{ROLES_ELSEWHERE}{mount}"))?;
                let kept = self.state.environment(environment)?.under(&folder, "").filter(|role| role.live().is_some());
                let kept = kept.flat_map(|role| all_identities_of(&role.path.as_str()[ROLES_ELSEWHERE.len()..]));
                // The roles of a directory count whether their entries are there or not.
                let keys = IssuerKeys::of_directory(mount);
                let of_directory = self.state.identity.issuers().filter(|issuer| issuer.keys == keys).collect::<Vec<_>>();
                if !matches!(capability, Capability::Delete | Capability::Destroy) {
                    // The role of all its people says where their logins count. Those of groups and of one person do not.
                    let mut of_all = of_directory.iter().filter(|issuer| issuer.bound_claims.is_empty());
                    of_all.try_for_each(|issuer| self.check_counts_within(&issuer.grants))?;
                }
                self.check_could_say_who(capability, kept.chain(of_directory.iter().map(|issuer| issuer.name.to_string())))
            }
            // It depends on the folder that the mount gets: `check_mount` looks at that.
            Giving::Mount => Ok(()),
        }
    }

    /// Refuses to undelete a setting that gives rights, to move one, or to promote one to this path, unless the caller holds root.
    ///
    /// Its author stays the same, or becomes whoever applies the promotion. The setting would take effect as if he had just written it for this path.
    /// And a path that a setting has left does not tell any more what was there.
    pub(super) fn check_brought(&self, environment: &EnvironmentName, path: &SecretPath) -> Result<(), Rejection> {
        if self.holds_root() || !is_checked_when_written(environment, path.as_str()) {
            return Ok(());
        }
        Err(self.may_not_write(
            "setting",
            path.as_str(),
            "only a holder of the policy root may restore or move this entry: write it again instead",
        ))
    }

    /// Refuses to change the metadata of a setting that [counts in the name](is_signed) of another author, unless the caller holds root. Metadata
    /// can change what a text means: the namespace of a policy is kept there. Who else wrote the text stays noted in any case.
    pub(super) fn permit_saying(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        mut about: AboutChange,
    ) -> Result<AboutChange, Rejection> {
        if !is_signed(environment, secret.path.as_str()) {
            return Ok(about);
        }
        let is_own = secret.live().is_some_and(|kept| kept.created_by == self.token.principal);
        if !is_own && !self.holds_root() {
            let why = "this entry is valid only on behalf of its author: write it again instead";
            return Err(self.may_not_write("setting", secret.path.as_str(), why));
        }
        if let Some(custom) = &mut about.custom {
            [WRITERS, FORMER].into_iter().for_each(|list| note_names(custom, list, names_in(&secret.about.custom, list)));
        }
        Ok(about)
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
        mut about: AboutChange,
    ) -> AboutChange {
        if !is_signed(environment, path.as_str()) {
            return about;
        }
        let at = |environment: &EnvironmentName, path: &SecretPath| self.state.environments.get(environment)?.secrets.get(path);
        let others = match cause {
            Cause::Put | Cause::Transaction => Vec::new(),
            Cause::Patch | Cause::Rollback { .. } | Cause::Rotation { .. } => writers_of(existing),
            Cause::Copy { from, .. } => writers_of(at(environment, from)),
            Cause::Promotion(from) => writers_of(at(&from.environment, &from.path)),
        };
        let custom = about.custom.get_or_insert_with(|| existing.map(|kept| kept.about.custom.clone()).unwrap_or_default());
        note_names(custom, WRITERS, others);
        note_names(custom, FORMER, writers_of(existing));
        about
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
        after: &About,
    ) -> Result<(), Rejection> {
        match giving_by(Capability::Update, environment, path.as_str()).filter(|_| !self.holds_root()) {
            Some(Giving::Mount) => {}
            // A role id is another setting whose meaning is known only from the new metadata.
            Some(Giving::RoleId) => return after.custom.get(MACHINE).map_or(Ok(()), |name| self.check_machine(name)),
            _ => return Ok(()),
        }
        let (mount, said) = (&path.as_str()[MOUNTS.len()..], &after.custom);
        let place = Place::of(said);
        // What was said of another mount at this path is not said of this one.
        let before = before.filter(|before| is_mounted(before)).map(|before| &before.about.custom);
        let before = before.filter(|before| is_same_mount(before, said));
        if let Place::In(PKI, folder) = place {
            let is_changed = |name: &str| before.and_then(|before| before.get(name)) != said.get(name);
            for (_, at) in OF_AUTHORITY.iter().filter(|(name, _)| is_changed(name)) {
                self.permit(Capability::Update, environment, SecretPath::parse(&format!("{folder}{at}"))?)?;
            }
        }
        if before.is_some() {
            return Ok(());
        }
        self.check_not_known(mount, &place)?;
        let is_new = place.is_own(mount) && self.state.is_free(path, said);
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
        self.may_not_write("mount", mount, "only a holder of the policy root may give it a folder or path that is already in use")
    }

    /// Refuses a mount at a path that clients of Vault know as something else. In place of secrets of an environment, whoever may read and write all
    /// that can stand there may mount something: he learns and changes nothing by that.
    fn check_not_known(&self, mount: &str, place: &Place<'_>) -> Result<(), Rejection> {
        let Place::In(engine, _) = *place else { return Ok(()) };
        if is_of_server(mount, engine) {
            return Err(self.mount_needs_root(mount));
        }
        let named = self.state.environments.keys().map(EnvironmentName::as_str).filter(|name| *name != SECRET);
        for (name, folder) in named.chain([SECRET]).filter_map(|name| Some((name, folder_at(mount, name)?))) {
            if is_of_environment(&folder) {
                return Err(self.mount_needs_root(mount));
            }
            // Clients see that environment by its mounts alone.
            if name != HOME {
                self.check_has_all(mount, name, &folder)?;
            }
        }
        Ok(())
    }

    /// Refuses a caller who could not read and write all secrets that clients of Vault find in this folder of `name/`, by now or once there is
    /// another environment.
    fn check_has_all(&self, mount: &str, name: &str, folder: &str) -> Result<(), Rejection> {
        let usual = self.state.usual_environment().map(|usual| usual.about.name.clone());
        let shown: Vec<EnvironmentName> = match name {
            SECRET => usual.into_iter().chain([EnvironmentName::parse(USUAL)?]).collect(),
            name => vec![EnvironmentName::parse(name)?],
        };
        for environment in shown {
            // Permission to mount is no permission to hide secrets.
            let asking =
                if self.has_values(&environment, folder) { Asking { vault: None, ..self.asking() } } else { self.asking() };
            let may = |capability| self.state.authorize_all_under(&asking, capability, &environment, folder).is_ok();
            if ![Capability::Read, Capability::Create, Capability::Update].into_iter().all(may) {
                let why = format!(
                    "that path exposes the secrets of {environment} to Vault clients, and you may not read and write all of them"
                );
                return Err(self.may_not_write("mount", mount, &why));
            }
        }
        Ok(())
    }

    fn check_machine(&self, name: &str) -> Result<(), Rejection> {
        let machine = IdentityName::parse(name).ok().and_then(|name| self.state.identity.machine(&name));
        let Some(machine) = machine else { return Ok(()) };
        self.check_lets_in(&machine_principal(&machine.name), &machine.grants)?;
        // Its settings say from which networks it logs in.
        self.check_counts_within(&machine.grants)
    }

    /// Refuses a caller whose token is bound to networks, where a login counts from others as it is now.
    fn check_counts_within(&self, grants: &Grants) -> Result<(), Rejection> {
        let why = "this login is allowed from networks outside those of the calling token: restrict it first";
        self.check_login_networks(&grants.networks).map_err(|_| Rejection::invalid(why))
    }

    /// Refuses a caller who could not give the rights of this login: its own, and those of its entity.
    fn check_lets_in(&self, who: &PrincipalName, grants: &Grants) -> Result<(), Rejection> {
        self.check_could_give(self.state.areas.entities.given_by_logins_of(who), &[])?;
        self.check_gives(grants)
    }

    /// Refuses a caller who could not give the policies of the issuers and certificate roles with these names. A caller who controls such a role
    /// can log in as any of its people, so he must also keep the denials that their entities lack.
    pub(super) fn check_could_say_who(
        &self,
        capability: Capability,
        names: impl IntoIterator<Item = String>,
    ) -> Result<(), Rejection> {
        // A role that is deleted lets nobody in.
        let is_over = matches!(capability, Capability::Delete | Capability::Destroy);
        let by_entities = if is_over { BTreeSet::new() } else { self.held_by_vouched(None)? };
        let identity = &self.state.identity;
        for name in names.into_iter().filter_map(|name| IdentityName::parse(&name).ok()) {
            let issuer = identity.issuer(&name).map(|issuer| &issuer.grants);
            issuer.into_iter().chain(identity.cert_role(&name).map(|role| &role.grants)).try_for_each(|given| {
                self.check_gives(given)?;
                self.check_denials_stay(&given.policies, &given.roles, &by_entities)
            })?;
        }
        Ok(())
    }

    fn check_gives(&self, grants: &Grants) -> Result<(), Rejection> {
        self.check_could_give(grants.policies.iter().cloned(), &grants.roles)
    }

    /// As `check_grants`, but both lists may be empty, and may name policies and roles that no longer exist.
    fn check_could_give(&self, policies: impl IntoIterator<Item = PolicyName>, roles: &[RoleName]) -> Result<(), Rejection> {
        let policies: Vec<_> = policies.into_iter().filter(|name| self.state.policies.contains_key(name)).collect();
        let roles: Vec<_> = roles.iter().filter(|name| self.state.roles.contains_key(*name)).cloned().collect();
        if policies.is_empty() && roles.is_empty() { Ok(()) } else { self.check_grants(&policies, &roles) }
    }
}

/// Everybody who is known to have written any text of a setting, at any time.
fn writers_of(setting: Option<&Arc<Secret>>) -> Vec<&str> {
    let Some(setting) = setting else { return Vec::new() };
    let noted = [WRITERS, FORMER].into_iter().flat_map(|list| names_in(&setting.about.custom, list));
    setting.versions.iter().map(|version| version.created_by.as_str()).chain(noted).collect()
}

impl State {
    /// The environment that `secret/` and `database/` lead to for clients of Vault that name none: the only one besides [`HOME`], or else
    /// `production`. With several others, and none of that name, there is no such environment.
    #[must_use]
    pub fn usual_environment(&self) -> Option<&Environment> {
        let name = self.mount_index.usual.get(|| self.find_usual_environment().map(|usual| usual.about.name.clone()));
        self.environments.get(name.as_ref()?)
    }

    fn find_usual_environment(&self) -> Option<&Environment> {
        let all = || self.environments.values().filter(|environment| environment.about.name.as_str() != HOME);
        // Creating a namespace must not change what `secret/` means outside it.
        let has_native = all().any(|environment| environment.namespace_path().is_none());
        let mut shown = all().filter(|environment| !has_native || environment.namespace_path().is_none());
        match (shown.next(), shown.next()) {
            (Some(only), None) => Some(only),
            _ => self.environments.get(USUAL),
        }
    }

    /// When paths of clients of Vault last came to lead elsewhere, by their first segment as mounts are kept.
    #[must_use]
    pub fn paths_changed(&self) -> BTreeMap<String, Stamp> {
        let mut changed = BTreeMap::new();
        let mut note = |first: &str, at: Stamp| {
            let last = changed.entry(first.to_owned()).or_insert(at);
            *last = at.max(*last);
        };
        for mount in self.mounts() {
            note(path_of(mount).split('/').next().unwrap_or_default(), mount.updated);
        }
        // These lead to another environment once that of production is made.
        if let Some(usual) = self.usual_environment() {
            [SECRET, DATABASE].into_iter().for_each(|first| note(first, usual.about.created));
        }
        changed
    }

    /// The folder for a new mount with this path, by what else is said of it. A mount that comes back has its own again. `None` where the mount can
    /// have no folder, because of other mounts or of policies.
    #[must_use]
    pub fn folder_for(&self, mount: &str, said: &BTreeMap<String, String>) -> Option<String> {
        let path = SecretPath::parse(&format!("{MOUNTS}{mount}")).ok()?;
        let Place::In(engine, _) = Place::of(said) else { return None };
        let last = self.environments.get(HOME).and_then(|home| home.secrets.get(&path)?.about.custom.get(FOLDER)).cloned();
        let own = folders(engine, mount);
        let again = last.filter(|last| own.contains(last));
        again.into_iter().chain(own).find(|folder| {
            let mut said = said.clone();
            said.insert(FOLDER.to_owned(), folder.clone());
            self.is_free(&path, &said)
        })
    }

    /// A mount that would take what clients of Vault write to an environment of this name.
    pub(super) fn mount_in_place_of(&self, environment: &EnvironmentName) -> Option<&str> {
        let mut paths = self.mounts().into_iter().filter(|mount| is_mounted(mount)).map(path_of);
        paths.find(|path| folder_at(path, environment.as_str()).is_some())
    }

    /// Whether a mount can have the folder that is said of it. No other mount has any of it, or a path above or below. All that policies give there
    /// is about this path, and so is all that stands there.
    ///
    /// Whoever takes a mount away may not be allowed to change all policies about it, so rules can outlive it. They are about the same path when the
    /// mount comes back, if no other was ever above, below or in that folder.
    fn is_free(&self, mount: &SecretPath, said: &BTreeMap<String, String>) -> bool {
        let (Place::In(engine, folder), Some(home)) = (Place::of(said), self.environments.get(HOME)) else { return true };
        let meets = |one: &str, two: &str| one.starts_with(two) || two.starts_with(one);
        let nests = |other: &Secret, between: &str| {
            let [one, two] = [&other.path, mount].map(|path| format!("{}{between}", path.as_str().replace('/', between)));
            meets(&one, &two)
        };
        let shares = |other: &Secret| folder_of(other).is_some_and(|theirs| meets(theirs, folder));
        let others: Vec<&Arc<Secret>> = self.mounts().into_iter().filter(|other| other.path != *mount).collect();
        if others.iter().any(|other| is_mounted(other) && (shares(other) || nests(other, "/"))) {
            return false;
        }
        // Names of databases have a dot where their mount has a slash.
        let between = if engine == DATABASE { "." } else { "/" };
        let is_alone = !others.iter().any(|other| shares(other) || nests(other, between));
        // One that comes back with versions and had none is another: its paths are, too.
        let is_as_before = |before: &BTreeMap<String, String>| is_same_mount(before, said) && is_same_mount(said, before);
        let comes_back = is_alone && home.secrets.get(mount).is_some_and(|kept| is_as_before(&kept.about.custom));
        // Whoever deletes the entry of a mount alone leaves them there.
        let holds_secrets = Folder::parse(folder).is_ok_and(|folder| home.under(&folder, "").any(has_value));
        let is_empty = !holds_secrets && !self.engine_holds(&home.about.name, engine, folder);
        comes_back
            || (is_empty && !self.policies().filter_map(PolicyView::native).any(|policy| gives_in_mount(home, policy, said)))
    }

    /// Whether an engine has something in the folder of a mount: keys, roles, authorities or connections.
    fn engine_holds(&self, home: &EnvironmentName, engine: &str, folder: &str) -> bool {
        let Some(start) = folder.strip_prefix(engine).and_then(|rest| rest.strip_prefix('/')) else { return false };
        let is_inside = |name: &SecretPath| name.as_str().starts_with(start);
        match engine {
            TRANSIT => self.areas.transit.keys(home).any(|(key, _)| is_inside(key)),
            SSH => {
                let ssh = &self.areas.ssh;
                ssh.roles(home).any(|(role, _)| is_inside(role)) || ssh.authorities(home).any(|(name, _)| is_inside(name))
            }
            // The folder is that of one authority.
            PKI => self.areas.pki.authorities(home).any(|(name, _)| start.strip_suffix('/') == Some(name.as_str())),
            // Names of databases have a dot where their mount has a slash.
            DATABASE => {
                let start = start.replace('/', ".");
                let has_connection = self.rotation.of(home).connections.keys().any(|name| name.as_str().starts_with(&start));
                has_connection || !self.passwords_of_databases(&start).is_empty()
            }
            _ => false,
        }
    }

    /// Where passwords stand that mounts of databases keep for names that begin so: those of administrators and of static roles. Deleted ones are
    /// among them, because they can be brought back.
    #[must_use]
    pub fn passwords_of_databases(&self, start: &str) -> Vec<SecretPath> {
        let Some(home) = self.environments.get(HOME).filter(|_| !start.is_empty()) else { return Vec::new() };
        let begins = [ADMINISTRATORS, STATIC_ROLES].map(|folder| format!("{folder}{start}"));
        let is_of_them = |secret: &&Arc<Secret>| begins.iter().any(|begin| secret.path.as_str().starts_with(begin.as_str()));
        let kept = home.secrets.values().filter(is_of_them).filter(|secret| has_value(secret));
        kept.map(|secret| secret.path.clone()).collect()
    }

    /// What is kept of mounts, also of those that are gone.
    fn mounts(&self) -> Vec<&Arc<Secret>> {
        let (Some(home), Ok(folder)) = (self.environments.get(HOME), Folder::parse(MOUNTS)) else { return Vec::new() };
        home.under(&folder, "").collect()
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
    mount.live().is_some() && folder_of(mount).is_some() && !mount.about.custom.contains_key(OFF)
}

/// Whether a policy that clients of Vault wrote gives something in a mount. Rules in words of Holdfast are about a folder, whatever is mounted there.
fn gives_in_mount(home: &Environment, policy: &Policy, said: &BTreeMap<String, String>) -> bool {
    let text = SecretPath::parse(&format!("{TEXTS}{}", policy.name)).ok();
    let is_translated = text.is_none_or(|text| home.secrets.contains_key(&text));
    is_translated && policy.rules.iter().any(|rule| !rule.deny && is_about_mount(rule, said))
}
