//! Other names of what environments have: requests for `staging/secret/data/app` and for `staging/data/app` are about the same secret. What a policy
//! denies by either is denied, also before there is such an environment. What it allows in one, it says by the mount of that name; the rest is
//! for a policy of the namespace.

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

/// Environments that there are, and those that a denial names: it counts from the moment on that somebody makes them, by whichever API.
fn environments(policy: &AclPaths, mounts: &BTreeMap<String, Mount>) -> BTreeSet<String> {
    let denied = policy.iter().filter(|(_, caps)| caps.contains("deny"));
    let named = denied.filter_map(|(pattern, _)| pattern.split_once('/')).map(|(first, _)| first);
    let is_other = |name: &str| mounts.get(&format!("{name}/")).is_some_and(|mount| mount.location.environment != name);
    let named = named.filter(|name| EnvironmentName::parse(name).is_ok() && !RESERVED.contains(name) && !is_other(name));
    existing_environments(mounts).into_iter().chain(named.map(str::to_owned)).collect()
}

/// Mounts by their other names, where the policy speaks of them. A line about the whole of an environment names nothing in it.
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

/// Environments of which the policy denies all that it does not name.
fn denied_environments(policy: &AclPaths, mounts: &BTreeMap<String, Mount>) -> impl Iterator<Item = String> {
    environments(policy, mounts)
        .into_iter()
        .filter(move |name| best_match(policy, &format!("{name}/"), "*").is_some_and(|(_, caps)| caps.contains("deny")))
}

/// Denials of `governance` where the policy denies all that an environment has. Rules about its secrets do not name that capability, and connections
/// to databases and roles for SSH take it.
pub(super) fn governance_denials(policy: &AclPaths, mounts: &BTreeMap<String, Mount>) -> Vec<v1::Rule> {
    denied_environments(policy, mounts).map(|name| v1::Rule { deny: true, ..system_rule(&name, "*", "governance") }).collect()
}

/// Denials of keys and logins where the policy denies a whole environment and excepts secrets. `rules` say what becomes of these. Where it excepts keys
/// or logins, too, each of their paths says by itself what is denied.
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

/// Warnings about secrets that are denied together with keys and logins, because they stand in folders of the same names.
pub(super) fn folder_warnings(denials: &[v1::Rule]) -> Vec<String> {
    let mut folders: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    // Nobody names a folder of secrets with a `~`.
    for rule in denials.iter().filter(|rule| !rule.path.starts_with('~')) {
        folders.entry(&rule.environment).or_default().push(rule.path.trim_end_matches('*'));
    }
    let why = "the policy denies the keys and auth methods that are stored in these folders";
    let entries = folders.into_iter();
    entries.map(|(name, folders)| format!("secrets of {name} below {} are denied, too: {why}", folders.join(", "))).collect()
}

/// Warnings about paths that allow something by a name that only counts in denials, such as `staging/secret/data/app`.
pub(super) fn no_effect_warnings(policy: &AclPaths, mounts: &BTreeMap<String, Mount>) -> Vec<String> {
    let aliases: Vec<Mount> = existing_environments(mounts).iter().flat_map(|name| Mount::for_namespace(name)).collect();
    let grants = policy.iter().filter(|(_, caps)| !caps.is_empty() && !caps.contains("deny"));
    let ineffective = grants.filter(|(pattern, _)| aliases.iter().any(|mount| pattern.starts_with(&mount.path)));
    let remedy = "write secret paths as in \"staging/data/app/*\", and put key and auth paths in a policy of that namespace";
    ineffective.map(|(pattern, _)| format!("path {pattern:?} grants nothing: {remedy}")).collect()
}
