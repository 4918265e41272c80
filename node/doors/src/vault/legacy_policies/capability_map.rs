//! Which capabilities of Vault give which of Holdfast, for each kind of mount.
//!
//! Where a mount holds no secrets, each thing that is done with a key or a role has a path of its own, in Vault as in Holdfast. So it becomes
//! several mounts, each with one table.

use super::acl_paths::AclPaths;
use super::patterns::best_match;
use super::system::system_rule;
use crate::vault::mounts::{DATABASE, Location, Mount, PKI, SSH, TRANSIT};
use node_domain::policy::vault_settings::{ADMINISTRATORS, CONNECTIONS};
use proto::v1;
use std::collections::BTreeSet;

/// Capabilities of Holdfast, with what each allows in Vault.
pub(super) type Table = &'static [(&'static str, &'static [(&'static str, &'static str)])];

/// Whoever decrypts reads; whoever makes a key needs no more in Vault than whoever changes one.
static TRANSIT_PARTS: [(&str, Table); 15] = [
    (
        "keys/",
        &[
            ("read", &[("", "read")]),
            ("create,update", &[("", "update")]),
            ("list", &[("", "list")]),
            ("destroy", &[("", "delete")]),
        ],
    ),
    ("encrypt/", &[("create", &[("", "create")]), ("update", &[("", "update")])]),
    ("decrypt/", &[("read", &[("", "update")])]),
    ("rewrap/", UPDATE),
    ("datakey/plaintext/", UPDATE),
    ("datakey/wrapped/", UPDATE),
    ("sign/", UPDATE),
    ("verify/", UPDATE),
    ("hmac/", UPDATE),
    ("export/encryption-key/", READ),
    ("export/signing-key/", READ),
    ("export/hmac-key/", READ),
    ("export/public-key/", READ),
    ("backup/", READ),
    ("restore/", &[("create", &[("", "update")])]),
];

/// Whoever changes an authority or a role decides who logs in to hosts: in rules of Holdfast that takes `governance`.
static SSH_PARTS: [(&str, Table); 5] =
    [("config/", CHANGE), ("roles/", CHANGE), ("sign/", UPDATE), ("issue/", UPDATE), ("creds/", UPDATE)];

const CHANGE: Table =
    &[("read", &[("", "read")]), ("governance", &[("", "update")]), ("list", &[("", "list")]), ("destroy", &[("", "delete")])];
/// Paths below an authority are those of Vault.
static PKI_PARTS: [(&str, Table); 1] = [(
    "",
    &[("read", &[("", "read")]), ("update", &[("", "update")]), ("list", &[("", "list")]), ("delete,destroy", &[("", "delete")])],
)];

/// The operation of Vault that brings deleted versions back. In Holdfast the right to delete includes it, so a policy with this
/// operation alone gives nothing.
pub(super) const UNDELETE: &str = "undelete/";

/// Capabilities of Holdfast for secrets, with all that each of them allows in Vault: operation (`data/`), capability. A policy that allows any of
/// it gives the capability. One that is included in another by its nature is left out: the names of fields in the value, a patch in an update.
pub(super) const KV_V2: Table = &[
    ("read", &[("data/", "read")]),
    ("create", &[("data/", "create")]),
    ("update", &[("data/", "update")]),
    ("list", &[("metadata/", "read"), ("metadata/", "list")]),
    ("metadata", &[("metadata/", "create"), ("metadata/", "update")]),
    ("delete", &[("data/", "delete"), ("delete/", "update"), (UNDELETE, "update")]),
    ("destroy", &[("destroy/", "update")]),
    // Vault deletes all versions together with the metadata.
    ("destroy,metadata", &[("metadata/", "delete")]),
];

/// What to tell whoever gives this operation together with others of the same right: the operation whose path names it, and the sentence.
pub(super) fn implied_warning(operation: &str, cap: &str) -> (&'static str, &'static str) {
    match (operation, cap) {
        ("metadata/", "read") => ("metadata/", "list permission also reveals when versions were written"),
        ("metadata/", "list") => ("metadata/", "read permission on this path also allows listing names"),
        ("metadata/", "delete") => {
            ("metadata/", "permission to change this path and destroy versions also allows removing secrets")
        }
        ("metadata/", "create") => ("metadata/", "permission to change or delete this path also allows creating it"),
        ("metadata/", _) => ("metadata/", "permission to create or delete this path also allows changing it"),
        ("destroy/", _) => ("metadata/", "permission to delete this path also allows destroying single versions"),
        _ => ("data/", "permission to delete also allows undeleting versions"),
    }
}

/// As `VERSIONED`, for secrets without versions.
pub(super) const KV_V1: Table = &[
    ("read", &[("", "read")]),
    ("create", &[("", "create")]),
    ("update", &[("", "update")]),
    ("list", &[("", "list")]),
    ("destroy,metadata,delete", &[("", "delete")]),
];

/// Each part of a mount of databases, with the folder of the environment that rules about it name. Whoever leads a connection elsewhere in Vault is
/// sent the password of its administrator, so here he may read it.
static DATABASE_PARTS: [(&str, &str, Table); 8] = [
    ("creds/", "creds/", KV_V1),
    ("static-creds/", "static-creds/", KV_V1),
    (
        "config/",
        CONNECTIONS,
        &[
            ("read", &[("", "read")]),
            ("list", &[("", "list")]),
            ("governance,create,update", &[("", "update")]),
            ("delete", &[("", "delete")]),
        ],
    ),
    ("config/", ADMINISTRATORS, &[("governance,read,create,update", &[("", "update")])]),
    ("roles/", "creds/", &[("list", &[("", "read"), ("", "list"), ("", "update")]), ("governance", &[("", "update")])]),
    (
        "static-roles/",
        "static-creds/",
        &[
            ("list", &[("", "read"), ("", "list")]),
            ("governance,create,update", &[("", "update")]),
            ("delete", &[("", "delete")]),
        ],
    ),
    ("rotate-role/", "static-creds/", UPDATE),
    ("rotate-root/", ADMINISTRATORS, UPDATE),
];

/// Paths at which Holdfast asks for `governance`. A policy that allows everything in Vault gives it there.
pub(super) const GOVERNED: [&str; 6] =
    ["creds/*", "static-creds/*", "~connections/*", "~databases/config/*", "ssh/config/*", "ssh/roles/*"];

const UPDATE: Table = &[("update", &[("", "update")])];
const READ: Table = &[("read", &[("", "read")])];

/// The parts of such a mount, each as a mount of its own.
pub(super) fn parts(mount: &Mount) -> impl Iterator<Item = (Mount, Table)> + '_ {
    let kind = mount.engine().unwrap_or(TRANSIT);
    let parts: &'static [(&'static str, Table)] = match kind {
        PKI => &PKI_PARTS,
        DATABASE => &[],
        SSH => &SSH_PARTS,
        _ => &TRANSIT_PARTS,
    };
    let database_parts: &'static [(&'static str, &'static str, Table)] = if kind == DATABASE { &DATABASE_PARTS } else { &[] };
    let parts = parts.iter().map(move |(part, table)| (part, format!("{kind}/{part}{}", mount.engine_folder()), table));
    let database_parts =
        database_parts.iter().map(move |(part, folder, table)| (part, format!("{folder}{}", mount.name_prefix()), table));
    parts.chain(database_parts).map(move |(part, folder, table)| {
        let location = Location { environment: mount.location.environment.clone(), folder };
        (Mount { path: format!("{}{part}", mount.path), location, is_versioned: false, entry: mount.entry.clone() }, *table)
    })
}

/// Splits a policy in two: its lines without those for lists of keys, roles or connections, and the rules that stand for these.
pub(super) fn split_list_rules(policy: &AclPaths, mount: &Mount) -> (AclPaths, Vec<v1::Rule>) {
    if mount.engine() == Some(PKI) {
        // A list is asked for with a slash behind it, or without: both mean the same, and what either denies is denied.
        let mut all = AclPaths::new();
        for (pattern, caps) in policy {
            let path = pattern.strip_suffix('/').filter(|_| pattern.starts_with(&mount.path) && *pattern != mount.path);
            let applies = |cap: &&String| path.is_none() || ["list", "deny"].contains(&cap.as_str());
            let caps: BTreeSet<String> = caps.iter().filter(applies).cloned().collect();
            if path.is_none() || !caps.is_empty() {
                all.entry(path.unwrap_or(pattern).to_owned()).or_default().extend(caps);
            }
        }
        return (all, Vec::new());
    }
    let (folder, prefix) = (mount.engine_folder(), mount.name_prefix());
    let collections = match mount.engine() {
        Some(DATABASE) => vec![
            ("config", format!("{CONNECTIONS}{prefix}*")),
            ("roles", format!("creds/{prefix}*")),
            ("static-roles", format!("static-creds/{prefix}*")),
        ],
        Some(SSH) => vec![("roles", format!("{SSH}/roles/{folder}*"))],
        _ => vec![("keys", format!("{TRANSIT}/keys/{folder}*"))],
    };
    let (mut rest, mut rules) = (policy.clone(), Vec::new());
    for (collection, all) in collections {
        let path = format!("{}{collection}", mount.path);
        let is_explicit = [path.clone(), format!("{path}/")].iter().any(|path| policy.contains_key(path));
        let (mut lists, mut deny) = (false, false);
        let mut take = |path: &str, cap: &str| {
            let caps = rest.remove(&format!("{}{path}", mount.path)).unwrap_or_default();
            lists |= caps.contains(cap);
            deny |= caps.contains("deny");
        };
        take(collection, "list");
        take(&format!("{collection}/"), "list");
        if mount.engine() == Some(SSH) {
            // Which roles there are for an address.
            take("lookup", "update");
        }
        // A line for the exact path of a list decides alone. Where it does not allow the list, a wider pattern must not.
        deny |=
            is_explicit && !lists && best_match(policy, &format!("{path}/"), "*").is_some_and(|(_, caps)| caps.contains("list"));
        let rule = v1::Rule { deny, ..system_rule(&mount.location.environment, &all, "list") };
        rules.extend((lists || deny).then_some(rule));
    }
    (rest, rules)
}
