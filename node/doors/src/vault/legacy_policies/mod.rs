//! ACL policies of Vault, as rules of Holdfast that mean the same.
//!
//! The rules decide only in clusters below [`ACL_LEVEL`](node_domain::operation::ACL_LEVEL), and for policies from then that nobody has
//! confirmed. For all others they are a [`summary`].
//!
//! In Vault the most specific pattern decides alone; in Holdfast all rules count, and a denial wins. So a pattern that takes something away
//! from a wider one becomes a denial, and what could only be said by an exception from that is refused. One capability of Holdfast can
//! allow more than one of Vault: who may list names sees when versions were written, and who may hide versions brings them back. No
//! translation lets anybody read or write a value that its text does not. What it gives besides its text, and what of the text gives nothing
//! here, is told ([`warnings()`]).

mod acl_paths;
#[cfg(test)]
mod agreement_tests;
mod broad_grants;
mod capability_map;
mod namespaces;
mod patterns;
mod regions;
pub(super) mod retranslation;
mod system;
#[cfg(test)]
mod tests;
pub(super) mod translation;
mod warnings;

pub(super) use acl_paths::{Lines, lines, parse};
pub(super) use warnings::warnings;

use super::mounts::{DATABASE, Mount, OF_SECRETS, Place};
use super::paths::to_holdfast;
use super::settings_store::{HOME, SIGNED_FOR};
use node_domain::limits::POLICY_RULES_MAX;
use node_domain::policy::Rule;
use node_services::api::policy_rules;
use patterns::below;
use proto::v1;
use regions::{of_mount, rule};
use std::collections::{BTreeMap, BTreeSet};
use system::{allows_everything, of_system, of_tokens, system_rule};

/// Stands for the first segment of any path.
pub(super) const ANYWHERE: &str = "+";

/// Where somebody has a token signed that says who he is.
pub(super) const SIGNED_TOKENS: &str = "identity/oidc/token/";

/// The rules that mean the same as the policy. One that is not of the whole cluster, but of a namespace, gives nothing in the system.
///
/// # Errors
/// Why there are none; it names the path.
pub(super) fn translate(lines: &Lines, mounts: &BTreeMap<String, Mount>, is_of_cluster: bool) -> Result<Vec<v1::Rule>, String> {
    if lines.len() > POLICY_RULES_MAX {
        return Err(format!("a policy has at most {POLICY_RULES_MAX} paths"));
    }
    rules(lines, mounts, is_of_cluster)
}

/// Rules that come close to the policy, for reports. Lines that cannot be translated together are translated one by one.
pub(super) fn summary(lines: &Lines, mounts: &BTreeMap<String, Mount>, is_of_cluster: bool) -> Vec<Rule> {
    let alone = |line: (&String, &BTreeSet<String>)| rules(&[(line.0.clone(), line.1.clone())].into(), mounts, is_of_cluster);
    let all = translate(lines, mounts, is_of_cluster).unwrap_or_else(|_| lines.iter().flat_map(alone).flatten().collect());
    let valid = all.iter().flat_map(|rule| policy_rules::parse(std::slice::from_ref(rule))).flatten();
    valid.take(POLICY_RULES_MAX).collect()
}

fn rules(lines: &Lines, mounts: &BTreeMap<String, Mount>, is_of_cluster: bool) -> Result<Vec<v1::Rule>, String> {
    if is_of_cluster && allows_everything(lines) {
        // Whoever may everything may it in environments that are made later, too.
        let everything =
            "read,create,update,list,metadata,delete,destroy,tokens,identities,policies,environments,cluster,keys,audit";
        let governed = capability_map::GOVERNED.map(|path| system_rule("*", path, "governance"));
        return Ok([system_rule("*", "*", everything)].into_iter().chain(governed).collect());
    }
    let mut rules = Vec::new();
    for mount in mounts.values() {
        let gives = can_give(lines, mount);
        rules.extend(of_all_in(lines, mount)?.into_iter().filter(|rule| gives || rule.deny));
    }
    if is_of_cluster {
        for mount in namespaces::other_names(lines, mounts) {
            rules.extend(of_all_in(lines, &mount)?.into_iter().filter(|rule| rule.deny));
        }
        rules.extend(namespaces::closed_engines(lines, mounts, &rules));
        rules.extend(namespaces::ungoverned(lines, mounts));
        rules.extend(of_mount(lines, &signed_tokens(), &[("read", &[("", "read")])])?);
        rules.extend(of_system(lines)?);
    } else {
        rules.extend(of_tokens(lines));
    }
    rules.sort_by(|one, two| (&one.environment, &one.path, one.deny).cmp(&(&two.environment, &two.path, two.deny)));
    rules.dedup();
    Ok(rules)
}

/// Whether the policy can give something in a mount. Databases of an environment have to be named: a pattern for all paths is about secrets, and
/// only denies there.
fn can_give(lines: &Lines, mount: &Mount) -> bool {
    mount.is_made() || mount.engine() != Some(DATABASE) || lines.keys().any(|pattern| pattern.starts_with(&mount.path))
}

/// What the policy says of a mount.
fn of_all_in(lines: &Lines, mount: &Mount) -> Result<Vec<v1::Rule>, String> {
    if mount.engine().is_none() {
        let mut rules = of_mount(lines, mount, table(mount))?;
        rules.extend(folders(lines, mount).iter().filter_map(|all| rule(mount, all, &["list"].into(), false)));
        return Ok(rules);
    }
    let (lines, mut rules) = capability_map::without_listing(lines, mount);
    for (part, table) in capability_map::parts(mount) {
        rules.extend(of_mount(&lines, &part, table)?);
    }
    Ok(rules)
}

/// Mounts in which the policy gives something. One that allows everything is about none.
pub(super) fn given<'a>(lines: &Lines, mounts: &'a BTreeMap<String, Mount>, is_of_cluster: bool) -> Vec<&'a Mount> {
    if is_of_cluster && allows_everything(lines) {
        return Vec::new();
    }
    let allowing: Vec<&String> =
        lines.iter().filter(|(_, words)| !words.is_empty() && !words.contains("deny")).map(|line| line.0).collect();
    mounts.values().filter(|mount| allowing.iter().any(|pattern| below(pattern, &mount.path).is_some())).collect()
}

/// Whether a policy says something of mounts that come later. It counts there once it is translated anew.
pub(super) fn awaits_mount(lines: &Lines, mounts: &BTreeMap<String, Mount>) -> bool {
    let awaits = |(pattern, words): (&String, &BTreeSet<String>)| {
        !is_about_something(pattern, mounts) || (words.contains("deny") && goes_on(pattern, mounts))
    };
    lines.iter().any(awaits)
}

/// Where a policy denies anything in so many words: the first segments of these paths, as mounts are kept under them. [`ANYWHERE`] stands for a
/// pattern. What is denied in the system depends on no mount, and is left out.
pub(super) fn denied(lines: &Lines) -> BTreeSet<String> {
    let denials = lines.iter().filter(|(pattern, words)| words.contains("deny") && !is_of_system(pattern));
    let begin = |pattern: &str| match pattern.split('/').next().unwrap_or_default() {
        first if first == "+" || first.ends_with('*') => ANYWHERE.to_owned(),
        first => to_holdfast(first),
    };
    denials.map(|(pattern, _)| begin(pattern)).collect()
}

fn is_of_system(pattern: &str) -> bool {
    ["auth", "cubbyhole", "identity", "sys"].contains(&pattern.split('/').next().unwrap_or_default())
}

/// Whether a pattern can be about other mounts than there are: it names none, or the next part of its path may be that of one in a namespace.
fn goes_on(pattern: &str, mounts: &BTreeMap<String, Mount>) -> bool {
    let is_wild = |rest: &str| rest.split('/').next().unwrap_or_default().ends_with(['+', '*']);
    let is_in = |mount: &Mount| pattern.strip_prefix(&mount.path).is_some_and(|rest| mount.is_made() || !is_wild(rest));
    pattern.contains(['+', '*']) && !is_of_system(pattern) && !mounts.values().any(is_in)
}

/// Patterns for the names in a folder, for each folder that the policy allows to list by its exact path.
fn folders(lines: &Lines, mount: &Mount) -> Vec<String> {
    let start = format!("{}{}", mount.path, if mount.is_versioned { "metadata/" } else { "" });
    let listed = lines.iter().filter(|(pattern, words)| words.contains("list") && !pattern.ends_with('*'));
    let folders = listed.filter_map(|(pattern, _)| below(&format!("{}/", pattern.trim_end_matches('/')), &start));
    folders.map(|folder| format!("{folder}+")).collect()
}

/// Tokens that say who somebody is: whoever may read a role has one signed for it.
pub(super) fn signed_tokens() -> Mount {
    let place = Place { environment: HOME.to_owned(), folder: format!("{SIGNED_FOR}/") };
    Mount { path: SIGNED_TOKENS.to_owned(), place, is_versioned: false, about: BTreeMap::new() }
}

/// Whether a policy speaks of databases, or denies something that they have.
pub(super) fn names_databases(lines: &Lines) -> bool {
    let is_about = |(pattern, words): (&String, &BTreeSet<String>)| {
        pattern.starts_with("database/") || (words.contains("deny") && below(pattern, "database/").is_some())
    };
    lines.iter().any(is_about)
}

fn is_about_something(pattern: &str, mounts: &BTreeMap<String, Mount>) -> bool {
    let is_in = |mount: &Mount| {
        // Where secrets have versions, it is said next what is done there. Another mount may come to stand below that of an environment.
        let next = below(pattern, &mount.path).map(|rest| rest.split('/').next().unwrap_or_default().to_owned());
        next.is_some_and(|next| {
            !mount.is_versioned || OF_SECRETS.contains(&&*next) || next.is_empty() || next.ends_with(['*', '+'])
        })
    };
    // A path of one segment is no secret's.
    !pattern.contains(['/', '*'])
        || pattern.starts_with("+/")
        || ["sys", "auth", "cubbyhole", "identity"].iter().any(|path| below(pattern, path).is_some())
        || mounts.values().any(is_in)
}

/// What a token can be allowed at a path of a mount: the word of Vault, what it takes in Holdfast, and on which path.
pub(super) fn rights(mount: &Mount, rest: &str) -> Vec<(&'static str, &'static str, String)> {
    if mount.engine().is_none() {
        return rights_by(table(mount), mount, rest);
    }
    let whole = format!("{}{rest}", mount.path);
    let parts =
        capability_map::parts(mount).filter_map(|(part, table)| Some(rights_by(table, &part, whole.strip_prefix(&part.path)?)));
    parts.flatten().collect()
}

fn table(mount: &Mount) -> capability_map::Table {
    if mount.is_versioned { capability_map::VERSIONED } else { capability_map::PLAIN }
}

fn rights_by(rights: capability_map::Table, mount: &Mount, rest: &str) -> Vec<(&'static str, &'static str, String)> {
    let at = |rest: &str| format!("{}{}", mount.place.folder, to_holdfast(rest));
    let asked = rights.iter().flat_map(|(needed, asked)| asked.iter().map(move |(operation, word)| (*operation, *word, *needed)));
    let about = asked.filter_map(|(operation, word, needed)| Some((word, needed, at(rest.strip_prefix(operation)?))));
    about.collect()
}
