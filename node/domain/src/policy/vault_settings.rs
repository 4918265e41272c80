//! Storage paths and permissions for Vault API settings that have no native equivalent, such as those of policies, roles and
//! mounts.
//!
//! They are stored as the custom metadata of secrets in one environment, and take effect later on behalf of an administrator.
//! Changing one therefore requires two permissions: on the secret, and on the object that it configures.
//!
//! Database admin credentials are stored in the database's environment. As in Vault, a policy on secrets alone gives no access to
//! them.

use super::Capability::{
    Audit, Create, Delete, Destroy, Environments, Governance, Identities, Metadata, Policies, Promote, Read, Tokens, Update,
};
use super::{Capability, ROOT, Rule};
use crate::ids::{EnvironmentName, PrincipalName, SecretPath};
use crate::limits::CUSTOM_VALUE_BYTES_MAX;
use crate::mount_names::short_prefix;
use std::collections::{BTreeMap, BTreeSet};

/// The environment that stores these settings.
pub const VAULT_ENV: &str = "vault";
/// The folder of roles for logins through an identity provider or a client certificate, by mount and role name.
pub const EXTERNAL_ROLES: &str = "roles-elsewhere/";
/// The folder of auth mounts, by mount path.
pub(crate) const AUTH_MOUNTS: &str = "logins/";
/// Auth mount setting: its type. It defaults to the mount's name.
pub(crate) const AUTH_TYPE: &str = "type";
/// The folder of configurations of the auth mounts that have external roles, by mount path.
pub const EXTERNAL_AUTH: &str = "logins-elsewhere/";
/// The folder of LDAP bind passwords and OIDC client secrets, by mount path. As with database admin credentials, a policy on
/// secrets alone gives no access to them.
pub const PROVIDER_SECRETS: &str = "~directories/";
/// The folder of policy source texts, by policy name.
pub(crate) const POLICY_TEXTS: &str = "policies/";
/// The folder of secrets engine mounts, by mount path.
pub(crate) const MOUNTS: &str = "mounts/";
/// The folder of settings for the mounts that every environment has, such as `pki`, by environment and mount path.
pub(crate) const BUILT_IN_MOUNTS: &str = "built-in-mounts/";
/// Mount setting: the folder that stores the mount's data.
pub const FOLDER: &str = "at";
/// Mount setting: the engine type. Anything other than [`ENGINES`] means KV.
const ENGINE: &str = "type";
/// The type of Vault's database engine.
pub const DATABASE: &str = "database";
/// The type of Vault's PKI engine.
pub const PKI: &str = "pki";
/// The type of Vault's SSH engine.
pub const SSH: &str = "ssh";
/// The type of Vault's transit engine.
pub const TRANSIT: &str = "transit";
/// The engines other than KV. The folders of their mounts start with these names, and all others with `kv`.
pub const ENGINES: [&str; 4] = [DATABASE, PKI, SSH, TRANSIT];
const KV: &str = "kv";
/// The highest numeric suffix of a folder name.
const SUFFIX_MAX: u32 = 99;
/// The mount that exposes an environment's secrets: those of the request's namespace, or of [`DEFAULT_ENV`].
pub(crate) const SECRET_MOUNT: &str = "secret";
/// The default environment behind `secret/` and `database/` for requests without a namespace, if there are several environments.
pub(crate) const DEFAULT_ENV: &str = "production";
/// Built-in top-level paths of the Vault API.
pub(crate) const RESERVED_PATHS: [&str; 5] = ["auth", "cubbyhole", DATABASE, "identity", "sys"];
/// The endpoints directly below `database/`.
const DATABASE_ENDPOINTS: [&str; 8] =
    ["config", "creds", "reset", "roles", "rotate-role", "rotate-root", "static-creds", "static-roles"];
/// The endpoints directly below a KV v2 mount. Without a namespace, each environment has such a mount under its name.
pub const KV_ENDPOINTS: [&str; 8] =
    ["config", "data", "delete", "destroy", "detailed-metadata", "metadata", "subkeys", "undelete"];
/// KV mount setting: `2` if secrets are versioned.
const VERSION: &str = "version";
/// Mount setting: nothing is mounted at this path, not even an environment of that name.
pub const UNMOUNTED: &str = "off";
/// The folder of database admin credentials in each environment, by connection name.
pub const ADMINISTRATORS: &str = "~connections/";
/// The folder of static database role passwords in each environment, by role name.
pub const STATIC_ROLES: &str = "static-creds/";
/// The folder of Vault's database connection settings in each environment, by connection name. `governance` on such a path covers
/// only the connection, whereas on the bare name it also covers a secret of that name.
pub const CONNECTIONS: &str = "~databases/config/";
/// `tokens` on this path of [`VAULT_ENV`] allows creating tokens for one's own principal, but not viewing or revoking those of
/// others.
pub const OWN_TOKENS: &str = "token/create";
/// `identities` on this path of [`VAULT_ENV`] allows creating orphan tokens, which outlive the caller's.
pub const ORPHANS: &str = "token/create-orphan";
/// Like [`ORPHANS`], but only through `auth/token/create-orphan`, and not with `no_parent` at `auth/token/create`.
pub const ORPHAN_ENDPOINT: &str = "token/orphan";
/// The folder of Vault-only machine settings, by machine name.
pub const MACHINES: &str = "approles/";
/// The folder of Vault-only user settings, by user name.
pub const USERS: &str = "users/";
/// Machine or user setting: its tokens are created without Vault's `default` policy.
pub const NO_DEFAULT_POLICY: &str = "no_default_policy";
/// Machine or user setting: the use limit of each of its tokens.
pub const TOKEN_USES: &str = "token_uses";
/// The folder of custom role ids, by role id.
pub(crate) const ROLE_IDS: &str = "role-ids/";
/// Machine setting: its custom role id.
pub const ROLE_ID: &str = "role_id";
/// Setting of a machine and of its chosen role id: no record in the journal contains that id.
pub const UNRECORDED: &str = "role_id_unrecorded";
/// Setting of a machine: it logs in by its role id alone.
pub const NO_SECRET_ID: &str = "no_secret_id";
/// Setting of a custom role id: the name of its machine.
pub const MACHINE: &str = "machine";
/// Machine setting: the comma-separated networks from which it can log in. It defaults to the networks of its tokens.
pub const LOGIN_NETWORKS: &str = "login_networks";
/// In an [author-bound](is_author_bound) setting: the comma-separated principals who wrote it before the current author saved it
/// again.
pub const WRITERS: &str = "writers";
/// In an author-bound setting: the authors of all earlier texts. They apply again if such a text is restored.
pub(crate) const FORMER_WRITERS: &str = "former_writers";
/// The folder of settings of identity tokens (OpenID Connect).
const OIDC: &str = "oidc/";
/// The setting with this cluster's issuer URL for identity tokens.
const OWN_ISSUER: &str = "oidc/config";
/// The folder of KV mount configurations, by environment and folder.
const KV_CONFIGS: &str = "config/";

/// The folder that keeps settings as a client wrote them, only to show them again. The name has no trailing `/`.
pub const VERBATIM: &str = "written";

/// Each folder, with the capabilities that allow changing its settings. Any one of them is enough.
const FOLDERS: [(&str, &[Capability]); 15] = [
    (MACHINES, &[Identities]),
    ("audits/", &[Audit]),
    (BUILT_IN_MOUNTS, &[Environments, Policies]),
    ("password-policies/", &[Policies]),
    (AUTH_MOUNTS, &[Identities, Policies]),
    (EXTERNAL_AUTH, &[Identities]),
    (MOUNTS, &[Environments, Policies]),
    (OIDC, &[Identities]),
    (POLICY_TEXTS, &[Policies]),
    ("namespaces/", &[Environments]),
    ("quotas/", &[Environments]),
    (ROLE_IDS, &[Identities]),
    (EXTERNAL_ROLES, &[Identities]),
    ("token-roles/", &[Tokens]),
    (USERS, &[Identities]),
];

/// Mounts that do not prefix their role names in Holdfast.
const UNPREFIXED_MOUNTS: [&str; 3] = ["cert", "jwt", "kubernetes"];

/// A permission that is required in addition to the one on the secret.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ExtraPermission {
    /// Any one of these is enough.
    pub(crate) any_of: &'static [Capability],
    /// `None` is the system.
    pub(crate) environment: Option<EnvironmentName>,
    pub(crate) subject: String,
}

/// An object that may grant different permissions after its setting changes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum GrantSource<'a> {
    Policy(&'a str),
    Machine(&'a str),
    /// The machine that owns the custom role id.
    RoleId,
    User(&'a str),
    /// An external role, as `mount/role`.
    Role(&'a str),
    /// All external roles of a mount.
    Roles(&'a str),
    /// A secrets engine mount, which determines the data that policy paths refer to.
    Mount,
}

/// The object that may grant different permissions after `capability` is used on the setting at `path`, if any.
pub(crate) fn grant_source<'a>(capability: Capability, environment: &EnvironmentName, path: &'a str) -> Option<GrantSource<'a>> {
    if environment.as_str() != VAULT_ENV || !is_write(capability) {
        return None;
    }
    let below = |folder: &str| path.strip_prefix(folder);
    let policy = below(POLICY_TEXTS).map(GrantSource::Policy);
    let login = || below(MACHINES).map(GrantSource::Machine).or_else(|| below(USERS).map(GrantSource::User));
    let role = || below(EXTERNAL_ROLES).map(GrantSource::Role).or_else(|| below(ROLE_IDS).map(|_| GrantSource::RoleId));
    let mount = || below(EXTERNAL_AUTH).map(GrantSource::Roles).or_else(|| below(MOUNTS).map(|_| GrantSource::Mount));
    policy.or_else(login).or_else(role).or_else(mount)
}

/// Where a mount stores its data, according to its settings.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum MountLocation<'a> {
    /// Nothing is mounted there.
    Unmounted,
    /// The engine, and the folder.
    Folder(&'a str, &'a str),
}

impl<'a> MountLocation<'a> {
    pub(crate) fn from_settings(settings: &'a BTreeMap<String, String>) -> MountLocation<'a> {
        let engine = settings.get(ENGINE).map(String::as_str).filter(|engine| ENGINES.contains(engine));
        match settings.get(FOLDER) {
            None if settings.contains_key(UNMOUNTED) => MountLocation::Unmounted,
            // Without a folder, the mount would cover the whole environment.
            folder => MountLocation::Folder(engine.unwrap_or(KV), folder.map_or("", String::as_str)),
        }
    }

    /// Whether it is unmounted, or one of the [`folders`] that a mount at this path can use.
    pub(crate) fn is_valid_for(&self, path: &str) -> bool {
        let MountLocation::Folder(engine, folder) = *self else { return true };
        folders(engine, path).iter().any(|allowed| allowed == folder)
    }
}

/// All folders that a mount at this path can use. The first is named after the path, and the others are fallbacks.
pub(crate) fn folders(engine: &str, path: &str) -> Vec<String> {
    // A single-segment name cannot be nested in the folder of a parent mount.
    let flat = path.replace('/', "~2F");
    let names = match engine {
        // A database mount prefixes its objects' names with its path, and those names cannot contain `~`.
        DATABASE => return vec![format!("{engine}/{path}/")],
        // The name of a certificate authority is one segment.
        PKI => vec![flat],
        _ => vec![path.to_owned(), flat],
    };
    let plain = names.iter().map(|name| format!("{engine}/{name}/"));
    let numbered = (2..=SUFFIX_MAX).flat_map(|number| names.iter().map(move |name| format!("{engine}/{name}~{number}/")));
    plain.chain(numbered).collect()
}

/// Whether new settings keep the mount's location and do not turn versioning off, which would change the meaning of policy paths.
pub(crate) fn is_same_mount(before: &BTreeMap<String, String>, after: &BTreeMap<String, String>) -> bool {
    let has_versions = |settings: &BTreeMap<String, String>| settings.get(VERSION).is_some_and(|version| version == "2");
    MountLocation::from_settings(before) == MountLocation::from_settings(after) && (has_versions(after) || !has_versions(before))
}

/// Whether a rule targets a path in the mount, or an enclosing folder. A rule for all mounts of an engine targets none.
#[must_use]
pub fn targets_mount(rule: &Rule, settings: &BTreeMap<String, String>) -> bool {
    let MountLocation::Folder(engine, folder) = MountLocation::from_settings(settings) else { return false };
    let is_vault_env = rule.environment.as_ref().is_some_and(|name| name.as_str() == VAULT_ENV);
    let Some(prefix) = engine_prefix(engine, rule.path.stem()).filter(|_| is_vault_env) else { return false };
    let Some(name) = folder.strip_prefix(engine).and_then(|rest| rest.strip_prefix('/')) else { return false };
    // Database object names have a dot for each slash of their mount. No mount is named `~`.
    let (name, no_mount) = if engine == DATABASE { (name.replace('/', "."), "~.") } else { (name.to_owned(), "~/") };
    let reaches = |name: &str| rule.path.matches_some_under(&format!("{prefix}{name}"));
    reaches(&name) && !reaches(no_mount)
}

/// The part of a path in [`VAULT_ENV`] that precedes the mount name, if the path belongs to this engine.
fn engine_prefix<'a>(engine: &str, path: &'a str) -> Option<&'a str> {
    if engine == DATABASE {
        return ["creds/", STATIC_ROLES, ADMINISTRATORS, CONNECTIONS].into_iter().find(|folder| path.starts_with(*folder));
    }
    let rest = path.strip_prefix(engine)?.strip_prefix('/')?;
    // The operation precedes the key name. These two operations have a second segment for the output type.
    let segments = match engine {
        TRANSIT if ["datakey/", "export/"].iter().any(|operation| rest.starts_with(*operation)) => 2,
        SSH | TRANSIT => 1,
        _ => 0,
    };
    let (end, _) = path.match_indices('/').nth(segments)?;
    path.get(..=end)
}

/// The folder of an environment that the path `mount` refers to, if the environment is exposed as `name` (`staging`, or
/// [`SECRET_MOUNT`]). The result is empty for the root folder, and otherwise has a trailing `/`.
pub(crate) fn folder_at(mount: &str, name: &str) -> Option<String> {
    format!("{mount}/").strip_prefix(&format!("{name}/")).map(str::to_owned)
}

/// Whether the folder starts with a segment that the Vault API reserves: a built-in path, an engine or a KV endpoint.
pub(crate) fn is_reserved_folder(folder: &str) -> bool {
    let first = folder.split('/').next();
    RESERVED_PATHS.iter().chain(&ENGINES).chain(&KV_ENDPOINTS).chain(&[SECRET_MOUNT]).any(|reserved| Some(*reserved) == first)
}

/// Whether mounting this engine would shadow all or part of a built-in path. Database engines may be mounted below `database/`,
/// except at its own endpoints.
#[must_use]
pub fn is_reserved_mount(mount: &str, engine: &str) -> bool {
    let mut parts = mount.split('/');
    let first = parts.next().unwrap_or_default();
    let next = parts.next();
    RESERVED_PATHS.contains(&first) && (engine != first || next.is_none_or(|next| DATABASE_ENDPOINTS.contains(&next)))
}

/// The accessor of a mount, by which aliases refer to it. It is long enough that an attacker cannot choose a mount path with a
/// colliding accessor.
#[must_use]
pub fn accessor(kind: &str, path: &str) -> String {
    format!("{kind}_{}", &mount_id(kind, path).to_hex()[..32])
}

/// A mount's unique id: a hash of its type and its path, such as `auth/jwt/`.
#[must_use]
pub fn mount_id(kind: &str, path: &str) -> blake3::Hash {
    blake3::hash(format!("{kind} {path}").as_bytes())
}

/// Whether a setting takes effect only within its author's own permissions. This holds for policy texts, external roles and this
/// cluster's issuer URL.
#[must_use]
pub fn is_author_bound(environment: &EnvironmentName, path: &str) -> bool {
    environment.as_str() == VAULT_ENV
        && (path == OWN_ISSUER || [POLICY_TEXTS, EXTERNAL_ROLES].iter().any(|folder| path.starts_with(folder)))
}

/// Whether a path stores a secrets engine mount or an auth mount. A transaction writes at most one of them.
#[must_use]
pub fn is_mount(environment: &EnvironmentName, path: &str) -> bool {
    environment.as_str() == VAULT_ENV && [AUTH_MOUNTS, MOUNTS].iter().any(|folder| path.starts_with(folder))
}

/// Whether a path stores an auth mount, its configuration or one of its external roles.
#[must_use]
pub fn is_login_setting(environment: &EnvironmentName, path: &str) -> bool {
    environment.as_str() == VAULT_ENV
        && [AUTH_MOUNTS, EXTERNAL_AUTH, EXTERNAL_ROLES].iter().any(|folder| path.starts_with(folder))
}

/// Whether writing this setting takes checks that a move, a promotion or an undelete would skip. Only root may do these to it.
pub(crate) fn is_checked_when_written(environment: &EnvironmentName, path: &str) -> bool {
    let is_mount_config =
        environment.as_str() == VAULT_ENV && [AUTH_MOUNTS, KV_CONFIGS].iter().any(|folder| path.starts_with(folder));
    is_mount_config || is_author_bound(environment, path) || grant_source(Update, environment, path).is_some()
}

/// Whether a secret is a policy, role, mount or connection of the Vault API, which keeps those as secrets.
#[must_use]
pub fn is_setting(environment: &EnvironmentName, path: &SecretPath) -> bool {
    let path = path.as_str();
    path.starts_with('~')
        || is_checked_when_written(environment, path)
        || extra_permission(Update, environment, path, |_| None).is_some()
}

/// Like [`is_setting`], but also for the copies in [`VERBATIM`]. Only for reports: the copies have no special write rules.
#[must_use]
pub fn is_setting_or_copy(environment: &EnvironmentName, path: &SecretPath) -> bool {
    let is_copy =
        environment.as_str() == VAULT_ENV && path.as_str().split_once('/').is_some_and(|(folder, _)| folder == VERBATIM);
    is_copy || is_setting(environment, path)
}

/// Adds an author to the [`WRITERS`] of a setting that another principal saves again.
pub fn add_writer(settings: &mut BTreeMap<String, String>, writer: &PrincipalName) {
    add_authors(settings, WRITERS, [writer.as_str()]);
}

/// Adds authors to a setting's [`WRITERS`] or [`FORMER_WRITERS`]. Root is omitted, because it may grant everything.
pub(crate) fn add_authors<'n>(
    settings: &mut BTreeMap<String, String>,
    list: &'static str,
    names: impl IntoIterator<Item = &'n str>,
) {
    let mut all: BTreeSet<&str> = authors(settings, list).collect();
    for name in names.into_iter().filter(|name| *name != ROOT) {
        all.insert(name);
    }
    let all = all.into_iter().collect::<Vec<_>>().join(",");
    // A list that is too long becomes `?`. No principal has that name, so the setting then has an author who may grant nothing.
    let all = if all.len() > CUSTOM_VALUE_BYTES_MAX { "?".to_owned() } else { all };
    if !all.is_empty() {
        settings.insert(list.to_owned(), all);
    }
}

/// The authors in [`WRITERS`].
pub fn writers(settings: &BTreeMap<String, String>) -> impl Iterator<Item = &str> {
    authors(settings, WRITERS)
}

/// The authors in `list`, which is [`WRITERS`] or [`FORMER_WRITERS`].
pub(crate) fn authors<'s>(settings: &'s BTreeMap<String, String>, list: &'static str) -> impl Iterator<Item = &'s str> {
    settings.get(list).into_iter().flat_map(|names| names.split(','))
}

/// The environment and folder of a KV mount, if `path` stores its configuration.
pub(crate) fn kv_config_target(environment: &EnvironmentName, path: &str) -> Option<(EnvironmentName, String)> {
    let target = path.strip_prefix(KV_CONFIGS).filter(|_| environment.as_str() == VAULT_ENV)?;
    let (environment, folder) = target.split_once('/').map_or((target, String::new()), |(name, rest)| (name, format!("{rest}/")));
    // In a setting's name, each `~` that starts an escape sequence is itself escaped.
    Some((EnvironmentName::parse(environment).ok()?, folder.replace("~7E", "~")))
}

/// The additional permission required to use `capability` on `path`. `settings` looks up another setting by its path.
pub(crate) fn extra_permission<'s>(
    capability: Capability,
    environment: &EnvironmentName,
    path: &str,
    settings: impl Fn(&str) -> Option<&'s BTreeMap<String, String>>,
) -> Option<ExtraPermission> {
    if let Some(connection) = path.strip_prefix(ADMINISTRATORS).filter(|_| capability == Read || is_write(capability)) {
        return Some(ExtraPermission {
            any_of: &[Governance],
            environment: Some(environment.clone()),
            subject: connection.to_owned(),
        });
    }
    if environment.as_str() != VAULT_ENV {
        return None;
    }
    if let Some(mount) = path.strip_prefix(PROVIDER_SECRETS).filter(|_| capability == Read || is_write(capability)) {
        return Some(ExtraPermission { any_of: &[Identities], environment: None, subject: mount.replace('/', ".") });
    }
    // These keys sign identity tokens, so a caller who can use or read them can assert any identity.
    if let Some(key) = identity_key(path).filter(|_| capability == Read || is_write(capability)) {
        return Some(ExtraPermission { any_of: &[Identities], environment: None, subject: format!("entity/oidc/keys/{key}") });
    }
    if let Some(name) = role_id_subject(path).filter(|_| matches!(capability, Read | Capability::List)) {
        return Some(ExtraPermission { any_of: &[Identities], environment: None, subject: name.to_owned() });
    }
    if !is_write(capability) {
        return None;
    }
    if let Some((environment, folder)) = kv_config_target(environment, path) {
        // The configuration affects every secret of the mount, so require a path that only a rule for all of them matches.
        return Some(ExtraPermission { any_of: &[Metadata], environment: Some(environment), subject: format!("{folder}~") });
    }
    let (folder, any_of) = FOLDERS.iter().find(|(folder, _)| path.starts_with(folder))?;
    let name = &path[folder.len()..];
    let subject = match *folder {
        EXTERNAL_ROLES => {
            let mount = name.rsplit_once('/').map_or("", |(mount, _)| mount);
            let enabled = settings(&format!("{AUTH_MOUNTS}{mount}")).filter(|settings| !settings.contains_key(UNMOUNTED));
            let is_other_type = enabled.and_then(|settings| settings.get(AUTH_TYPE)).is_some_and(|kind| kind != mount);
            let [primary, prefixed] = role_names(name);
            if is_other_type { prefixed } else { primary }
        }
        // Identity token settings need the same permission as entities.
        OIDC => format!("entity/{path}"),
        _ => name.to_owned(),
    };
    Some(ExtraPermission { any_of, environment: None, subject })
}

/// The name of a setting in [`VAULT_ENV`] whose path or metadata can show a role id. Seeing it needs `identities` on that name.
pub(crate) fn role_id_subject(path: &str) -> Option<&str> {
    path.strip_prefix(ROLE_IDS).or_else(|| path.strip_prefix(MACHINES))
}

/// The engine that a path of [`VAULT_ENV`] belongs to, and the rest of the path from the name of the mount on.
pub(crate) fn split_engine(path: &str) -> Option<(&'static str, &str)> {
    ENGINES.into_iter().chain([KV]).find_map(|engine| Some((engine, &path[engine_prefix(engine, path)?.len()..])))
}

/// Whether a path of [`VAULT_ENV`] belongs to the mount with these settings.
pub(crate) fn is_in_mount(settings: &BTreeMap<String, String>, path: &str) -> bool {
    let MountLocation::Folder(engine, folder) = MountLocation::from_settings(settings) else { return false };
    let Some(name) = folder.strip_prefix(engine).and_then(|rest| rest.strip_prefix('/')) else { return false };
    let name = if engine == DATABASE { name.replace('/', ".") } else { name.to_owned() };
    !name.is_empty() && engine_prefix(engine, path).is_some_and(|start| path[start.len()..].starts_with(&name))
}

/// The name of the identity token key that a transit path refers to, if any.
fn identity_key(path: &str) -> Option<&str> {
    path.strip_prefix(engine_prefix(TRANSIT, path)?)?.strip_prefix("identity/")
}

/// The additional capabilities required to use `capability` on everything below `prefix`: all of them, on every subject.
/// [`ADMINISTRATORS`] adds none: only schedules request a whole prefix, and a schedule for many secrets skips that folder.
pub(crate) fn extra_capabilities_under(
    capability: Capability,
    environment: &EnvironmentName,
    prefix: &str,
) -> &'static [Capability] {
    let overlaps = |folder: &str| folder.starts_with(prefix) || prefix.starts_with(folder);
    let covers_settings =
        FOLDERS.iter().any(|(folder, _)| overlaps(folder)) || overlaps(KV_CONFIGS) || overlaps(PROVIDER_SECRETS);
    let is_required = environment.as_str() == VAULT_ENV && is_write(capability) && covers_settings;
    if is_required { &[Identities, Policies, Tokens, Environments] } else { &[] }
}

/// The two possible Holdfast names of the role stored at `mount/role`.
///
/// They differ if the mount is named after an auth type, such as `kubernetes`. The second applies if the mount has a different
/// type.
#[must_use]
pub fn role_names(path: &str) -> [String; 2] {
    let whole = path.replace('/', ".");
    match path.rsplit_once('/') {
        Some((mount, name)) if UNPREFIXED_MOUNTS.contains(&mount) => [name.to_owned(), whole],
        _ => [whole.clone(), whole],
    }
}

/// Like [`role_names`], plus the names with a shortened mount path. The mount path may end at any slash.
pub(crate) fn all_role_names(path: &str) -> Vec<String> {
    let shortened =
        path.match_indices('/').map(|(at, _)| format!("{}{}", short_prefix(&path[..at]), path[at + 1..].replace('/', ".")));
    role_names(path).into_iter().chain(shortened).collect::<BTreeSet<_>>().into_iter().collect()
}

fn is_write(capability: Capability) -> bool {
    matches!(capability, Create | Update | Metadata | Delete | Destroy | Promote)
}
