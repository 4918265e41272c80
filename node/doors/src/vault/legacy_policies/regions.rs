//! What a policy says of one part of a mount, as rules.
//!
//! A region is what one pattern of the policy fits there. In Vault the most specific pattern decides about a path alone. Here all rules count, and a
//! denial wins. So a region is allowed what its own pattern says, and denied what only a wider one allows. Where two regions meet and neither
//! holds the other, either pattern may decide: they have to allow the same, or the policy is refused. So the rules allow nothing at a path that
//! the policy does not allow there, and deny all that it denies in so many words.

use super::acl_paths::Lines;
use super::capability_map::{Table, UNDELETE};
use super::patterns::{below, covers, decided};
use crate::vault::mounts::Mount;
use crate::vault::paths::to_holdfast;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// What a policy says of a region.
struct Said {
    /// Rights that it gives, each with the operation of Vault by which it does.
    given: BTreeSet<(&'static str, &'static str)>,
    /// The same rights alone.
    rights: BTreeSet<&'static str>,
    /// Rights to what it denies in so many words. That counts against other policies, too.
    denied: BTreeSet<&'static str>,
}

impl Said {
    fn of(lines: &Lines, mount: &Mount, table: Table, region: &str) -> Said {
        let (mut given, mut denied) = (BTreeSet::new(), BTreeSet::new());
        for &(needed, asked) in table {
            for &(operation, word) in asked {
                let Some(words) = words(lines, mount, operation, region) else { continue };
                if operation != UNDELETE && words.contains(word) {
                    given.extend(needed.split(',').map(|right| (right, operation)));
                }
                if words.contains("deny") {
                    denied.extend(needed.split(','));
                }
            }
        }
        let rights = given.iter().map(|(right, _)| *right).collect();
        Said { given, rights, denied }
    }

    /// Whether both give the same rights, whichever of them decides: each right by an operation that is the same.
    fn agrees_with(&self, other: &Said) -> bool {
        let both: BTreeSet<&str> = self.given.intersection(&other.given).map(|(right, _)| *right).collect();
        both == self.rights && both == other.rights
    }
}

/// What a policy says of an operation in a region.
fn words<'a>(lines: &'a Lines, mount: &Mount, operation: &str, region: &str) -> Option<&'a BTreeSet<String>> {
    decided(lines, &format!("{}{operation}", mount.path), region).map(|(_, words)| words)
}

pub(super) fn says(lines: &Lines, mount: &Mount, (operation, word): (&str, &str), region: &str) -> bool {
    words(lines, mount, operation, region).is_some_and(|words| words.contains(word))
}

/// Every region that the policy speaks of.
fn regions(lines: &Lines, mount: &Mount, table: Table) -> Result<BTreeMap<String, Said>, String> {
    let operations: BTreeSet<&str> = table.iter().flat_map(|(_, asked)| asked.iter().map(|(operation, _)| *operation)).collect();
    let mut named = BTreeSet::new();
    for operation in &operations {
        let start = format!("{}{operation}", mount.path);
        named.extend(lines.keys().filter_map(|pattern| below(pattern, &start)));
    }
    let mut said = BTreeMap::new();
    for region in &named {
        if !region.is_empty() && !region.ends_with('/') {
            said.insert(region.clone(), Said::of(lines, mount, table, region));
            continue;
        }
        // The exact path of a folder can only be listed. Where that is allowed, it is translated by itself.
        let is_within = named.iter().any(|wider| wider != region && covers(wider, region));
        if is_within && !operations.iter().any(|operation| says(lines, mount, (*operation, "list"), region)) {
            return Err(format!(
                "path \"{}…{region}\": a rule for a folder alone is not supported by Holdfast: end the path with *",
                mount.path
            ));
        }
    }
    for folder in denied_folders(lines, mount, table) {
        let names = format!("{folder}+");
        let own = Said::of(lines, mount, table, &names);
        said.entry(names).or_insert(own).denied.insert("list");
    }
    Ok(said)
}

/// Folders of secrets whose exact path the policy denies: whoever holds it is shown no names there.
fn denied_folders(lines: &Lines, mount: &Mount, table: Table) -> BTreeSet<String> {
    let mut folders = BTreeSet::new();
    let listing =
        table.iter().flat_map(|(_, asked)| asked.iter()).filter(|(_, word)| *word == "list" && mount.engine().is_none());
    for (operation, _) in listing {
        let start = format!("{}{operation}", mount.path);
        for (pattern, _) in lines.iter().filter(|(pattern, words)| words.contains("deny") && !pattern.ends_with('*')) {
            folders.extend(below(pattern, &start).filter(|folder| folder.is_empty() || folder.ends_with('/')));
            // Vault takes the path of a list without its last slash, too.
            folders.extend(covers(pattern, start.trim_end_matches('/')).then(String::new));
        }
    }
    folders
}

/// The rules that mean the same as the policy in a part of a mount.
///
/// # Errors
/// When there are none; the error names the path.
pub(super) fn of_mount(lines: &Lines, mount: &Mount, table: Table) -> Result<Vec<v1::Rule>, String> {
    let said = regions(lines, mount, table)?;
    let mut rules = Vec::new();
    for (region, own) in &said {
        let mut denied = own.denied.clone();
        for (other, more) in said.iter().filter(|(other, _)| *other != region) {
            if covers(other, region) {
                denied.extend(more.rights.difference(&own.rights));
            } else if !covers(region, other) && !own.agrees_with(more) && meet(other, region) {
                return Err(format!(
                    "\"{other}\" and \"{region}\" overlap in {} and allow different things: this is not supported by Holdfast",
                    mount.path
                ));
            }
        }
        let exception =
            said.iter().find(|(inner, more)| *inner != region && covers(region, inner) && !more.rights.is_disjoint(&denied));
        if let Some((inner, _)) = exception {
            return Err(format!(
                "{}: \"{inner}\" allows what \"{region}\" denies: in Holdfast a denial always wins, so this is not supported",
                mount.path
            ));
        }
        rules.extend(rule(mount, region, &own.rights, false));
        rules.extend(rule(mount, region, &denied, true));
    }
    Ok(rules)
}

/// What comes along where a policy allows a part of what a right allows: operations of Vault with their words, each with its region.
pub(super) fn besides(lines: &Lines, mount: &Mount, table: Table) -> Vec<(&'static str, &'static str, String)> {
    let mut along = Vec::new();
    for (region, own) in regions(lines, mount, table).unwrap_or_default() {
        let is_given = |right: &str| own.rights.contains(right) && !own.denied.contains(right);
        for &(_, asked) in table.iter().filter(|(needed, _)| needed.split(',').all(is_given)) {
            let lacking = asked.iter().filter(|&&(operation, word)| !says(lines, mount, (operation, word), &region));
            along.extend(lacking.map(|&(operation, word)| (operation, word, region.clone())));
        }
    }
    along
}

/// Whether some path may fit both.
fn meet(one: &str, two: &str) -> bool {
    let parse = |text: &str| node_domain::policy::PathPattern::parse(text);
    match (parse(&written(one)), parse(&written(two))) {
        (Ok(one), Ok(two)) => one.meets(&two),
        _ => true,
    }
}

/// A pattern as Holdfast writes it.
fn written(pattern: &str) -> String {
    let (stem, end) = pattern.strip_suffix('*').map_or((pattern, ""), |stem| (stem, "*"));
    let mut segments: Vec<String> =
        stem.split('/').map(|segment| if segment == "+" { "+".into() } else { to_holdfast(segment) }).collect();
    if let Some(last) = segments.last_mut().filter(|_| !end.is_empty() && (stem.is_empty() || stem.ends_with('/'))) {
        last.clear();
    }
    segments.join("/") + end
}

pub(super) fn rule(mount: &Mount, region: &str, capabilities: &BTreeSet<&str>, deny: bool) -> Option<v1::Rule> {
    let folder = &mount.place.folder;
    // Where the folder ends in the beginning of names, `+` is no segment of its own. No such name has a second one.
    let is_name_begun = !folder.is_empty() && !folder.ends_with('/');
    let written = if region == "+" && is_name_begun { "*".to_owned() } else { written(region) };
    (!capabilities.is_empty()).then(|| v1::Rule {
        environment: mount.place.environment.clone(),
        path: format!("{folder}{written}"),
        capabilities: capabilities.iter().map(|word| (*word).to_owned()).collect(),
        deny,
        conditions: None,
    })
}
