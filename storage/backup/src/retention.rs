//! Selects the files of a backup set that can be pruned.

use crate::{
    entry::{Entry, EntryKind},
    set::{BackupSet, RestoreTarget},
};
use std::collections::BTreeSet;

/// The retention policy, applied to each cluster separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionPolicy {
    /// How many of the newest full snapshots to keep, with their increments. At least one is always kept.
    pub fulls: usize,
    /// Files created at or after this time, in milliseconds since 1970, are also kept.
    pub since_ms: u64,
}

/// Returns the entries to delete, dependents first. A full snapshot is deleted only together with every increment that needs it.
/// The newest restorable record stays restorable, and nothing is deleted if there is none.
#[must_use]
pub fn select_expired(set: &BackupSet, policy: RetentionPolicy) -> Vec<Entry> {
    let clusters: BTreeSet<&str> = set.entries.iter().map(|entry| entry.cluster.as_str()).collect();
    clusters.into_iter().flat_map(|cluster| expired_in_cluster(&set.for_cluster(cluster), policy)).collect()
}

fn expired_in_cluster(set: &BackupSet, policy: RetentionPolicy) -> Vec<Entry> {
    let Ok(plan) = set.usable_plan(RestoreTarget::Newest) else { return Vec::new() };
    let is_old = |entry: &Entry| entry.created_ms < policy.since_ms;
    let fulls: Vec<&Entry> = set.fulls().collect();
    // Only usable snapshots count as kept.
    let usable = fulls.iter().enumerate().rev().filter(|(_, full)| !set.faults.contains_key(&full.file));
    let newest = usable.take(policy.fulls.max(1)).last().map_or(0, |(at, _)| at);
    let is_retained = |at: usize, full: &Entry| at >= newest || !is_old(full) || *full == plan.full;
    let mut kept: BTreeSet<&str> = BTreeSet::new();
    for (_, full) in fulls.iter().enumerate().filter(|(at, full)| is_retained(*at, full)) {
        kept.extend(set.reachable_from(full).iter().map(|entry| entry.file.as_str()));
    }
    // Newest first: if several full snapshots lead to a retained increment, the nearest one is enough.
    for full in fulls.iter().rev().filter(|full| !kept.contains(full.file.as_str())).collect::<Vec<_>>() {
        let reached = set.reachable_from(full);
        let needed = reached.iter().any(|entry| !is_old(entry) && !kept.contains(entry.file.as_str()));
        if needed {
            kept.extend(reached.iter().map(|entry| entry.file.as_str()));
        }
    }
    let orphaned: BTreeSet<&str> = set.orphans().iter().map(|entry| entry.file.as_str()).collect();
    let is_expired = |entry: &&Entry| {
        let name = entry.file.as_str();
        // A file behind a gap becomes usable again when the missing one is found.
        let is_superseded = (entry.epoch, entry.revision) <= (plan.last().epoch, plan.last().revision);
        is_superseded && !kept.contains(name) && (!orphaned.contains(name) || is_old(entry))
    };
    let mut expired: Vec<Entry> = set.entries.iter().filter(is_expired).cloned().collect();
    // Increments first, newest to oldest, so that an interrupted deletion leaves a consistent set.
    expired.sort_by_key(|entry| (entry.kind == EntryKind::Full, std::cmp::Reverse(entry.revision)));
    expired
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::tests::{full, increment};

    fn names(set: &BackupSet, fulls: usize, since_ms: u64) -> Vec<String> {
        select_expired(set, RetentionPolicy { fulls, since_ms }).into_iter().map(|entry| entry.file).collect()
    }

    #[test]
    fn the_newest_full_snapshots_stay_with_what_joins_them() {
        let set = BackupSet::new(vec![full(10), increment(10, 20), full(30), increment(30, 40), increment(40, 50)]);
        assert_eq!(names(&set, 1, 1000), ["10-20", "full-10"]);
        assert_eq!(names(&set, 2, 1000), Vec::<String>::new());
        assert_eq!(names(&set, 0, 1000), ["10-20", "full-10"], "one always stays");
    }

    #[test]
    fn a_damaged_snapshot_does_not_replace_an_intact_one() {
        let mut set = BackupSet::new(vec![full(10), full(20), full(30), increment(35, 40)]);
        set.faults.insert("full-30".into(), "damaged".into());
        assert_eq!(names(&set, 1, 1000), ["full-10"]);
    }

    #[test]
    fn the_newest_one_of_each_cluster_stays() {
        let other = |revision| Entry { cluster: "other".into(), file: format!("other-{revision}"), ..full(revision) };
        let set = BackupSet::new(vec![full(10), full(20), other(30), other(40)]);
        assert_eq!(names(&set, 1, 1000), ["full-10", "other-30"]);
    }

    #[test]
    fn what_is_young_stays_and_keeps_the_full_snapshot_it_needs() {
        let set = BackupSet::new(vec![full(10), increment(10, 20), full(30)]);
        assert_eq!(names(&set, 1, 15), Vec::<String>::new(), "the increment of 20 is younger than 15 and needs the full of 10");
        assert_eq!(names(&set, 1, 25), ["10-20", "full-10"]);
    }

    #[test]
    fn no_full_snapshot_goes_that_something_kept_needs_whatever_is_asked() {
        let set = BackupSet::new(vec![
            full(10),
            increment(10, 20),
            increment(20, 30),
            full(15),
            increment(15, 20),
            full(40),
            increment(40, 60),
        ]);
        for fulls in 0..4 {
            for since_ms in (0..70).step_by(5) {
                let gone: BTreeSet<String> = names(&set, fulls, since_ms).into_iter().collect();
                let left = BackupSet::new(set.entries.iter().filter(|entry| !gone.contains(&entry.file)).cloned().collect());
                assert!(left.orphans().is_empty(), "keep {fulls} since {since_ms} leaves {:?}", left.orphans());
                assert!(left.fulls().count() >= 1.max(fulls.min(3)));
                assert!(
                    left.entries.iter().filter(|entry| entry.created_ms >= since_ms).count()
                        >= set.entries.iter().filter(|entry| entry.created_ms >= since_ms).count()
                );
            }
        }
    }
}
