//! Settings of Vault that Holdfast does not have itself: what clients of Vault say of policies, roles and mounts.
//!
//! They are kept as secrets of one environment, and take effect later, in the name of an administrator. So whoever changes one needs two rights:
//! over the secret, and over what the setting is about. What is `said` of a setting is the custom metadata of its secret.
//!
//! What they say of administrators of databases is kept in the environment of the database. In Vault, policies about secrets do not reach it.

use super::Capability::{
    Audit, Create, Delete, Destroy, Environments, Governance, Identities, Metadata, Policies, Promote, Read, Tokens, Update,
};
use super::{Capability, ROOT, Rule};
use crate::ids::{EnvironmentName, PrincipalName, SecretPath};
use crate::limits::CUSTOM_VALUE_BYTES_MAX;
use crate::mount_names::short_prefix;
use std::collections::{BTreeMap, BTreeSet};

/// The environment that has these settings.
pub const VAULT_ENV: &str = "vault";
/// The folder of roles for people whom an issuer or a certificate authority vouches for: mount, then role.
pub const EXTERNAL_ROLES: &str = "roles-elsewhere/";
/// The folder of ways to log in that clients of Vault have mounted: the path of the mount follows.
pub(crate) const AUTH_MOUNTS: &str = "logins/";
/// Setting of a way to log in: its type. Without it, that is the type that the mount is called by.
pub(crate) const AUTH_TYPE: &str = "type";
/// The folder of settings of the mounts where these people log in: the path of the mount follows.
pub const EXTERNAL_AUTH: &str = "logins-elsewhere/";
/// The folder of passwords by which nodes look for people in directories (LDAP), and of secrets by which issuers know them (OpenID Connect): the path
/// of the mount follows. Like the passwords of administrators of databases, no policy about secrets alone reaches them.
pub const PROVIDER_SECRETS: &str = "~directories/";
/// The folder of policies as their authors wrote them: the name follows.
pub(crate) const POLICY_TEXTS: &str = "policies/";
/// The folder of mounts of secrets that clients of Vault have made: the path of the mount follows.
pub(crate) const MOUNTS: &str = "mounts/";
/// The folder of settings of the mounts that every environment has, such as `pki`: the environment and the path of the mount follow.
pub(crate) const BUILT_IN_MOUNTS: &str = "built-in-mounts/";
/// Setting of a mount: the folder in which everything of it stands.
pub const FOLDER: &str = "at";
/// Setting of a mount: the engine that it is of. Without one of [`ENGINES`] it holds secrets.
const ENGINE: &str = "type";
/// What Vault calls credentials of databases.
pub const DATABASE: &str = "database";
/// What it calls certificate authorities.
pub const PKI: &str = "pki";
/// What it calls authorities that sign keys for SSH.
pub const SSH: &str = "ssh";
/// What it calls keys that encrypt and sign.
pub const TRANSIT: &str = "transit";
/// Engines that hold no secrets. Folders of their mounts begin with these names, and those of all others with `kv`.
pub const ENGINES: [&str; 4] = [DATABASE, PKI, SSH, TRANSIT];
const KV: &str = "kv";
/// The highest number behind the name of a folder.
const SUFFIX_MAX: u32 = 99;
/// The mount that shows the secrets of an environment to clients of Vault: the one that they name as their namespace, or the [usual](USUAL) one.
pub(crate) const SECRET_MOUNT: &str = "secret";
/// The environment that `secret/` and `database/` lead to for clients that name none, where it exists.
pub(crate) const DEFAULT_ENV: &str = "production";
/// Paths of the server that clients of Vault know from the start.
pub(crate) const RESERVED_PATHS: [&str; 5] = ["auth", "cubbyhole", DATABASE, "identity", "sys"];
/// What `database/` answers itself, by the segment that follows.
const DATABASE_ENDPOINTS: [&str; 8] =
    ["config", "creds", "reset", "roles", "rotate-role", "rotate-root", "static-creds", "static-roles"];
/// What can follow the path of a mount with versions. Without a namespace, each environment has such a mount of its name.
pub const KV_ENDPOINTS: [&str; 8] =
    ["config", "data", "delete", "destroy", "detailed-metadata", "metadata", "subkeys", "undelete"];
/// Setting of a mount of secrets: `2` where they have versions.
const VERSION: &str = "version";
/// Setting of a path at which nothing is mounted, not an environment either that would have this path.
pub const UNMOUNTED: &str = "off";
/// The folder of administrators of databases, in every environment: the name of the connection follows.
pub const ADMINISTRATORS: &str = "~connections/";
/// The folder of passwords that static roles of databases have, in every environment: the name of the role follows.
pub const STATIC_ROLES: &str = "static-creds/";
/// The folder of what clients of Vault say of connections to databases, in every environment: the name of the connection follows. `governance` on
/// such a path is a right to the connection alone. `governance` on the mere name is a right to a secret of that name, too.
pub const CONNECTIONS: &str = "~databases/config/";
/// Whoever has `tokens` on this path of [`HOME`] may make tokens in his own name. He does not see or end those of others.
pub const OWN_TOKENS: &str = "token/create";
/// Whoever has `identities` on this path of [`HOME`] may make tokens that outlive his own.
pub const ORPHANS: &str = "token/create-orphan";
/// The same right, for clients of Vault who may make such tokens at `auth/token/create-orphan` only, and not by `no_parent` at `auth/token/create`.
pub const ORPHAN_ENDPOINT: &str = "token/orphan";
/// The folder of settings of machines that only Vault has: the name of the machine follows.
pub const MACHINES: &str = "approles/";
/// The folder of settings of users that only Vault has: the name of the user follows.
pub const USERS: &str = "users/";
/// Setting of a machine or user: its tokens are made without Vault's policy `default`.
pub const NO_DEFAULT_POLICY: &str = "no_default_policy";
/// Setting of a machine or user: how many requests each of its tokens is good for.
pub const TOKEN_USES: &str = "token_uses";
/// The folder of role ids that somebody chose for machines: the role id follows.
pub(crate) const ROLE_IDS: &str = "role-ids/";
/// Setting of a machine: the role id that was chosen for it.
pub const ROLE_ID: &str = "role_id";
/// Setting of a machine and of its chosen role id: no record in the journal contains that id.
pub const UNRECORDED: &str = "role_id_unrecorded";
/// Setting of a machine: it logs in by its role id alone.
pub const NO_SECRET_ID: &str = "no_secret_id";
/// Setting of such a role id: the name of its machine.
pub const MACHINE: &str = "machine";
/// Setting of a machine: the networks from which it logs in, with commas between. Without it, these are the networks of its tokens.
pub const LOGIN_NETWORKS: &str = "login_networks";
/// Setting of what [counts in the name](is_signed) of its author: those who wrote it before he kept it again, with commas between.
pub const WRITERS: &str = "writers";
/// Setting of the same: all who wrote any earlier text. They count again when that is brought back.
pub(crate) const FORMER_WRITERS: &str = "former_writers";
/// The folder of settings of identity tokens (OpenID Connect).
const OIDC: &str = "oidc/";
/// Where it is said under which address this cluster signs them.
const OWN_ISSUER: &str = "oidc/config";
/// The folder of settings of mounts: environment, then folder.
const KV_CONFIGS: &str = "config/";

/// Each folder, with the capabilities of which one is needed to change what is in it.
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

/// Mounts whose roles have the same name in Holdfast.
const UNPREFIXED_MOUNTS: [&str; 3] = ["cert", "jwt", "kubernetes"];

/// A right that is needed besides.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ExtraPermission {
    /// Any one of these is enough.
    pub(crate) any_of: &'static [Capability],
    /// `None` is the system.
    pub(crate) environment: Option<EnvironmentName>,
    pub(crate) subject: String,
}

/// A policy, a login or a role that gives other rights once somebody changes its setting, by name.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum GrantSource<'a> {
    Policy(&'a str),
    Machine(&'a str),
    /// The machine whose role id is kept there.
    RoleId,
    User(&'a str),
    /// A role for people whom others vouch for, as it is kept: `mount/role`.
    Role(&'a str),
    /// All such roles of a mount.
    Roles(&'a str),
    /// A mount of secrets: policies are about what it leads to.
    Mount,
}

/// What gives other rights once somebody uses `capability` on the setting at `path`, if anything does.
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

/// Where everything of a mount stands, by what is said of it.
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
            // Without a folder it would be all that is kept.
            folder => MountLocation::Folder(engine.unwrap_or(KV), folder.map_or("", String::as_str)),
        }
    }

    /// Whether it is a [folder](folders) that a mount with this path can have.
    pub(crate) fn is_valid_for(&self, path: &str) -> bool {
        let MountLocation::Folder(engine, folder) = *self else { return true };
        folders(engine, path).iter().any(|allowed| allowed == folder)
    }
}

/// All folders that a mount with this path can have. The first one has the name of the path. The others are for a mount that cannot have that.
pub(crate) fn folders(engine: &str, path: &str) -> Vec<String> {
    // A name of one segment stands in no folder of a mount above.
    let flat = path.replace('/', "~2F");
    let names = match engine {
        // What a mount of databases has begins with its path, in names that have no `~`.
        DATABASE => return vec![format!("{engine}/{path}/")],
        // The name of a certificate authority is one segment.
        PKI => vec![flat],
        _ => vec![path.to_owned(), flat],
    };
    let plain = names.iter().map(|name| format!("{engine}/{name}/"));
    let numbered = (2..=SUFFIX_MAX).flat_map(|number| names.iter().map(move |name| format!("{engine}/{name}~{number}/")));
    plain.chain(numbered).collect()
}

/// Whether a mount stays what it was, by what is said of it: in its place, and not without the versions that it had. Without them, paths in policies
/// mean something else.
pub(crate) fn is_same_mount(before: &BTreeMap<String, String>, after: &BTreeMap<String, String>) -> bool {
    let has_versions = |settings: &BTreeMap<String, String>| settings.get(VERSION).is_some_and(|version| version == "2");
    MountLocation::from_settings(before) == MountLocation::from_settings(after) && (has_versions(after) || !has_versions(before))
}

/// Whether a rule is about something in a mount, or about a folder around it. A rule for all mounts of an engine is about none.
#[must_use]
pub fn targets_mount(rule: &Rule, settings: &BTreeMap<String, String>) -> bool {
    let MountLocation::Folder(engine, folder) = MountLocation::from_settings(settings) else { return false };
    let is_vault_env = rule.environment.as_ref().is_some_and(|name| name.as_str() == VAULT_ENV);
    let Some(prefix) = engine_prefix(engine, rule.path.stem()).filter(|_| is_vault_env) else { return false };
    let Some(name) = folder.strip_prefix(engine).and_then(|rest| rest.strip_prefix('/')) else { return false };
    // Names of databases have a dot where their mount has a slash. No mount is called `~`.
    let (name, no_mount) = if engine == DATABASE { (name.replace('/', "."), "~.") } else { (name.to_owned(), "~/") };
    let reaches = |name: &str| rule.path.matches_some_under(&format!("{prefix}{name}"));
    reaches(&name) && !reaches(no_mount)
}

/// What stands before the name of a mount in paths of [`HOME`] that are about this engine.
fn engine_prefix<'a>(engine: &str, path: &'a str) -> Option<&'a str> {
    if engine == DATABASE {
        return ["creds/", STATIC_ROLES, ADMINISTRATORS, CONNECTIONS].into_iter().find(|folder| path.starts_with(*folder));
    }
    let rest = path.strip_prefix(engine)?.strip_prefix('/')?;
    // What is done with a key stands before its name. These two say in one more word what is wanted.
    let segments = match engine {
        TRANSIT if ["datakey/", "export/"].iter().any(|operation| rest.starts_with(*operation)) => 2,
        SSH | TRANSIT => 1,
        _ => 0,
    };
    let (end, _) = path.match_indices('/').nth(segments)?;
    path.get(..=end)
}

/// The folder of an environment that clients of Vault find at the path of a mount, by a name under which they know its secrets: `staging`, or
/// [`SECRET`]. Empty for all of these secrets, or ends in `/`.
pub(crate) fn folder_at(mount: &str, name: &str) -> Option<String> {
    format!("{mount}/").strip_prefix(&format!("{name}/")).map(str::to_owned)
}

/// Whether clients of Vault find more than a folder of secrets there: an engine of the environment, or what can be done with its secrets.
pub(crate) fn is_reserved_folder(folder: &str) -> bool {
    let first = folder.split('/').next();
    RESERVED_PATHS.iter().chain(&ENGINES).chain(&KV_ENDPOINTS).chain(&[SECRET_MOUNT]).any(|reserved| Some(*reserved) == first)
}

/// Whether a mount of this engine would take the place of something that clients of Vault know from the start, or of a part of it. More databases
/// may be mounted below `database/`, where that answers nothing itself.
#[must_use]
pub fn is_reserved_mount(mount: &str, engine: &str) -> bool {
    let mut parts = mount.split('/');
    let (first, next) = (parts.next().unwrap_or_default(), parts.next());
    RESERVED_PATHS.contains(&first) && (engine != first || next.is_none_or(|next| DATABASE_ENDPOINTS.contains(&next)))
}

/// What a mount of this kind is called where its path is not said. Aliases name it so: it is long enough that nobody who chooses the path of
/// a mount finds one with the accessor of another.
#[must_use]
pub fn accessor(kind: &str, path: &str) -> String {
    format!("{kind}_{}", &mount_id(kind, path).to_hex()[..32])
}

/// What tells a mount from all others: a digest of its kind and its path, such as `auth/jwt/`.
#[must_use]
pub fn mount_id(kind: &str, path: &str) -> blake3::Hash {
    blake3::hash(format!("{kind} {path}").as_bytes())
}

/// Whether a setting counts in the name of its author: it takes effect only as far as he could have done that himself. That holds for
/// texts of policies, for roles for people whom others vouch for, and for the address of this cluster as an issuer.
#[must_use]
pub fn is_author_bound(environment: &EnvironmentName, path: &str) -> bool {
    environment.as_str() == VAULT_ENV
        && (path == OWN_ISSUER || [POLICY_TEXTS, EXTERNAL_ROLES].iter().any(|folder| path.starts_with(folder)))
}

/// Whether a path holds a mount, of secrets or of a way to log in. A transaction writes one of them at most.
#[must_use]
pub fn is_mount(environment: &EnvironmentName, path: &str) -> bool {
    environment.as_str() == VAULT_ENV && [AUTH_MOUNTS, MOUNTS].iter().any(|folder| path.starts_with(folder))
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

/// Adds an author to the [`WRITERS`] of a setting that somebody else keeps again in his own name.
pub fn add_writer(settings: &mut BTreeMap<String, String>, writer: &PrincipalName) {
    add_authors(settings, WRITERS, [writer.as_str()]);
}

/// Adds authors to the [`WRITERS`] of a setting, or to its [`FORMER`] ones. Root is left out, because he may give everything.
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
    // The names are too long to keep. No principal is called `?`, so the setting counts as written by somebody who may give nothing.
    let all = if all.len() > CUSTOM_VALUE_BYTES_MAX { "?".to_owned() } else { all };
    if !all.is_empty() {
        settings.insert(list.to_owned(), all);
    }
}

/// The authors in [`WRITERS`].
pub fn writers(settings: &BTreeMap<String, String>) -> impl Iterator<Item = &str> {
    authors(settings, WRITERS)
}

/// The authors in one of these lists.
pub(crate) fn authors<'s>(settings: &'s BTreeMap<String, String>, list: &'static str) -> impl Iterator<Item = &'s str> {
    settings.get(list).into_iter().flat_map(|names| names.split(','))
}

/// The environment and the folder of a mount of secrets, where `path` holds its settings.
pub(crate) fn kv_config_target(environment: &EnvironmentName, path: &str) -> Option<(EnvironmentName, String)> {
    let target = path.strip_prefix(KV_CONFIGS).filter(|_| environment.as_str() == VAULT_ENV)?;
    let (environment, folder) = target.split_once('/').map_or((target, String::new()), |(name, rest)| (name, format!("{rest}/")));
    // As the name of a setting, a folder has each `~` that begins a code written as a code itself.
    Some((EnvironmentName::parse(environment).ok()?, folder.replace("~7E", "~")))
}

/// What using `capability` on `path` takes besides that. `said` finds what is said of another setting, by its path.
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
    // Whoever signs by them says who somebody is, and whoever reads them can do so anywhere.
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
        // They hold for every secret of the mount: a path that only a rule for all of them is about.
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
        // Whoever says whom clients of Vault know says this, too.
        OIDC => format!("entity/{path}"),
        _ => name.to_owned(),
    };
    Some(ExtraPermission { any_of, environment: None, subject })
}

/// The name of a setting in [`HOME`] whose path or metadata can show a role id. Seeing it needs `identities` on that name.
pub(crate) fn role_id_subject(path: &str) -> Option<&str> {
    path.strip_prefix(ROLE_IDS).or_else(|| path.strip_prefix(MACHINES))
}

/// The engine that a path of [`HOME`] belongs to, and the rest of the path from the name of the mount on.
pub(crate) fn split_engine(path: &str) -> Option<(&'static str, &str)> {
    ENGINES.into_iter().chain([KV]).find_map(|engine| Some((engine, &path[engine_prefix(engine, path)?.len()..])))
}

/// Whether a path of [`HOME`] belongs to the mount with these settings.
pub(crate) fn is_in_mount(settings: &BTreeMap<String, String>, path: &str) -> bool {
    let MountLocation::Folder(engine, folder) = MountLocation::from_settings(settings) else { return false };
    let Some(name) = folder.strip_prefix(engine).and_then(|rest| rest.strip_prefix('/')) else { return false };
    let name = if engine == DATABASE { name.replace('/', ".") } else { name.to_owned() };
    !name.is_empty() && engine_prefix(engine, path).is_some_and(|start| path[start.len()..].starts_with(&name))
}

/// The key of identity tokens that a path is about, among those of all keys that sign for others.
fn identity_key(path: &str) -> Option<&str> {
    path.strip_prefix(engine_prefix(TRANSIT, path)?)?.strip_prefix("identity/")
}

/// What using `capability` on everything below `prefix` takes besides that: all of these, on everything. Nothing is added for [`ADMINISTRATORS`]:
/// only schedules ask for everything below a prefix, and a schedule for many secrets does not reach them.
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

/// The two names that a role can have in Holdfast if it is kept at `mount/role`.
///
/// The second differs if the mount is called like a kind of login, such as `kubernetes`. It is the name of the role if the mount is of another kind.
#[must_use]
pub fn role_names(path: &str) -> [String; 2] {
    let whole = path.replace('/', ".");
    match path.rsplit_once('/') {
        Some((mount, name)) if UNPREFIXED_MOUNTS.contains(&mount) => [name.to_owned(), whole],
        _ => [whole.clone(), whole],
    }
}

/// As [`identities_of`], with the names that the role has if the path of its mount is shortened. The path may end at any slash.
pub(crate) fn all_role_names(path: &str) -> Vec<String> {
    let shortened =
        path.match_indices('/').map(|(at, _)| format!("{}{}", short_prefix(&path[..at]), path[at + 1..].replace('/', ".")));
    role_names(path).into_iter().chain(shortened).collect::<BTreeSet<_>>().into_iter().collect()
}

fn is_write(capability: Capability) -> bool {
    matches!(capability, Create | Update | Metadata | Delete | Destroy | Promote)
}
