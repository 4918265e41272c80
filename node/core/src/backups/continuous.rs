//! The continuous backup: small increments that lead from the newest snapshot to the present.
//!
//! They are not recorded in the journal, so an idle cluster stays idle. Snapshots never build on them: the next one covers the same
//! records, and they are then deleted (`verification`). Two nodes may write at once, because both copy the same committed log.
//!
//! The files are in `continuous/CLUSTER/`. As a separate layer, they can be merged and deleted freely, a long snapshot does not
//! delay them, and earlier releases still restore the set. The price is that each record is uploaded at least twice. Followers
//! ask the leader how far they reach.

use super::divergence::snapshot_revision;
use super::increment::IncrementError;
use super::manager::increment_base;
use super::{BackupError, BackupManager, StagedSnapshot, create_error};
use node_domain::ids::Stamp;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use storage_backup::{CONTINUOUS_FILES_MAX, Entry, EntryKind, RestoreTarget};
use storage_crypto::hex;
use tokio::time::{Instant, timeout};

/// This many files are merged into one, if they have at most `MERGE_BYTES_MAX` together.
const MERGE_FILES: usize = 16;
const MERGE_BYTES_MAX: u64 = 4 << 20;
/// At either of these sizes the next snapshot is taken early, before the Raft log that it needs is purged.
const SNAPSHOT_FILES: usize = CONTINUOUS_FILES_MAX / 3;
const SNAPSHOT_BYTES: u64 = 256 << 20;
/// This many records are uploaded even if none is a change, so that the next change does not wait behind them.
const UNCHANGED_RECORDS_MAX: u64 = 10_000;
/// How long an upload waits for its audit records, without which a restore to it cannot reattach the audit log.
const AUDIT_TIMEOUT: Duration = Duration::from_secs(5);
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause while a request waits for the first snapshot.
const AWAITED_RETRY: Duration = Duration::from_millis(100);

/// The newest snapshot, and the files that follow it.
pub(super) struct Tail {
    /// When the journal last recorded a snapshot. A newer one becomes the base.
    recorded: Option<Stamp>,
    listed: Instant,
    base: Entry,
    files: Vec<Entry>,
}

impl Tail {
    fn head(&self) -> &Entry {
        self.files.last().unwrap_or(&self.base)
    }

    fn bytes(&self) -> u64 {
        self.files.iter().map(|entry| entry.bytes).sum()
    }

    /// While snapshots fail, large files are merged too: a restore reads only the newest [`CONTINUOUS_FILES_MAX`].
    fn must_merge(&self) -> bool {
        self.files.len() >= 2 * SNAPSHOT_FILES
    }
}

impl BackupManager {
    /// Uploads changes while this node leads.
    pub async fn back_up_continuously(self: Arc<Self>) {
        let tracker = &self.engine.backup;
        let Some(every) = tracker.config.continuous_every() else { return };
        let mut next = Instant::now();
        loop {
            let _ = tokio::time::timeout_at(next, tracker.upload_now.notified()).await;
            next = Instant::now() + every;
            if !tracker.replica.is_leader() {
                // The leader changes the files.
                *self.tail.lock().await = None;
                continue;
            }
            let awaited = Stamp(tracker.awaited_us.load(Ordering::Relaxed));
            self.upload_changes(awaited).await;
            let progress = tracker.progress();
            if tracker.is_continuous() && progress.saved_us < awaited.0 && !progress.is_stalled {
                next = Instant::now() + AWAITED_RETRY;
            }
        }
    }

    /// Tries, for a few seconds, to get all of this node's records backed up. If the leader does not upload them, as when all
    /// nodes are stopping, this node does.
    pub async fn flush(&self) {
        let stamp = self.engine.view().state.stamp();
        if !self.engine.backup.save_through(stamp).await && timeout(STOP_TIMEOUT, self.upload_changes(stamp)).await.is_err() {
            tracing::warn!("the newest changes are not backed up: the backup location did not answer within {STOP_TIMEOUT:?}");
        }
    }

    /// Uploads the new records if one of them is a change, or is not later than `awaited`.
    async fn upload_changes(&self, awaited: Stamp) {
        let tracker = &self.engine.backup;
        if !tracker.is_continuous() {
            return;
        }
        let mut cached = self.tail.lock().await;
        let began = Instant::now();
        let stamp = self.engine.view().state.stamp();
        // Taken out, so that the location is listed again after an error or a cancellation.
        match self.extend(cached.take(), awaited).await {
            Ok(tail) => {
                tracker.progress.send_modify(|progress| {
                    let head = tail.head();
                    progress.saved_revision = head.revision;
                    progress.saved_us = head.stamp_us;
                    progress.saved_digest.clone_from(&head.state_digest);
                    progress.unsaved_ms = progress.unsaved_ms.min(began.elapsed().as_millis() as u64);
                    progress.upload_error = None;
                    progress.is_stalled = false;
                });
                let replica = &tracker.replica;
                let is_log_long = replica.log_bytes_after(tail.base.log_index) >= replica.config().log_growth_bytes_max();
                if tail.files.len() >= SNAPSHOT_FILES || tail.bytes() >= SNAPSHOT_BYTES || is_log_long {
                    *tracker.snapshot_needed_after.lock() = Some(stamp);
                }
                *cached = Some(tail);
            }
            Err(IncrementError::NeedsFull(why)) => {
                tracing::debug!(why, "the continuous backup waits for a full snapshot");
                *tracker.full_needed_after.lock() = Some(stamp);
            }
            Err(IncrementError::Failed(error)) => tracker.progress.send_modify(|progress| {
                progress.is_stalled = true;
                if progress.upload_error.replace(error.to_string()).is_none() {
                    tracing::warn!(%error, "changes could not be uploaded to the backup location");
                }
            }),
        }
    }

    async fn extend(&self, tail: Option<Tail>, awaited: Stamp) -> Result<Tail, IncrementError> {
        let recorded = self.engine.view().state.recovery().last_snapshot().map(|saved| saved.at);
        let mut tail = match tail.filter(|tail| tail.recorded == recorded && !self.location.was_claimed_since(tail.listed)) {
            Some(tail) => tail,
            None => self.load_tail(recorded).await?,
        };
        if !self.is_due(tail.head(), awaited) {
            return Ok(tail);
        }
        let store = self.writable_store().await?;
        // Check that the previous file still exists: writes to a directory succeed even after its volume was unmounted.
        if self.location.was_claimed_since(tail.listed) || !store.contains(tail.head()).await.map_err(BackupError::from)? {
            tail = self.load_tail(recorded).await?;
            if !self.is_due(tail.head(), awaited) {
                return Ok(tail);
            }
        }
        let file = self.next_file(&mut tail).await?;
        // The audit backup reports its own failures, and the changes matter more.
        let _ = timeout(AUDIT_TIMEOUT, self.audit.copy_new(file.entry.revision)).await;
        let entry = Entry { is_continuous: true, ..file.entry.clone() };
        self.engine.check_live().map_err(BackupError::from)?;
        store.put(&file.path, &entry, file.signed.clone(), |_| ()).await.map_err(BackupError::from)?;
        tail.files.push(entry);
        Ok(tail)
    }

    fn is_due(&self, head: &Entry, awaited: Stamp) -> bool {
        let view = self.engine.view();
        let records = view.state.revision().0.saturating_sub(head.revision);
        let has_changed = hex::encode(&view.state.digest()) != head.state_digest;
        records > 0 && (has_changed || awaited.0 > head.stamp_us || records >= UNCHANGED_RECORDS_MAX)
    }

    /// The increment after the tail's head, or one from its base that replaces all its files.
    async fn next_file(&self, tail: &mut Tail) -> Result<StagedSnapshot, IncrementError> {
        if tail.must_merge() || (tail.files.len() >= MERGE_FILES && tail.bytes() <= MERGE_BYTES_MAX) {
            match self.increment_after(&tail.base).await {
                // This node's log does not reach back that far.
                Err(IncrementError::NeedsFull(_)) if !tail.must_merge() => {}
                merged => return merged.inspect(|_| tail.files.clear()),
            }
        }
        self.increment_after(tail.head()).await
    }

    async fn increment_after(&self, entry: &Entry) -> Result<StagedSnapshot, IncrementError> {
        let base =
            increment_base(entry).ok_or_else(|| IncrementError::NeedsFull(format!("{} has no valid chain hash", entry.file)))?;
        let backups = self.backups.clone();
        raft::offload(move || backups.create_increment(&base)).await.map_err(create_error)?
    }

    async fn load_tail(&self, recorded: Option<Stamp>) -> Result<Tail, IncrementError> {
        let store = self.writable_store().await?;
        let listed = Instant::now();
        let cluster = hex::encode(&self.engine.barrier.cluster());
        let epoch = self.engine.view().state.epoch();
        let from = snapshot_revision(&self.filter_epoch(&self.own_set().await?));
        let set = store.set_from(&cluster, epoch, from).await.map_err(BackupError::from)?;
        let set = self.filter_epoch(&self.filter_own(set)).usable();
        let snapshots =
            set.filtered(|entry| !entry.is_continuous).usable_plan(RestoreTarget::Newest).map_err(IncrementError::NeedsFull)?;
        let base = snapshots.last().clone();
        // Plans start at a full snapshot, so the base is treated as one.
        let mut following = set.filtered(|entry| entry.is_continuous);
        following.entries.insert(0, Entry { kind: EntryKind::Full, ..base.clone() });
        let files = following.usable_plan(RestoreTarget::Newest).map_err(IncrementError::NeedsFull)?.increments;
        Ok(Tail { recorded, listed, base, files })
    }
}
