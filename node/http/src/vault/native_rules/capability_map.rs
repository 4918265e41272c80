//! Maps Vault capabilities to native ones, for each mount type.
//!
//! In engines other than KV, each operation on a key or role has its own path, in both Vault and Holdfast. Such a mount is
//! therefore split into several pseudo-mounts, each with one table.

use super::acl_paths::AclPaths;
use super::patterns::best_match;
use super::system::system_rule;
use crate::vault::mounts::{DATABASE, Location, Mount, PKI, SSH, TRANSIT};
use node_domain::policy::vault_settings::{ADMINISTRATORS, CONNECTIONS};
use proto::v1;
use std::collections::BTreeSet;

/// Native capabilities, each with the Vault operations and capabilities that it allows.
pub(super) type Table = &'static [(&'static str, &'static [(&'static str, &'static str)])];

/// Decrypting maps to `read`. In Vault, creating a key needs the same capability as changing one.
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

/// Changing a CA or a role controls who can log in to hosts, so native rules require `governance`.
static SSH_PARTS: [(&str, Table); 5] =
    [("config/", CHANGE), ("roles/", CHANGE), ("sign/", UPDATE), ("issue/", UPDATE), ("creds/", UPDATE)];

const CHANGE: Table =
    &[("read", &[("", "read")]), ("governance", &[("", "update")]), ("list", &[("", "list")]), ("destroy", &[("", "delete")])];
/// Native paths below a CA are the same as Vault's.
static PKI_PARTS: [(&str, Table); 1] = [(
    "",
    &[("read", &[("", "read")]), ("update", &[("", "update")]), ("list", &[("", "list")]), ("delete,destroy", &[("", "delete")])],
)];

/// Vault's undelete operation. The native `delete` capability includes it, so a policy with only this operation grants nothing.
pub(super) const UNDELETE: &str = "undelete/";

/// Native capabilities for KV version 2, each with all the Vault operations (`data/`) and capabilities that it allows. A policy
/// that allows any of them grants the native capability. Implied operations are omitted: a read covers subkeys, and an update
/// covers a patch.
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

/// Like `KV_V2`, for unversioned secrets.
pub(super) const KV_V1: Table = &[
    ("read", &[("", "read")]),
    ("create", &[("", "create")]),
    ("update", &[("", "update")]),
    ("list", &[("", "list")]),
    ("destroy,metadata,delete", &[("", "delete")]),
];

/// The parts of a database mount, each with the folder that its native rules name. In Vault, a user who can redirect a connection
/// can capture its administrator's password, so that user may read it here.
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

/// Paths that require `governance`. A Vault policy that allows everything grants it there.
pub(super) const GOVERNED: [&str; 6] =
    ["creds/*", "static-creds/*", "~connections/*", "~databases/config/*", "ssh/config/*", "ssh/roles/*"];

const UPDATE: Table = &[("update", &[("", "update")])];
const READ: Table = &[("read", &[("", "read")])];

/// Splits a non-KV mount into pseudo-mounts, each with its table.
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

/// Extracts the paths that list keys, roles or connections. Returns the rest of the policy, and native rules for those paths.
pub(super) fn split_list_rules(policy: &AclPaths, mount: &Mount) -> (AclPaths, Vec<v1::Rule>) {
    if mount.engine() == Some(PKI) {
        // List paths are equivalent with and without a trailing slash, and a denial of either applies.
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
    let folder = mount.engine_folder();
    let prefix = mount.name_prefix();
    let collections = match mount.engine() {
        Some(DATABASE) => vec![
            ("config", format!("{CONNECTIONS}{prefix}*")),
            ("roles", format!("creds/{prefix}*")),
            ("static-roles", format!("static-creds/{prefix}*")),
        ],
        Some(SSH) => vec![("roles", format!("{SSH}/roles/{folder}*"))],
        _ => vec![("keys", format!("{TRANSIT}/keys/{folder}*"))],
    };
    let mut rest = policy.clone();
    let mut rules = Vec::new();
    for (collection, all) in collections {
        let path = format!("{}{collection}", mount.path);
        let is_explicit = [path.clone(), format!("{path}/")].iter().any(|path| policy.contains_key(path));
        let mut lists = false;
        let mut deny = false;
        let mut take = |path: &str, cap: &str| {
            let caps = rest.remove(&format!("{}{path}", mount.path)).unwrap_or_default();
            lists |= caps.contains(cap);
            deny |= caps.contains("deny");
        };
        take(collection, "list");
        take(&format!("{collection}/"), "list");
        if mount.engine() == Some(SSH) {
            // `lookup` lists the roles for an address.
            take("lookup", "update");
        }
        // An exact list path takes precedence. If it does not allow listing, a wider pattern must not either.
        deny |=
            is_explicit && !lists && best_match(policy, &format!("{path}/"), "*").is_some_and(|(_, caps)| caps.contains("list"));
        let rule = v1::Rule { deny, ..system_rule(&mount.location.environment, &all, "list") };
        rules.extend((lists || deny).then_some(rule));
    }
    (rest, rules)
}
