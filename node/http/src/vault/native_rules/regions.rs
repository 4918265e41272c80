//! Translates a policy into native rules for one part of a mount.
//!
//! A region is the set of paths that one pattern matches there. In Vault only the most specific pattern applies, but all native
//! rules apply and a denial wins. So a region is granted what its own pattern allows, and denied what only a wider one allows. If
//! two regions overlap and neither contains the other, either pattern may apply, so they must allow the same or the policy is
//! rejected. The rules thus never allow more than the policy, and deny everything that it denies explicitly.

use super::acl_paths::AclPaths;
use super::capability_map::{Table, UNDELETE};
use super::patterns::{best_match, covers, relative_to};
use crate::vault::mounts::Mount;
use crate::vault::paths::to_holdfast;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// What a policy grants and denies in a region.
struct RegionAccess {
    /// The granted native capabilities, each with the Vault operation that grants it.
    granted: BTreeSet<(&'static str, &'static str)>,
    /// The capabilities of `granted`, without the operations.
    permissions: BTreeSet<&'static str>,
    /// Explicitly denied capabilities. These also override other policies.
    denied: BTreeSet<&'static str>,
}

impl RegionAccess {
    fn new(policy: &AclPaths, mount: &Mount, table: Table, region: &str) -> RegionAccess {
        let mut granted = BTreeSet::new();
        let mut denied = BTreeSet::new();
        for &(needed, actions) in table {
            for &(operation, cap) in actions {
                let Some(caps) = capabilities_at(policy, mount, operation, region) else { continue };
                if operation != UNDELETE && caps.contains(cap) {
                    granted.extend(needed.split(',').map(|permission| (permission, operation)));
                }
                if caps.contains("deny") {
                    denied.extend(needed.split(','));
                }
            }
        }
        let permissions = granted.iter().map(|(permission, _)| *permission).collect();
        RegionAccess { granted, permissions, denied }
    }

    /// Whether both grant the same capabilities, each through a common operation, so that it does not matter which pattern
    /// applies.
    fn agrees_with(&self, other: &RegionAccess) -> bool {
        let both: BTreeSet<&str> = self.granted.intersection(&other.granted).map(|(permission, _)| *permission).collect();
        both == self.permissions && both == other.permissions
    }
}

/// Returns the Vault capabilities that a policy has for an operation in a region.
fn capabilities_at<'a>(policy: &'a AclPaths, mount: &Mount, operation: &str, region: &str) -> Option<&'a BTreeSet<String>> {
    best_match(policy, &format!("{}{operation}", mount.path), region).map(|(_, caps)| caps)
}

fn allows(policy: &AclPaths, mount: &Mount, operation: &str, cap: &str, region: &str) -> bool {
    capabilities_at(policy, mount, operation, region).is_some_and(|caps| caps.contains(cap))
}

/// Returns the access for every region that the policy mentions.
fn regions(policy: &AclPaths, mount: &Mount, table: Table) -> Result<BTreeMap<String, RegionAccess>, String> {
    let operations: BTreeSet<&str> =
        table.iter().flat_map(|(_, actions)| actions.iter().map(|(operation, _)| *operation)).collect();
    let mut patterns = BTreeSet::new();
    for operation in &operations {
        let prefix = format!("{}{operation}", mount.path);
        patterns.extend(policy.keys().filter_map(|pattern| relative_to(pattern, &prefix)));
    }
    let mut by_region = BTreeMap::new();
    for region in &patterns {
        if !region.is_empty() && !region.ends_with('/') {
            by_region.insert(region.clone(), RegionAccess::new(policy, mount, table, region));
            continue;
        }
        // A folder's exact path can only be listed. If that is allowed, it is translated separately.
        let is_within = patterns.iter().any(|wider| wider != region && covers(wider, region));
        if is_within && !operations.iter().any(|operation| allows(policy, mount, operation, "list", region)) {
            return Err(format!(
                "path \"{}…{region}\": a rule for a folder alone is not supported by Holdfast: end the path with *",
                mount.path
            ));
        }
    }
    for folder in denied_folders(policy, mount, table) {
        let names = format!("{folder}+");
        let access = RegionAccess::new(policy, mount, table, &names);
        by_region.entry(names).or_insert(access).denied.insert("list");
    }
    Ok(by_region)
}

/// Returns the KV folders whose exact path the policy denies, which therefore cannot be listed.
fn denied_folders(policy: &AclPaths, mount: &Mount, table: Table) -> BTreeSet<String> {
    let mut folders = BTreeSet::new();
    let listing =
        table.iter().flat_map(|(_, actions)| actions.iter()).filter(|(_, cap)| *cap == "list" && mount.engine().is_none());
    for (operation, _) in listing {
        let prefix = format!("{}{operation}", mount.path);
        for (pattern, _) in policy.iter().filter(|(pattern, caps)| caps.contains("deny") && !pattern.ends_with('*')) {
            folders.extend(relative_to(pattern, &prefix).filter(|folder| folder.is_empty() || folder.ends_with('/')));
            // Vault also accepts a list path without its trailing slash.
            folders.extend(covers(pattern, prefix.trim_end_matches('/')).then(String::new));
        }
    }
    folders
}

/// Returns native rules that are equivalent to the policy in one part of a mount.
///
/// # Errors
/// If no equivalent rules exist. The message names the path.
pub(super) fn translate_part(policy: &AclPaths, mount: &Mount, table: Table) -> Result<Vec<v1::Rule>, String> {
    let by_region = regions(policy, mount, table)?;
    let mut rules = Vec::new();
    for (region, access) in &by_region {
        let mut denied = access.denied.clone();
        for (other, other_access) in by_region.iter().filter(|(other, _)| *other != region) {
            if covers(other, region) {
                denied.extend(other_access.permissions.difference(&access.permissions));
            } else if !covers(region, other) && !access.agrees_with(other_access) && overlaps(other, region) {
                return Err(format!(
                    "\"{other}\" and \"{region}\" overlap in {} and allow different things: this is not supported by Holdfast",
                    mount.path
                ));
            }
        }
        let exception = by_region.iter().find(|(inner, other_access)| {
            *inner != region && covers(region, inner) && !other_access.permissions.is_disjoint(&denied)
        });
        if let Some((inner, _)) = exception {
            return Err(format!(
                "{}: \"{inner}\" allows what \"{region}\" denies: in Holdfast a denial always wins, so this is not supported",
                mount.path
            ));
        }
        rules.extend(rule(mount, region, &access.permissions, false));
        rules.extend(rule(mount, region, &denied, true));
    }
    Ok(rules)
}

/// Whether some path may match both patterns.
fn overlaps(left: &str, right: &str) -> bool {
    let parse = |text: &str| node_domain::policy::PathPattern::parse(text);
    match (parse(&encode_pattern(left)), parse(&encode_pattern(right))) {
        (Ok(left), Ok(right)) => left.overlaps(&right),
        _ => true,
    }
}

/// Encodes a pattern for native paths.
fn encode_pattern(pattern: &str) -> String {
    let (stem, end) = pattern.strip_suffix('*').map_or((pattern, ""), |stem| (stem, "*"));
    let mut segments: Vec<String> =
        stem.split('/').map(|segment| if segment == "+" { "+".into() } else { to_holdfast(segment) }).collect();
    if let Some(last) = segments.last_mut().filter(|_| !end.is_empty() && (stem.is_empty() || stem.ends_with('/'))) {
        last.clear();
    }
    segments.join("/") + end
}

pub(super) fn rule(mount: &Mount, region: &str, capabilities: &BTreeSet<&str>, deny: bool) -> Option<v1::Rule> {
    let folder = &mount.location.folder;
    // After a name prefix, `+` would not be a whole segment. Such names have only one segment, so `*` is equivalent.
    let is_name_prefix = !folder.is_empty() && !folder.ends_with('/');
    let encoded = if region == "+" && is_name_prefix { "*".to_owned() } else { encode_pattern(region) };
    (!capabilities.is_empty()).then(|| v1::Rule {
        environment: mount.location.environment.clone(),
        path: format!("{folder}{encoded}"),
        capabilities: capabilities.iter().map(|cap| (*cap).to_owned()).collect(),
        deny,
        conditions: None,
    })
}
