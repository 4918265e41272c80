//! Determines what a backup set can restore, for health checks, drills, verification, restores, pruning and dropping root keys.
//!
//! Callers differ only in the faults that they know: missing files, failed checks and missing root keys. A file without an entry
//! is no gap, because a crash during an upload leaves one.

use crate::entry::{Entry, parse_position};
use crate::set::{ABANDONED_EXTENSION, BackupSet, PlanError, RestorePlan, RestoreTarget, format_time};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The newest record that a set can restore, and whether later records are missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restorable {
    /// The epoch of the newest restorable record.
    pub epoch: u32,
    /// The number of that record; 0 if nothing can be restored.
    pub revision: u64,
    /// Its time, microseconds since 1970.
    pub stamp_us: u64,
    /// The newest record that is known to have existed.
    pub known_revision: u64,
    /// Why nothing can be restored, or why newer files cannot.
    pub problem: Option<String>,
}

impl Restorable {
    /// The result for a location from which nothing can be restored.
    #[must_use]
    pub fn nothing(why: String) -> Restorable {
        Restorable { problem: Some(why), ..Restorable::default() }
    }

    /// Raises `known_revision` to at least `revision`.
    #[must_use]
    pub fn with_known_revision(self, revision: u64) -> Restorable {
        Restorable { known_revision: self.known_revision.max(revision), ..self }
    }
}

impl fmt::Display for Restorable {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.revision == 0 {
            write!(out, "nothing can be restored")?;
        } else {
            write!(out, "restorable up to record {} ({}), ", self.revision, format_time(self.stamp_us))?;
            match self.known_revision.saturating_sub(self.revision) {
                0 => write!(out, "the newest known record")?,
                behind => write!(out, "{behind} behind the newest known record")?,
            }
        }
        self.problem.iter().try_for_each(|problem| write!(out, ": {problem}"))
    }
}

impl BackupSet {
    /// Marks the files that a keyring cannot decrypt. `has_key` says whether it holds a version of the root key.
    pub fn require_keys(&mut self, has_key: impl Fn(u32) -> bool) {
        for Entry { file, key_version, .. } in self.entries.iter().filter(|entry| !has_key(entry.key_version)) {
            let why = format!(
                "{file} is encrypted with version {key_version} of the root key, which the seal file does not hold: use a seal \
                 file from that time"
            );
            self.faults.entry(file.clone()).or_insert(why);
        }
    }

    /// The set without the files that are known to be missing, damaged or undecryptable.
    #[must_use]
    pub fn usable(&self) -> BackupSet {
        self.filtered(|entry| !self.faults.contains_key(&entry.file))
    }

    /// Plans a restore to `target` from usable files only.
    ///
    /// # Errors
    /// If there is no such plan. The message names the fault that prevents it.
    pub fn usable_plan(&self, target: RestoreTarget) -> Result<RestorePlan, String> {
        let intended = self.plan(target).map_err(|error| error.to_string())?;
        let Some(fault) = intended.files().find_map(|entry| self.faults.get(&entry.file)) else { return Ok(intended) };
        // Another epoch has other records under the same numbers.
        let same_epoch = self.usable().filtered(|entry| entry.epoch == intended.full.epoch);
        same_epoch.plan(target).map_err(|_: PlanError| fault.clone())
    }

    /// Determines what this single-cluster set can restore, given the known faults.
    #[must_use]
    pub fn restorable(&self) -> Restorable {
        let plan = match self.usable_plan(RestoreTarget::Newest) {
            Ok(plan) => plan,
            Err(why) => return Restorable::nothing(self.damaged_manifest_after((0, 0)).unwrap_or(why)),
        };
        let Entry { epoch, revision, stamp_us, .. } = *plan.last();
        // A file without a manifest shows that its records existed. It is no gap, because a crash during an upload leaves one.
        let named = self.invalid.iter().map(|(path, _)| path).chain(&self.strays).filter_map(|path| parse_position(path));
        let known = self.entries.iter().map(|entry| (entry.epoch, entry.revision)).chain(named);
        let known_revision = known.filter(|known| known.0 == epoch).map(|known| known.1).max().unwrap_or(revision);
        let problem = self.damaged_manifest_after((epoch, revision)).or_else(|| self.gap_after((epoch, revision)));
        Restorable { epoch, revision, stamp_us, known_revision, problem }
    }

    fn damaged_manifest_after(&self, point: (u32, u64)) -> Option<String> {
        let mut manifests = self.invalid.iter().filter(|(path, _)| !path.ends_with(ABANDONED_EXTENSION));
        let (path, why) = manifests.find(|(path, _)| parse_position(path).is_none_or(|position| position > point))?;
        Some(format!("{path} was changed or damaged, or is unreadable ({why}), and may describe the newest snapshot"))
    }

    fn gap_after(&self, point: (u32, u64)) -> Option<String> {
        let later = || self.entries.iter().filter(|entry| (entry.epoch, entry.revision) > point);
        let first = later().next()?;
        let gap =
            || format!("there is a gap: {} cannot be used, because a file that it builds on is missing or unusable", first.file);
        Some(later().find_map(|entry| self.faults.get(&entry.file).cloned()).unwrap_or_else(gap))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::tests::{full, increment};

    #[test]
    fn a_gap_is_a_problem_until_a_full_snapshot_follows_it() {
        let mut entries = vec![full(10), increment(10, 20), increment(30, 40)];
        let found = BackupSet::new(entries.clone()).restorable();
        assert_eq!((found.revision, found.known_revision), (20, 40));
        assert!(found.to_string().contains("20 behind the newest known record: there is a gap: 30-40"), "{found}");
        entries.push(full(50));
        assert_eq!(BackupSet::new(entries).restorable().problem, None);
    }

    #[test]
    fn an_increment_needs_the_key_of_its_full_snapshot() {
        let mut set = BackupSet::new(vec![full(10), Entry { key_version: 2, ..increment(10, 20) }]);
        set.require_keys(|version| version == 2);
        assert!(set.restorable().to_string().starts_with("nothing can be restored: full-10 is encrypted with version 1"));
    }

    #[test]
    fn a_damaged_file_is_bypassed_within_its_epoch_only() {
        for (epoch, expected) in [(1, 20), (2, 0)] {
            let mut set = BackupSet::new(vec![full(10), increment(10, 20), Entry { epoch, ..full(20) }]);
            set.faults.insert("full-20".into(), "damaged".into());
            assert_eq!(set.restorable().revision, expected);
        }
    }
}
