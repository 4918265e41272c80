//! Which request to the Vault API does the same work as a capability on a path of an environment.

use crate::ids::EnvironmentName;
use crate::policy::Capability;
use crate::policy::acl::{AclCapability as Vault, Spelling};
use crate::policy::vault_settings::{
    ADMINISTRATORS, CONNECTIONS, DATABASE, FOLDER, HOME, MOUNTS, OFF, PKI, Place, SECRET, SSH, STATIC_ROLES, TRANSIT,
};
use crate::state::State;
use crate::vault_paths::{name_at, to_vault};

/// A request to the Vault API.
#[derive(Clone, Debug)]
pub(super) struct Route {
    /// Its path under every mount that leads there.
    pub(super) paths: Vec<Spelling>,
    pub(super) operation: Vault,
    /// Whether allowing it grants the capability. Otherwise the capability covers more than the request, and only `deny` carries over.
    pub(super) grants: bool,
}

/// The mounts of one engine that contain a subject, and the subject's name in them.
pub(super) struct Mounted {
    mounts: Vec<String>,
    name: String,
    pub(super) is_versioned: bool,
}

impl Mounted {
    fn at(&self, rest: &str, operation: Vault, grants: bool) -> Route {
        Route { paths: self.mounts.iter().map(|mount| Spelling::granting(format!("{mount}{rest}"))).collect(), operation, grants }
    }

    /// The request for a secret. `part` is `data`, `metadata` and so on, which only version 2 has.
    pub(super) fn secret(&self, part: &str, operation: Vault) -> Route {
        let rest = if self.is_versioned { format!("{part}/{}", self.name) } else { self.name.clone() };
        self.at(&rest, operation, true)
    }

    /// The request that lists the folder of a secret.
    pub(super) fn folder(&self) -> Route {
        let folder = &self.name[..self.name.rfind('/').map_or(0, |at| at + 1)];
        self.at(&format!("{}{folder}", if self.is_versioned { "metadata/" } else { "" }), Vault::List, true)
    }
}

impl State {
    /// The paths at which Vault clients find an engine that every environment has: `secret`, `transit`, `ssh`, `pki` or `database`.
    #[must_use]
    pub fn built_in_mounts(&self, environment: &str, engine: &str) -> Vec<String> {
        let is_replaced = |path: &str| {
            let entry = self.environments.get(HOME).and_then(|home| home.secrets.get(format!("{MOUNTS}{path}").as_str()));
            entry.is_some_and(|entry| {
                entry.live().is_some() && [FOLDER, OFF].iter().any(|key| entry.about.custom.contains_key(*key))
            })
        };
        let is_usual = self.usual_environment().is_some_and(|usual| usual.about.name.as_str() == environment);
        let mut mounts = Vec::new();
        if is_usual && [SECRET, DATABASE].contains(&engine) && !is_replaced(engine) {
            mounts.push(format!("{engine}/"));
        }
        if engine == SECRET && environment != SECRET && !is_replaced(environment) {
            mounts.push(format!("{environment}/"));
        }
        if !is_replaced(&format!("{environment}/{engine}")) {
            mounts.push(format!("{}{engine}/", self.namespace_prefix(environment)));
        }
        mounts
    }

    /// The paths of a secret in the Vault API, one for each mount that shows it, and whether those mounts have versions. `part` is `data`,
    /// `metadata` and so on.
    #[must_use]
    pub fn vault_paths_of(&self, environment: &EnvironmentName, path: &str, part: &str) -> Option<(Vec<Spelling>, bool)> {
        self.mounted_secret(environment, path).map(|found| (found.secret(part, Vault::Read).paths, found.is_versioned))
    }

    /// The requests that a token must all be allowed to have the capability.
    pub(super) fn routes(&self, capability: Capability, environment: &EnvironmentName, subject: &str) -> Vec<Route> {
        let of_secret =
            || self.mounted_secret(environment, subject).map(|found| of_secret(capability, &found)).unwrap_or_default();
        let Some(mut routes) = self.engine_routes(capability, environment, subject) else { return of_secret() };
        // A secret can have the same path as a key or a role. Those of databases are what their routes return.
        let is_secret = self.environments.get(environment).is_some_and(|home| home.secrets.contains_key(subject));
        let is_of_database = [STATIC_ROLES, "~"].iter().any(|start| subject.starts_with(start));
        if is_secret && !is_of_database && environment.as_str() != HOME {
            if !self.has_engine_object(environment, subject) {
                routes.clear();
            }
            routes.extend(of_secret());
        }
        routes
    }

    /// Whether the engine in whose folder a secret lies has anything in this environment.
    fn has_engine_object(&self, environment: &EnvironmentName, subject: &str) -> bool {
        match subject.split('/').next().unwrap_or_default() {
            TRANSIT => self.areas.transit.keys(environment).next().is_some(),
            SSH => self.areas.ssh.roles(environment).next().is_some() || self.areas.ssh.authorities(environment).next().is_some(),
            PKI => self.areas.pki.authorities(environment).next().is_some(),
            _ => !self.rotation.of(environment).connections.is_empty(),
        }
    }

    /// The key-value mounts that contain a secret or folder.
    pub(super) fn mounted_secret(&self, environment: &EnvironmentName, subject: &str) -> Option<Mounted> {
        let name = if environment.as_str() == HOME { subject.strip_prefix("kv/")? } else { subject };
        self.mounted(environment, SECRET, name)
    }

    /// `name` is relative to the engine's folder in the environment.
    fn mounted(&self, environment: &EnvironmentName, engine: &str, name: &str) -> Option<Mounted> {
        let decoded = |name: &str| match name.strip_suffix('/') {
            _ if name.is_empty() => Some(String::new()),
            Some(folder) => Some(name_at(folder)? + "/"),
            None => name_at(name),
        };
        if environment.as_str() != HOME {
            let name = if engine == PKI { name.strip_prefix("pki/")? } else { name };
            return Some(Mounted {
                mounts: self.built_in_mounts(environment.as_str(), engine),
                name: decoded(name)?,
                is_versioned: true,
            });
        }
        let engine = if engine == SECRET { "kv" } else { engine };
        self.mounts_above(engine, name).into_iter().find_map(|(path, settings)| {
            let Place::In(kind, folder) = Place::of(settings) else { return None };
            let folder = folder.strip_prefix(engine)?.strip_prefix('/').filter(|rest| kind == engine && !rest.is_empty())?;
            // Names of databases have a dot where their mount has a slash.
            let name = name.strip_prefix(&if engine == DATABASE { folder.replace('/', ".") } else { folder.to_owned() })?;
            let path = to_vault(path);
            let mut mounts = vec![format!("{path}/")];
            mounts.extend(path.split_once('/').map(|(first, rest)| format!("{}{rest}/", self.namespace_prefix(first))));
            mounts.dedup();
            let is_versioned = settings.get("version").is_some_and(|version| version == "2");
            Some(Mounted { mounts, name: decoded(name)?, is_versioned })
        })
    }

    /// `None` if the subject is not in the folder of an engine.
    fn engine_routes(&self, capability: Capability, environment: &EnvironmentName, subject: &str) -> Option<Vec<Route>> {
        let (first, rest) = subject.split_once('/')?;
        let (engine, work, name) = match first {
            TRANSIT | SSH => {
                // What is done with a key comes before its name, in two words for these.
                let words = 1 + usize::from(rest.starts_with("datakey/") || rest.starts_with("export/"));
                let (work, name) = rest.split_at(rest.match_indices('/').nth(words - 1).map_or(rest.len(), |(at, _)| at + 1));
                (first, work, name)
            }
            PKI => (PKI, "", rest),
            "creds" if capability == Capability::Read || capability == Capability::Delete => (DATABASE, "creds/", rest),
            "creds" => (DATABASE, "roles/", rest),
            "static-creds" if capability == Capability::Read => (DATABASE, STATIC_ROLES, rest),
            "static-creds" => (DATABASE, "static-roles/", rest),
            _ => (DATABASE, "config/", subject.strip_prefix(CONNECTIONS).or_else(|| subject.strip_prefix(ADMINISTRATORS))?),
        };
        let found = self.mounted(environment, engine, name);
        Some(found.map(|found| of_engine(capability, (engine, work), &found)).unwrap_or_default())
    }
}

fn of_secret(capability: Capability, found: &Mounted) -> Vec<Route> {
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

/// Using a key, a role or an authority carries over to gRPC. Configuring them does not, because one capability covers several requests.
fn of_engine(capability: Capability, (engine, work): (&str, &str), found: &Mounted) -> Vec<Route> {
    use Capability::{Create, Delete, Destroy, Governance, List, Read, Update};
    let name = found.name.as_str();
    let (operation, grants) = match (engine, work, capability) {
        (PKI, _, List) => return vec![found.at(&format!("{}/", name.trim_end_matches('/')), Vault::List, true)],
        (_, _, List) => return vec![found.at(work, Vault::List, matches!(work, "keys/" | "roles/") && engine != DATABASE)],
        (TRANSIT, "decrypt/", Read) => (Vault::Update, true),
        (TRANSIT, "encrypt/", Create) => (Vault::Create, true),
        (DATABASE, _, Read) => (Vault::Read, work != "config/"),
        (_, _, Read) => (Vault::Read, true),
        (TRANSIT, _, Update) => (Vault::Update, work != "keys/"),
        (SSH, "sign/" | "issue/" | "creds/", Update) => (Vault::Update, true),
        (PKI, _, Update) => (Vault::Update, name.starts_with("issue/") || name.starts_with("sign/") || name == "revoke"),
        (_, _, Create | Update | Governance) => (Vault::Update, false),
        (_, _, Delete | Destroy) => (Vault::Delete, false),
        _ => return Vec::new(),
    };
    vec![found.at(&format!("{work}{name}"), operation, grants)]
}
