//! Namespace-prefixed path aliases: `staging/secret/data/app` and `staging/data/app` are the same secret. A denial of either path
//! applies, even before the environment exists. Grants must use the mount named after the environment, or a policy of the
//! namespace.

use super::acl_paths::AclPaths;
use super::capability_map::parts;
use super::patterns::{best_match, relative_to};
use super::system::{FULL_ACCESS, system_rule};
use crate::vault::mounts::{DATABASE, Mount};
use node_domain::ids::EnvironmentName;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// First segments of paths that never name an environment.
const RESERVED: [&str; 5] = ["auth", "cubbyhole", "identity", "secret", "sys"];

fn existing_environments(mounts: &BTreeMap<String, Mount>) -> BTreeSet<String> {
    mounts.values().filter(|mount| !mount.is_user_created()).map(|mount| mount.location.environment.clone()).collect()
}

/// Returns the existing environments and those that a denial names, so that it applies as soon as they are created through any
/// API.
fn environments(policy: &AclPaths, mounts: &BTreeMap<String, Mount>) -> BTreeSet<String> {
    let denied = policy.iter().filter(|(_, caps)| caps.contains("deny"));
    let named = denied.filter_map(|(pattern, _)| pattern.split_once('/')).map(|(first, _)| first);
    let is_other = |name: &str| mounts.get(&format!("{name}/")).is_some_and(|mount| mount.location.environment != name);
    let named = named.filter(|name| EnvironmentName::parse(name).is_ok() && !RESERVED.contains(name) && !is_other(name));
    existing_environments(mounts).into_iter().chain(named.map(str::to_owned)).collect()
}

/// Returns the mount aliases that the policy mentions. A pattern for a whole environment does not mention the mounts inside it.
pub(super) fn mount_aliases(policy: &AclPaths, mounts: &BTreeMap<String, Mount>) -> Vec<Mount> {
    let environments = environments(policy, mounts);
    let root = environments.iter().map(|name| Mount::for_environment(&format!("{name}/"), name));
    let is_denied =
        |mount: &Mount| policy.iter().any(|(pattern, caps)| caps.contains("deny") && relative_to(pattern, &mount.path).is_some());
    let root = root.filter(|mount| !mounts.contains_key(&mount.path) && is_denied(mount));
    let is_named = |mount: &Mount| {
        let root = format!("{}/", mount.location.environment);
        let is_within = |pattern: &String| relative_to(pattern, &root).is_some_and(|within| within != "*");
        policy.keys().any(|pattern| relative_to(pattern, &mount.path).is_some() && is_within(pattern))
    };
    let inside = environments.iter().flat_map(|name| Mount::for_namespace(name)).filter(is_named);
    root.chain(inside).collect()
}

/// Returns the environments that the policy denies with a catch-all pattern.
fn denied_environments(policy: &AclPaths, mounts: &BTreeMap<String, Mount>) -> impl Iterator<Item = String> {
    environments(policy, mounts)
        .into_iter()
        .filter(move |name| best_match(policy, &format!("{name}/"), "*").is_some_and(|(_, caps)| caps.contains("deny")))
}

/// Denies `governance` in environments that the policy denies as a whole. Rules for secrets omit that capability, but database
/// connections and SSH roles require it.
pub(super) fn governance_denials(policy: &AclPaths, mounts: &BTreeMap<String, Mount>) -> Vec<v1::Rule> {
    denied_environments(policy, mounts).map(|name| v1::Rule { deny: true, ..system_rule(&name, "*", "governance") }).collect()
}

/// Denies the non-KV engines of an environment that the policy denies except for some secrets. `rules` are those translated so
/// far. An engine that has exceptions of its own is skipped, because its paths produce their own denials.
pub(super) fn engine_denials(policy: &AclPaths, mounts: &BTreeMap<String, Mount>, rules: &[v1::Rule]) -> Vec<v1::Rule> {
    let denies = |rule: &v1::Rule, cap: &str| rule.deny && rule.path == "*" && rule.capabilities.iter().any(|other| other == cap);
    let denies_all =
        |name: &str, rule: &v1::Rule| rule.environment == name && FULL_ACCESS.split(',').all(|cap| denies(rule, cap));
    let mut denials = Vec::new();
    for name in denied_environments(policy, mounts).filter(|name| !rules.iter().any(|rule| denies_all(name, rule))) {
        let root = format!("{name}/");
        let is_within = |pattern: &str| relative_to(pattern, &root).is_some_and(|within| within != "*");
        let is_excepted = |mount: &Mount| {
            let mut grants = policy.iter().filter(|(_, caps)| !caps.contains("deny"));
            grants.any(|(pattern, _)| relative_to(pattern, &mount.path).is_some() && is_within(pattern))
        };
        for mount in Mount::for_namespace(&name).iter().filter(|mount| !is_excepted(mount)) {
            let folders: BTreeSet<String> = match mount.engine() {
                Some(DATABASE) => parts(mount).map(|(part, _)| part.location.folder).collect(),
                kind => kind.map(|kind| format!("{kind}/")).into_iter().collect(),
            };
            let denial = |folder: &String| v1::Rule { deny: true, ..system_rule(&name, &format!("{folder}*"), FULL_ACCESS) };
            denials.extend(folders.iter().map(denial));
        }
    }
    denials
}
