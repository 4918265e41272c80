//! Mounts are views. `secret/` is an environment: the one that the client names as its namespace, or else a default. Without a namespace
//! every environment is a mount of its own name, too. Other mounts are folders of the environment `vault`, also those of a namespace.

use super::Vault;
use super::call::Call;
use super::paths::to_holdfast;
use super::reply::Refusal;
use super::settings_store::{Entry, HOME, number};
use node_domain::State;
use node_domain::folder::Folder;
use node_domain::operation::ACL_LEVEL;
use node_domain::policy::vault_settings::{ENGINES, FOLDER, OFF, mount_id};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

pub(super) use node_domain::policy::vault_settings::{DATABASE, OF_SECRETS, PKI, SSH, TRANSIT, accessor};

/// The kind under which mounts are kept.
pub(super) const SHELF: &str = "mounts";

/// The kind under which the settings of built-in mounts are kept. The domain reads their TTLs there.
pub(super) const BUILT_IN_SHELF: &str = "built-in-mounts";

/// How often a change of settings is tried while other requests change them too.
const TRIES: usize = 16;

/// Engines that each namespace has a mount of, at the path of their name, and what they have. Databases are not among them: in a namespace,
/// `database/` is no mount but a path of its own.
const OF_NAMESPACE: [(&str, &str); 3] = [
    (TRANSIT, "keys that encrypt and sign"),
    (SSH, "authorities that sign keys for SSH"),
    (PKI, "the certificate authority pki"),
];

/// How long Vault lets a lease last where nobody says: 32 days.
pub(super) const LEASE_SECONDS: u64 = 32 * 24 * 60 * 60;

/// Where the secrets of a mount stand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) environment: String,
    /// Empty, or ends in `/`.
    pub(super) folder: String,
}

/// One mount.
#[derive(Clone, Debug)]
pub(super) struct Mount {
    /// `secret/`.
    pub(super) path: String,
    pub(super) place: Place,
    /// KV version 2.
    pub(super) is_versioned: bool,
    pub(super) about: Entry,
}

impl Mount {
    /// All secrets of an environment.
    pub(super) fn of_environment(path: &str, environment: &str) -> Mount {
        let description = format!("secrets of the environment {environment}");
        let place = Place { environment: environment.to_owned(), folder: String::new() };
        Mount { path: path.to_owned(), place, is_versioned: true, about: [("description".to_owned(), description)].into() }
    }

    /// A mount that somebody has made, by its entry. `None` if it is off, or names a folder that no mount gets. Whoever wrote such a folder by another
    /// API could lead policies about his mount to other secrets, and delete these together with the mount.
    fn kept(path: String, about: Entry) -> Option<Mount> {
        let folder = about.get(FOLDER).filter(|_| !about.contains_key(OFF)).cloned()?;
        let home = about.get("type").and_then(|kind| engine(kind)).unwrap_or("kv");
        folder.strip_prefix(home).filter(|rest| rest.len() > 1 && rest.starts_with('/'))?;
        Folder::parse(&folder).ok().filter(|parsed| parsed.as_str() == folder)?;
        let is_versioned = about.get("version").is_some_and(|version| version == "2");
        Some(Mount { path, place: Place { environment: HOME.to_owned(), folder }, is_versioned, about })
    }

    /// Whether two mounts that somebody has made hold the same. They do while one is moved, and where somebody has written so by another API.
    pub(super) fn meets(&self, other: &Mount) -> bool {
        let (one, two) = (&self.place.folder, &other.place.folder);
        if !self.is_made() || !other.is_made() || one.is_empty() || two.is_empty() || self.engine() != other.engine() {
            return false;
        }
        let is_same = |one: &str, two: &str| one.starts_with(two) || two.starts_with(one);
        // Names of databases have a dot where their mount has a slash.
        if self.engine() == Some(DATABASE) { is_same(&self.names_begin(), &other.names_begin()) } else { is_same(one, two) }
    }

    /// The mount by which clients see what an engine has in an environment.
    fn of_engine((kind, what): (&str, &str), environment: &str) -> Mount {
        let description = format!("{what} in the environment {environment}");
        let about = [("type".to_owned(), kind.to_owned()), ("description".to_owned(), description)].into();
        let path = format!("{kind}/");
        // A mount of certificates is one authority.
        let folder = if kind == PKI { format!("{path}{path}") } else { path.clone() };
        let place = Place { environment: environment.to_owned(), folder };
        Mount { path, place, is_versioned: false, about }
    }

    /// What an environment has, by paths that begin with it as their namespace.
    pub(super) fn of_namespace(environment: &str) -> Vec<Mount> {
        let mut all = vec![Mount::of_environment("secret/", environment)];
        all.extend(OF_NAMESPACE.map(|engine| Mount::of_engine(engine, environment)));
        all.push(Mount::of_databases(environment));
        for mount in &mut all {
            mount.path = format!("{environment}/{}", mount.path);
        }
        all
    }

    /// The engine of the mount. `None` for a mount of secrets.
    pub(super) fn engine(&self) -> Option<&'static str> {
        engine(self.about.get("type")?)
    }

    /// The folder of this mount among all that its engine has in the environment. Empty, or ends in `/`.
    pub(super) fn engine_folder(&self) -> &str {
        self.engine().and_then(|kind| self.place.folder.strip_prefix(kind)?.strip_prefix('/')).unwrap_or_default()
    }

    /// What the names of connections and roles in this mount of databases begin with. Empty for the databases of an environment.
    pub(super) fn names_begin(&self) -> String {
        match self.engine_folder().trim_end_matches('/') {
            "" => String::new(),
            folder => format!("{}.", folder.replace('/', ".")),
        }
    }

    /// The databases of an environment.
    pub(super) fn of_databases(environment: &str) -> Mount {
        Mount::of_engine((DATABASE, "databases"), environment)
    }

    /// Whether somebody has made the mount. Then its secrets are deleted together with it.
    pub(super) fn is_made(&self) -> bool {
        self.place.environment == HOME
    }

    /// The name of the entry with the settings of a built-in mount.
    pub(super) fn built_in_name(&self) -> String {
        format!("{}/{}", self.place.environment, self.path.trim_end_matches('/'))
    }

    /// Whether it has settings. A mount that shows an environment under its name has none.
    pub(super) fn is_tunable(&self) -> bool {
        self.is_made() || self.engine().is_some() || self.path == "secret/"
    }

    pub(super) fn lease_seconds(&self, name: &str) -> u64 {
        number(&self.about, name)
    }

    /// As `sys/mounts` tells it.
    pub(super) fn show(&self) -> Value {
        if let Some(kind) = self.engine() {
            return described(kind, &self.path, &self.about);
        }
        let mut shown = described("kv", &self.path, &self.about);
        if self.about.get("type").is_some_and(|kind| kind == GENERIC) {
            shown["type"] = GENERIC.into();
        }
        match self.about.get("version") {
            _ if self.is_versioned => shown["options"]["version"] = "2".into(),
            Some(version) => shown["options"]["version"] = version.as_str().into(),
            None if !self.about.contains_key(OPTIONS) => shown["options"] = Value::Null,
            None => {}
        }
        if !self.is_made() {
            shown["environment"] = self.place.environment.as_str().into();
        }
        shown
    }
}

/// The engine that has this name in Vault. `None` for the one that holds secrets, and for unknown names.
pub(super) fn engine(kind: &str) -> Option<&'static str> {
    ENGINES.into_iter().find(|known| *known == kind)
}

/// Settings of mounts that have no effect in Holdfast. They are kept because some clients compare them with what they wrote.
/// These are lists, kept as JSON.
pub(super) const REMEMBERED_LISTS: [&str; 5] = [
    "allowed_managed_keys",
    "allowed_response_headers",
    "audit_non_hmac_request_keys",
    "audit_non_hmac_response_keys",
    "passthrough_request_headers",
];
pub(super) const REMEMBERED_FLAGS: [&str; 3] = ["external_entropy_access", "local", "seal_wrap"];
pub(super) const NO_CACHE: &str = "force_no_cache";
/// All options but `version`, kept as JSON.
pub(super) const OPTIONS: &str = "options";
/// An older name of KV version 1.
pub(super) const GENERIC: &str = "generic";
pub(super) const VISIBILITY: &str = "listing_visibility";

/// Adds the lists and the visibility that somebody wrote to the settings that clients are shown.
pub(super) fn add_remembered(settings: &mut Value, about: &Entry) {
    for name in REMEMBERED_LISTS {
        if let Some(list) = about.get(name).and_then(|json| serde_json::from_str(json).ok()) {
            settings[name] = list;
        }
    }
    if let Some(visibility) = about.get(VISIBILITY) {
        settings[VISIBILITY] = visibility.as_str().into();
    }
    settings[NO_CACHE] = about.contains_key(NO_CACHE).into();
}

pub(super) fn options(about: &Entry) -> Map<String, Value> {
    about.get(OPTIONS).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

/// What clients are shown of a mount, whether it has secrets or is a way to log in.
pub(super) fn described(kind: &str, path: &str, about: &Entry) -> Value {
    let id = mount_id(kind, path);
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&id.as_bytes()[..16]);
    let mut shown = json!({
        "accessor": accessor(kind, path),
        "config": {
            "default_lease_ttl": number(about, "default_lease_ttl"),
            "max_lease_ttl": number(about, "max_lease_ttl"),
        },
        "deprecation_status": "supported",
        "description": about.get("description").cloned().unwrap_or_default(),
        "options": options(about),
        "plugin_version": "",
        "running_plugin_version": "",
        "running_sha256": "",
        "type": kind,
        "uuid": uuid::Builder::from_custom_bytes(bytes).into_uuid().to_string(),
    });
    for flag in REMEMBERED_FLAGS {
        shown[flag] = about.contains_key(flag).into();
    }
    add_remembered(&mut shown["config"], about);
    shown
}

impl Vault {
    /// Every mount of secrets that the caller's namespace has, by path.
    pub(super) fn mounts(&self, call: &Call) -> BTreeMap<String, Mount> {
        self.mounts_above(call, None)
    }

    /// The same, but with a path only the mounts that contain it.
    fn mounts_above(&self, call: &Call, path: Option<&str>) -> BTreeMap<String, Mount> {
        // The path of a built-in mount has one segment.
        let first = path.and_then(|path| path.split('/').next());
        let is_wanted = |name: &str| first.is_none_or(|first| first == name);
        let of_secret = is_wanted("secret").then(|| self.environment_of(call)).flatten();
        let mut mounts: BTreeMap<String, Mount> = of_secret
            .iter()
            .map(|name| ("secret/".to_owned(), self.with_settings(Mount::of_environment("secret/", name))))
            .collect();
        let shelved = |kind: &str| path.map_or_else(|| self.shelf(kind), |path| self.shelf_above(kind, path)).into_iter();
        if let Some(name) = &call.namespace {
            let engines =
                OF_NAMESPACE.into_iter().filter(|(kind, _)| is_wanted(kind)).map(|engine| Mount::of_engine(engine, name));
            mounts.extend(engines.map(|mount| (mount.path.clone(), self.with_settings(mount))));
            let own = shelved(&format!("{SHELF}/{name}"));
            mounts.extend(own.filter_map(|(path, about)| Some((format!("{path}/"), Mount::kept(format!("{path}/"), about)?))));
            return mounts;
        }
        let view = self.door.view();
        let names: Vec<&str> = match first {
            Some(first) => [first].into_iter().filter(|name| *name != HOME && self.has_environment(name)).collect(),
            None => environments(&view.state).collect(),
        };
        // An environment called `secret` has no mount of its name: `secret/` would change its meaning when that environment is made.
        for name in names.into_iter().filter(|name| *name != "secret" && !self.is_deleted_namespace(name)) {
            let path = format!("{name}/");
            mounts.insert(path.clone(), Mount::of_environment(&path, name));
        }
        for (name, about) in shelved(SHELF) {
            let path = format!("{name}/");
            if about.contains_key(OFF) {
                mounts.remove(&path);
            } else if let Some(mount) = Mount::kept(path.clone(), about) {
                mounts.insert(path, mount);
            }
        }
        mounts
    }

    /// `database/`, unless something is mounted over it. [`Vault::mounts`] leaves it out, because other mounts may be below it.
    pub(super) fn built_in_databases(&self, call: &Call) -> Option<Mount> {
        let environment = self.environment_of(call).filter(|name| name != HOME && self.mount_of(call, DATABASE).is_none())?;
        let mut mount = Mount::of_databases(&environment);
        mount.about.insert("description".to_owned(), "databases of the environment".to_owned());
        Some(self.with_settings(mount))
    }

    /// A built-in mount with the settings that clients have given it.
    fn with_settings(&self, mut mount: Mount) -> Mount {
        if let Some(settings) = self.shelved(BUILT_IN_SHELF, &mount.built_in_name()) {
            let kind = mount.about.remove_entry("type");
            mount.about = settings.into_iter().filter(|(name, _)| name != "type").chain(kind).collect();
        }
        mount
    }

    /// The newest settings of a mount that this node knows, and their version.
    pub(super) fn settings_of(&self, call: &Call, mount: &Mount) -> (Entry, u64) {
        let (kind, name) = entry_of(call, mount);
        // In this order, a concurrent change makes the version too old, not the settings.
        let version = self.version_of(kind, &name);
        (self.shelved(kind, &name).unwrap_or_else(|| mount.about.clone()), version)
    }

    /// Replaces the settings of a mount.
    pub(super) async fn keep_settings(&self, call: &Call, mount: &Mount, about: Entry) -> Result<(), Refusal> {
        let (kind, name) = entry_of(call, mount);
        self.shelve(call, kind, &name, about, "").await
    }

    /// Changes settings of a mount, without losing what other requests change at the same time.
    pub(super) async fn change_settings(
        &self,
        call: &Call,
        mount: &Mount,
        change: impl Fn(Entry) -> Result<Entry, Refusal>,
    ) -> Result<(), Refusal> {
        if !mount.is_tunable() {
            return Err(Refusal::bad(format!("{} is an environment and has no settings of this kind", mount.path)));
        }
        if !mount.is_made() {
            self.check_level(ACL_LEVEL, "a built-in mount can have settings")?;
        }
        let (kind, name) = entry_of(call, mount);
        for _ in 0..TRIES {
            let (before, version) = self.settings_of(call, mount);
            match self.shelve_after(call, (kind, &name), change(before)?, "", Some(version)).await {
                Err(refusal) if refusal.is_mismatch => {}
                kept => return kept.map(drop),
            }
        }
        Err(Refusal::bad(format!("other requests keep changing the settings of {}: try again", mount.path)))
    }

    /// The environment that a request is about: its namespace, the only one in which its token counts, or the default for all.
    pub(super) fn environment_of(&self, call: &Call) -> Option<String> {
        if call.namespace.is_some() {
            return call.namespace.clone();
        }
        let view = self.door.view();
        let token = view.state.token(&self.door.sealing.token_hash(&call.token));
        let bound = token.map(|token| token.terms.environments.as_slice()).unwrap_or_default();
        // A token of a namespace may count here, too, for what somebody has mounted there.
        let mut of_secrets = bound.iter().filter(|name| bound.len() == 1 || name.as_str() != HOME);
        if let (Some(only), None) = (of_secrets.next(), of_secrets.next()) {
            return Some(only.to_string());
        }
        view.state.usual_environment().map(|usual| usual.about.name.to_string())
    }

    /// The mount that a path belongs to, and the rest of the path.
    pub(super) fn mount_of(&self, call: &Call, path: &str) -> Option<(Mount, String)> {
        let mount = self.mounts_above(call, Some(path)).into_values().max_by_key(|mount| mount.path.len())?;
        let rest = path.get(mount.path.len()..).unwrap_or_default().to_owned();
        Some((mount, rest))
    }

    /// As `mount_of`, for the path of the request.
    ///
    /// # Errors
    /// When nothing is mounted there.
    pub(super) async fn asked_mount(&self, call: &Call) -> Result<(Mount, String), Refusal> {
        if let Some(found) = self.mount_of(call, &call.path) {
            return Ok(found);
        }
        // The mount may be new. This node knows it as soon as it knows the record of this request.
        self.recognize(call).await?;
        match self.mount_of(call, &call.path) {
            Some(found) => Ok(found),
            None => Err(self.nothing_mounted(call).await),
        }
    }

    /// Why a path leads nowhere. Only callers who may list mounts are told. All others get the refusal of any path.
    async fn nothing_mounted(&self, call: &Call) -> Refusal {
        match self.check_may(call, "list", HOME, &format!("{SHELF}/{}", to_holdfast(&call.path))).await {
            Ok(()) => Refusal::no_handler(&call.path).recorded(),
            Err(refusal) => refusal,
        }
    }
}

/// The kind and the name of the entry with the settings of a mount.
fn entry_of(call: &Call, mount: &Mount) -> (&'static str, String) {
    if mount.is_made() { (SHELF, call.whole(mount.path.trim_end_matches('/'))) } else { (BUILT_IN_SHELF, mount.built_in_name()) }
}

/// The names of all environments but [`HOME`], which clients see by its mounts alone.
fn environments(state: &State) -> impl Iterator<Item = &str> {
    state.environments().map(|environment| environment.about.name.as_str()).filter(|name| *name != HOME)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_finds_a_path_with_the_accessor_of_another_mount() {
        let digits = accessor("userpass", "auth/userpass/").len() - "userpass_".len();
        assert!(digits * 4 >= 128, "{digits} digits");
    }

    #[test]
    fn a_mount_has_a_folder_of_its_kind_and_no_other_place() {
        let kept = |kind: &str, folder: &str| {
            let about = [("type", kind), ("at", folder)].map(|(name, text)| (name.to_owned(), text.to_owned()));
            Mount::kept("eve/".to_owned(), about.into())
        };
        for (kind, folder) in
            [("", ""), ("", "kv/"), ("", "kv/eve"), ("", "kv/+/"), ("", "policies/"), ("transit", "kv/eve/"), ("ssh", "ssh/")]
        {
            assert!(kept(kind, folder).is_none(), "{kind} {folder}");
        }
        let off = [("at", "kv/eve/"), ("off", "true")].map(|(name, text)| (name.to_owned(), text.to_owned()));
        assert!(Mount::kept("eve/".to_owned(), off.into()).is_none(), "it was disabled");
        for (kind, one, other, is_same) in [
            ("", "kv/payroll/", "kv/payroll/", true),
            ("", "kv/payroll/", "kv/payroll/ceo/", true),
            ("", "kv/payroll/", "kv/payroll~2/", false),
            ("database", "database/pay.roll/", "database/pay/roll/", true),
            ("", "kv/pay.roll/", "kv/pay/roll/", false),
        ] {
            let [one, other] = [one, other].map(|folder| kept(kind, folder).unwrap());
            assert_eq!((one.meets(&other), other.meets(&one)), (is_same, is_same), "{one:?} {other:?}");
        }
    }
}
