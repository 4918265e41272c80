//! The contents of a backup set, and the selection of files for a point-in-time restore.

use crate::entry::{CONTINUOUS_FOLDER, Entry, EntryKind};
use std::collections::{BTreeMap, BTreeSet};

/// The extension of a list of abandoned files.
pub(crate) const ABANDONED_EXTENSION: &str = ".abandoned";

/// The manifests in a backup location.
#[derive(Clone, Debug, Default)]
pub struct BackupSet {
    /// Valid manifests, sorted by epoch, revision and name.
    pub entries: Vec<Entry>,
    /// Invalid or unreadable manifests: the path and the reason.
    pub invalid: Vec<(String, String)>,
    /// Files without a manifest, from a backup that was interrupted or is in progress.
    pub strays: Vec<String>,
    /// Why the files of some entries cannot be used, by file name.
    pub faults: BTreeMap<String, String>,
}

/// The point to restore to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreTarget {
    /// The latest available state.
    Newest,
    /// As of this record.
    Revision(u64),
    /// As of this time, microseconds since 1970.
    Time(u64),
}

/// The files that a restore applies, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestorePlan {
    /// The base snapshot.
    pub full: Entry,
    /// The increments that are replayed on it.
    pub increments: Vec<Entry>,
}

/// Why the target cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// No full snapshot at all.
    #[error("there is no full snapshot among {0} entries: is this the right place, and is its volume mounted?")]
    NoFull(usize),
    /// The target is before the oldest full snapshot.
    #[error("the oldest full snapshot is at record {revision} ({}): nothing before it can be restored", format_time(*.stamp_us))]
    TooEarly {
        /// The revision of that snapshot.
        revision: u64,
        /// Its time.
        stamp_us: u64,
    },
    /// The target is after the newest restorable record.
    #[error("the snapshots reach to record {revision} ({}) only{}", format_time(*.stamp_us), .gap.map(|at| format!("; incremental snapshots after record {at} cannot be used, because an earlier one is missing")).unwrap_or_default())]
    TooLate {
        /// The newest restorable record.
        revision: u64,
        /// Its time.
        stamp_us: u64,
        /// The revision from which a later, unreachable increment starts, if there is one.
        gap: Option<u64>,
    },
    /// The set has snapshots of several clusters.
    #[error("the backup store holds snapshots of several clusters, and none of this one")]
    Mixed,
}

/// Formats a timestamp as RFC 3339, which `--at-time` accepts.
pub(crate) fn format_time(stamp_us: u64) -> String {
    let time = i64::try_from(stamp_us).ok().and_then(|us| jiff::Timestamp::from_microsecond(us).ok());
    time.map_or_else(|| format!("{stamp_us} µs"), |time| time.to_string())
}

impl RestorePlan {
    /// The last file used.
    #[must_use]
    pub fn last(&self) -> &Entry {
        self.increments.last().unwrap_or(&self.full)
    }

    /// All files in order.
    pub fn files(&self) -> impl Iterator<Item = &Entry> {
        std::iter::once(&self.full).chain(&self.increments)
    }

    /// Bytes of all files.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.files().map(|entry| entry.bytes).sum()
    }
}

impl BackupSet {
    /// A set of these entries.
    #[must_use]
    pub fn new(mut entries: Vec<Entry>) -> BackupSet {
        entries.sort_by(|left, right| (left.epoch, left.revision, &left.file).cmp(&(right.epoch, right.revision, &right.file)));
        BackupSet { entries, ..BackupSet::default() }
    }

    /// Returns the subset for one cluster. Several may share a location.
    #[must_use]
    pub fn for_cluster(&self, cluster: &str) -> BackupSet {
        let mut subset = self.filtered(|entry| entry.cluster == cluster);
        let may_belong = |path: &str| !path.starts_with(CONTINUOUS_FOLDER) || path.contains(cluster);
        subset.invalid.retain(|(path, _)| may_belong(path));
        subset.strays.retain(|path| may_belong(path));
        subset
    }

    /// The same set with only some of its entries.
    #[must_use]
    pub fn filtered(&self, keep: impl Fn(&Entry) -> bool) -> BackupSet {
        let mut set = self.clone();
        set.entries.retain(keep);
        set
    }

    /// Full snapshots, oldest first.
    pub fn fulls(&self) -> impl DoubleEndedIterator<Item = &Entry> {
        self.entries.iter().filter(|entry| entry.kind == EntryKind::Full)
    }

    /// The newest entry that is reachable from a full snapshot. The next increment can build on it.
    #[must_use]
    pub fn newest(&self) -> Option<&Entry> {
        self.fulls().flat_map(|full| self.reachable_from(full)).max_by_key(|entry| (entry.epoch, entry.revision))
    }

    /// Returns `full`, followed by every increment that is reachable from it.
    #[must_use]
    pub fn reachable_from<'a>(&'a self, full: &'a Entry) -> Vec<&'a Entry> {
        let mut reached = vec![full];
        let mut names = BTreeSet::from([&full.file]);
        let mut at = 0;
        while let Some(from) = reached.get(at).copied() {
            for next in self.entries.iter().filter(|next| from.is_base_of(next)) {
                if names.insert(&next.file) {
                    reached.push(next);
                }
            }
            at += 1;
        }
        reached
    }

    /// Increments that no full snapshot leads to.
    #[must_use]
    pub fn orphans(&self) -> Vec<&Entry> {
        let reached: BTreeSet<&str> =
            self.fulls().flat_map(|full| self.reachable_from(full)).map(|entry| entry.file.as_str()).collect();
        // Files of the continuous backup are deleted one by one once they are merged.
        let is_merged = |entry: &Entry| {
            let covers = |other: &Entry| {
                (&other.cluster, other.epoch) == (&entry.cluster, entry.epoch) && other.revision >= entry.revision
            };
            entry.is_continuous && self.entries.iter().any(|other| covers(other) && reached.contains(other.file.as_str()))
        };
        self.entries.iter().filter(|entry| !reached.contains(entry.file.as_str()) && !is_merged(entry)).collect()
    }

    /// Plans a restore from the newest suitable full snapshot, with as few increments as possible.
    ///
    /// # Errors
    /// If the target is unreachable, or the set has several clusters.
    pub fn plan(&self, target: RestoreTarget) -> Result<RestorePlan, PlanError> {
        if self.entries.windows(2).any(|pair| pair[0].cluster != pair[1].cluster) {
            return Err(PlanError::Mixed);
        }
        let first = self.fulls().next().ok_or(PlanError::NoFull(self.entries.len()))?;
        let newest_epoch = self.fulls().map(|full| full.epoch).max().unwrap_or(first.epoch);
        let is_candidate = |full: &&Entry| match target {
            RestoreTarget::Newest => full.epoch == newest_epoch,
            RestoreTarget::Revision(revision) => full.revision <= revision,
            RestoreTarget::Time(stamp_us) => full.stamp_us <= stamp_us,
        };
        let fulls: Vec<&Entry> = self.fulls().filter(is_candidate).collect();
        if fulls.is_empty() {
            return Err(PlanError::TooEarly { revision: first.revision, stamp_us: first.stamp_us });
        }
        let reaches = |entry: &Entry| match target {
            RestoreTarget::Newest => false,
            RestoreTarget::Revision(revision) => entry.revision >= revision,
            RestoreTarget::Time(stamp_us) => entry.stamp_us >= stamp_us,
        };
        let paths = || fulls.iter().rev().map(|full| self.shortest_chain(full, reaches));
        if target == RestoreTarget::Newest {
            let best = paths().max_by_key(|plan| (plan.last().revision, plan.full.revision));
            return best.ok_or(PlanError::NoFull(self.entries.len()));
        }
        if let Some(plan) = paths().find(|plan| reaches(plan.last())) {
            return Ok(plan);
        }
        let ends = paths().map(|plan| (plan.last().revision, plan.last().stamp_us)).max();
        let (revision, stamp_us) = ends.unwrap_or((first.revision, first.stamp_us));
        let gap = self.orphans().iter().map(|entry| entry.after_revision).find(|at| *at >= revision);
        Err(PlanError::TooLate { revision, stamp_us, gap })
    }

    /// Finds the shortest chain from `full` to an entry that satisfies `reaches`, or else to the highest reachable revision.
    fn shortest_chain(&self, full: &Entry, reaches: impl Fn(&Entry) -> bool) -> RestorePlan {
        let mut paths: Vec<Vec<&Entry>> = vec![vec![]];
        let mut seen = BTreeSet::from([&full.file]);
        let mut furthest: Vec<&Entry> = Vec::new();
        let mut at = 0;
        while let Some(path) = paths.get(at).cloned() {
            let end = path.last().copied().unwrap_or(full);
            if reaches(end) {
                furthest = path;
                break;
            }
            if end.revision > furthest.last().map_or(full.revision, |entry| entry.revision) {
                furthest.clone_from(&path);
            }
            for next in self.entries.iter().filter(|next| end.is_base_of(next)) {
                if seen.insert(&next.file) {
                    paths.push([&path[..], &[next]].concat());
                }
            }
            at += 1;
        }
        RestorePlan { full: full.clone(), increments: furthest.into_iter().cloned().collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::tests::{full, increment};

    fn names(plan: RestorePlan) -> Vec<String> {
        plan.files().map(|entry| entry.file.clone()).collect()
    }

    #[test]
    fn a_point_is_reached_from_the_newest_full_snapshot_before_it() {
        let set = BackupSet::new(vec![full(10), increment(10, 20), increment(20, 30), full(25), increment(30, 40)]);
        assert_eq!(names(set.plan(RestoreTarget::Revision(10)).unwrap()), ["full-10"]);
        assert_eq!(names(set.plan(RestoreTarget::Revision(12)).unwrap()), ["full-10", "10-20"]);
        assert_eq!(names(set.plan(RestoreTarget::Revision(25)).unwrap()), ["full-25"]);
        assert_eq!(names(set.plan(RestoreTarget::Revision(28)).unwrap()), ["full-10", "10-20", "20-30"]);
        assert_eq!(names(set.plan(RestoreTarget::Time(35_000)).unwrap()), ["full-10", "10-20", "20-30", "30-40"]);
        assert_eq!(names(set.plan(RestoreTarget::Newest).unwrap()), ["full-10", "10-20", "20-30", "30-40"]);
    }

    #[test]
    fn an_increment_that_leads_nowhere_does_not_hide_the_way() {
        let set = BackupSet::new(vec![full(0), increment(0, 10), increment(0, 8), increment(8, 20)]);
        assert_eq!(names(set.plan(RestoreTarget::Revision(15)).unwrap()), ["full-0", "0-8", "8-20"]);
    }

    #[test]
    fn a_restore_plan_names_what_is_missing() {
        let set = BackupSet::new(vec![full(10), increment(10, 20), increment(30, 40)]);
        let early = set.plan(RestoreTarget::Revision(9)).unwrap_err().to_string();
        assert!(early.starts_with("the oldest full snapshot is at record 10 (1970-01-01T00:00:00.0"), "{early}");
        let late = set.plan(RestoreTarget::Revision(35)).unwrap_err().to_string();
        assert!(
            late.contains("reach to record 20")
                && late.contains("incremental snapshots after record 30 cannot be used, because an earlier"),
            "{late}"
        );
        assert_eq!(set.orphans().len(), 1);
        assert_eq!(BackupSet::default().plan(RestoreTarget::Newest), Err(PlanError::NoFull(0)));
        let other = Entry { cluster: "other".into(), ..full(11) };
        assert_eq!(BackupSet::new(vec![full(10), other]).plan(RestoreTarget::Newest), Err(PlanError::Mixed));
    }

    #[test]
    fn an_increment_of_another_timeline_does_not_join() {
        let forked = Entry { after_chain: "another".into(), ..increment(10, 20) };
        let later = Entry { epoch: 2, ..increment(10, 20) };
        for unrelated in [forked, later] {
            assert!(!full(10).is_base_of(&unrelated));
        }
        assert!(full(10).is_base_of(&increment(10, 20)));
    }
}
