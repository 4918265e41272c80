//! The mount table. Mounts are views: `secret/` maps to the environment that the client names as its namespace, or to a default
//! one. Without a namespace, every environment is also mounted under its own name. All other mounts, including a namespace's, are
//! folders of the environment `vault`.

use super::Vault;
use super::call::Call;
use super::paths::to_holdfast;
use super::reply::Refusal;
use super::settings_store::{Entry, VAULT_ENV, number};
use node_domain::State;
use node_domain::folder::Folder;
use node_domain::policy::vault_settings::{ENGINES, FOLDER, UNMOUNTED, mount_id};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

pub(super) use node_domain::policy::vault_settings::{DATABASE, KV_ENDPOINTS, PKI, SSH, TRANSIT, accessor};

/// The kind of the entries that store mounts.
pub(super) const MOUNT_KIND: &str = "mounts";

/// The kind of the entries that store the settings of built-in mounts. The domain reads their TTLs there.
pub(super) const BUILT_IN_KIND: &str = "built-in-mounts";

/// Limit on attempts when settings change concurrently.
const ATTEMPTS_MAX: usize = 16;

/// Engines that every namespace has mounted under their name, with descriptions. `database/` is not listed, because in a
/// namespace it is a special path rather than a mount.
const BUILT_IN_ENGINES: [(&str, &str); 3] = [
    (TRANSIT, "keys that encrypt and sign"),
    (SSH, "authorities that sign keys for SSH"),
    (PKI, "the certificate authority pki"),
];

/// Vault's default lease TTL: 32 days.
pub(super) const LEASE_SECONDS: u64 = 32 * 24 * 60 * 60;

/// Where a mount's data is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) environment: String,
    /// Empty, or ends in `/`.
    pub(super) folder: String,
}

/// A mounted secrets engine.
#[derive(Clone, Debug)]
pub(super) struct Mount {
    /// The mount path with a trailing slash, such as `secret/`.
    pub(super) path: String,
    pub(super) location: Location,
    /// KV version 2.
    pub(super) is_versioned: bool,
    pub(super) entry: Entry,
}

impl Mount {
    /// A KV mount that exposes all secrets of an environment.
    pub(super) fn for_environment(path: &str, environment: &str) -> Mount {
        let description = format!("secrets of the environment {environment}");
        let location = Location { environment: environment.to_owned(), folder: String::new() };
        Mount { path: path.to_owned(), location, is_versioned: true, entry: [("description".to_owned(), description)].into() }
    }

    /// Parses a user-created mount. Returns `None` if it is disabled or its folder is not valid for a mount. By writing such a
    /// folder through another API, a user could point the mount's policies at other secrets, and delete them with the mount.
    fn from_entry(path: String, entry: Entry) -> Option<Mount> {
        let folder = entry.get(FOLDER).filter(|_| !entry.contains_key(UNMOUNTED)).cloned()?;
        let root = entry.get("type").and_then(|kind| engine(kind)).unwrap_or("kv");
        folder.strip_prefix(root).filter(|rest| rest.len() > 1 && rest.starts_with('/'))?;
        Folder::parse(&folder).ok().filter(|parsed| parsed.as_str() == folder)?;
        let is_versioned = entry.get("version").is_some_and(|version| version == "2");
        Some(Mount { path, location: Location { environment: VAULT_ENV.to_owned(), folder }, is_versioned, entry })
    }

    /// Whether two user-created mounts share storage. This happens during a remount, or if an entry was written through another
    /// API.
    pub(super) fn overlaps(&self, other: &Mount) -> bool {
        let left = &self.location.folder;
        let right = &other.location.folder;
        if !self.is_user_created()
            || !other.is_user_created()
            || left.is_empty()
            || right.is_empty()
            || self.engine() != other.engine()
        {
            return false;
        }
        let is_nested = |left: &str, right: &str| left.starts_with(right) || right.starts_with(left);
        // Database name prefixes have a dot where the mount path has a slash.
        if self.engine() == Some(DATABASE) {
            is_nested(&self.name_prefix(), &other.name_prefix())
        } else {
            is_nested(left, right)
        }
    }

    /// The built-in mount of an engine in an environment.
    fn for_engine(kind: &str, contents: &str, environment: &str) -> Mount {
        let description = format!("{contents} in the environment {environment}");
        let entry = [("type".to_owned(), kind.to_owned()), ("description".to_owned(), description)].into();
        let path = format!("{kind}/");
        // A PKI mount is a single CA.
        let folder = if kind == PKI { format!("{path}{path}") } else { path.clone() };
        let location = Location { environment: environment.to_owned(), folder };
        Mount { path, location, is_versioned: false, entry }
    }

    /// The built-in mounts of an environment, with its name as a namespace prefix on their paths.
    pub(super) fn for_namespace(environment: &str) -> Vec<Mount> {
        let mut all = vec![Mount::for_environment("secret/", environment)];
        all.extend(BUILT_IN_ENGINES.map(|(kind, contents)| Mount::for_engine(kind, contents, environment)));
        all.push(Mount::for_databases(environment));
        for mount in &mut all {
            mount.path = format!("{environment}/{}", mount.path);
        }
        all
    }

    /// The mount's engine, or `None` for KV.
    pub(super) fn engine(&self) -> Option<&'static str> {
        engine(self.entry.get("type")?)
    }

    /// The mount's folder relative to its engine's folder. Empty, or ends in `/`.
    pub(super) fn engine_folder(&self) -> &str {
        self.engine().and_then(|kind| self.location.folder.strip_prefix(kind)?.strip_prefix('/')).unwrap_or_default()
    }

    /// The prefix of connection and role names in this database mount. Empty for the built-in one.
    pub(super) fn name_prefix(&self) -> String {
        match self.engine_folder().trim_end_matches('/') {
            "" => String::new(),
            folder => format!("{}.", folder.replace('/', ".")),
        }
    }

    /// The built-in database mount of an environment.
    pub(super) fn for_databases(environment: &str) -> Mount {
        Mount::for_engine(DATABASE, "databases", environment)
    }

    /// Whether a user created the mount. If so, its secrets are deleted with it.
    pub(super) fn is_user_created(&self) -> bool {
        self.location.environment == VAULT_ENV
    }

    /// The name of the entry with the settings of a built-in mount.
    pub(super) fn built_in_name(&self) -> String {
        format!("{}/{}", self.location.environment, self.path.trim_end_matches('/'))
    }

    /// Whether the mount can have settings. The mount that exposes an environment under its own name cannot.
    pub(super) fn is_tunable(&self) -> bool {
        self.is_user_created() || self.engine().is_some() || self.path == "secret/"
    }

    pub(super) fn lease_seconds(&self, name: &str) -> u64 {
        number(&self.entry, name)
    }

    /// Formats the mount for `sys/mounts`.
    pub(super) fn to_json(&self) -> Value {
        if let Some(kind) = self.engine() {
            return describe_mount(kind, &self.path, &self.entry);
        }
        let mut data = describe_mount("kv", &self.path, &self.entry);
        if self.entry.get("type").is_some_and(|kind| kind == GENERIC) {
            data["type"] = GENERIC.into();
        }
        match self.entry.get("version") {
            _ if self.is_versioned => data["options"]["version"] = "2".into(),
            Some(version) => data["options"]["version"] = version.as_str().into(),
            None if !self.entry.contains_key(OPTIONS) => data["options"] = Value::Null,
            None => {}
        }
        if !self.is_user_created() {
            data["environment"] = self.location.environment.as_str().into();
        }
        data
    }
}

/// Looks up an engine by its Vault type. Returns `None` for KV and unknown types.
pub(super) fn engine(kind: &str) -> Option<&'static str> {
    ENGINES.into_iter().find(|known| *known == kind)
}

/// List settings of mounts that have no effect in Holdfast. They are stored as JSON and returned on reads, because some clients
/// compare them with what they wrote.
pub(super) const ECHOED_LISTS: [&str; 5] = [
    "allowed_managed_keys",
    "allowed_response_headers",
    "audit_non_hmac_request_keys",
    "audit_non_hmac_response_keys",
    "passthrough_request_headers",
];
pub(super) const ECHOED_FLAGS: [&str; 3] = ["external_entropy_access", "local", "seal_wrap"];
pub(super) const NO_CACHE: &str = "force_no_cache";
/// All options but `version`, kept as JSON.
pub(super) const OPTIONS: &str = "options";
/// An older name of KV version 1.
pub(super) const GENERIC: &str = "generic";
pub(super) const VISIBILITY: &str = "listing_visibility";

/// Adds the stored lists, `listing_visibility` and `force_no_cache` to the settings in a response.
pub(super) fn add_echoed(settings: &mut Value, entry: &Entry) {
    for name in ECHOED_LISTS {
        if let Some(list) = entry.get(name).and_then(|json| serde_json::from_str(json).ok()) {
            settings[name] = list;
        }
    }
    if let Some(visibility) = entry.get(VISIBILITY) {
        settings[VISIBILITY] = visibility.as_str().into();
    }
    settings[NO_CACHE] = entry.contains_key(NO_CACHE).into();
}

pub(super) fn options(entry: &Entry) -> Map<String, Value> {
    entry.get(OPTIONS).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

/// Formats the fields that secrets engine mounts and auth mounts have in common.
pub(super) fn describe_mount(kind: &str, path: &str, entry: &Entry) -> Value {
    let id = mount_id(kind, path);
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&id.as_bytes()[..16]);
    let mut data = json!({
        "accessor": accessor(kind, path),
        "config": {
            "default_lease_ttl": number(entry, "default_lease_ttl"),
            "max_lease_ttl": number(entry, "max_lease_ttl"),
        },
        "deprecation_status": "supported",
        "description": entry.get("description").cloned().unwrap_or_default(),
        "options": options(entry),
        "plugin_version": "",
        "running_plugin_version": "",
        "running_sha256": "",
        "type": kind,
        "uuid": uuid::Builder::from_custom_bytes(bytes).into_uuid().to_string(),
    });
    for flag in ECHOED_FLAGS {
        data[flag] = entry.contains_key(flag).into();
    }
    add_echoed(&mut data["config"], entry);
    data
}

impl Vault {
    /// Returns every secrets engine mount of the caller's namespace, by path.
    pub(super) fn mounts(&self, call: &Call) -> BTreeMap<String, Mount> {
        self.mounts_containing(call, None)
    }

    /// Like `mounts`, but if `path` is given, returns only the mounts that contain it.
    fn mounts_containing(&self, call: &Call, path: Option<&str>) -> BTreeMap<String, Mount> {
        // The path of a built-in mount has one segment.
        let first = path.and_then(|path| path.split('/').next());
        let is_wanted = |name: &str| first.is_none_or(|first| first == name);
        let default_env = is_wanted("secret").then(|| self.environment_of(call)).flatten();
        let mut mounts: BTreeMap<String, Mount> = default_env
            .iter()
            .map(|name| ("secret/".to_owned(), self.with_settings(Mount::for_environment("secret/", name))))
            .collect();
        let stored = |kind: &str| path.map_or_else(|| self.entries(kind), |path| self.entries_above(kind, path)).into_iter();
        if let Some(name) = &call.namespace {
            let engines = BUILT_IN_ENGINES
                .into_iter()
                .filter(|(kind, _)| is_wanted(kind))
                .map(|(kind, contents)| Mount::for_engine(kind, contents, name));
            mounts.extend(engines.map(|mount| (mount.path.clone(), self.with_settings(mount))));
            let own = stored(&format!("{MOUNT_KIND}/{name}"));
            mounts.extend(
                own.filter_map(|(path, entry)| Some((format!("{path}/"), Mount::from_entry(format!("{path}/"), entry)?))),
            );
            return mounts;
        }
        let view = self.services.view();
        let names: Vec<&str> = match first {
            Some(first) => [first].into_iter().filter(|name| *name != VAULT_ENV && self.has_environment(name)).collect(),
            None => environments(&view.state).collect(),
        };
        // An environment called `secret` is not mounted under its name, because creating it would change the meaning of
        // `secret/`.
        for name in names.into_iter().filter(|name| *name != "secret" && !self.is_deleted_namespace(name)) {
            let path = format!("{name}/");
            mounts.insert(path.clone(), Mount::for_environment(&path, name));
        }
        for (name, entry) in stored(MOUNT_KIND) {
            let path = format!("{name}/");
            if entry.contains_key(UNMOUNTED) {
                mounts.remove(&path);
            } else if let Some(mount) = Mount::from_entry(path.clone(), entry) {
                mounts.insert(path, mount);
            }
        }
        mounts
    }

    /// Returns the built-in `database/` mount, unless another mount has that path. [`Vault::mounts`] omits it, because other
    /// mounts may be nested below it.
    pub(super) fn built_in_databases(&self, call: &Call) -> Option<Mount> {
        let environment =
            self.environment_of(call).filter(|name| name != VAULT_ENV && self.mount_of(call, DATABASE).is_none())?;
        let mut mount = Mount::for_databases(&environment);
        mount.entry.insert("description".to_owned(), "databases of the environment".to_owned());
        Some(self.with_settings(mount))
    }

    /// A built-in mount with the settings that clients have given it.
    fn with_settings(&self, mut mount: Mount) -> Mount {
        if let Some(settings) = self.entry(BUILT_IN_KIND, &mount.built_in_name()) {
            let kind = mount.entry.remove_entry("type");
            mount.entry = settings.into_iter().filter(|(name, _)| name != "type").chain(kind).collect();
        }
        mount
    }

    /// The newest settings of a mount that this node knows, and their version.
    pub(super) fn settings_of(&self, call: &Call, mount: &Mount) -> (Entry, u64) {
        let (kind, name) = entry_of(call, mount);
        // Read the version first. After a concurrent change it is then stale, so a check-and-set fails instead of writing back
        // old settings.
        let version = self.last_used_version(kind, &name);
        (self.entry(kind, &name).unwrap_or_else(|| mount.entry.clone()), version)
    }

    /// Replaces the settings of a mount.
    pub(super) async fn store_settings(&self, call: &Call, mount: &Mount, entry: Entry) -> Result<(), Refusal> {
        let (kind, name) = entry_of(call, mount);
        self.put_entry(call, kind, &name, entry, "").await
    }

    /// Changes settings of a mount, without losing what other requests change at the same time.
    pub(super) async fn change_settings(
        &self,
        call: &Call,
        mount: &Mount,
        change: impl Fn(Entry) -> Result<Entry, Refusal>,
    ) -> Result<(), Refusal> {
        if !mount.is_tunable() {
            return Err(Refusal::invalid(format!("{} is an environment and has no settings of this kind", mount.path)));
        }
        let (kind, name) = entry_of(call, mount);
        for _ in 0..ATTEMPTS_MAX {
            let (before, version) = self.settings_of(call, mount);
            match self.put_entry_if(call, kind, &name, change(before)?, "", Some(version)).await {
                Err(refusal) if refusal.is_cas_mismatch => {}
                result => return result.map(drop),
            }
        }
        Err(Refusal::invalid(format!("other requests keep changing the settings of {}: try again", mount.path)))
    }

    /// Returns the environment of a request: its namespace, else the only one that its token is bound to, else the cluster's
    /// default.
    pub(super) fn environment_of(&self, call: &Call) -> Option<String> {
        if call.namespace.is_some() {
            return call.namespace.clone();
        }
        let view = self.services.view();
        let token = view.state.token(&self.services.barrier.token_hash(&call.token));
        let bound = token.map(|token| token.terms.environments.as_slice()).unwrap_or_default();
        // A namespace's token may also be bound to `vault`, for the namespace's user-created mounts.
        let mut candidates = bound.iter().filter(|name| bound.len() == 1 || name.as_str() != VAULT_ENV);
        if let (Some(only), None) = (candidates.next(), candidates.next()) {
            return Some(only.to_string());
        }
        view.state.default_environment().map(|fallback| fallback.metadata.name.to_string())
    }

    /// The mount that a path belongs to, and the rest of the path.
    pub(super) fn mount_of(&self, call: &Call, path: &str) -> Option<(Mount, String)> {
        let mount = self.mounts_containing(call, Some(path)).into_values().max_by_key(|mount| mount.path.len())?;
        let rest = path.get(mount.path.len()..).unwrap_or_default().to_owned();
        Some((mount, rest))
    }

    /// As `mount_of`, for the path of the request.
    ///
    /// # Errors
    /// When nothing is mounted there.
    pub(super) async fn resolve_mount(&self, call: &Call) -> Result<(Mount, String), Refusal> {
        if let Some(found) = self.mount_of(call, &call.path) {
            return Ok(found);
        }
        // The mount may have just been created through another node. Authenticating commits an audit record, which brings this
        // node's state up to date.
        self.authenticate(call).await?;
        match self.mount_of(call, &call.path) {
            Some(found) => Ok(found),
            None => Err(self.no_mount_error(call).await),
        }
    }

    /// The error for a path without a mount. Only callers who may list mounts learn that; all others get an ordinary denial.
    async fn no_mount_error(&self, call: &Call) -> Refusal {
        match self.authorize(call, "list", VAULT_ENV, &format!("{MOUNT_KIND}/{}", to_holdfast(&call.path))).await {
            Ok(()) => Refusal::no_handler(&call.path).recorded(),
            Err(refusal) => refusal,
        }
    }
}

/// The kind and the name of the entry with the settings of a mount.
fn entry_of(call: &Call, mount: &Mount) -> (&'static str, String) {
    if mount.is_user_created() {
        (MOUNT_KIND, call.qualify(mount.path.trim_end_matches('/')))
    } else {
        (BUILT_IN_KIND, mount.built_in_name())
    }
}

/// The names of all environments except [`VAULT_ENV`], which clients see only through its mounts.
fn environments(state: &State) -> impl Iterator<Item = &str> {
    state.environments().map(|environment| environment.metadata.name.as_str()).filter(|name| *name != VAULT_ENV)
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
            Mount::from_entry("eve/".to_owned(), about.into())
        };
        for (kind, folder) in
            [("", ""), ("", "kv/"), ("", "kv/eve"), ("", "kv/+/"), ("", "policies/"), ("transit", "kv/eve/"), ("ssh", "ssh/")]
        {
            assert!(kept(kind, folder).is_none(), "{kind} {folder}");
        }
        let off = [("at", "kv/eve/"), ("off", "true")].map(|(name, text)| (name.to_owned(), text.to_owned()));
        assert!(Mount::from_entry("eve/".to_owned(), off.into()).is_none(), "it was disabled");
        for (kind, one, other, is_same) in [
            ("", "kv/payroll/", "kv/payroll/", true),
            ("", "kv/payroll/", "kv/payroll/ceo/", true),
            ("", "kv/payroll/", "kv/payroll~2/", false),
            ("database", "database/pay.roll/", "database/pay/roll/", true),
            ("", "kv/pay.roll/", "kv/pay/roll/", false),
        ] {
            let [one, other] = [one, other].map(|folder| kept(kind, folder).unwrap());
            assert_eq!((one.overlaps(&other), other.overlaps(&one)), (is_same, is_same), "{one:?} {other:?}");
        }
    }
}
