//! Copies new records to the backup store.

use super::coverage::{FILE_RECORDS, Lineage, Upload};
use super::file::AuditFile;
use super::recent::{RecentFiles, paths_after};
use crate::archive::Archive;
use crate::backups::AuditBackup;
use futures::future::BoxFuture;
use raft::Replica;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use storage::journal::{Block, Journal, JournalError};
use storage_backup::{Store, StoreError};
use storage_crypto::hex;
use tokio::time::Instant;

/// Most bytes of new records in one file.
const NEW_BYTES_MAX: usize = 16 << 20;
/// The store is listed again after this time, so that deleted files are noticed and replaced.
const LISTING_AGE_MAX: Duration = Duration::from_secs(600);
/// How long one file may take, and how long a snapshot waits for its records.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Copies records while this node leads. It writes no record itself.
pub async fn run_audit_backup(archive: Arc<Archive>, replica: Replica) {
    if !archive.has_backup() {
        return;
    }
    let mut complete_at = Instant::now();
    loop {
        tokio::time::sleep(Duration::from_millis(archive.config.copy_every_ms)).await;
        let began = Instant::now();
        let through = archive.engine.view().state.revision().0;
        let mut copied = Ok(true);
        while copied == Ok(true) && replica.is_leader() && archive.engine.check_live().is_ok() {
            copied = archive.upload_with_timeout(through).await;
            metrics::gauge!("holdfast_audit_backup_lag_seconds").set(complete_at.elapsed().as_secs_f64());
        }
        if !replica.is_leader() {
            // The next leader changes the files.
            *archive.backup.uploaded.lock().await = None;
        }
        let error = copied.err();
        if error.is_none() {
            complete_at = began;
            metrics::gauge!("holdfast_audit_backup_lag_seconds").set(0.0);
        }
        let before = std::mem::replace(&mut archive.backup.status.lock().upload_error, error.clone());
        if let (None, Some(why)) = (before, error) {
            tracing::warn!(why, "audit records could not be copied to the backup store; it will be retried");
        }
    }
}

/// Saving a snapshot waits for its audit records to be copied, because a restore reattaches history backwards from the snapshot's
/// record.
impl AuditBackup for Archive {
    fn newest_copied<'a>(&'a self, store: &'a Store) -> BoxFuture<'a, Option<(u64, String)>> {
        Box::pin(async move {
            let view = self.engine.view();
            let epoch = view.state.epoch();
            let recent = RecentFiles::list(store, view.state.cluster(), epoch, view.state.revision().0).await.ok()?;
            let newest = recent.files.into_iter().filter(|file| file.epoch == epoch).max_by_key(|file| file.last)?;
            Some((newest.last, hex::encode(&self.read_copy(store, newest).await.ok()?.chain_after)))
        })
    }

    fn paths_after<'a>(&'a self, store: &'a Store, revision: u64) -> BoxFuture<'a, Result<Vec<String>, StoreError>> {
        let cluster = self.engine.barrier.cluster();
        let epoch = self.engine.view().state.epoch();
        Box::pin(async move { paths_after(store, &cluster, epoch, revision).await })
    }

    fn check(&self, newest: u64) -> BoxFuture<'_, Option<String>> {
        Box::pin(self.check_copies(newest))
    }

    fn copy_new(&self, through: u64) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            while self.has_backup() && self.upload(through).await? {}
            Ok(())
        })
    }

    fn copy_through(&self, through: u64) -> BoxFuture<'_, Result<(), String>> {
        let copying = async move {
            // Any node can be asked for a snapshot, and only the leader's listing is current.
            *self.backup.uploaded.lock().await = None;
            self.copy_new(through).await
        };
        Box::pin(async move {
            tokio::time::timeout(TIMEOUT, copying).await.unwrap_or_else(|_| Err("they are still being copied".to_owned()))
        })
    }
}

impl Archive {
    async fn upload_with_timeout(&self, through: u64) -> Result<bool, String> {
        let uploaded = tokio::time::timeout(TIMEOUT, self.upload(through)).await;
        uploaded.unwrap_or_else(|_| Err(format!("the backup store did not answer within {} s", TIMEOUT.as_secs())))
    }

    /// Uploads one file if a record up to `through` is not backed up yet. Returns whether to continue.
    async fn upload(&self, through: u64) -> Result<bool, String> {
        let view = self.engine.view();
        let head = self.engine.journal.head();
        if !view.state.is_initialized() || head.is_empty() {
            return Ok(false);
        }
        let lineage = Lineage::from_state(&view.state);
        let cluster = view.state.cluster();
        let mut uploaded = self.backup.uploaded.lock().await;
        // Taken out, so that the store is listed again after an error or a timeout.
        let mut listing = match uploaded
            .take()
            .filter(|listing| listing.at.elapsed() < LISTING_AGE_MAX && !self.location.was_claimed_since(listing.at))
        {
            Some(listing) => listing,
            None => {
                let store = self.location.store().await.map_err(|error| error.to_string())?;
                RecentFiles::list(&store, cluster, lineage.epoch, view.state.revision().0)
                    .await
                    .map_err(|error| error.to_string())?
            }
        };
        let end = head.next_seq.min(through + 1);
        let Some(Upload { next, replaces }) = lineage.next_upload(&listing.files, head.first_seq.max(listing.from)..end) else {
            *uploaded = Some(listing);
            return Ok(false);
        };
        let journal = self.engine.journal.clone();
        let first = replaces.first().map_or(next, |file| file.first);
        let abandoned = listing.abandoned.clone();
        let epoch = lineage.epoch;
        let id = *cluster;
        let unusable = listing.unusable.clone();
        let is_taken = move |first, last| {
            let path = AuditFile { first, last, epoch, node: None, bytes: 0 }.path(&id);
            abandoned.contains(&path) || unusable.iter().any(|file| file.path(&id) == path)
        };
        let block = raft::offload(move || read_with_free_name(&journal, first, next..end, is_taken)).await;
        let Some(block) = block.map_err(|error| error.to_string())?.map_err(|error| error.to_string())? else {
            *uploaded = Some(listing);
            return Ok(false);
        };
        let store = self.location.writable_store(&self.engine, self).await.map_err(|error| error.to_string())?;
        if self.location.was_claimed_since(listing.at) {
            return Ok(true);
        }
        let written = self.write_copy(&store, lineage.epoch, block).await?;
        for file in &replaces {
            // With Object Lock, or credentials that cannot delete, the small files stay. They do no harm.
            if let Err(error) = store.delete_object(&file.path(cluster)).await {
                tracing::debug!(%error, "merged copies of audit records were not deleted");
                break;
            }
        }
        listing.files.retain(|file| !replaces.contains(file));
        listing.files.push(written);
        listing.files.sort_unstable();
        *uploaded = Some(listing);
        Ok(true)
    }
}

/// Like [`read_block`], but adjusts the range one record at a time until the file's name is unused. `None` if no such range
/// exists yet.
pub(super) fn read_with_free_name(
    journal: &Journal,
    mut first: u64,
    mut new: Range<u64>,
    is_taken: impl Fn(u64, u64) -> bool,
) -> Result<Option<Block>, JournalError> {
    while !new.is_empty() {
        let block = read_block(journal, first, new.clone(), NEW_BYTES_MAX)?;
        let last = block.next_seq() - 1;
        if !is_taken(first, last) {
            return Ok(Some(block));
        }
        if first > journal.first_seq() {
            first -= 1;
        } else {
            new.end = last;
        }
    }
    Ok(None)
}

/// Reads all records from `first` up to the `new` ones, and as many of those as fit in a file, but at least one.
pub(super) fn read_block(journal: &Journal, first: u64, new: Range<u64>, bytes_max: usize) -> Result<Block, JournalError> {
    let next = new.start;
    let end = new.end;
    let merged = if first < next { journal.read(first, (next - first) as usize, usize::MAX)? } else { Vec::new() };
    let new = journal.read(next, (end - next).min(FILE_RECORDS) as usize, bytes_max)?;
    let Some(chain_after) = new.last().map(|record| record.chain).filter(|_| merged.len() as u64 == next - first) else {
        return Err(JournalError::NotKept { seq: next, first_seq: journal.first_seq() });
    };
    let leaves = merged.into_iter().chain(new).map(|record| record.leaf).collect();
    Ok(Block { first_seq: first, leaves, chain_before: journal.chain_before(first)?, chain_after })
}
