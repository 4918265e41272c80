//! Warnings for the author of a policy: what it allows beyond its text, and which of its paths have no effect.

use super::acl_paths::AclPaths;
use super::patterns::relative_to;
use super::regions::{allows, implied_grants, translate_part};
use super::system::{allows_everything, no_effect_warnings};
use super::{
    broad_grants, build_rules, can_grant, capability_map, has_target, is_system_path, listable_children, namespaces, table,
};
use crate::vault::mounts::{DATABASE, Mount};
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// Returns all warnings for a valid policy.
pub(in crate::vault) fn warnings(policy: &AclPaths, mounts: &BTreeMap<String, Mount>, is_cluster_wide: bool) -> Vec<String> {
    if allows_everything(policy) {
        return Vec::new();
    }
    let translated = build_rules(policy, mounts, is_cluster_wide).ok().filter(|_| is_cluster_wide);
    let denials = translated.map(|rules| namespaces::engine_denials(policy, mounts, &rules)).unwrap_or_default();
    let mut messages = no_effect_warnings(policy, is_cluster_wide);
    let unmounted = policy.iter().filter(|(pattern, _)| !has_target(pattern, mounts));
    messages.extend(unmounted.map(|(pattern, caps)| {
        let detail = if caps.contains("deny") {
            "denies nothing until something is mounted there"
        } else {
            "grants nothing until something is mounted there"
        };
        format!("path {pattern:?} {detail}")
    }));
    let ineffective = policy
        .iter()
        .filter(|(pattern, caps)| has_target(pattern, mounts) && denies_nothing(pattern, caps, mounts, is_cluster_wide));
    messages.extend(
        ineffective.map(|(pattern, _)| format!("path {pattern:?} denies nothing: Holdfast checks no permission on this path")),
    );
    if is_cluster_wide {
        messages.extend(namespaces::no_effect_warnings(policy, mounts));
        messages.extend(namespaces::folder_warnings(&denials));
    }
    messages.extend(mounts.values().filter(|mount| mount.is_versioned).flat_map(|mount| implied_warnings(policy, mount)));
    let databases = mounts.values().filter(|mount| mount.engine() == Some(DATABASE) && can_grant(policy, mount));
    let databases: Vec<&Mount> = databases.collect();
    messages.extend(databases.iter().filter_map(|mount| admin_password_warning(policy, mount)));
    let kv_parts = mounts.values().filter(|mount| mount.engine().is_none()).map(|mount| (mount.clone(), table(mount)));
    let database_parts = databases.iter().copied().flat_map(capability_map::parts);
    let (at_root, in_folder): (Vec<_>, Vec<_>) =
        kv_parts.chain(database_parts).partition(|(mount, _)| mount.location.folder.is_empty());
    let rules = |selected: &[(Mount, capability_map::Table)]| -> Vec<v1::Rule> {
        selected.iter().flat_map(|(mount, table)| translate_part(policy, mount, table).unwrap_or_default()).collect()
    };
    messages.extend(broad_grants::warnings(&rules(&at_root), &[rules(&in_folder), denials].concat()));
    messages
}

/// Whether a denied path produces no deny rule. System paths have their own warnings.
fn denies_nothing(pattern: &str, caps: &BTreeSet<String>, mounts: &BTreeMap<String, Mount>, is_cluster_wide: bool) -> bool {
    let alone = || AclPaths::from([(pattern.to_owned(), caps.clone())]);
    let denies = || build_rules(&alone(), mounts, is_cluster_wide).is_ok_and(|rules| rules.iter().any(|rule| rule.deny));
    caps.contains("deny") && !is_system_path(pattern) && !denies()
}

/// Warns where the policy allows part of a native capability, and the translation grants all of it.
fn implied_warnings(policy: &AclPaths, mount: &Mount) -> BTreeSet<String> {
    let listed = listable_children(policy, mount).into_iter().map(|names| ("metadata/", "read", names));
    let listed = listed.filter(|(operation, cap, names)| !allows(policy, mount, operation, cap, names));
    let implied = implied_grants(policy, mount, table(mount)).into_iter().chain(listed);
    let messages = implied.map(|(operation, cap, region)| {
        let (prefix, detail) = capability_map::implied_warning(operation, cap);
        format!("\"{}{prefix}{region}\": {detail}", mount.path)
    });
    messages.collect()
}

/// Warns if the policy allows changing the connections of a database mount.
fn admin_password_warning(policy: &AclPaths, mount: &Mount) -> Option<String> {
    let prefix = format!("{}config/", mount.path);
    let changes = policy.iter().any(|(pattern, caps)| caps.contains("update") && relative_to(pattern, &prefix).is_some());
    changes.then(|| format!("\"{prefix}\": permission to change a connection also allows reading its admin password"))
}
