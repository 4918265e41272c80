//! Warnings for the author of a policy: what it allows beyond its text, and which of its paths have no effect.

use super::acl_paths::Lines;
use super::patterns::below;
use super::regions::{besides, of_mount, says};
use super::system::{allows_everything, without_effect};
use super::{broad_grants, can_give, capability_map, folders, is_about_something, is_of_system, namespaces, rules, table};
use crate::vault::mounts::{DATABASE, Mount};
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// Warnings for whoever writes a valid policy: what it allows beyond its text, and which of its paths have no effect.
pub(in crate::vault) fn warnings(lines: &Lines, mounts: &BTreeMap<String, Mount>, is_of_cluster: bool) -> Vec<String> {
    if allows_everything(lines) {
        return Vec::new();
    }
    let in_force = rules(lines, mounts, is_of_cluster).ok().filter(|_| is_of_cluster);
    let closed = in_force.map(|rules| namespaces::closed_engines(lines, mounts, &rules)).unwrap_or_default();
    let mut told = without_effect(lines, is_of_cluster);
    let awaited = lines.iter().filter(|(pattern, _)| !is_about_something(pattern, mounts));
    told.extend(awaited.map(|(pattern, words)| {
        let what = if words.contains("deny") {
            "denies nothing until something is mounted there"
        } else {
            "grants nothing until something is mounted there"
        };
        format!("path {pattern:?} {what}")
    }));
    let idle = lines.iter().filter(|line| is_about_something(line.0, mounts) && denies_nothing(*line, mounts, is_of_cluster));
    told.extend(idle.map(|(pattern, _)| format!("path {pattern:?} denies nothing: Holdfast checks no permission on this path")));
    if is_of_cluster {
        told.extend(namespaces::without_effect(lines, mounts));
        told.extend(namespaces::closed_folders(&closed));
    }
    told.extend(mounts.values().filter(|mount| mount.is_versioned).flat_map(|mount| besides_text(lines, mount)));
    let databases = mounts.values().filter(|mount| mount.engine() == Some(DATABASE) && can_give(lines, mount));
    let databases: Vec<&Mount> = databases.collect();
    told.extend(databases.iter().filter_map(|mount| administrators(lines, mount)));
    let of_secrets = mounts.values().filter(|mount| mount.engine().is_none()).map(|mount| (mount.clone(), table(mount)));
    let of_databases = databases.iter().copied().flat_map(capability_map::parts);
    let (whole, named): (Vec<_>, Vec<_>) = of_secrets.chain(of_databases).partition(|(mount, _)| mount.place.folder.is_empty());
    let rules = |meant: &[(Mount, capability_map::Table)]| -> Vec<v1::Rule> {
        meant.iter().flat_map(|(mount, table)| of_mount(lines, mount, table).unwrap_or_default()).collect()
    };
    told.extend(broad_grants::warnings(&rules(&whole), &[rules(&named), closed].concat()));
    told
}

/// Whether a line is a denial that becomes no rule. Those of the system are told of by themselves.
fn denies_nothing((pattern, words): (&String, &BTreeSet<String>), mounts: &BTreeMap<String, Mount>, is_of_cluster: bool) -> bool {
    let alone = || Lines::from([(pattern.clone(), words.clone())]);
    let denies = || rules(&alone(), mounts, is_of_cluster).is_ok_and(|rules| rules.iter().any(|rule| rule.deny));
    words.contains("deny") && !is_of_system(pattern) && !denies()
}

/// Warnings where the policy allows one part of a right, and Holdfast gives the whole right.
fn besides_text(lines: &Lines, mount: &Mount) -> BTreeSet<String> {
    let listed = folders(lines, mount).into_iter().map(|names| ("metadata/", "read", names));
    let listed = listed.filter(|(operation, word, names)| !says(lines, mount, (*operation, *word), names));
    let along = besides(lines, mount, table(mount)).into_iter().chain(listed);
    let told = along.map(|(operation, word, region)| {
        let (start, what) = capability_map::comes_along(operation, word);
        format!("\"{}{start}{region}\": {what}", mount.path)
    });
    told.collect()
}

/// A warning where the policy allows to change connections of a mount of databases.
fn administrators(lines: &Lines, mount: &Mount) -> Option<String> {
    let start = format!("{}config/", mount.path);
    let changes = lines.iter().any(|(pattern, words)| words.contains("update") && below(pattern, &start).is_some());
    changes.then(|| format!("\"{start}\": permission to change a connection also allows reading its admin password"))
}
