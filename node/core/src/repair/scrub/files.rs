//! Scrubs the journal, the Raft log and the snapshots.

use super::{Scrub, ScrubTargets, Stopped, is_loss};
use crate::engine::snapshots::is_damage;
use node_domain::repair::RepairPart;
use std::path::PathBuf;
use std::time::Duration;
use storage::journal::{JournalError, JournalSpan};
use storage::segment::SegmentError;
use storage::wal::WalError;
use tokio::time::Instant;

/// How long a new snapshot may take before a damaged one is left to the next pass.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(120);

impl Scrub {
    /// Verifies every frame, leaf and link of the journal. Returns whether it is intact now.
    pub(super) fn check_journal(&self) -> Result<bool, Stopped> {
        let ScrubTargets { records, repair, .. } = &self.targets;
        let mut is_intact = true;
        for span in records.journal.spans() {
            let verified = match self.read(|disk| records.journal.check_with(span.segment, disk)) {
                Ok(checked) => Some(checked.next_seq),
                // A segment that was archived meanwhile needs no check.
                Err(_) if span.first_seq < records.journal.first_seq() => continue,
                Err(error) => {
                    self.check_running()?;
                    self.repair_segment(&span, &error)?
                }
            };
            is_intact &= verified.is_some();
            if let Some(next) = verified.filter(|_| is_intact) {
                repair.repairs.update_scrub(|progress| progress.journal_seq = progress.journal_seq.max(next.saturating_sub(1)));
                metrics::gauge!("holdfast_journal_verified_seq").set(next.saturating_sub(1) as f64);
            }
        }
        if is_intact {
            records.mark_intact();
        }
        Ok(is_intact)
    }

    /// Replaces a damaged segment. Returns the number after its last record, if it verifies now.
    fn repair_segment(&self, span: &JournalSpan, error: &JournalError) -> Result<Option<u64>, Stopped> {
        let records = &self.targets.records;
        let exists = records.journal.spans().iter().any(|other| other.segment == span.segment);
        let is_lost = error.damaged_path().is_some()
            || matches!(error, JournalError::Segment(SegmentError::Io { source, .. }) if is_loss(source));
        if !exists || !is_lost {
            if exists {
                self.skip("a journal segment", error);
            }
            return Ok(None);
        }
        records.mark_damaged();
        self.report_damage(RepairPart::Journal, error.to_string());
        let result = self.retry(|| self.wait(records.replace(span)))?;
        if let Err(why) = result {
            self.skip("a journal segment", error);
            self.report_result(RepairPart::Journal, Err(why));
            return Ok(None);
        }
        let checked = self.read(|disk| records.journal.check_with(span.segment, disk));
        self.check_running()?;
        Ok(checked.inspect_err(|error| self.skip("a journal segment", error)).ok().map(|checked| checked.next_seq))
    }

    /// Verifies the older segments of the log. A damaged one can be purged once a snapshot covers it, because the vote and the
    /// newest entries are in memory and in the newest segment.
    pub(super) fn check_log(&self) -> Result<bool, Stopped> {
        let wal = &self.targets.wal;
        let mut is_intact = true;
        for segment in wal.closed_segments() {
            match self.read(|disk| wal.verify_segment(segment, disk)) {
                Ok(_) => {}
                Err(error) => {
                    self.check_running()?;
                    is_intact &= self.repair_log(segment, &error)?;
                }
            }
        }
        Ok(is_intact)
    }

    fn repair_log(&self, segment: u64, error: &WalError) -> Result<bool, Stopped> {
        let is_lost = match error {
            WalError::Corrupt { .. } => true,
            WalError::Io { source, .. } => is_loss(source),
            _ => false,
        };
        if !is_lost {
            self.skip("a log segment", error);
            return Ok(false);
        }
        self.report_damage(RepairPart::Log, error.to_string());
        let result = self.retry(|| self.wait(self.purge_segment(segment)))?;
        if result.is_err() {
            self.skip("a log segment", error);
        }
        Ok(self.report_result(RepairPart::Log, result))
    }

    /// Takes a snapshot and purges the log up to it, which drops the segment.
    async fn purge_segment(&self, segment: u64) -> Result<(), String> {
        let ScrubTargets { replica, wal, .. } = &self.targets;
        let index = replica.trigger_snapshot().await.map_err(|error| error.to_string())?;
        replica.purge_through(index.ok_or("nothing has been applied yet")?).await?;
        if wal.closed_segments().contains(&segment) {
            return Err("the damaged segment contains entries that are not in any snapshot yet".to_owned());
        }
        Ok(())
    }

    /// Verifies every snapshot. A damaged one is quarantined only once a new one exists: until then it may be the best available.
    pub(super) fn check_snapshots(&self) -> Result<bool, Stopped> {
        let snapshots = &self.targets.snapshots;
        let mut damaged = Vec::new();
        for path in snapshots.list().inspect_err(|error| self.skip("the list of snapshots", error)).unwrap_or_default() {
            match self.read(|disk| snapshots.verify_on(disk, &path)) {
                Ok(_) => {}
                Err(error) => {
                    self.check_running()?;
                    // Pruned since it was listed.
                    if !snapshots.disk().exists(&path).unwrap_or(true) {
                        continue;
                    }
                    if !is_damage(&error) {
                        self.skip("a snapshot", &error);
                        continue;
                    }
                    self.report_damage(RepairPart::Snapshot, error.to_string());
                    damaged.push(path);
                }
            }
        }
        if damaged.is_empty() { Ok(true) } else { self.replace_snapshots(&damaged) }
    }

    /// Waits for the renewal task to write a new snapshot, then quarantines the damaged ones.
    fn replace_snapshots(&self, damaged: &[PathBuf]) -> Result<bool, Stopped> {
        let snapshots = &self.targets.snapshots;
        let repairs = &self.targets.repair.repairs;
        let deadline = Instant::now() + RENEWAL_TIMEOUT;
        while repairs.is_active(RepairPart::Snapshot) {
            if Instant::now() > deadline {
                self.skip("a snapshot", &"it is damaged, and has not been replaced yet");
                return Ok(false);
            }
            self.sleep(Duration::from_millis(100))?;
        }
        for path in damaged {
            // It may have been written over by the new one.
            if snapshots.disk().exists(path).unwrap_or(true)
                && snapshots.verify(path).is_err()
                && let Err(error) = snapshots.quarantine(path)
            {
                tracing::warn!(%error, "a damaged snapshot could not be moved aside");
            }
        }
        Ok(true)
    }
}
