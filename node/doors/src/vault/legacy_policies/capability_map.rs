//! Which capabilities of Vault give which of Holdfast, for each kind of mount.
//!
//! Where a mount holds no secrets, each thing that is done with a key or a role has a path of its own, in Vault as in Holdfast. So it becomes
//! several mounts, each with one table.

use super::acl_paths::Lines;
use super::patterns::decided;
use super::system::system_rule;
use crate::vault::mounts::{DATABASE, Mount, PKI, Place, SSH, TRANSIT};
use node_domain::policy::vault_settings::{ADMINISTRATORS, CONNECTIONS};
use proto::v1;
use std::collections::BTreeSet;

/// Capabilities of Holdfast, with what each allows in Vault.
pub(super) type Table = &'static [(&'static str, &'static [(&'static str, &'static str)])];

/// Whoever decrypts reads; whoever makes a key needs no more in Vault than whoever changes one.
static OF_TRANSIT: [(&str, Table); 15] = [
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
static OF_SSH: [(&str, Table); 5] =
    [("config/", CHANGE), ("roles/", CHANGE), ("sign/", UPDATE), ("issue/", UPDATE), ("creds/", UPDATE)];

const CHANGE: Table =
    &[("read", &[("", "read")]), ("governance", &[("", "update")]), ("list", &[("", "list")]), ("destroy", &[("", "delete")])];
/// Paths below an authority are those of Vault.
static OF_PKI: [(&str, Table); 1] = [(
    "",
    &[("read", &[("", "read")]), ("update", &[("", "update")]), ("list", &[("", "list")]), ("delete,destroy", &[("", "delete")])],
)];

/// The operation of Vault that brings deleted versions back. In Holdfast the right to delete includes it, so a policy with this
/// operation alone gives nothing.
pub(super) const UNDELETE: &str = "undelete/";

/// Capabilities of Holdfast for secrets, with all that each of them allows in Vault: operation (`data/`), capability. A policy that allows any of
/// it gives the capability. One that is included in another by its nature is left out: the names of fields in the value, a patch in an update.
pub(super) const VERSIONED: Table = &[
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
pub(super) fn comes_along(operation: &str, word: &str) -> (&'static str, &'static str) {
    match (operation, word) {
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
pub(super) const PLAIN: Table = &[
    ("read", &[("", "read")]),
    ("create", &[("", "create")]),
    ("update", &[("", "update")]),
    ("list", &[("", "list")]),
    ("destroy,metadata,delete", &[("", "delete")]),
];

/// Each part of a mount of databases, with the folder of the environment that rules about it name. Whoever leads a connection elsewhere in Vault is
/// sent the password of its administrator, so here he may read it.
static OF_DATABASE: [(&str, &str, Table); 8] = [
    ("creds/", "creds/", PLAIN),
    ("static-creds/", "static-creds/", PLAIN),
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
        PKI => &OF_PKI,
        DATABASE => &[],
        SSH => &OF_SSH,
        _ => &OF_TRANSIT,
    };
    let of_database: &'static [(&'static str, &'static str, Table)] = if kind == DATABASE { &OF_DATABASE } else { &[] };
    let parts = parts.iter().map(move |(part, table)| (part, format!("{kind}/{part}{}", mount.engine_folder()), table));
    let of_database =
        of_database.iter().map(move |(part, folder, table)| (part, format!("{folder}{}", mount.names_begin()), table));
    parts.chain(of_database).map(move |(part, folder, table)| {
        let place = Place { environment: mount.place.environment.clone(), folder };
        (Mount { path: format!("{}{part}", mount.path), place, is_versioned: false, about: mount.about.clone() }, *table)
    })
}

/// Splits a policy in two: its lines without those for lists of keys, roles or connections, and the rules that stand for these.
pub(super) fn without_listing(lines: &Lines, mount: &Mount) -> (Lines, Vec<v1::Rule>) {
    if mount.engine() == Some(PKI) {
        // A list is asked for with a slash behind it, or without: both mean the same, and what either denies is denied.
        let mut all = Lines::new();
        for (pattern, words) in lines {
            let path = pattern.strip_suffix('/').filter(|_| pattern.starts_with(&mount.path) && *pattern != mount.path);
            let of_lists = |word: &&String| path.is_none() || ["list", "deny"].contains(&word.as_str());
            let words: BTreeSet<String> = words.iter().filter(of_lists).cloned().collect();
            if path.is_none() || !words.is_empty() {
                all.entry(path.unwrap_or(pattern).to_owned()).or_default().extend(words);
            }
        }
        return (all, Vec::new());
    }
    let (folder, start) = (mount.engine_folder(), mount.names_begin());
    let named = match mount.engine() {
        Some(DATABASE) => vec![
            ("config", format!("{CONNECTIONS}{start}*")),
            ("roles", format!("creds/{start}*")),
            ("static-roles", format!("static-creds/{start}*")),
        ],
        Some(SSH) => vec![("roles", format!("{SSH}/roles/{folder}*"))],
        _ => vec![("keys", format!("{TRANSIT}/keys/{folder}*"))],
    };
    let (mut rest, mut rules) = (lines.clone(), Vec::new());
    for (names, all) in named {
        let path = format!("{}{names}", mount.path);
        let is_said = [path.clone(), format!("{path}/")].iter().any(|path| lines.contains_key(path));
        let (mut lists, mut deny) = (false, false);
        let mut take = |path: &str, word: &str| {
            let words = rest.remove(&format!("{}{path}", mount.path)).unwrap_or_default();
            lists |= words.contains(word);
            deny |= words.contains("deny");
        };
        take(names, "list");
        take(&format!("{names}/"), "list");
        if mount.engine() == Some(SSH) {
            // Which roles there are for an address.
            take("lookup", "update");
        }
        // A line for the exact path of a list decides alone. Where it does not allow the list, a wider pattern must not.
        deny |= is_said && !lists && decided(lines, &format!("{path}/"), "*").is_some_and(|(_, words)| words.contains("list"));
        let rule = v1::Rule { deny, ..system_rule(&mount.place.environment, &all, "list") };
        rules.extend((lists || deny).then_some(rule));
    }
    (rest, rules)
}
