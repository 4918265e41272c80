//! The leader verifies the audit backup a few files at a time, and replaces lost ones from its journal.

use super::coverage::FILE_RECORDS;
use crate::archive::{Archive, files_per_check};
use crate::backups::AuditBackup;
use std::time::Duration;
use storage_backup::Store;
use storage_backup::audit::{AuditError, ChainVerifier, Position};

/// After this time, the rest is left to the next check.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A pass from the newest restorable record back to the oldest one that uploads have listed. It may take many checks.
pub(super) struct Pass {
    verifier: ChainVerifier,
    /// The record to verify next.
    next: u64,
    problem: Option<String>,
}

impl Archive {
    /// Continues the pass, or begins one at the record `newest`. Returns the fault that could not be repaired.
    pub(super) async fn check_copies(&self, newest: u64) -> Option<String> {
        if !self.has_backup() {
            return None;
        }
        let store = self.location.store().await.ok()?;
        let mut pass = self.backup.pass.lock().await;
        let pass = pass.get_or_insert_with(|| Pass {
            verifier: ChainVerifier::new(self.engine.barrier.cluster(), Some(&self.identity_key)),
            next: 0,
            problem: None,
        });
        let _ = tokio::time::timeout(TIMEOUT, self.continue_pass(&store, pass, newest)).await;
        pass.problem.clone().or_else(|| self.backup.scrub_error.lock().clone())
    }

    /// The oldest local record that is not archived. Earlier records are covered by the health indicators of the archive and the
    /// journal.
    pub(super) fn oldest_unarchived(&self) -> u64 {
        self.engine.journal.first_seq().max(self.engine.view().state.areas().archive.newest().0 + 1)
    }

    /// The first record covered by the uploader's listing. The scrub verifies earlier records.
    pub(super) async fn listed_from(&self) -> u64 {
        self.backup.uploaded.lock().await.as_ref().map_or(0, |listing| listing.from)
    }

    async fn is_listed(&self, record: u64) -> bool {
        record >= self.listed_from().await.max(self.oldest_unarchived())
    }

    async fn continue_pass(&self, store: &Store, pass: &mut Pass, newest: u64) {
        if !self.is_listed(pass.next).await {
            pass.next = newest;
            pass.problem = None;
            if let Some(listing) = self.backup.uploaded.lock().await.as_ref() {
                pass.verifier.retain(&listing.files);
            }
        }
        for _ in 0..files_per_check(store) {
            if !self.is_listed(pass.next).await {
                return;
            }
            let Some(chain) = self.local_chain_at(pass.next).await else {
                pass.next = 0;
                return;
            };
            let to = Position { record: pass.next, chain };
            let mut step = self.step_back(store, pass, to).await;
            if matches!(step, Err(AuditError::Gap { .. })) && self.copy_new(to.record).await.is_ok() {
                if !self.is_listed(to.record).await {
                    return;
                }
                step = self.step_back(store, pass, to).await;
            }
            pass.problem = step.as_ref().err().map(ToString::to_string);
            let Ok(before) = step else { return };
            pass.next = before.record;
        }
    }

    /// Verifies the file that leads to `to`, and returns the position before it. Unusable files are removed from the listing, so
    /// that their records are uploaded again.
    async fn step_back(&self, store: &Store, pass: &mut Pass, to: Position) -> Result<Position, AuditError> {
        let candidates =
            self.backup.uploaded.lock().await.as_ref().map(|listing| ChainVerifier::candidates(&listing.files, to.record));
        let candidates = candidates.unwrap_or_default();
        let epoch = self.engine.view().state.epoch();
        let step = pass.verifier.step_back(store, &candidates, to).await;
        if let Err(fault @ AuditError::Gap { lost, .. }) = &step
            && let Some(listing) = self.backup.uploaded.lock().await.as_mut()
        {
            let listed = listing.files.len();
            for file in lost {
                let path = file.path(&self.engine.barrier.cluster());
                if !matches!(store.object_version(&path).await, Ok(None)) {
                    listing.unusable.push(*file);
                }
            }
            listing.files.retain(|file| !lost.contains(file));
            // An earlier epoch can have two histories, and file names do not show which one was restored. If this file is from
            // the wrong history, the preceding ones probably are too, so drop them all and let one upload replace them.
            let preceding = to.record.saturating_sub(FILE_RECORDS)..=to.record;
            for other in candidates.iter().filter(|file| file.epoch != epoch && !lost.contains(file)) {
                listing.files.retain(|file| file != other && (file.epoch != other.epoch || !preceding.contains(&file.first)));
            }
            if listing.files.len() < listed {
                tracing::warn!("{fault}; the records are copied again");
            }
        }
        step
    }
}
