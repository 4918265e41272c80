//! Maps a native capability on a path to the equivalent Vault API requests.

use crate::ids::EnvironmentName;
use crate::policy::Capability;
use crate::policy::acl::{AclCapability as Vault, AclPath};
use crate::policy::vault_settings::{
    ADMINISTRATORS, CONNECTIONS, DATABASE, FOLDER, MOUNTS, MountLocation, PKI, SECRET_MOUNT, SSH, STATIC_ROLES, TRANSIT,
    UNMOUNTED, VAULT_ENV,
};
use crate::state::State;
use crate::vault_paths::{to_vault, to_vault_strict};

/// A request to the Vault API.
#[derive(Clone, Debug)]
pub(super) struct Route {
    /// Its path under every mount that leads there.
    pub(super) paths: Vec<AclPath>,
    pub(super) operation: Vault,
    /// Whether allowing it grants the capability. Otherwise the capability covers more than the request, and only `deny` carries over.
    pub(super) grants: bool,
}

/// The mounts of one engine that contain a subject, and the subject's name in them.
pub(super) struct MountedPath {
    mounts: Vec<String>,
    name: String,
    pub(super) is_versioned: bool,
}

impl MountedPath {
    fn route(&self, rest: &str, operation: Vault, grants: bool) -> Route {
        Route { paths: self.mounts.iter().map(|mount| AclPath::granting(format!("{mount}{rest}"))).collect(), operation, grants }
    }

    /// The request for a secret. `endpoint` is `data`, `metadata` and so on. It is ignored for KV v1, whose paths have no such
    /// segment.
    pub(super) fn secret(&self, endpoint: &str, operation: Vault) -> Route {
        let rest = if self.is_versioned { format!("{endpoint}/{}", self.name) } else { self.name.clone() };
        self.route(&rest, operation, true)
    }

    /// The request that lists the folder of a secret.
    pub(super) fn folder(&self) -> Route {
        let folder = &self.name[..self.name.rfind('/').map_or(0, |at| at + 1)];
        self.route(&format!("{}{folder}", if self.is_versioned { "metadata/" } else { "" }), Vault::List, true)
    }
}

impl State {
    /// The paths at which Vault clients find an engine that every environment has: `secret`, `transit`, `ssh`, `pki` or `database`.
    #[must_use]
    pub fn built_in_mounts(&self, environment: &str, engine: &str) -> Vec<String> {
        let is_replaced = |path: &str| {
            let entry = self.environments.get(VAULT_ENV).and_then(|env| env.secrets.get(format!("{MOUNTS}{path}").as_str()));
            entry.is_some_and(|entry| {
                entry.live().is_some() && [FOLDER, UNMOUNTED].iter().any(|key| entry.about.custom.contains_key(*key))
            })
        };
        let is_default = self.default_environment().is_some_and(|default_env| default_env.metadata.name.as_str() == environment);
        let mut mounts = Vec::new();
        if is_default && [SECRET_MOUNT, DATABASE].contains(&engine) && !is_replaced(engine) {
            mounts.push(format!("{engine}/"));
        }
        if engine == SECRET_MOUNT && environment != SECRET_MOUNT && !is_replaced(environment) {
            mounts.push(format!("{environment}/"));
        }
        if !is_replaced(&format!("{environment}/{engine}")) {
            mounts.push(format!("{}{engine}/", self.namespace_prefix(environment)));
        }
        mounts
    }

    /// The Vault API paths of a secret, one for each mount that exposes it, and whether those mounts are KV v2. `endpoint` is
    /// `data`, `metadata` and so on.
    #[must_use]
    pub fn vault_paths_of(&self, environment: &EnvironmentName, path: &str, endpoint: &str) -> Option<(Vec<AclPath>, bool)> {
        self.mounted_secret(environment, path).map(|found| (found.secret(endpoint, Vault::Read).paths, found.is_versioned))
    }

    /// The requests that must all be allowed for a token to have the capability.
    pub(super) fn routes(&self, capability: Capability, environment: &EnvironmentName, subject: &str) -> Vec<Route> {
        let kv_routes =
            || self.mounted_secret(environment, subject).map(|found| routes_for_secret(capability, &found)).unwrap_or_default();
        let Some(mut routes) = self.engine_routes(capability, environment, subject) else { return kv_routes() };
        // A secret can have the same path as a key or a role. Database secrets are exactly what the engine's routes return.
        let is_secret = self.environments.get(environment).is_some_and(|env| env.secrets.contains_key(subject));
        let is_database_path = [STATIC_ROLES, "~"].iter().any(|start| subject.starts_with(start));
        if is_secret && !is_database_path && environment.as_str() != VAULT_ENV {
            if !self.has_engine_object(environment, subject) {
                routes.clear();
            }
            routes.extend(kv_routes());
        }
        routes
    }

    /// Whether the engine that owns the subject's folder has any object in this environment.
    fn has_engine_object(&self, environment: &EnvironmentName, subject: &str) -> bool {
        match subject.split('/').next().unwrap_or_default() {
            TRANSIT => self.areas.transit.keys(environment).next().is_some(),
            SSH => self.areas.ssh.roles(environment).next().is_some() || self.areas.ssh.authorities(environment).next().is_some(),
            PKI => self.areas.pki.authorities(environment).next().is_some(),
            _ => !self.rotation.environment(environment).connections.is_empty(),
        }
    }

    /// The key-value mounts that contain a secret or folder.
    pub(super) fn mounted_secret(&self, environment: &EnvironmentName, subject: &str) -> Option<MountedPath> {
        let name = if environment.as_str() == VAULT_ENV { subject.strip_prefix("kv/")? } else { subject };
        self.find_mounts(environment, SECRET_MOUNT, name)
    }

    /// `name` is relative to the engine's folder in the environment.
    fn find_mounts(&self, environment: &EnvironmentName, engine: &str, name: &str) -> Option<MountedPath> {
        let decoded = |name: &str| match name.strip_suffix('/') {
            _ if name.is_empty() => Some(String::new()),
            Some(folder) => Some(to_vault_strict(folder)? + "/"),
            None => to_vault_strict(name),
        };
        if environment.as_str() != VAULT_ENV {
            let name = if engine == PKI { name.strip_prefix("pki/")? } else { name };
            return Some(MountedPath {
                mounts: self.built_in_mounts(environment.as_str(), engine),
                name: decoded(name)?,
                is_versioned: true,
            });
        }
        let engine = if engine == SECRET_MOUNT { "kv" } else { engine };
        self.mounts_above(engine, name).into_iter().find_map(|(path, settings)| {
            let MountLocation::Folder(kind, folder) = MountLocation::from_settings(settings) else { return None };
            let folder = folder.strip_prefix(engine)?.strip_prefix('/').filter(|rest| kind == engine && !rest.is_empty())?;
            // Names of databases have a dot where their mount has a slash.
            let name = name.strip_prefix(&if engine == DATABASE { folder.replace('/', ".") } else { folder.to_owned() })?;
            let path = to_vault(path);
            let mut mounts = vec![format!("{path}/")];
            mounts.extend(path.split_once('/').map(|(first, rest)| format!("{}{rest}/", self.namespace_prefix(first))));
            mounts.dedup();
            let is_versioned = settings.get("version").is_some_and(|version| version == "2");
            Some(MountedPath { mounts, name: decoded(name)?, is_versioned })
        })
    }

    /// `None` if the subject is not in the folder of an engine.
    fn engine_routes(&self, capability: Capability, environment: &EnvironmentName, subject: &str) -> Option<Vec<Route>> {
        let (first, rest) = subject.split_once('/')?;
        let (engine, action, name) = match first {
            TRANSIT | SSH => {
                // The action precedes the key name, and has two segments for these.
                let segments = 1 + usize::from(rest.starts_with("datakey/") || rest.starts_with("export/"));
                let (action, name) =
                    rest.split_at(rest.match_indices('/').nth(segments - 1).map_or(rest.len(), |(at, _)| at + 1));
                (first, action, name)
            }
            PKI => (PKI, "", rest),
            "creds" if capability == Capability::Read || capability == Capability::Delete => (DATABASE, "creds/", rest),
            "creds" => (DATABASE, "roles/", rest),
            "static-creds" if capability == Capability::Read => (DATABASE, STATIC_ROLES, rest),
            "static-creds" => (DATABASE, "static-roles/", rest),
            _ => (DATABASE, "config/", subject.strip_prefix(CONNECTIONS).or_else(|| subject.strip_prefix(ADMINISTRATORS))?),
        };
        let found = self.find_mounts(environment, engine, name);
        Some(found.map(|found| routes_for_engine(capability, engine, action, &found)).unwrap_or_default())
    }
}

fn routes_for_secret(capability: Capability, found: &MountedPath) -> Vec<Route> {
    let route = match (capability, found.is_versioned) {
        (Capability::Read, _) => found.secret("data", Vault::Read),
        (Capability::Create, _) => found.secret("data", Vault::Create),
        (Capability::Update, _) => found.secret("data", Vault::Update),
        (Capability::Delete, _) | (Capability::Destroy, false) => found.secret("data", Vault::Delete),
        (Capability::Destroy, true) => found.secret("destroy", Vault::Update),
        (Capability::Metadata, _) => Route { grants: found.is_versioned, ..found.secret("metadata", Vault::Update) },
        _ => return Vec::new(),
    };
    vec![route]
}

/// Vault permissions to use a key, role or CA also apply through gRPC. Permissions to configure them do not, because one native
/// capability covers several Vault requests.
fn routes_for_engine(capability: Capability, engine: &str, action: &str, found: &MountedPath) -> Vec<Route> {
    use Capability::{Create, Delete, Destroy, Governance, List, Read, Update};
    let name = found.name.as_str();
    let (operation, grants) = match (engine, action, capability) {
        (PKI, _, List) => return vec![found.route(&format!("{}/", name.trim_end_matches('/')), Vault::List, true)],
        (_, _, List) => {
            return vec![found.route(action, Vault::List, matches!(action, "keys/" | "roles/") && engine != DATABASE)];
        }
        (TRANSIT, "decrypt/", Read) => (Vault::Update, true),
        (TRANSIT, "encrypt/", Create) => (Vault::Create, true),
        (DATABASE, _, Read) => (Vault::Read, action != "config/"),
        (_, _, Read) => (Vault::Read, true),
        (TRANSIT, _, Update) => (Vault::Update, action != "keys/"),
        (SSH, "sign/" | "issue/" | "creds/", Update) => (Vault::Update, true),
        (PKI, _, Update) => (Vault::Update, name.starts_with("issue/") || name.starts_with("sign/") || name == "revoke"),
        (_, _, Create | Update | Governance) => (Vault::Update, false),
        (_, _, Delete | Destroy) => (Vault::Delete, false),
        _ => return Vec::new(),
    };
    vec![found.route(&format!("{action}{name}"), operation, grants)]
}
