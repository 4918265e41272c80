//! Other names of what environments have: requests for `staging/secret/data/app` and for `staging/data/app` are about the same secret. What a policy
//! denies by either is denied, also before there is such an environment. What it allows in one, it says by the mount of that name; the rest is
//! for a policy of the namespace.

use super::acl_paths::Lines;
use super::capability_map::parts;
use super::patterns::{below, decided};
use super::system::{WHOLE, system_rule};
use crate::vault::mounts::{DATABASE, Mount};
use node_domain::ids::EnvironmentName;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// First segments of paths that never name an environment.
const RESERVED: [&str; 5] = ["auth", "cubbyhole", "identity", "secret", "sys"];

fn known(mounts: &BTreeMap<String, Mount>) -> BTreeSet<String> {
    mounts.values().filter(|mount| !mount.is_made()).map(|mount| mount.place.environment.clone()).collect()
}

/// Environments that there are, and those that a denial names: it counts from the moment on that somebody makes them, by whichever API.
fn environments(lines: &Lines, mounts: &BTreeMap<String, Mount>) -> BTreeSet<String> {
    let denied = lines.iter().filter(|(_, words)| words.contains("deny"));
    let named = denied.filter_map(|(pattern, _)| pattern.split_once('/')).map(|(first, _)| first);
    let is_other = |name: &str| mounts.get(&format!("{name}/")).is_some_and(|mount| mount.place.environment != name);
    let named = named.filter(|name| EnvironmentName::parse(name).is_ok() && !RESERVED.contains(name) && !is_other(name));
    known(mounts).into_iter().chain(named.map(str::to_owned)).collect()
}

/// Mounts by their other names, where the policy speaks of them. A line about the whole of an environment names nothing in it.
pub(super) fn other_names(lines: &Lines, mounts: &BTreeMap<String, Mount>) -> Vec<Mount> {
    let environments = environments(lines, mounts);
    let whole = environments.iter().map(|name| Mount::of_environment(&format!("{name}/"), name));
    let is_denied =
        |mount: &Mount| lines.iter().any(|(pattern, words)| words.contains("deny") && below(pattern, &mount.path).is_some());
    let whole = whole.filter(|mount| !mounts.contains_key(&mount.path) && is_denied(mount));
    let is_named = |mount: &Mount| {
        let whole = format!("{}/", mount.place.environment);
        let is_within = |pattern: &String| below(pattern, &whole).is_some_and(|within| within != "*");
        lines.keys().any(|pattern| below(pattern, &mount.path).is_some() && is_within(pattern))
    };
    let inside = environments.iter().flat_map(|name| Mount::of_namespace(name)).filter(is_named);
    whole.chain(inside).collect()
}

/// Environments of which the policy denies all that it does not name.
fn denied(lines: &Lines, mounts: &BTreeMap<String, Mount>) -> impl Iterator<Item = String> {
    environments(lines, mounts)
        .into_iter()
        .filter(move |name| decided(lines, &format!("{name}/"), "*").is_some_and(|(_, words)| words.contains("deny")))
}

/// Denials of `governance` where the policy denies all that an environment has. Rules about its secrets do not name that capability, and connections
/// to databases and roles for SSH take it.
pub(super) fn ungoverned(lines: &Lines, mounts: &BTreeMap<String, Mount>) -> Vec<v1::Rule> {
    denied(lines, mounts).map(|name| v1::Rule { deny: true, ..system_rule(&name, "*", "governance") }).collect()
}

/// Denials of keys and logins where the policy denies a whole environment and excepts secrets. `rules` say what becomes of these. Where it excepts keys
/// or logins, too, each of their paths says by itself what is denied.
pub(super) fn closed_engines(lines: &Lines, mounts: &BTreeMap<String, Mount>, rules: &[v1::Rule]) -> Vec<v1::Rule> {
    let denies = |rule: &v1::Rule, word: &str| rule.deny && rule.path == "*" && rule.capabilities.iter().any(|one| one == word);
    let is_all = |name: &str, rule: &v1::Rule| rule.environment == name && WHOLE.split(',').all(|word| denies(rule, word));
    let mut denials = Vec::new();
    for name in denied(lines, mounts).filter(|name| !rules.iter().any(|rule| is_all(name, rule))) {
        let whole = format!("{name}/");
        let is_within = |pattern: &str| below(pattern, &whole).is_some_and(|within| within != "*");
        let is_excepted = |mount: &Mount| {
            let mut allowing = lines.iter().filter(|(_, words)| !words.contains("deny"));
            allowing.any(|(pattern, _)| below(pattern, &mount.path).is_some() && is_within(pattern))
        };
        for mount in Mount::of_namespace(&name).iter().filter(|mount| !is_excepted(mount)) {
            let folders: BTreeSet<String> = match mount.engine() {
                Some(DATABASE) => parts(mount).map(|(part, _)| part.place.folder).collect(),
                kind => kind.map(|kind| format!("{kind}/")).into_iter().collect(),
            };
            let denial = |folder: &String| v1::Rule { deny: true, ..system_rule(&name, &format!("{folder}*"), WHOLE) };
            denials.extend(folders.iter().map(denial));
        }
    }
    denials
}

/// Warnings about secrets that are denied together with keys and logins, because they stand in folders of the same names.
pub(super) fn closed_folders(denials: &[v1::Rule]) -> Vec<String> {
    let mut folders: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    // Nobody names a folder of secrets with a `~`.
    for rule in denials.iter().filter(|rule| !rule.path.starts_with('~')) {
        folders.entry(&rule.environment).or_default().push(rule.path.trim_end_matches('*'));
    }
    let why = "the policy denies the keys and auth methods that are stored in these folders";
    let told = folders.into_iter();
    told.map(|(name, folders)| format!("secrets of {name} below {} are denied, too: {why}", folders.join(", "))).collect()
}

/// Warnings about paths that allow something by a name that only counts in denials, such as `staging/secret/data/app`.
pub(super) fn without_effect(lines: &Lines, mounts: &BTreeMap<String, Mount>) -> Vec<String> {
    let known: Vec<Mount> = known(mounts).iter().flat_map(|name| Mount::of_namespace(name)).collect();
    let allowing = lines.iter().filter(|(_, words)| !words.is_empty() && !words.contains("deny"));
    let lost = allowing.filter(|(pattern, _)| known.iter().any(|mount| pattern.starts_with(&mount.path)));
    let remedy = "write secret paths as in \"staging/data/app/*\", and put key and auth paths in a policy of that namespace";
    lost.map(|(pattern, _)| format!("path {pattern:?} grants nothing: {remedy}")).collect()
}
