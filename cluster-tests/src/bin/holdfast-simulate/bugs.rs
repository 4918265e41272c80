//! `--bugs`: enables each planted bug in turn, and checks that the simulation finds it.

use crate::subprocess::Bug;
use crate::{Options, for_each_parallel, print_error, print_line, probes, subprocess};
use std::collections::BTreeMap;
use std::sync::Mutex;
use storage::injected_bugs::BUGS;

/// Returns whether any bug was missed within the allowed number of seeds.
pub(crate) fn run(options: &Options) -> bool {
    if !cfg!(debug_assertions) {
        print_error("error: planted bugs exist only in debug builds");
        return true;
    }
    let is_selected = |(name, _): &&(&str, &str)| options.only_bug.as_ref().is_none_or(|only| only == name);
    let bugs: Vec<(&str, &str)> = BUGS.iter().filter(is_selected).copied().collect();
    if bugs.is_empty() {
        print_error("error: --only does not name a planted bug");
        return true;
    }
    let found = Mutex::new(BTreeMap::new());
    for_each_parallel(options.jobs, &bugs, |_, (bug, description)| {
        let detection = find_failing_seed(bug, options);
        print_line(&match &detection {
            Some((seeds, violation)) => format!("found {bug} ({description}) after {seeds} seeds: {violation}"),
            None => format!("MISSED {bug} ({description}) in {} seeds", options.seeds),
        });
        if let Ok(mut found) = found.lock() {
            found.insert(*bug, detection.map(|(seeds, _)| seeds));
        }
    });
    let found = found.into_inner().unwrap_or_default();
    let mut seeds: Vec<u64> = found.values().copied().flatten().collect();
    seeds.sort_unstable();
    let median = seeds.get(seeds.len() / 2).map_or("none".to_owned(), u64::to_string);
    print_line(&format!("{} of {} bugs were found; seeds needed, median: {median}", seeds.len(), bugs.len()));
    seeds.len() < bugs.len()
}

/// Returns the number of seeds that it took to find the bug, and the first violation.
fn find_failing_seed(bug: &str, options: &Options) -> Option<(u64, String)> {
    let mut options = options.clone();
    options.probe = probes::for_bug(bug).map(|_| bug.to_owned());
    options.late_attempts |= bug == "refusal-forgotten";
    (0..options.seeds).find_map(|count| {
        let seed = options.from + count;
        let violation = subprocess::run_seed(seed, &options, Bug::Planted(bug)).violations.into_iter().next()?;
        // A seed that also fails without the bug has another cause, such as a full disk, a slow machine or a real bug.
        if let Some(other) = subprocess::run_seed(seed, &options, Bug::Control).violations.first() {
            print_error(&format!("error: seed {seed} also fails without the bug {bug}: {other}"));
            return None;
        }
        Some((count + 1, violation.chars().take(160).collect()))
    })
}
