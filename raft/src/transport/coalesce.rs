//! Briefly delays appends that no caller waits for, and merges them with the next ones.
//!
//! - Commit index updates: Raft sends each one to every node in a separate message. With sequential callers, these and their
//!   responses are half of all peer traffic. A node needs the update to apply changes, and to answer callers that wait for their
//!   own record. It is not urgent, because the leader's reply carries a [`commit_notice`](crate::Replica::commit_notice).
//! - Entries for standbys and read nodes: no commit waits for them, so they get entries in groups unless their own callers wait.
//!
//! Voters get every entry at once, so that the fastest majority commits it and one slow disk or link delays nobody.
//!
//! Nodes without waiting callers learn of a commit with the next entries: within 10 ms, or within 2 ms if it changes something.
//! Read nodes get batches within 5 ms or 2 ms for a change, and standbys within 25 ms.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures::{
    Stream, StreamExt,
    stream::{Fuse, FusedStream},
};
use openraft::{EntryPayload, raft::AppendEntriesRequest};
use parking_lot::Mutex;
use tokio::time::{Instant, Sleep, sleep};

use crate::{
    read_node::is_read_node,
    types::{Entry, Payload, TypeConfig},
};

/// How long a commit index update waits for entries to merge with.
const COMMIT_WAIT: Duration = Duration::from_millis(10);
/// The shorter wait for a state change and its commit. A sequential writer sends its next request sooner than this.
const CHANGE_WAIT: Duration = Duration::from_millis(2);
/// How long entries for a read node wait for more.
const READ_NODE_WAIT: Duration = Duration::from_millis(5);
/// How long a message to a standby is delayed. This saves the leader most messages, but a failover can lose that much more.
const STANDBY_WAIT: Duration = Duration::from_millis(25);
/// A request is sent at once when it has this many entries or payload bytes.
const ENTRIES_MAX: usize = 64;
const BYTES_MAX: usize = 256 << 10;

/// The payloads that other nodes wait for. Clones share it.
#[derive(Clone, Default)]
pub struct AwaitedCommits(Arc<Mutex<Interests>>);

/// Which other nodes wait for a payload.
#[derive(Clone, Debug, Default)]
pub struct Interest {
    /// The payload changes the state, so all nodes wait for it.
    pub is_change: bool,
    /// Nodes with callers that wait for it.
    pub callers: BTreeSet<u64>,
}

/// Registers interest in an in-flight payload until it is dropped.
#[must_use]
pub struct AwaitedCommit {
    registry: AwaitedCommits,
    interest: Interest,
}

#[derive(Default)]
struct Interests {
    callers: BTreeMap<u64, Awaited>,
    /// The changes, which all nodes wait for.
    changes: Awaited,
    standbys: BTreeSet<u64>,
}

/// Payloads that are waited for.
#[derive(Default)]
struct Awaited {
    in_flight: usize,
    /// The index of the newest committed one. The voters can commit a payload before it is sent to another node.
    newest: u64,
}

impl AwaitedCommits {
    /// Registers which nodes wait for the next proposed payload.
    pub fn expect_next(&self, interest: Interest) -> AwaitedCommit {
        self.0.lock().update(&interest, |awaited| awaited.in_flight += 1);
        AwaitedCommit { registry: self.clone(), interest }
    }

    /// Sets the standbys. Messages to them may wait longer.
    pub fn set_standbys(&self, standbys: BTreeSet<u64>) {
        self.0.lock().standbys = standbys;
    }
}

impl AwaitedCommit {
    /// Records that the payload committed at `index`. The commit index update may not have been sent yet.
    pub fn mark_committed(self, index: u64) {
        self.registry.0.lock().update(&self.interest, |awaited| awaited.newest = awaited.newest.max(index));
    }
}

impl Drop for AwaitedCommit {
    fn drop(&mut self) {
        self.registry.0.lock().update(&self.interest, |awaited| awaited.in_flight -= 1);
    }
}

impl Interests {
    fn update(&mut self, interest: &Interest, change: impl Fn(&mut Awaited)) {
        interest.callers.iter().for_each(|node| change(self.callers.entry(*node).or_default()));
        if interest.is_change {
            change(&mut self.changes);
        }
    }

    /// Whether a change is in flight, or has committed beyond index `sent_commit`.
    fn is_change_awaited(&self, sent_commit: u64) -> bool {
        self.changes.in_flight > 0 || self.changes.newest > sent_commit
    }

    /// Whether callers at `node` may be waiting for one of `entries`, or for a later one.
    fn has_callers(&self, node: u64, entries: &[Entry]) -> bool {
        let Some(awaited) = self.callers.get(&node) else { return false };
        awaited.in_flight > 0 || entries.first().is_some_and(|first| first.log_id.index <= awaited.newest)
    }
}

type Request = AppendEntriesRequest<TypeConfig>;

/// A stream of appends in which requests that may wait are merged with the next one.
pub(crate) struct Coalescer<S> {
    requests: Fuse<S>,
    node: u64,
    awaited: AwaitedCommits,
    /// The last commit index sent to the node.
    sent_commit: u64,
    /// The delayed request and its deadline.
    held: Option<(Instant, Request)>,
    timer: Pin<Box<Sleep>>,
}

impl<S: Stream<Item = Request>> Coalescer<S> {
    /// Wraps the requests for `node`.
    pub(crate) fn new(requests: S, node: u64, awaited: AwaitedCommits) -> Coalescer<S> {
        Coalescer { requests: requests.fuse(), node, awaited, sent_commit: 0, held: None, timer: Box::pin(sleep(COMMIT_WAIT)) }
    }
}

impl<S> Coalescer<S> {
    fn send(&mut self, request: Request) -> Poll<Option<Request>> {
        self.held = None;
        self.sent_commit = request.leader_commit.map_or(self.sent_commit, |log_id| log_id.index);
        Poll::Ready(Some(request))
    }

    /// How long a request may wait to be merged, or `None` to send it at once.
    fn max_delay(&self, request: &Request) -> Option<Duration> {
        let is_proposed = |entry: &Entry| matches!(entry.payload, EntryPayload::Normal(_));
        let interests = self.awaited.0.lock();
        let may_wait = request.entries.iter().all(is_proposed) && !interests.has_callers(self.node, &request.entries);
        if may_wait && interests.standbys.contains(&self.node) {
            return Some(STANDBY_WAIT);
        }
        let commit_wait = if interests.is_change_awaited(self.sent_commit) { CHANGE_WAIT } else { COMMIT_WAIT };
        if request.entries.is_empty() {
            return Some(commit_wait);
        }
        (may_wait && is_read_node(self.node)).then_some(commit_wait.min(READ_NODE_WAIT))
    }

    /// Ready when the held request has waited long enough.
    fn poll_deadline(&mut self, until: Instant, context: &mut Context<'_>) -> Poll<()> {
        if self.timer.deadline() != until {
            self.timer.as_mut().reset(until);
        }
        self.timer.as_mut().poll(context)
    }
}

impl<S: Stream<Item = Request> + Unpin> Stream for Coalescer<S> {
    type Item = Request;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Request>> {
        while let Poll::Ready(Some(request)) = self.requests.poll_next_unpin(context) {
            let until = self.max_delay(&request).map(|delay| Instant::now() + delay);
            let held = self.held.take();
            let until = until.map(|until| held.as_ref().map_or(until, |(earlier, _)| until.min(*earlier)));
            let request = merge(held, request);
            match until.filter(|_| !is_full_batch(&request.entries)) {
                Some(until) => self.held = Some((until, request)),
                None => return self.send(request),
            }
        }
        let Some((until, request)) = self.held.take() else {
            return if self.requests.is_terminated() { Poll::Ready(None) } else { Poll::Pending };
        };
        if self.requests.is_terminated() || self.poll_deadline(until, context).is_ready() {
            return self.send(request);
        }
        self.held = Some((until, request));
        Poll::Pending
    }
}

/// Merges two requests. Consecutive requests in a stream have contiguous entries.
fn merge(held: Option<(Instant, Request)>, next: Request) -> Request {
    match held {
        Some((_, mut held)) if !held.entries.is_empty() => {
            held.entries.extend(next.entries);
            Request { leader_commit: next.leader_commit, ..held }
        }
        _ => next,
    }
}

fn is_full_batch(entries: &[Entry]) -> bool {
    let bytes = |entry: &Entry| if let EntryPayload::Normal(Payload(bytes)) = &entry.payload { bytes.len() } else { 0 };
    entries.len() >= ENTRIES_MAX || entries.iter().map(bytes).sum::<usize>() >= BYTES_MAX
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures::{FutureExt, channel::mpsc};
    use openraft::testing::log_id;

    use super::*;
    use crate::{read_node::READ_NODE_IDS, types::Vote};

    /// It changes the state.
    fn change() -> Interest {
        Interest { is_change: true, ..Interest::default() }
    }

    /// It is awaited by callers at a node, which hears of it with their answers.
    fn heard_at(node: u64) -> Interest {
        Interest { callers: BTreeSet::from([node]), ..Interest::default() }
    }

    fn request(entries: &[u64], committed: u64) -> Request {
        let payload = || EntryPayload::Normal(Payload(Bytes::from_static(b"read")));
        let entry = |index: &u64| Entry { log_id: log_id::<TypeConfig>(1, 1, *index), payload: payload() };
        AppendEntriesRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            entries: entries.iter().map(entry).collect(),
            leader_commit: Some(log_id::<TypeConfig>(1, 1, committed)),
        }
    }

    /// The number of entries in a request, and its commit index.
    fn count_and_commit(sent: Option<Request>) -> Option<(usize, u64)> {
        sent.map(|request| (request.entries.len(), request.leader_commit.map_or(0, |log_id| log_id.index)))
    }

    #[tokio::test]
    async fn news_that_nobody_waits_for_goes_along_with_the_next_entries_or_after_a_while() {
        let (sender, requests) = mpsc::unbounded();
        let mut joined = Coalescer::new(requests, 2, AwaitedCommits::default());
        let send = |request| sender.unbounded_send(request).unwrap();
        send(request(&[5], 4));
        assert_eq!(count_and_commit(joined.next().await), Some((1, 4)));
        send(request(&[], 5));
        assert!(joined.next().now_or_never().is_none());
        send(request(&[6], 5));
        assert_eq!(count_and_commit(joined.next().await), Some((1, 5)));
        let began = Instant::now();
        send(request(&[], 6));
        assert_eq!(count_and_commit(joined.next().await), Some((0, 6)));
        assert!(began.elapsed() >= COMMIT_WAIT, "{:?}", began.elapsed());
        send(request(&[], 7));
        drop(sender);
        assert_eq!(count_and_commit(joined.next().await), Some((0, 7)), "nothing more comes to go along with");
        assert!(joined.next().await.is_none() && joined.next().await.is_none());
    }

    #[tokio::test]
    async fn news_of_a_change_waits_less_than_news_of_a_read() {
        let awaited = AwaitedCommits::default();
        let mut joined = Coalescer::new(futures::stream::empty::<Request>(), 2, awaited.clone());
        let _read = awaited.expect_next(heard_at(2));
        assert_eq!(joined.max_delay(&request(&[], 8)), Some(COMMIT_WAIT));
        awaited.expect_next(change()).mark_committed(9);
        assert_eq!(joined.max_delay(&request(&[], 9)), Some(CHANGE_WAIT));
        joined.sent_commit = 9;
        assert_eq!(joined.max_delay(&request(&[], 10)), Some(COMMIT_WAIT));
    }

    #[tokio::test]
    async fn every_voter_gets_entries_at_once_and_a_read_node_soon() {
        let awaited = AwaitedCommits::default();
        let max_delay = |node| Coalescer::new(futures::stream::empty(), node, awaited.clone()).max_delay(&request(&[5], 4));
        let nodes = [2, 3, READ_NODE_IDS.start];
        let _read = awaited.expect_next(heard_at(2));
        assert_eq!(nodes.map(max_delay), [None, None, Some(READ_NODE_WAIT)]);
        let _change = awaited.expect_next(change());
        assert_eq!(nodes.map(max_delay), [None, None, Some(CHANGE_WAIT)]);
    }

    #[tokio::test]
    async fn a_standby_gets_changes_in_groups_unless_its_own_callers_wait() {
        let awaited = AwaitedCommits::default();
        awaited.set_standbys(BTreeSet::from([4]));
        let max_delay = |node| Coalescer::new(futures::stream::empty(), node, awaited.clone()).max_delay(&request(&[5], 4));
        let _change = awaited.expect_next(change());
        assert_eq!([2, 4].map(max_delay), [None, Some(STANDBY_WAIT)]);
        let _own = awaited.expect_next(Interest { is_change: true, ..heard_at(4) });
        assert_eq!(max_delay(4), None);
    }

    #[tokio::test]
    async fn a_read_node_gets_entries_in_groups_unless_its_own_callers_wait() {
        let awaited = AwaitedCommits::default();
        let node = READ_NODE_IDS.start;
        let (sender, requests) = mpsc::unbounded();
        let mut joined = Coalescer::new(requests, node, awaited.clone());
        let send = |request| sender.unbounded_send(request).unwrap();
        send(request(&[5], 4));
        send(request(&[], 5));
        send(request(&[6, 7], 5));
        assert!(joined.next().now_or_never().is_none());
        assert_eq!(count_and_commit(joined.next().await), Some((3, 5)));
        for interest in [heard_at(node), Interest { is_change: true, ..heard_at(node) }] {
            send(request(&[8], 7));
            assert!(joined.next().now_or_never().is_none());
            let awaited = awaited.expect_next(interest);
            send(request(&[9], 7));
            assert_eq!(joined.next().now_or_never().map(count_and_commit), Some(Some((2, 7))));
            drop(awaited);
        }
        awaited.expect_next(heard_at(node)).mark_committed(10);
        send(request(&[10], 7));
        assert_eq!(joined.next().now_or_never().map(count_and_commit), Some(Some((1, 7))), "it committed before it was sent");
    }
}
