//! The background task that archives old records. The leader, or a node that is low on space, uploads them. Every node deletes
//! its own once it has verified the copy.

use super::commit::{describe_segment, read_stamp};
use super::{Archive, ArchiveError};
use crate::backups::AuditBackup;
use node_domain::State;
use node_domain::areas::archive::ArchivedSegment;
use node_domain::ids::{Revision, Stamp};
use node_domain::migration;
use proto_time::Backoff;
use raft::Replica;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use storage::Identity;
use storage::journal::{JournalError, JournalSpan};
use storage::journal_index::{RecordFilter, Search};

/// How often to check whether records are old enough.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The pause between two segments, which leaves I/O capacity for other work.
const PAUSE: Duration = Duration::from_millis(20);
const RETRY: Backoff = Backoff::from_millis(10_000, 3_600_000);
/// How long archiving waits for the audit backup.
const COPY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a removal first waits for running queries. It doubles after each timeout, so that overlapping queries cannot stop
/// archiving.
const PIN_WAIT: Duration = Duration::from_secs(1);

/// The state of the task on one node.
struct Archiver {
    archive: Arc<Archive>,
    replica: Replica,
    /// The last record of the next segment to archive, and its stamp.
    next: Option<(u64, Stamp)>,
    /// The archive was verified against this node's journal up to this record.
    verified_through: u64,
    pin_wait: Duration,
    /// Records before this one are archived for lack of space, whatever their age and retention. 0 if there is enough space.
    excess_end: u64,
}

/// Archives old records for as long as the node runs. Returns at once unless archiving is configured.
pub async fn run_archiver(archive: Arc<Archive>, replica: Replica) {
    if !archive.config.archives() || !archive.has_location() {
        return;
    }
    let mut archiver = Archiver { archive, replica, next: None, verified_through: 0, pin_wait: PIN_WAIT, excess_end: 0 };
    let mut backoff = RETRY;
    loop {
        let moved = archiver.step().await;
        let (error, pause) = match moved {
            Ok(true) => (None, PAUSE),
            Ok(false) => (None, POLL_INTERVAL),
            Err(why) => {
                tracing::warn!(why, "old records stay on this node's disk: they could not be archived yet");
                (Some(why), backoff.next_delay())
            }
        };
        // A disk that is filling up cannot wait an hour for the next attempt.
        if error.is_none() || archiver.excess_end > 0 {
            backoff = RETRY;
        }
        *archiver.archive.last_error.lock() = error;
        tokio::time::sleep(pause).await;
    }
}

impl Archiver {
    /// Uploads or deletes one segment. Returns whether there was one.
    async fn step(&mut self) -> Result<bool, String> {
        let view = self.archive.engine.view();
        // The migration decides which of the old records are still to be indexed.
        if !migration::is_done(&view.state) {
            return Ok(false);
        }
        metrics::gauge!("holdfast_journal_archived_seq").set(view.state.areas().archive.newest().0 as f64);
        self.excess_end = self.archive.excess_end().await;
        let is_low = self.excess_end > 0;
        if is_low && self.delete_oldest(&view.state).await? {
            return Ok(true);
        }
        if (self.replica.is_leader() || (is_low && self.replica.leader().is_some()))
            && self.archive.engine.check_live().is_ok()
            && let Some((span, stamp)) = self.due_segment(&view.state).await?
        {
            self.upload(&span, stamp).await?;
            return Ok(true);
        }
        Ok(!is_low && self.delete_oldest(&view.state).await?)
    }

    /// Whether a record is old enough to archive, by log time. That stops on an idle cluster, but so does the journal's growth.
    fn is_old(&self, stamp: Stamp, state: &State) -> bool {
        self.archive.archives_by_age() && stamp.plus_ms(self.archive.config.keep_ms) <= state.stamp()
    }

    /// The segment that comes next in the archive, with the stamp of its last record, once it is old enough or its space is needed.
    async fn due_segment(&mut self, state: &State) -> Result<Option<(JournalSpan, Stamp)>, String> {
        let journal = self.archive.engine.journal.clone();
        let newest = state.areas().archive.newest().0;
        let span = journal.spans().into_iter().find(|span| span.next_seq.is_some_and(|next| next > newest + 1));
        let Some((span, next)) = span.and_then(|span| Some((span.clone(), span.next_seq?))) else { return Ok(None) };
        let last = next - 1;
        let stamp = match self.next.filter(|(cached, _)| *cached == last) {
            Some((_, stamp)) => stamp,
            None => run_blocking(move || read_stamp(&journal, last)).await?,
        };
        self.next = Some((last, stamp));
        let is_due = next <= self.excess_end
            || (self.replica.is_leader() && self.is_old(stamp, state) && !self.is_retained(span.first_seq..next, state).await?);
        Ok(is_due.then_some((span, stamp)))
    }

    /// Whether the retention of an environment keeps one of these records on the nodes.
    async fn is_retained(&self, records: Range<u64>, state: &State) -> Result<bool, String> {
        let longer = state.areas().audit_streams.retention_ms().filter(|(_, keep_ms)| *keep_ms > self.archive.config.keep_ms);
        let oldest_kept_us = |keep_ms: u64| state.stamp().0.saturating_sub(keep_ms.saturating_mul(1000));
        let kept: Vec<_> = longer.map(|(environment, keep_ms)| (environment.to_string(), oldest_kept_us(keep_ms))).collect();
        let index = self.archive.engine.index.clone();
        let search = run_blocking(move || {
            for (environment, since_us) in kept {
                let young = index.first_since(since_us)?.max(records.start)..records.end;
                if young.is_empty() {
                    continue;
                }
                let wanted = RecordFilter { environment: Some(environment), ..RecordFilter::default() };
                let mut search = Search::new(index.clone(), wanted, young, true);
                while let Some(found) = search.next(1)? {
                    if !found.is_empty() {
                        return Ok(true);
                    }
                }
            }
            Ok(false)
        });
        search.await
    }

    /// Uploads a segment, reads it back, and then commits it to the Raft log.
    async fn upload(&self, span: &JournalSpan, stamp: Stamp) -> Result<(), String> {
        let archive = &self.archive;
        let number = span.segment;
        archive.check_location().await?;
        let temp_file = archive.temp_file();
        let journal = archive.engine.journal.clone();
        let identity = Identity::read_raw(&*archive.disk, &archive.data_dir).map_err(message)?;
        let to = temp_file.0.clone();
        let copied = run_blocking(move || journal.copy_to_file(number, &identity, &to)).await?;
        let segment = describe_segment(&copied, stamp);
        let view = archive.engine.view();
        if view.state.areas().archive.newest() >= segment.last {
            // Another node was faster.
            return Ok(());
        }
        view.state.check_archivable(&segment).map_err(message)?;
        drop(view);
        let store = archive.location.store().await.map_err(message)?;
        // An earlier attempt may have uploaded it, and an immutable store refuses a second upload.
        if archive.fetch(segment).await.is_err() {
            store.put_file(&temp_file.0, &segment.file()).await.map_err(message)?;
        }
        drop(temp_file);
        // Read it back the way other nodes will.
        archive.open(segment).await.map_err(message)?;
        self.back_up(segment.last.0).await;
        // If the outcome is unknown, the next look at the state shows it.
        archive.commit(segment).await.map_err(message)?
    }

    /// On the leader, copies records to the audit backup while they are still on its disk. Errors are ignored, because the audit
    /// backup reports them itself.
    async fn back_up(&self, through: u64) {
        if self.replica.is_leader() {
            let _ = tokio::time::timeout(COPY_TIMEOUT, self.archive.copy_new(through)).await;
        }
    }

    /// Deletes the oldest local segment once all its records are due and verified in the archive. Returns whether it did.
    async fn delete_oldest(&mut self, state: &State) -> Result<bool, String> {
        let journal = self.archive.engine.journal.clone();
        let index = self.archive.engine.index.clone();
        let span = journal.spans().into_iter().next();
        let Some((first, next)) = span.and_then(|span| Some((span.first_seq, span.next_seq?))) else { return Ok(false) };
        let mut at = first;
        let is_excess = next <= self.excess_end;
        while at < next {
            let segment =
                state.areas().archive.segment_of(Revision(at)).filter(|segment| is_excess || self.is_old(segment.stamp, state));
            let Some(segment) = segment else { return Ok(false) };
            if segment.last.0 > self.verified_through {
                self.verify(*segment).await?;
                self.verified_through = segment.last.0;
            }
            at = segment.last.0 + 1;
        }
        // Exposure tracking must first have indexed who read what in these records.
        let is_summarized = state.areas().exposures.progress().through.0 + 1 >= next;
        if !is_summarized || (!is_excess && self.is_retained(first..next, state).await?) {
            return Ok(false);
        }
        if is_excess {
            // A follower may have archived these records, in which case they may not be in the audit backup yet.
            self.back_up(next.saturating_sub(1)).await;
        }
        let Some(removal) = self.archive.engine.journal_pins.lock_for_removal(self.pin_wait).await else {
            tracing::info!(first, "archived audit records stay on this node's disk until running queries have finished");
            self.pin_wait *= 2;
            return Ok(false);
        };
        self.pin_wait = PIN_WAIT;
        let (is_deleted, first_seq) =
            run_blocking(move || Ok((journal.remove_oldest_before(next)?, journal.first_seq()))).await?;
        drop(removal);
        let is_deleted = run_blocking(move || {
            if let Err(error) = index.prune_before(first_seq) {
                tracing::warn!(%error, "archived records could not be removed from the journal index");
            }
            Ok(is_deleted)
        });
        is_deleted.await
    }

    /// Verifies an archived file against the Raft log, and the log against this node's journal. One chain hash covers all earlier
    /// records.
    async fn verify(&self, segment: ArchivedSegment) -> Result<(), String> {
        self.archive.open(segment).await.map_err(|error: ArchiveError| error.to_string())?;
        let journal = self.archive.engine.journal.clone();
        let next = segment.last.0 + 1;
        if run_blocking(move || journal.chain_before(next)).await? == segment.chain {
            return Ok(());
        }
        Err(format!(
            "record {} of this node's journal has a different chain hash than its copy in the backup store",
            segment.last.0
        ))
    }
}

async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, JournalError> + Send + 'static) -> Result<T, String> {
    raft::offload(work).await.map_err(message)?.map_err(message)
}

fn message(error: impl std::fmt::Display) -> String {
    error.to_string()
}
