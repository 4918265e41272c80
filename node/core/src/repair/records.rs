//! Repairs the journal: backfills records before its first one from quarantined segments, other members or the audit backup, and
//! replaces damaged segments.

use super::Repairs;
use super::peers::{RepairPeers, SpanAnswer};
use super::sources::Sources;
use super::values::ValueRepair;
use crate::archive::Archive;
use crate::engine::{BackfillState, Engine};
use crate::fault;
use futures::StreamExt;
use node_domain::State;
use node_domain::recovery::Timeline;
use node_domain::repair::RepairPart;
use proto::peer::v1::{OwnSources, SpanResponse};
use proto_time::Backoff;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::journal::{Block, Journal, JournalError, JournalSpan};
use tokio::time::{Instant, timeout};

/// Records per fetch, and per backfilled segment while enough segment numbers are free.
const FETCH_RECORDS: u64 = 16_384;
/// Pause between two segments, to leave the disk to other work.
const PAUSE: Duration = Duration::from_millis(20);
/// How often the journal is checked for missing records. A snapshot from the leader causes a check at once.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// The shorter interval that a test can enable.
const TEST_CHECK_EVERY: Duration = Duration::from_millis(500);
/// The repair is reported as failing after this many intervals without success.
const GRACE_INTERVALS: u32 = 5;
/// The pauses while missing records may still arrive.
const RETRY: Backoff = Backoff::from_millis(200, 5_000);

/// Repairs one node's journal.
pub struct RecordRepair {
    pub journal: Journal,
    pub peers: RepairPeers,
    pub repairs: Arc<Repairs>,
    /// Provides the state, which records where timelines began.
    pub engine: Arc<Engine>,
    /// The source of records that no member has any more.
    archive: Arc<Archive>,
    /// Whether the active repair is of a damaged segment, rather than of records missing at the start.
    damaged: AtomicBool,
}

impl RecordRepair {
    pub fn new(repair: &ValueRepair, archive: Arc<Archive>) -> RecordRepair {
        let engine = repair.engine.clone();
        let journal = engine.journal.clone();
        let peers = repair.peers.clone();
        let repairs = repair.repairs.clone();
        RecordRepair { journal, peers, repairs, engine, archive, damaged: AtomicBool::new(false) }
    }

    /// Notes a damaged segment. The repair stays active until [`mark_intact`](RecordRepair::mark_intact).
    pub(crate) fn mark_damaged(&self) {
        if !self.repairs.is_active(RepairPart::Journal) {
            self.damaged.store(true, Ordering::Relaxed);
        }
    }

    /// Notes that all segments have been verified.
    pub(crate) fn mark_intact(&self) {
        if self.damaged.swap(false, Ordering::Relaxed) {
            self.repairs.finish(RepairPart::Journal);
        }
    }

    /// Whether a repair of records missing at the journal's start is active.
    fn lacks_records(&self) -> bool {
        self.repairs.is_active(RepairPart::Journal) && !self.damaged.load(Ordering::Relaxed)
    }

    /// Backfills the journal whenever records are missing at its start. Never returns.
    pub async fn run(self: Arc<Self>) {
        let interval = if fault::is_set("repair: look often") { TEST_CHECK_EVERY } else { CHECK_EVERY };
        let mut failing_since = None;
        let mut backoff = RETRY;
        loop {
            let start = self.journal_start();
            let mut pause = interval;
            match self.backfill().await {
                Ok(true) => {
                    failing_since = None;
                    if self.lacks_records() {
                        self.repairs.finish(RepairPart::Journal);
                    }
                    self.clear_quarantine().await;
                }
                Ok(false) => {}
                Err(why) => {
                    tracing::debug!(why, "records are missing and could not be fetched yet");
                    if failing_since.get_or_insert_with(Instant::now).elapsed() >= interval * GRACE_INTERVALS {
                        let first = self.journal.first_seq();
                        self.repairs.begin(RepairPart::Journal, format!("records before {first} are missing"));
                        self.repairs.fail(RepairPart::Journal, why);
                    }
                }
            }
            if self.engine.missing_records().is_some_and(|missing| !missing.is_lost()) {
                pause = pause.min(backoff.next_delay());
            } else {
                backoff = RETRY;
            }
            if timeout(pause, self.wait_for_new_start(start)).await.is_ok() {
                backoff = RETRY;
            }
        }
    }

    /// The journal's first record. `None` until the timeline has started.
    fn journal_start(&self) -> Option<u64> {
        (!awaits_timeline(&self.engine.view().state)).then(|| self.journal.first_seq())
    }

    /// Returns when the journal no longer starts at `start`, as after a snapshot from the leader.
    async fn wait_for_new_start(&self, start: Option<u64>) {
        let mut changes = self.engine.forwarder.published().follow_control();
        while self.journal_start() == start {
            // The sender lives as long as the engine.
            let _ = changes.changed().await;
        }
    }

    /// Backfills records until none are missing. Returns `false` if the journal is empty or its timeline has not started.
    async fn backfill(&self) -> Result<bool, String> {
        let started = self.journal.first_seq();
        if started == 0 || self.journal.spans().is_empty() || awaits_timeline(&self.engine.view().state) {
            return Ok(false);
        }
        if storage::injected_bugs::is_active("missing-records-ignored") {
            return Ok(false);
        }
        let mut kept = 0;
        let mut fetched = 0;
        let mut may_be_pending = true;
        loop {
            let first = self.journal.first_seq();
            let first_needed = first_unarchived(&self.engine);
            if first == 1 {
                break;
            }
            // Each round uses one segment number. If few are left, each segment gets more records.
            let count_max = (first - 1).div_ceil(self.journal.prepends_left().max(1)).max(FETCH_RECORDS);
            // Prefer quarantined local records: they are cheaper, and other members may no longer have them.
            let restored = self.restore_quarantined(count_max).await;
            // The remaining records are archived in the backup store.
            if restored == 0 && first <= first_needed {
                break;
            }
            // Pending segments end where this node's own records begin.
            if restored == 0 && std::mem::take(&mut may_be_pending) && self.commit_pending().await? {
                continue;
            }
            may_be_pending |= restored > 0;
            let from = first.saturating_sub(count_max).max(first_needed);
            let more = if restored > 0 { 0 } else { self.fetch_before(first, from).await? };
            // The whole cluster starts here, or one of its timelines.
            if restored + more == 0 {
                break;
            }
            if kept + fetched == 0 {
                tracing::info!(first = started, "restoring the audit records that precede this node's journal");
            }
            self.archive.forget_reattach_error();
            kept += restored;
            fetched += more;
            tokio::time::sleep(PAUSE).await;
        }
        if kept + fetched > 0 {
            tracing::info!(kept, fetched, "the journal is complete again");
        }
        Ok(true)
    }

    /// Commits what this node archived while it was paused, instead of fetching it back. Returns whether there was anything.
    async fn commit_pending(&self) -> Result<bool, String> {
        let engine = self.engine.clone();
        let has_gap = move |first: u64| missing_before(first, &engine.view().state).is_some();
        let committed = Box::pin(self.archive.commit_pending(has_gap)).await;
        if committed.is_err() && !self.archive.is_low_on_space().await {
            return Ok(false);
        }
        committed.map_err(|why| format!("this node has too little disk space to fetch them, and {why}"))
    }

    /// Prepends quarantined local records to the journal, and returns their number.
    async fn restore_quarantined(&self, count_max: u64) -> u64 {
        let journal = self.journal.clone();
        blocking(move || journal.restore_quarantined(count_max)).await.unwrap_or_else(|why| {
            tracing::warn!(why, "audit records that were moved aside could not be restored");
            0
        })
    }

    /// Removes quarantined segments that the journal contains again.
    async fn clear_quarantine(&self) {
        let journal = self.journal.clone();
        if let Err(why) = blocking(move || journal.prune_quarantine()).await {
            tracing::warn!(why, "obsolete journal segments could not be removed");
        }
    }

    /// Prepends records from `from..first`, from the first member with a valid copy or else the audit backup. Returns their
    /// number, or 0 if the timeline begins at `first` and none were found.
    async fn fetch_before(&self, first: u64, from: u64) -> Result<u64, String> {
        let mut sources = Sources::default();
        if !self.peers.knows_members() {
            sources.add_unknown_members();
        }
        if let Some(count) = self.fetch_from_members(first, from, &mut sources).await {
            return Ok(count);
        }
        match self.reattach(first, from).await {
            Ok(0) => {}
            Ok(count) => return Ok(count),
            Err(why) => sources.add_unreadable_backup(why),
        }
        let backfill = &self.engine.backfill;
        backfill.record(first, sources.state(&backfill.state(first)), sources.own_sources());
        // Missing records are no damage only before the start of a timeline. That no member has them is not enough, because
        // removed members may have had the only copies.
        if starts_timeline(first, self.engine.view().state.recovery().timelines()) {
            return Ok(0);
        }
        Err(format!("no member has the records before {first}: {}", sources.failures.join("; ")))
    }

    /// Returns the number of records that a member has provided. Otherwise adds every member's answer to `sources`.
    async fn fetch_from_members(&self, first: u64, from: u64, sources: &mut Sources) -> Option<u64> {
        let mut answers = self.peers.ask_for_spans();
        while let Some(SpanAnswer { id, member, span }) = answers.next().await {
            let Some(span) = span else {
                sources.add_silent(id);
                continue;
            };
            if span.first_seq >= first || span.first_seq == 0 || span.next_seq < first {
                sources.add_lacking(id, &span, first);
                continue;
            }
            let from = from.max(span.first_seq);
            let has_all = span.first_seq <= first_unarchived(&self.engine);
            // A member that has failed before is trusted again only once it has delivered.
            if has_all && self.engine.backfill.state(first) == BackfillState::Searching {
                self.engine.backfill.record(first, BackfillState::Copying, OwnSources::Searching);
            }
            fault::hold("backfill: fetching", &self.engine.node_id.to_string()).await;
            let put = match self.fetch_block(id, &member, from, first).await {
                Ok(block) => self.prepend(block).await,
                Err(why) => Err(why),
            };
            match put {
                Ok(()) => {
                    let state = if has_all { BackfillState::Copying } else { BackfillState::Searching };
                    self.engine.backfill.record(from, state, OwnSources::Searching);
                    return Some(first - from);
                }
                Err(why) => sources.add_failed(id, &why),
            }
        }
        None
    }

    /// Prepends records from the audit backup, as after a restore. Returns their number, which may exceed `from..first`.
    async fn reattach(&self, first: u64, from: u64) -> Result<u64, String> {
        let journal = self.journal.clone();
        let link = blocking(move || journal.chain_before(first)).await?;
        let Some(block) = self.archive.read_before(from, first, link).await? else { return Ok(0) };
        let count = block.leaves.len() as u64;
        self.prepend(block).await.map(|()| count)
    }

    async fn prepend(&self, block: Block) -> Result<(), String> {
        let journal = self.journal.clone();
        blocking(move || journal.prepend(&block)).await
    }

    /// Replaces a damaged segment with the same records from another member or the archive.
    pub async fn replace(&self, damaged: &JournalSpan) -> Result<(), String> {
        let end_seq = || self.journal.spans().into_iter().find(|span| span.segment == damaged.segment)?.next_seq;
        let to = match end_seq() {
            Some(next) => next,
            None => {
                let journal = self.journal.clone();
                blocking(move || journal.rotate()).await?;
                end_seq().ok_or("the segment could not be closed")?
            }
        };
        let mut failures = Vec::new();
        for (id, member, span) in self.peers.spans().await {
            if span.first_seq > damaged.first_seq || span.next_seq < to {
                failures.push(format!("node {id} does not keep them"));
                continue;
            }
            let replaced = match self.fetch_block(id, &member, damaged.first_seq, to).await {
                Ok(block) => {
                    let journal = self.journal.clone();
                    let segment = damaged.segment;
                    blocking(move || journal.replace(segment, block.leaves)).await
                }
                Err(why) => Err(why),
            };
            match replaced {
                Ok(()) => return Ok(()),
                Err(why) => failures.push(format!("node {id}: {why}")),
            }
        }
        if to <= first_unarchived(&self.engine) {
            match self.archive.leaves(damaged.first_seq, to).await {
                Ok(leaves) => {
                    let journal = self.journal.clone();
                    let segment = damaged.segment;
                    return blocking(move || journal.replace(segment, leaves)).await;
                }
                Err(why) => failures.push(why.to_string()),
            }
        }
        Err(format!("no member gives records {} to {to}: {}", damaged.first_seq, failures.join("; ")))
    }

    /// Fetches the records of one segment into memory.
    async fn fetch_block(&self, id: u64, member: &raft::Member, from: u64, to: u64) -> Result<Block, String> {
        let mut block = self.peers.records(id, member, from, (from + FETCH_RECORDS).min(to)).await?;
        while block.next_seq() < to {
            let chunk = self.peers.records(id, member, block.next_seq(), (block.next_seq() + FETCH_RECORDS).min(to)).await?;
            block.leaves.extend(chunk.leaves);
            block.chain_after = chunk.chain_after;
        }
        Ok(block)
    }
}

/// The first record that members must store themselves. Older ones are in the backup store.
fn first_unarchived(engine: &Engine) -> u64 {
    engine.view().state.areas().archive.newest().0 + 1
}

/// Restricts a member's range of records to those that are not archived.
pub fn without_archived(engine: &Engine, span: SpanResponse) -> SpanResponse {
    let clamp = |seq: u64| if seq == 0 { 0 } else { seq.max(first_unarchived(engine)) };
    SpanResponse { first_seq: clamp(span.first_seq), aside_seq: clamp(span.aside_seq), ..span }
}

/// Whether this is the state that a restore or a recovery wrote, before a quorum has committed its first record. That record says where the
/// journal begins, so until then nothing is known to be missing.
pub(crate) fn awaits_timeline(state: &State) -> bool {
    state.epoch() != state.recovery().started_epoch()
}

/// Whether record `first` starts the cluster or a restored timeline. Earlier records are still looked for, but their absence is
/// no loss. A recovery, unlike a restore, continues the journal.
pub fn starts_timeline(first: u64, timelines: &[Timeline]) -> bool {
    first == 1 || timelines.iter().any(|timeline| timeline.anew && timeline.after.0 + 1 == first)
}

/// The records that a journal which starts at `first` has yet to fetch.
pub fn missing_before(first: u64, state: &State) -> Option<std::ops::Range<u64>> {
    let needed = state.areas().archive.newest().0 + 1;
    (first > needed && !starts_timeline(first, state.recovery().timelines())).then_some(needed..first)
}

/// Checks that other members have all records of the `leaving` node. `spans` covers each member that responded. Records newer
/// than the others' newest reach them through the log.
///
/// # Errors
/// If the node has, or may have, the only copy of some records.
pub fn check_replicated(spans: &[(u64, SpanResponse)], leaving: u64, is_start: impl Fn(u64) -> bool) -> Result<(), String> {
    // Include the leaving node's quarantined records, but not those of the others.
    let own = spans.iter().find(|(id, _)| *id == leaving).map(|(_, span)| {
        let first = if span.aside_seq > 0 { span.aside_seq.min(span.first_seq) } else { span.first_seq };
        (first, span.next_seq)
    });
    let others = spans.iter().filter(|(id, span)| *id != leaving && span.first_seq > 0);
    let mut others: Vec<_> = others.map(|(_, span)| (span.first_seq, span.next_seq)).collect();
    others.sort_unstable();
    let (start, end) = match (own, others.first()) {
        (Some((0, _)), _) | (None, None) => return Ok(()),
        (Some(own), _) => own,
        // Its range is unknown, so the others must have everything.
        (None, Some((first, _))) if is_start(*first) => (*first, others.iter().map(|(_, next)| *next).max().unwrap_or(0)),
        (None, Some((first, _))) => {
            return Err(format!(
                "node {leaving} does not answer, and no other member stores the audit records before {first}: bring it back \
                 until another has fetched them (holdfast cluster remove --force continues without them)"
            ));
        }
    };
    if others.is_empty() {
        others.push((end, end));
    }
    let mut covered = start;
    for (first, next) in others {
        let gap = covered..first.min(end);
        if !gap.is_empty() {
            return Err(format!(
                "only node {leaving} stores audit records {} to {}: wait until another member has fetched them (holdfast \
                 cluster remove --force continues without them)",
                gap.start,
                gap.end - 1
            ));
        }
        covered = covered.max(next);
    }
    Ok(())
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, JournalError> + Send + 'static) -> Result<T, String> {
    let done = raft::offload(work).await.map_err(|error| error.to_string())?;
    done.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::{Revision, Stamp};

    #[test]
    fn nobody_leaves_with_records_that_nobody_else_keeps() {
        let check = |spans: &[(u64, u64, u64, u64)], leaving| {
            let span = |(id, first_seq, next_seq, aside_seq): &(u64, u64, u64, u64)| {
                (*id, SpanResponse { first_seq: *first_seq, next_seq: *next_seq, aside_seq: *aside_seq, own_sources: 0 })
            };
            check_replicated(&spans.iter().map(span).collect::<Vec<_>>(), leaving, |first| first == 1 || first == 40)
        };
        let check_kept = |spans: &[(u64, u64, u64)], leaving| {
            check(&spans.iter().map(|(id, first, next)| (*id, *first, *next, 0)).collect::<Vec<_>>(), leaving)
        };
        assert_eq!(check_kept(&[(1, 1, 90), (2, 1, 90), (3, 7, 90)], 1), Ok(()));
        assert_eq!(check_kept(&[(1, 1, 90), (2, 5, 90), (3, 7, 90)], 3), Ok(()));
        assert_eq!(check_kept(&[(1, 0, 0), (2, 5, 90)], 1), Ok(()), "a node without records");
        assert_eq!(check_kept(&[(1, 1, 92), (2, 1, 90)], 1), Ok(()), "the newest come by the log");
        assert_eq!(check_kept(&[(1, 8, 90), (2, 1, 90)], 1), Ok(()), "the others have everything");
        assert_eq!(check_kept(&[(1, 8, 90), (2, 8, 90)], 1), Ok(()), "what is lost is not lost once more");
        assert_eq!(check_kept(&[(1, 8, 90), (2, 1, 5), (3, 8, 90)], 1), Ok(()), "it does not keep what is missing");
        assert_eq!(check_kept(&[(2, 1, 90), (3, 7, 90)], 1), Ok(()), "it does not answer, and is not needed");
        assert_eq!(check_kept(&[(2, 40, 90), (3, 70, 90)], 1), Ok(()), "there has never been more");

        let refused = |spans: &[(u64, u64, u64)], why: &str| {
            let message = check_kept(spans, 1).unwrap_err();
            assert!(message.starts_with(why), "{message}");
        };
        refused(&[(1, 1, 90), (2, 5, 90), (3, 7, 90), (4, 0, 0)], "only node 1 stores audit records 1 to 4: wait");
        refused(&[(1, 1, 90), (2, 0, 0)], "only node 1 stores audit records 1 to 89: wait");
        refused(&[(1, 20, 90), (2, 40, 90)], "only node 1 stores audit records 20 to 39: wait");
        refused(&[(2, 1, 51), (3, 60, 90)], "only node 1 stores audit records 51 to 59: wait");
        refused(&[(1, 1, 90), (2, 1, 51), (3, 60, 90)], "only node 1 stores audit records 51 to 59: wait");
        refused(
            &[(2, 5, 90), (3, 7, 90)],
            "node 1 does not answer, and no other member stores the audit records before 5: bring",
        );

        // A leader's snapshot has just been taken over: what was there before is set aside.
        let message = check(&[(1, 60, 90, 1), (2, 60, 90, 0), (3, 70, 90, 0)], 1).unwrap_err();
        assert!(message.starts_with("only node 1 stores audit records 1 to 59: wait"), "{message}");
        assert_eq!(check(&[(1, 60, 90, 1), (2, 1, 90, 0), (3, 70, 90, 1)], 1), Ok(()));
        assert!(check(&[(1, 1, 90, 0), (2, 60, 90, 1)], 1).is_err(), "it is not sure that they lead there");
    }

    #[test]
    fn a_journal_that_starts_where_a_restore_did_lacks_nothing() {
        let timeline = |epoch, after, anew| Timeline { epoch, after: Revision(after), since: Stamp(0), anew };
        let timelines = [timeline(2, 40, true), timeline(3, 70, false), timeline(4, 100, true)];
        let beginnings: Vec<u64> = (1..200).filter(|first| starts_timeline(*first, &timelines)).collect();
        assert_eq!(beginnings, [1, 41, 101]);
    }
}
