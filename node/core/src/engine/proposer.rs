//! The leader's command loop: decides commands in order against the head (the committed state plus pending decisions), batches
//! the decisions, and replies when they commit.
//!
//! An idle leader proposes at once. While batches are in flight, the next one fills (group commit) until it is full or due
//! (`pipeline`). With many callers, it waits briefly for half of them (`batch_delay`). The head is built after a read barrier in
//! the leader's term, and dropped whenever it may be stale. The state machine rejects batches whose base revision no longer
//! matches. An old state gets no head until it is migrated (`migration`).

mod migration;
mod pipeline;
mod rebase;

use crate::clock::agreed::AgreedClock;
use crate::clock::{Clock, Pace};
use crate::engine::PublishedView;
use crate::engine::batch_delay::BatchDelay;
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesOrdered;
use node_domain::ids::{Revision, Times};
use node_domain::{Batch, Command, CommandReply, Decision, Head, Rejection, RequestMeta};
use pipeline::Pipeline;
use proto_record::codec::{self, Kind};
use raft::transport::{AwaitedCommit, AwaitedCommits, Interest};
use raft::{Proposal, ProposeError, Replica, Reply};
use rebase::Rebaser;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use storage::injected_bugs;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// A batch with this many decisions does not wait for the one in flight.
const FULL_DECISIONS: usize = 256;
/// A batch is full at this size. Its last decision may exceed it.
const FULL_BYTES: usize = 1 << 20;

const _: () = assert!(FULL_BYTES + node_domain::limits::DECISION_BYTES_MAX < raft::PAYLOAD_BYTES_MAX);
/// Maximum commands queued for the proposer.
pub const QUEUE_MAX: usize = 8192;
/// Delay before a read barrier is retried.
const BARRIER_RETRY: Duration = Duration::from_millis(20);
/// How long a new leader waits for its clock to be compared with the members'.
const CLOCK_WAIT_MAX: Duration = Duration::from_secs(3);
/// After this long without a quorum, a leader reports unknown outcomes, since another node may lead by now. It is longer than an
/// election, so that it never fires early. A longer election timeout overrides it.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(1);
/// How often the leader checks for quorum loss.
const QUORUM_CHECK_EVERY: Duration = Duration::from_millis(100);

/// The result of a command whose records have committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decided {
    /// The number of the request's last record.
    pub index: u64,
    /// The reply for the caller.
    pub answer: Result<CommandReply, Rejection>,
    /// Whether this outcome belongs to a retry, after an earlier attempt by this node had an unknown outcome.
    #[serde(skip)]
    pub follows_lost_copy: bool,
}

impl Decided {
    pub(crate) fn new(index: u64, answer: Result<CommandReply, Rejection>) -> Decided {
        Decided { index, answer, follows_lost_copy: false }
    }
}

/// Why a command has no outcome here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Undecided {
    /// Not applied. Retry, at the leader.
    NotHappened(String),
    /// Possibly applied. Retry with the same request id.
    Unknown(String),
}

/// The result of a submission.
pub type Outcome = Result<Decided, Undecided>;

/// Where an outcome goes.
pub(crate) enum ReplyTo {
    /// To a request that this node received.
    Local(oneshot::Sender<Outcome>),
    /// To another node.
    Peer(Forwarded),
}

/// The reply route of a forwarded command.
pub(crate) struct Forwarded {
    pub(crate) node: u64,
    /// The id that the node chose.
    pub(crate) id: u64,
    pub(crate) outcomes: mpsc::UnboundedSender<(u64, Outcome)>,
}

impl ReplyTo {
    fn is_closed(&self) -> bool {
        match self {
            ReplyTo::Local(sender) => sender.is_closed(),
            ReplyTo::Peer(Forwarded { outcomes, .. }) => outcomes.is_closed(),
        }
    }

    fn send(self, outcome: Outcome) {
        match self {
            // The caller may have gone. The records stay committed.
            ReplyTo::Local(sender) => drop(sender.send(outcome)),
            ReplyTo::Peer(Forwarded { id, outcomes, .. }) => drop(outcomes.send((id, outcome))),
        }
    }
}

/// A command queued for the proposer.
pub struct Submission {
    pub request: RequestMeta,
    pub command: Command,
    pub(crate) reply: ReplyTo,
}

/// A decision waiting for its commit.
struct PendingReply {
    reply: ReplyTo,
    index: u64,
    answer: Result<CommandReply, Rejection>,
}

struct InFlight {
    proposal: Proposal,
    waiting: Vec<PendingReply>,
    awaited: AwaitedCommit,
}

/// A batch whose outcome is known.
struct FinishedBatch {
    outcome: Result<(u64, Reply), ProposeError>,
    waiting: Vec<PendingReply>,
    took: Duration,
}

/// The batch that is being filled.
#[derive(Default)]
struct OpenBatch {
    based_on: Revision,
    decisions: Vec<Decision>,
    waiting: Vec<PendingReply>,
    bytes: usize,
    /// Which other nodes wait for it.
    interest: Interest,
}

impl OpenBatch {
    fn is_full(&self) -> bool {
        self.decisions.len() >= FULL_DECISIONS || self.bytes >= FULL_BYTES
    }

    /// Takes the batch as one log entry. If the size estimate was too low, the later decisions remain as a full batch, because the
    /// pipeline has to admit each entry separately. No single decision is larger than an entry.
    fn take_entry(&mut self) -> (Bytes, Vec<PendingReply>, Interest) {
        let OpenBatch { based_on, decisions, mut waiting, interest, .. } = std::mem::take(self);
        let mut batch = Batch { based_on, decisions };
        let mut payload = codec::encode(Kind::Batch, &batch);
        while payload.len() > raft::PAYLOAD_BYTES_MAX && batch.decisions.len() > 1 {
            let middle = batch.decisions.len() / 2;
            self.decisions.splice(..0, batch.decisions.drain(middle..));
            payload = codec::encode(Kind::Batch, &batch);
        }
        if !self.decisions.is_empty() {
            self.based_on = Revision(based_on.0 + batch.record_count());
            self.waiting = waiting.split_off(batch.decisions.len());
            self.bytes = FULL_BYTES;
            self.interest = interest.clone();
        }
        (payload.into(), waiting, interest)
    }
}

/// Decides and proposes commands while this node is the leader.
pub struct Proposer {
    replica: Replica,
    published: Arc<PublishedView>,
    clock: Arc<AgreedClock>,
    /// The log time, continued from the head.
    pace: Pace,
    /// When the leader began to wait for the clock comparison.
    clock_wait_since: Option<Instant>,
    head: Option<Head>,
    /// The term in which the head was built.
    term: u64,
    rebaser: Rebaser,
    open_batch: OpenBatch,
    delay: BatchDelay,
    pipeline: Pipeline,
    /// Cancelled and replaced to stop waiting for the batches in flight.
    cancel: CancellationToken,
    awaited: AwaitedCommits,
    /// The feature level of this build.
    level: u32,
}

type Proposals = FuturesOrdered<std::pin::Pin<Box<dyn Future<Output = FinishedBatch> + Send>>>;

impl Proposer {
    pub fn new(
        replica: Replica,
        published: Arc<PublishedView>,
        clock: Arc<AgreedClock>,
        awaited: AwaitedCommits,
        level: u32,
    ) -> Proposer {
        let open_batch = OpenBatch::default();
        let cancel = CancellationToken::new();
        let pace = Pace::new(published.view().state.stamp());
        Proposer {
            replica,
            published,
            clock,
            pace,
            clock_wait_since: None,
            head: None,
            term: 0,
            rebaser: Rebaser::default(),
            open_batch,
            delay: BatchDelay::default(),
            pipeline: Pipeline::default(),
            cancel,
            awaited,
            level,
        }
    }

    /// Runs until the submission channel closes or replication stops.
    pub async fn run(mut self, mut submissions: mpsc::Receiver<Submission>) {
        let mut role = self.replica.watch_role();
        let mut stalled = self.replica.watch_stalled();
        let mut quorum_check = tokio::time::interval(QUORUM_CHECK_EVERY);
        quorum_check.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut in_flight: Proposals = FuturesOrdered::new();
        let mut batch_wait = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
        loop {
            let leading = role.borrow().is_leader() && !*stalled.borrow();
            if (!leading && !keeps_old_head()) || self.head.is_none() {
                self.abandon("another node is the leader");
            }
            if !leading {
                self.clock_wait_since = None;
            }
            if leading && self.head.is_none() && in_flight.is_empty() {
                self.build_head(&mut in_flight).await;
            }
            let retries_migration = leading && self.head.is_none() && in_flight.is_empty() && self.needs_migration();
            let waits_until = self.propose_if_due(&mut in_flight);
            if let Some(until) = waits_until.filter(|until| *until != batch_wait.deadline()) {
                batch_wait.as_mut().reset(until);
            }
            tokio::select! {
                biased;
                Some(finished) = in_flight.next(), if !in_flight.is_empty() => self.finish_batch(finished),
                changed = role.changed() => {
                    if !keeps_old_head() { self.head = None; }
                    if changed.is_err() { break; }
                }
                Ok(()) = stalled.changed() => self.fail_in_flight(),
                _ = quorum_check.tick(), if !in_flight.is_empty() => self.check_quorum(),
                () = &mut batch_wait, if waits_until.is_some() => {}
                submission = submissions.recv(), if !self.open_batch.is_full() => {
                    let Some(submission) = submission else { break };
                    self.decide(submission, leading);
                    // Submissions that are already queued join the same batch.
                    while !self.open_batch.is_full() {
                        let Ok(submission) = submissions.try_recv() else { break };
                        self.decide(submission, leading);
                    }
                }
                () = tokio::time::sleep(BARRIER_RETRY), if retries_migration => {}
            }
        }
        self.abandon("this node is stopping");
        while let Some(finished) = in_flight.next().await {
            self.finish_batch(finished);
        }
    }

    fn needs_migration(&self) -> bool {
        node_domain::migration::is_needed(&self.published.view().state)
    }

    /// Builds the head from the committed state. Without a quorum there is no head, and submissions are refused.
    async fn build_head(&mut self, in_flight: &mut Proposals) {
        // This node's clock may be years off. With a quorum, the others' clocks are known soon.
        let clock_wait_since = *self.clock_wait_since.get_or_insert_with(Instant::now);
        if !self.clock.is_compared() && clock_wait_since.elapsed() < CLOCK_WAIT_MAX {
            return tokio::time::sleep(BARRIER_RETRY).await;
        }
        self.term = self.replica.status().term;
        self.pipeline = Pipeline::default();
        let was_old = self.needs_migration();
        match self.replica.read_barrier().await {
            Ok(_) => {
                let state = self.published.view().state.clone();
                self.pace = Pace::new(self.clock.paced_log_time(&state));
                if !node_domain::migration::is_needed(&state) {
                    self.head = Some(Head::new(state));
                } else if was_old {
                    // The state was old all through the barrier, so only members of this release have confirmed it.
                    self.migrate(&state, in_flight).await;
                }
            }
            Err(error) => {
                tracing::debug!(%error, "the leader is not ready yet");
                tokio::time::sleep(BARRIER_RETRY).await;
            }
        }
    }

    fn decide(&mut self, submission: Submission, leading: bool) {
        let Submission { request, command, reply } = submission;
        if reply.is_closed() {
            // The caller has gone and may retry, so a record would be of no use.
            return;
        }
        let Some(head) = self.head.as_mut().filter(|_| leading) else {
            reply.send(Err(Undecided::NotHappened("this node is not the leader".into())));
            return;
        };
        if self.open_batch.decisions.is_empty() {
            self.open_batch.based_on = head.revision();
            if injected_bugs::is_active("stale-head") && self.pipeline.is_empty() {
                self.open_batch.based_on = self.published.view().state.revision();
            }
        }
        let retention = self.clock.retention_time();
        let clock = self.clock.now();
        let times = Times { log: self.pace.at_least(clock.as_stamp()), clock, retention };
        match head.decide_at(times, request, command) {
            Ok((decision, answer)) => {
                // The caller gets the number of the request's own record. Batches are applied atomically, so waiting for it is
                // enough.
                let index = head.revision().0 - decision.trailing_records();
                self.open_batch.interest.is_change |= decision.events.iter().any(node_domain::Event::is_change);
                if let ReplyTo::Peer(Forwarded { node, .. }) = reply {
                    self.open_batch.interest.callers.insert(node);
                }
                let reply = planted_early_reply(reply, index, &decision, &answer);
                self.delay.record_request();
                self.open_batch.bytes += decision.events.iter().map(node_domain::Event::size_hint).sum::<usize>();
                self.open_batch.waiting.push(PendingReply { reply, index, answer });
                self.open_batch.decisions.push(decision);
            }
            Err(error) => {
                // A bug: the decision does not apply to the head. It was not proposed, so restart from the committed state.
                tracing::error!(misfit = %error, "a decided change does not apply to the leader's current state");
                reply.send(Err(Undecided::NotHappened(error.to_string())));
                self.head = None;
            }
        }
    }

    /// Proposes the open batch if it is due. Otherwise returns when it will be, unless it has to wait for a commit.
    fn propose_if_due(&mut self, in_flight: &mut Proposals) -> Option<Instant> {
        let decisions = self.open_batch.decisions.len();
        if decisions == 0 || !self.pipeline.has_capacity() {
            return None;
        }
        let until = self.pipeline.deadline(decisions).or_else(|| self.delay.deadline(decisions));
        if until.is_some() && !self.open_batch.is_full() {
            return until;
        }
        let (payload, waiting, interest) = self.open_batch.take_entry();
        self.propose(payload, waiting, interest, in_flight);
        None
    }

    fn propose(&mut self, payload: Bytes, waiting: Vec<PendingReply>, interest: Interest, in_flight: &mut Proposals) {
        metrics::histogram!("holdfast_batch_decisions").record(waiting.len() as f64);
        self.pipeline.on_proposed(waiting.len(), payload.len());
        self.rebaser.on_proposed(payload.clone(), interest.is_change);
        // Register before proposing, because the batch may be sent and committed immediately.
        let awaited = self.awaited.expect_next(interest);
        let proposal =
            if keeps_old_head() { self.replica.propose(payload) } else { self.replica.propose_in_term(self.term, payload) };
        let batch = InFlight { proposal, waiting, awaited };
        let cancel = self.cancel.clone();
        let began = Instant::now();
        in_flight.push_back(Box::pin(async move {
            let outcome = tokio::select! {
                outcome = batch.proposal => outcome,
                () = cancel.cancelled() => Err(ProposeError::Unknown("this node cannot reach a quorum".into())),
            };
            match &outcome {
                Ok((entry, _)) => batch.awaited.mark_committed(*entry),
                Err(_) => drop(batch.awaited),
            }
            FinishedBatch { outcome, waiting: batch.waiting, took: began.elapsed() }
        }));
    }

    /// Fails the batches in flight if no quorum has acknowledged this leader for too long.
    fn check_quorum(&mut self) {
        let voters = self.replica.voters();
        let status = self.replica.status();
        let silence_max = QUORUM_TIMEOUT.max(self.replica.config().election_max);
        if voters.len() > 1 && status.quorum_acknowledged.is_some_and(|ago| ago > silence_max) {
            self.fail_in_flight();
        }
    }

    /// Reports an unknown outcome for the batches in flight: they may still commit, here or under another leader.
    fn fail_in_flight(&mut self) {
        self.head = None;
        std::mem::take(&mut self.cancel).cancel();
    }

    fn finish_batch(&mut self, FinishedBatch { outcome, waiting, took }: FinishedBatch) {
        self.rebaser.on_finished();
        self.pipeline.on_finished(matches!(outcome, Ok((_, Reply::Accepted { .. }))));
        let undecided = match outcome {
            Ok((_, Reply::Accepted { revision })) => {
                self.delay.record_batch(waiting.len(), took);
                for PendingReply { reply, index, answer } in waiting {
                    reply.send(Ok(Decided::new(index, answer)));
                }
                if let Some(head) = self.head.as_mut().filter(|_| !keeps_old_head()) {
                    self.rebaser.rebase_if_due(head, &self.published.view().state, Revision(revision), &self.open_batch);
                }
                return;
            }
            Ok((_, Reply::Stale { revision })) => {
                Undecided::NotHappened(format!("the state that the request was checked against has moved to revision {revision}"))
            }
            Ok((_, Reply::Nothing)) => Undecided::Unknown("the Raft log confirmed a different entry".into()),
            Err(ProposeError::Unknown(reason)) => Undecided::Unknown(reason),
            Err(error) => Undecided::NotHappened(error.to_string()),
        };
        tracing::debug!(?undecided, count = waiting.len(), "a batch of requests was not committed");
        // The head contains decisions that may never commit, so later ones cannot build on it.
        self.head = None;
        waiting.into_iter().for_each(|waiting| waiting.reply.send(Err(undecided.clone())));
    }

    /// Drops the head, and fails the open batch that was decided on it.
    fn abandon(&mut self, why: &str) {
        self.head = None;
        let open_batch = std::mem::take(&mut self.open_batch);
        for waiting in open_batch.waiting {
            waiting.reply.send(Err(Undecided::NotHappened(why.to_owned())));
        }
    }
}

/// Planted bugs: a head from an earlier term stays in use.
fn keeps_old_head() -> bool {
    injected_bugs::is_active("stale-head") || injected_bugs::is_active("late-batch-applied")
}

/// Replies before the commit, if a planted bug that does so is enabled.
fn planted_early_reply(reply: ReplyTo, index: u64, decision: &Decision, answer: &Result<CommandReply, Rejection>) -> ReplyTo {
    let is_read = matches!(answer, Ok(CommandReply::Readable(_)));
    let bug = if is_read { "reveal-before-record" } else { "answer-before-commit" };
    if !injected_bugs::is_active(bug) || decision.events.is_empty() {
        return reply;
    }
    reply.send(Ok(Decided::new(index, answer.clone())));
    ReplyTo::Local(oneshot::channel().0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::system_decision;
    use node_domain::Event;
    use node_domain::ids::Stamp;
    use node_domain::operation::Operation;

    /// A decision of so many bytes, and whoever waits for it.
    fn decided(index: u64, bytes: usize) -> (Decision, PendingReply) {
        let operation = Operation::SecretPut;
        let environment = String::new();
        let rejection = Rejection::NotAuthenticated;
        let event = Event::Refused { operation, environment, subject: "x".repeat(bytes), rejection };
        (
            system_decision(Stamp(index), event),
            PendingReply { reply: ReplyTo::Local(oneshot::channel().0), index, answer: Err(Rejection::NotAuthenticated) },
        )
    }

    #[test]
    fn a_batch_that_has_grown_too_large_goes_in_entries_that_fit_and_follow_each_other() {
        let sizes = [10, 3 << 20, 3 << 20, 10, 6 << 20, 10];
        let (decisions, waiting) = (1..).zip(sizes).map(|(index, bytes)| decided(index, bytes)).unzip();
        let interest = Interest { is_change: true, ..Interest::default() };
        let mut open_batch = OpenBatch { decisions, waiting, interest, ..OpenBatch::default() };
        let mut revision = 0;
        let mut indexes = Vec::new();
        while !open_batch.decisions.is_empty() {
            let (payload, waiting, interest) = open_batch.take_entry();
            assert!(interest.is_change);
            assert_eq!(open_batch.is_full(), !open_batch.decisions.is_empty(), "the rest takes no further decisions");
            assert!(payload.len() <= raft::PAYLOAD_BYTES_MAX);
            let batch: Batch = codec::decode(Kind::Batch, &payload).unwrap();
            assert_eq!((batch.based_on.0, batch.decisions.len()), (revision, waiting.len()));
            revision += batch.record_count();
            indexes.extend(waiting.iter().map(|waiting| waiting.index));
        }
        assert_eq!(indexes, [1, 2, 3, 4, 5, 6]);
    }
}
