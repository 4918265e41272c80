//! Which records the files of the audit backup cover, according to their names.
//!
//! After a restore, two epochs have different records under the same numbers. A file of an earlier epoch belongs to today's journal only
//! up to the record where the next epoch began.

use super::file::AuditFile;
use node_domain::recovery::{BOOTSTRAP_EPOCH, Timeline};
use node_domain::{State, limits};
use std::ops::Range;

/// A file with this many records is complete. Smaller ones are merged.
pub(super) const FILE_RECORDS: u64 = 16_384;
/// Small files are merged when there are this many.
const SMALL_FILES_MAX: usize = 32;
/// Most bytes of the small files that are merged into one.
const MERGED_BYTES_MAX: u64 = 4 << 20;

/// The epochs that led to a state.
#[derive(Clone, Copy)]
pub(super) struct Lineage<'a> {
    pub(super) epoch: u32,
    timelines: &'a [Timeline],
}

/// The next file to write.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Upload {
    /// The first record that no file has.
    pub(super) next: u64,
    /// The small files before it, oldest first, whose records the new file takes over.
    pub(super) replaces: Vec<AuditFile>,
}

impl<'a> Lineage<'a> {
    pub(super) fn from_state(state: &'a State) -> Lineage<'a> {
        Lineage { epoch: state.epoch(), timelines: state.recovery().timelines() }
    }

    /// The last record that an earlier epoch shares with this one. `None` for this epoch, and for those that did not lead to it.
    pub(super) fn shared_with(&self, epoch: u32) -> Option<u64> {
        // A full list may have dropped the timeline that followed the first epoch.
        let initial = (epoch == BOOTSTRAP_EPOCH && self.timelines.len() < limits::TIMELINES_MAX).then_some(0);
        let following = self.timelines.iter().position(|timeline| timeline.epoch == epoch).map(|at| at + 1).or(initial)?;
        self.timelines.get(following).map(|timeline| timeline.after.0)
    }

    /// The records of a file that are in this epoch's journal.
    pub(super) fn records_in(&self, file: &AuditFile) -> Range<u64> {
        let last = if file.epoch == self.epoch { file.last } else { file.last.min(self.shared_with(file.epoch).unwrap_or(0)) };
        file.first..last + 1
    }

    /// What to upload so that the sorted `files` cover the records `held`.
    pub(super) fn next_upload(&self, files: &[AuditFile], held: Range<u64>) -> Option<Upload> {
        // Until the first record of a new epoch has committed, the state does not say where the last one ended.
        if self.epoch != self.timelines.last().map_or(BOOTSTRAP_EPOCH, |timeline| timeline.epoch) {
            return None;
        }
        let mut next = held.start;
        for records in files.iter().map(|file| self.records_in(file)) {
            if records.contains(&next) {
                next = records.end;
            }
        }
        if next >= held.end {
            return None;
        }
        let mut small = Vec::new();
        let mut start = next;
        let mut bytes = 0;
        for file in files.iter().rev().filter(|file| file.epoch == self.epoch && file.first >= held.start) {
            if file.last + 1 == start && next - file.first < FILE_RECORDS && file.bytes <= MERGED_BYTES_MAX - bytes {
                start = file.first;
                bytes += file.bytes;
                small.insert(0, *file);
            }
        }
        let is_merged = small.len() >= SMALL_FILES_MAX || held.end - start >= FILE_RECORDS;
        Some(Upload { next, replaces: if is_merged { small } else { Vec::new() } })
    }
}

/// The oldest record from which the sorted `files` lead to `state` without a gap. That is the state's next record if they do not reach it.
pub(crate) fn oldest_copied(files: &[AuditFile], state: &State) -> u64 {
    let lineage = Lineage::from_state(state);
    let mut oldest = state.revision().0 + 1;
    for records in files.iter().rev().map(|file| lineage.records_in(file)) {
        if records.contains(&(oldest - 1)) {
            oldest = records.start;
        }
    }
    oldest
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::{Revision, Stamp};

    const FOUNDED: Lineage<'static> = Lineage { epoch: 1, timelines: &[] };

    fn file(first: u64, last: u64, epoch: u32) -> AuditFile {
        AuditFile { first, last, epoch, node: None, bytes: 100 }
    }

    #[test]
    fn a_gap_is_filled_and_a_complete_backup_needs_nothing() {
        let next = |files: &[AuditFile]| FOUNDED.next_upload(files, 1..31).map(|upload| upload.next);
        assert_eq!(next(&[]), Some(1));
        assert_eq!(next(&[file(1, 10, 1), file(21, 30, 1)]), Some(11));
        assert_eq!(next(&[file(1, 25, 1), file(5, 6, 1), file(21, 30, 1)]), None);
    }

    #[test]
    fn records_that_a_restore_left_behind_do_not_cover_the_new_ones() {
        let timelines = [Timeline { epoch: 9, after: Revision(15), since: Stamp(0), anew: true }];
        let restored = Lineage { epoch: 9, timelines: &timelines };
        // Epoch 7 is another restore of the same cluster.
        let files = [file(1, 30, 1), file(16, 40, 7)];
        assert_eq!(restored.next_upload(&files, 1..25), Some(Upload { next: 16, replaces: Vec::new() }));
        assert_eq!([1, 7, 9].map(|epoch| restored.shared_with(epoch)), [Some(15), None, None]);
    }

    #[test]
    fn the_number_of_files_grows_with_the_records_and_not_with_the_uploads() {
        for step in [1, 50, 1000, 9000] {
            let mut files = Vec::new();
            for end in (1..=500).map(|round| 1 + round * step) {
                let Upload { next, replaces } = FOUNDED.next_upload(&files, 1..end).unwrap();
                files.retain(|file| !replaces.contains(file));
                files.push(file(replaces.first().map_or(next, |file| file.first), end - 1, 1));
                assert_eq!(FOUNDED.next_upload(&files, 1..end), None);
                assert!(files.len() as u64 <= end / FILE_RECORDS + SMALL_FILES_MAX as u64, "{step}: {}", files.len());
            }
        }
    }
}
