//! Maps Vault's paths and capabilities to native ones: the [`permissions`] that a path needs, and a policy's [`summary`].
//!
//! In Vault only the most specific pattern applies. In Holdfast all rules apply, and a denial wins. So a pattern that narrows a
//! wider one becomes a denial, and a policy that needs an exception to a denial has no equivalent rules. A native capability can
//! be broader than a Vault one: listing names reveals when versions were written, and deleting versions allows undeleting them.
//!
//! A summary is lossy, and grants no permission. Reports read it, and so do two estimates (`Grants::estimate`): whether a denial
//! is recorded as a violation, and whether a PDCA cycle spares an unused token as administrative.

mod acl_paths;
#[cfg(test)]
mod agreement_tests;
mod capability_map;
mod namespaces;
mod patterns;
mod regions;
mod system;
#[cfg(test)]
mod tests;

pub(super) use acl_paths::{AclPaths, from_rules};

use super::mounts::{DATABASE, Location, Mount};
use super::paths::to_holdfast;
use super::settings_store::{OIDC_ROLES, VAULT_ENV};
use node_domain::limits::POLICY_RULES_MAX;
use node_domain::policy::Rule;
use node_services::api::policy_rules;
use patterns::relative_to;
use proto::v1;
use regions::{rule, translate_part};
use std::collections::{BTreeMap, BTreeSet};
use system::{allows_everything, system_rule, system_rules, token_rules};

/// The path at which identity tokens are issued.
pub(super) const IDENTITY_TOKENS: &str = "identity/oidc/token/";

/// Translates a policy into equivalent native rules. A namespace's policy grants no system permissions except creating tokens.
///
/// # Errors
/// If the policy has too many paths, or a path cannot be translated. The message names that path.
fn translate(policy: &AclPaths, mounts: &BTreeMap<String, Mount>, is_cluster_wide: bool) -> Result<Vec<v1::Rule>, String> {
    if policy.len() > POLICY_RULES_MAX {
        return Err(format!("a policy has at most {POLICY_RULES_MAX} paths"));
    }
    build_rules(policy, mounts, is_cluster_wide)
}

/// Approximates a policy with native rules, for reports. Paths that cannot be translated together are translated one by one.
pub(super) fn summary(policy: &AclPaths, mounts: &BTreeMap<String, Mount>, is_cluster_wide: bool) -> Vec<Rule> {
    let translate_one =
        |entry: (&String, &BTreeSet<String>)| build_rules(&[(entry.0.clone(), entry.1.clone())].into(), mounts, is_cluster_wide);
    let all =
        translate(policy, mounts, is_cluster_wide).unwrap_or_else(|_| policy.iter().flat_map(translate_one).flatten().collect());
    let valid = all.iter().flat_map(|rule| policy_rules::parse(std::slice::from_ref(rule))).flatten();
    valid.take(POLICY_RULES_MAX).collect()
}

fn build_rules(policy: &AclPaths, mounts: &BTreeMap<String, Mount>, is_cluster_wide: bool) -> Result<Vec<v1::Rule>, String> {
    if is_cluster_wide && allows_everything(policy) {
        // Full access also covers environments that are created later.
        let everything =
            "read,create,update,list,metadata,delete,destroy,tokens,identities,policies,environments,cluster,keys,audit";
        let governed = capability_map::GOVERNED.map(|path| system_rule("*", path, "governance"));
        return Ok([system_rule("*", "*", everything)].into_iter().chain(governed).collect());
    }
    let mut rules = Vec::new();
    for mount in mounts.values() {
        let grants = can_grant(policy, mount);
        rules.extend(mount_rules(policy, mount)?.into_iter().filter(|rule| grants || rule.deny));
    }
    if is_cluster_wide {
        for mount in namespaces::mount_aliases(policy, mounts) {
            rules.extend(mount_rules(policy, &mount)?.into_iter().filter(|rule| rule.deny));
        }
        rules.extend(namespaces::engine_denials(policy, mounts, &rules));
        rules.extend(namespaces::governance_denials(policy, mounts));
        rules.extend(translate_part(policy, &identity_token_mount(), &[("read", &[("", "read")])])?);
        rules.extend(system_rules(policy)?);
    } else {
        rules.extend(token_rules(policy));
    }
    rules.sort_by(|left, right| (&left.environment, &left.path, left.deny).cmp(&(&right.environment, &right.path, right.deny)));
    rules.dedup();
    Ok(rules)
}

/// Whether the policy can grant anything in a mount. An environment's built-in `database/` must be named explicitly: a catch-all
/// pattern is meant for secrets, and can only deny there.
fn can_grant(policy: &AclPaths, mount: &Mount) -> bool {
    mount.is_user_created() || mount.engine() != Some(DATABASE) || policy.keys().any(|pattern| pattern.starts_with(&mount.path))
}

/// Translates the paths of a policy that match a mount.
fn mount_rules(policy: &AclPaths, mount: &Mount) -> Result<Vec<v1::Rule>, String> {
    if mount.engine().is_none() {
        let mut rules = translate_part(policy, mount, table(mount))?;
        rules.extend(listable_children(policy, mount).iter().filter_map(|pattern| rule(mount, pattern, &["list"].into(), false)));
        return Ok(rules);
    }
    let (policy, mut rules) = capability_map::split_list_rules(policy, mount);
    for (part, table) in capability_map::parts(mount) {
        rules.extend(translate_part(&policy, &part, table)?);
    }
    Ok(rules)
}

/// Returns a pattern for the children of each folder that the policy allows listing by its exact path.
fn listable_children(policy: &AclPaths, mount: &Mount) -> Vec<String> {
    let prefix = format!("{}{}", mount.path, if mount.is_versioned { "metadata/" } else { "" });
    let listed = policy.iter().filter(|(pattern, caps)| caps.contains("list") && !pattern.ends_with('*'));
    let folders = listed.filter_map(|(pattern, _)| relative_to(&format!("{}/", pattern.trim_end_matches('/')), &prefix));
    folders.map(|folder| format!("{folder}+")).collect()
}

/// A pseudo-mount for identity tokens. Permission to read a role allows requesting its tokens.
pub(super) fn identity_token_mount() -> Mount {
    let location = Location { environment: VAULT_ENV.to_owned(), folder: format!("{OIDC_ROLES}/") };
    Mount { path: IDENTITY_TOKENS.to_owned(), location, is_versioned: false, entry: BTreeMap::new() }
}

/// Whether a policy names `database/`, or has a denial that matches paths under it.
pub(super) fn mentions_databases(policy: &AclPaths) -> bool {
    let mentions = |(pattern, caps): (&String, &BTreeSet<String>)| {
        pattern.starts_with("database/") || (caps.contains("deny") && relative_to(pattern, "database/").is_some())
    };
    policy.iter().any(mentions)
}

/// Returns the possible permissions at a path of a mount: the Vault capability, the native capabilities that it requires, and the
/// native path.
pub(super) fn permissions(mount: &Mount, rest: &str) -> Vec<(&'static str, &'static str, String)> {
    if mount.engine().is_none() {
        return table_permissions(table(mount), mount, rest);
    }
    let full_path = format!("{}{rest}", mount.path);
    let parts = capability_map::parts(mount)
        .filter_map(|(part, table)| Some(table_permissions(table, &part, full_path.strip_prefix(&part.path)?)));
    parts.flatten().collect()
}

fn table(mount: &Mount) -> capability_map::Table {
    if mount.is_versioned { capability_map::KV_V2 } else { capability_map::KV_V1 }
}

fn table_permissions(mapping: capability_map::Table, mount: &Mount, rest: &str) -> Vec<(&'static str, &'static str, String)> {
    let native_path = |rest: &str| format!("{}{}", mount.location.folder, to_holdfast(rest));
    let actions =
        mapping.iter().flat_map(|(needed, actions)| actions.iter().map(move |(operation, cap)| (*operation, *cap, *needed)));
    let matching = actions.filter_map(|(operation, cap, needed)| Some((cap, needed, native_path(rest.strip_prefix(operation)?))));
    matching.collect()
}
