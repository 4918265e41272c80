//! Slowly verifies the older part of a large audit backup, which neither uploads nor regular checks list.

use super::coverage::FILE_RECORDS;
use super::file::{AuditFile, list};
use super::upload::read_with_free_name;
use crate::archive::Archive;
use std::sync::Arc;
use std::time::Duration;
use storage_backup::Store;
use storage_backup::audit::{AuditError, ChainVerifier, Position};
use tokio::time::sleep;

const PASS_PAUSE: Duration = Duration::from_secs(600);
/// Added to the pause between passes for each listed file, so that the number of list requests per day does not grow with the
/// backup.
const LISTED_PAUSE: Duration = Duration::from_millis(600);
const FILE_PAUSE: Duration = Duration::from_secs(5);

/// Runs passes while this node leads.
pub async fn run_scrub(archive: Arc<Archive>) {
    let mut verifier = ChainVerifier::new(archive.engine.barrier.cluster(), Some(&archive.identity_key));
    while archive.has_backup() {
        sleep(PASS_PAUSE).await;
        let scrubbed = archive.scrub(&mut verifier).await;
        *archive.backup.scrub_error.lock() = scrubbed.as_ref().err().map(ToString::to_string);
        sleep(LISTED_PAUSE * scrubbed.unwrap_or(0)).await;
    }
}

impl Archive {
    /// Returns the number of listed files.
    async fn scrub(&self, verifier: &mut ChainVerifier) -> Result<u32, AuditError> {
        let mut record = self.listed_from().await.saturating_sub(1);
        if record < self.oldest_unarchived() {
            return Ok(0);
        }
        let Ok(store) = self.location.store().await else { return Ok(0) };
        let mut files = list(&store, &self.engine.barrier.cluster()).await?;
        verifier.retain(&files);
        while record >= self.oldest_unarchived()
            && self.engine.backup.replica.is_leader()
            && let Some(chain) = self.local_chain_at(record).await
        {
            match verifier.step_back(&store, &ChainVerifier::candidates(&files, record), Position { record, chain }).await {
                Ok(before) => record = before.record,
                Err(fault) => {
                    let AuditError::Gap { lost, .. } = &fault else { return Err(fault) };
                    tracing::warn!("{fault}; the records are copied again");
                    let lost = lost.clone();
                    let written = self.copy_again(&store, &files, record).await.ok_or(fault)?;
                    files.retain(|file| !lost.contains(file));
                    files.insert(files.partition_point(|file| *file < written), written);
                }
            }
            sleep(FILE_PAUSE).await;
        }
        Ok(files.len() as u32)
    }

    /// Writes one file into the gap that ends with the record `last`. It replaces none of `files`.
    async fn copy_again(&self, store: &Store, files: &[AuditFile], last: u64) -> Option<AuditFile> {
        let covered = files.iter().map(|file| file.last).filter(|end| *end < last).max().unwrap_or(0);
        let first = (covered.max(last.saturating_sub(FILE_RECORDS)) + 1).max(self.engine.journal.first_seq());
        let cluster = self.engine.barrier.cluster();
        let epoch = self.engine.view().state.epoch();
        let others = ChainVerifier::candidates(files, last);
        let abandoned = store.abandoned().await.ok()?;
        let is_taken = move |first, last| {
            let path = AuditFile { first, last, epoch, node: None, bytes: 0 }.path(&cluster);
            abandoned.contains(&path) || others.iter().any(|other| other.path(&cluster) == path)
        };
        let journal = self.engine.journal.clone();
        let block = raft::offload(move || read_with_free_name(&journal, first, first..last + 1, is_taken)).await.ok()?.ok()??;
        let store = self.location.writable_store(&self.engine, self).await.ok()?;
        self.write_copy(&store, epoch, block).await.ok()
    }
}
