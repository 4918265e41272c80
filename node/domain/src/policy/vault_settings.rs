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
use crate::mount_names::short_start;
use std::collections::{BTreeMap, BTreeSet};

/// The environment that has these settings.
pub const HOME: &str = "vault";
/// The folder of roles for people whom an issuer or a certificate authority vouches for: mount, then role.
pub const ROLES_ELSEWHERE: &str = "roles-elsewhere/";
/// The folder of ways to log in that clients of Vault have mounted: the path of the mount follows.
pub(crate) const LOGINS: &str = "logins/";
/// Setting of a way to log in: its type. Without it, that is the type that the mount is called by.
pub(crate) const LOGIN_TYPE: &str = "type";
/// The folder of settings of the mounts where these people log in: the path of the mount follows.
pub const LOGINS_ELSEWHERE: &str = "logins-elsewhere/";
/// The folder of passwords by which nodes look for people in directories (LDAP), and of secrets by which issuers know them (OpenID Connect): the path
/// of the mount follows. Like the passwords of administrators of databases, no policy about secrets alone reaches them.
pub const DIRECTORIES: &str = "~directories/";
/// The folder of policies as their authors wrote them: the name follows.
pub(crate) const TEXTS: &str = "policies/";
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
const SECRETS: &str = "kv";
/// The highest number behind the name of a folder.
const NUMBER_MAX: u32 = 99;
/// The mount that shows the secrets of an environment to clients of Vault: the one that they name as their namespace, or the [usual](USUAL) one.
pub(crate) const SECRET: &str = "secret";
/// The environment that `secret/` and `database/` lead to for clients that name none, where it exists.
pub(crate) const USUAL: &str = "production";
/// Paths of the server that clients of Vault know from the start.
pub(crate) const OF_SERVER: [&str; 5] = ["auth", "cubbyhole", DATABASE, "identity", "sys"];
/// What `database/` answers itself, by the segment that follows.
const OF_DATABASES: [&str; 8] =
    ["config", "creds", "reset", "roles", "rotate-role", "rotate-root", "static-creds", "static-roles"];
/// What can follow the path of a mount with versions. Without a namespace, each environment has such a mount of its name.
pub const OF_SECRETS: [&str; 8] = ["config", "data", "delete", "destroy", "detailed-metadata", "metadata", "subkeys", "undelete"];
/// Setting of a mount of secrets: `2` where they have versions.
const VERSION: &str = "version";
/// Setting of a path at which nothing is mounted, not an environment either that would have this path.
pub const OFF: &str = "off";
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
pub const ORPHANS_APART: &str = "token/orphan";
/// The folder of settings of machines that only Vault has: the name of the machine follows.
pub const MACHINES: &str = "approles/";
/// The folder of settings of users that only Vault has: the name of the user follows.
pub const USERS: &str = "users/";
/// Setting of a machine or user: its tokens are made without Vault's policy `default`.
pub const BARE: &str = "no_default_policy";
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
pub(crate) const FORMER: &str = "former_writers";
/// The folder of settings of identity tokens (OpenID Connect).
const OIDC: &str = "oidc/";
/// Where it is said under which address this cluster signs them.
const OWN_ISSUER: &str = "oidc/config";
/// The folder of settings of mounts: environment, then folder.
const SETTINGS: &str = "config/";

/// Each folder, with the capabilities of which one is needed to change what is in it.
const FOLDERS: [(&str, &[Capability]); 15] = [
    (MACHINES, &[Identities]),
    ("audits/", &[Audit]),
    (BUILT_IN_MOUNTS, &[Environments, Policies]),
    ("password-policies/", &[Policies]),
    (LOGINS, &[Identities, Policies]),
    (LOGINS_ELSEWHERE, &[Identities]),
    (MOUNTS, &[Environments, Policies]),
    (OIDC, &[Identities]),
    (TEXTS, &[Policies]),
    ("namespaces/", &[Environments]),
    ("quotas/", &[Environments]),
    (ROLE_IDS, &[Identities]),
    (ROLES_ELSEWHERE, &[Identities]),
    ("token-roles/", &[Tokens]),
    (USERS, &[Identities]),
];

/// Mounts whose roles have the same name in Holdfast.
const PLAIN: [&str; 3] = ["cert", "jwt", "kubernetes"];

/// A right that is needed besides.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Besides {
    /// Any one of these is enough.
    pub(crate) any_of: &'static [Capability],
    /// `None` is the system.
    pub(crate) environment: Option<EnvironmentName>,
    pub(crate) subject: String,
}

/// A policy, a login or a role that gives other rights once somebody changes its setting, by name.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Giving<'a> {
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
pub(crate) fn giving_by<'a>(capability: Capability, environment: &EnvironmentName, path: &'a str) -> Option<Giving<'a>> {
    if environment.as_str() != HOME || !changes(capability) {
        return None;
    }
    let below = |folder: &str| path.strip_prefix(folder);
    let policy = below(TEXTS).map(Giving::Policy);
    let login = || below(MACHINES).map(Giving::Machine).or_else(|| below(USERS).map(Giving::User));
    let role = || below(ROLES_ELSEWHERE).map(Giving::Role).or_else(|| below(ROLE_IDS).map(|_| Giving::RoleId));
    let mount = || below(LOGINS_ELSEWHERE).map(Giving::Roles).or_else(|| below(MOUNTS).map(|_| Giving::Mount));
    policy.or_else(login).or_else(role).or_else(mount)
}

/// Where everything of a mount stands, by what is said of it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Place<'a> {
    /// Nothing is mounted there.
    Off,
    /// The engine, and the folder.
    In(&'a str, &'a str),
}

impl<'a> Place<'a> {
    pub(crate) fn of(said: &'a BTreeMap<String, String>) -> Place<'a> {
        let engine = said.get(ENGINE).map(String::as_str).filter(|engine| ENGINES.contains(engine));
        match said.get(FOLDER) {
            None if said.contains_key(OFF) => Place::Off,
            // Without a folder it would be all that is kept.
            folder => Place::In(engine.unwrap_or(SECRETS), folder.map_or("", String::as_str)),
        }
    }

    /// Whether it is a [folder](folders) that a mount with this path can have.
    pub(crate) fn is_own(&self, path: &str) -> bool {
        let Place::In(engine, folder) = *self else { return true };
        folders(engine, path).iter().any(|own| own == folder)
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
    let numbered = (2..=NUMBER_MAX).flat_map(|number| names.iter().map(move |name| format!("{engine}/{name}~{number}/")));
    plain.chain(numbered).collect()
}

/// Whether a mount stays what it was, by what is said of it: in its place, and not without the versions that it had. Without them, paths in policies
/// mean something else.
pub(crate) fn is_same_mount(before: &BTreeMap<String, String>, after: &BTreeMap<String, String>) -> bool {
    let has_versions = |said: &BTreeMap<String, String>| said.get(VERSION).is_some_and(|version| version == "2");
    Place::of(before) == Place::of(after) && (has_versions(after) || !has_versions(before))
}

/// Whether a rule is about something in a mount, or about a folder around it. A rule for all mounts of an engine is about none.
#[must_use]
pub fn is_about_mount(rule: &Rule, said: &BTreeMap<String, String>) -> bool {
    let Place::In(engine, folder) = Place::of(said) else { return false };
    let is_home = rule.environment.as_ref().is_some_and(|name| name.as_str() == HOME);
    let Some(start) = before_name(engine, rule.path.stem()).filter(|_| is_home) else { return false };
    let Some(name) = folder.strip_prefix(engine).and_then(|rest| rest.strip_prefix('/')) else { return false };
    // Names of databases have a dot where their mount has a slash. No mount is called `~`.
    let (name, nobody) = if engine == DATABASE { (name.replace('/', "."), "~.") } else { (name.to_owned(), "~/") };
    let reaches = |name: &str| rule.path.matches_some_under(&format!("{start}{name}"));
    reaches(&name) && !reaches(nobody)
}

/// What stands before the name of a mount in paths of [`HOME`] that are about this engine.
fn before_name<'a>(engine: &str, path: &'a str) -> Option<&'a str> {
    if engine == DATABASE {
        return ["creds/", STATIC_ROLES, ADMINISTRATORS, CONNECTIONS].into_iter().find(|folder| path.starts_with(*folder));
    }
    let rest = path.strip_prefix(engine)?.strip_prefix('/')?;
    // What is done with a key stands before its name. These two say in one more word what is wanted.
    let words = match engine {
        TRANSIT if ["datakey/", "export/"].iter().any(|work| rest.starts_with(*work)) => 2,
        SSH | TRANSIT => 1,
        _ => 0,
    };
    let (end, _) = path.match_indices('/').nth(words)?;
    path.get(..=end)
}

/// The folder of an environment that clients of Vault find at the path of a mount, by a name under which they know its secrets: `staging`, or
/// [`SECRET`]. Empty for all of these secrets, or ends in `/`.
pub(crate) fn folder_at(mount: &str, name: &str) -> Option<String> {
    format!("{mount}/").strip_prefix(&format!("{name}/")).map(str::to_owned)
}

/// Whether clients of Vault find more than a folder of secrets there: an engine of the environment, or what can be done with its secrets.
pub(crate) fn is_of_environment(folder: &str) -> bool {
    let first = folder.split('/').next();
    OF_SERVER.iter().chain(&ENGINES).chain(&OF_SECRETS).chain(&[SECRET]).any(|known| Some(*known) == first)
}

/// Whether a mount of this engine would take the place of something that clients of Vault know from the start, or of a part of it. More databases
/// may be mounted below `database/`, where that answers nothing itself.
#[must_use]
pub fn is_of_server(mount: &str, engine: &str) -> bool {
    let mut parts = mount.split('/');
    let (first, next) = (parts.next().unwrap_or_default(), parts.next());
    OF_SERVER.contains(&first) && (engine != first || next.is_none_or(|next| OF_DATABASES.contains(&next)))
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
pub fn is_signed(environment: &EnvironmentName, path: &str) -> bool {
    environment.as_str() == HOME && (path == OWN_ISSUER || [TEXTS, ROLES_ELSEWHERE].iter().any(|folder| path.starts_with(folder)))
}

/// Whether a path holds a mount, of secrets or of a way to log in. A transaction writes one of them at most.
#[must_use]
pub fn is_mount(environment: &EnvironmentName, path: &str) -> bool {
    environment.as_str() == HOME && [LOGINS, MOUNTS].iter().any(|folder| path.starts_with(folder))
}

/// Whether writing this setting takes checks that a move, a promotion or an undelete would skip. Only root may do these to it.
pub(crate) fn is_checked_when_written(environment: &EnvironmentName, path: &str) -> bool {
    let is_of_mount = environment.as_str() == HOME && [LOGINS, SETTINGS].iter().any(|folder| path.starts_with(folder));
    is_of_mount || is_signed(environment, path) || giving_by(Update, environment, path).is_some()
}

/// Whether a secret is a policy, role, mount or connection of the Vault API, which keeps those as secrets.
#[must_use]
pub fn is_setting(environment: &EnvironmentName, path: &SecretPath) -> bool {
    let path = path.as_str();
    path.starts_with('~') || is_checked_when_written(environment, path) || besides(Update, environment, path, |_| None).is_some()
}

/// Adds an author to the [`WRITERS`] of a setting that somebody else keeps again in his own name.
pub fn pass_on(said: &mut BTreeMap<String, String>, writer: &PrincipalName) {
    note_names(said, WRITERS, [writer.as_str()]);
}

/// Adds authors to the [`WRITERS`] of a setting, or to its [`FORMER`] ones. Root is left out, because he may give everything.
pub(crate) fn note_names<'n>(said: &mut BTreeMap<String, String>, list: &'static str, names: impl IntoIterator<Item = &'n str>) {
    let mut all: BTreeSet<&str> = names_in(said, list).collect();
    for name in names.into_iter().filter(|name| *name != ROOT) {
        all.insert(name);
    }
    let all = all.into_iter().collect::<Vec<_>>().join(",");
    // The names are too long to keep. No principal is called `?`, so the setting counts as written by somebody who may give nothing.
    let all = if all.len() > CUSTOM_VALUE_BYTES_MAX { "?".to_owned() } else { all };
    if !all.is_empty() {
        said.insert(list.to_owned(), all);
    }
}

/// The authors in [`WRITERS`].
pub fn writers(said: &BTreeMap<String, String>) -> impl Iterator<Item = &str> {
    names_in(said, WRITERS)
}

/// The authors in one of these lists.
pub(crate) fn names_in<'s>(said: &'s BTreeMap<String, String>, list: &'static str) -> impl Iterator<Item = &'s str> {
    said.get(list).into_iter().flat_map(|names| names.split(','))
}

/// The environment and the folder of a mount of secrets, where `path` holds its settings.
pub(crate) fn place_of_settings(environment: &EnvironmentName, path: &str) -> Option<(EnvironmentName, String)> {
    let place = path.strip_prefix(SETTINGS).filter(|_| environment.as_str() == HOME)?;
    let (environment, folder) = place.split_once('/').map_or((place, String::new()), |(name, rest)| (name, format!("{rest}/")));
    // As the name of a setting, a folder has each `~` that begins a code written as a code itself.
    Some((EnvironmentName::parse(environment).ok()?, folder.replace("~7E", "~")))
}

/// What using `capability` on `path` takes besides that. `said` finds what is said of another setting, by its path.
pub(crate) fn besides<'s>(
    capability: Capability,
    environment: &EnvironmentName,
    path: &str,
    said: impl Fn(&str) -> Option<&'s BTreeMap<String, String>>,
) -> Option<Besides> {
    if let Some(connection) = path.strip_prefix(ADMINISTRATORS).filter(|_| capability == Read || changes(capability)) {
        return Some(Besides { any_of: &[Governance], environment: Some(environment.clone()), subject: connection.to_owned() });
    }
    if environment.as_str() != HOME {
        return None;
    }
    if let Some(mount) = path.strip_prefix(DIRECTORIES).filter(|_| capability == Read || changes(capability)) {
        return Some(Besides { any_of: &[Identities], environment: None, subject: mount.replace('/', ".") });
    }
    // Whoever signs by them says who somebody is, and whoever reads them can do so anywhere.
    if let Some(key) = identity_key(path).filter(|_| capability == Read || changes(capability)) {
        return Some(Besides { any_of: &[Identities], environment: None, subject: format!("entity/oidc/keys/{key}") });
    }
    if let Some(name) = showing_role_id(path).filter(|_| matches!(capability, Read | Capability::List)) {
        return Some(Besides { any_of: &[Identities], environment: None, subject: name.to_owned() });
    }
    if !changes(capability) {
        return None;
    }
    if let Some((environment, folder)) = place_of_settings(environment, path) {
        // They hold for every secret of the mount: a path that only a rule for all of them is about.
        return Some(Besides { any_of: &[Metadata], environment: Some(environment), subject: format!("{folder}~") });
    }
    let (folder, any_of) = FOLDERS.iter().find(|(folder, _)| path.starts_with(folder))?;
    let name = &path[folder.len()..];
    let subject = match *folder {
        ROLES_ELSEWHERE => {
            let mount = name.rsplit_once('/').map_or("", |(mount, _)| mount);
            let enabled = said(&format!("{LOGINS}{mount}")).filter(|said| !said.contains_key(OFF));
            let is_other = enabled.and_then(|said| said.get(LOGIN_TYPE)).is_some_and(|kind| kind != mount);
            let [usual, other] = identities_of(name);
            if is_other { other } else { usual }
        }
        // Whoever says whom clients of Vault know says this, too.
        OIDC => format!("entity/{path}"),
        _ => name.to_owned(),
    };
    Some(Besides { any_of, environment: None, subject })
}

/// The name of a setting in [`HOME`] whose path or metadata can show a role id. Seeing it needs `identities` on that name.
pub(crate) fn showing_role_id(path: &str) -> Option<&str> {
    path.strip_prefix(ROLE_IDS).or_else(|| path.strip_prefix(MACHINES))
}

/// The engine that a path of [`HOME`] belongs to, and the rest of the path from the name of the mount on.
pub(crate) fn split_engine(path: &str) -> Option<(&'static str, &str)> {
    ENGINES.into_iter().chain([SECRETS]).find_map(|engine| Some((engine, &path[before_name(engine, path)?.len()..])))
}

/// Whether a path of [`HOME`] belongs to the mount with these settings.
pub(crate) fn is_in_mount(said: &BTreeMap<String, String>, path: &str) -> bool {
    let Place::In(engine, folder) = Place::of(said) else { return false };
    let Some(name) = folder.strip_prefix(engine).and_then(|rest| rest.strip_prefix('/')) else { return false };
    let name = if engine == DATABASE { name.replace('/', ".") } else { name.to_owned() };
    !name.is_empty() && before_name(engine, path).is_some_and(|start| path[start.len()..].starts_with(&name))
}

/// The key of identity tokens that a path is about, among those of all keys that sign for others.
fn identity_key(path: &str) -> Option<&str> {
    path.strip_prefix(before_name(TRANSIT, path)?)?.strip_prefix("identity/")
}

/// What using `capability` on everything below `prefix` takes besides that: all of these, on everything. Nothing is added for [`ADMINISTRATORS`]:
/// only schedules ask for everything below a prefix, and a schedule for many secrets does not reach them.
pub(crate) fn besides_below(capability: Capability, environment: &EnvironmentName, prefix: &str) -> &'static [Capability] {
    let is_about = |folder: &str| folder.starts_with(prefix) || prefix.starts_with(folder);
    let is_concerned = FOLDERS.iter().any(|(folder, _)| is_about(folder)) || is_about(SETTINGS) || is_about(DIRECTORIES);
    let is_there = environment.as_str() == HOME && changes(capability) && is_concerned;
    if is_there { &[Identities, Policies, Tokens, Environments] } else { &[] }
}

/// The two names that a role can have in Holdfast if it is kept at `mount/role`.
///
/// The second differs if the mount is called like a kind of login, such as `kubernetes`. It is the name of the role if the mount is of another kind.
#[must_use]
pub fn identities_of(kept: &str) -> [String; 2] {
    let whole = kept.replace('/', ".");
    match kept.rsplit_once('/') {
        Some((mount, name)) if PLAIN.contains(&mount) => [name.to_owned(), whole],
        _ => [whole.clone(), whole],
    }
}

/// As [`identities_of`], with the names that the role has if the path of its mount is shortened. The path may end at any slash.
pub(crate) fn all_identities_of(kept: &str) -> Vec<String> {
    let shortened =
        kept.match_indices('/').map(|(at, _)| format!("{}{}", short_start(&kept[..at]), kept[at + 1..].replace('/', ".")));
    identities_of(kept).into_iter().chain(shortened).collect::<BTreeSet<_>>().into_iter().collect()
}

fn changes(capability: Capability) -> bool {
    matches!(capability, Create | Update | Metadata | Delete | Destroy | Promote)
}
