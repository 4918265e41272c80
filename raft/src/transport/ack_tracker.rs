//! Tracks what peers have acknowledged as durable, to detect a disk that was rolled back.
//!
//! Raft never resends acknowledged entries. A leader that learned of such a loss could only stop, and one that continued would
//! count a quorum that no longer has the entry. So the sender remembers the acknowledged index for the life of its process, and
//! sends it with every append. A receiver with a shorter log refuses the append and stops ([`LostLog`]). If it reports a conflict
//! instead, the response is withheld from Raft.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, OnceLock},
};

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::types::{TypeConfig, Vote};

/// A node's log is missing entries that the node had acknowledged as durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostLog {
    /// The node's id.
    pub node: u64,
    /// The last index that it had acknowledged.
    pub acknowledged: u64,
    /// The index that its next entry would have.
    pub next_index: u64,
}

impl fmt::Display for LostLog {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LostLog { node, acknowledged, next_index } = self;
        match next_index {
            0 => write!(formatter, "the log of node {node} is empty")?,
            _ => write!(formatter, "the log of node {node} ends before entry {next_index}")?,
        }
        write!(
            formatter,
            ", although it had acknowledged entry {acknowledged} as durable: its disk is an older one, or has lost writes; put \
             the correct disk back, or remove the node and add it again under a new node id"
        )
    }
}

/// Above this many tracked peers, read nodes are dropped: a read node gets a new id at every start, and no quorum relies on its
/// log.
const PEERS_MAX: usize = 1024;

/// What the other nodes have acknowledged to this one. Clones share it.
#[derive(Clone, Default)]
pub struct AckTracker {
    peers: Arc<Mutex<BTreeMap<u64, PeerAcks>>>,
    lost: Arc<watch::Sender<BTreeMap<u64, LostLog>>>,
}

/// One peer's acknowledgements. Another leader may overwrite an acknowledged entry, unless it is also committed.
#[derive(Clone, Copy)]
struct PeerAcks {
    /// The leader's vote under which `next` was recorded.
    vote: Vote,
    /// One past the last index acknowledged under `vote`; at least `committed`.
    next: u64,
    /// One past the last index that is both acknowledged and committed.
    committed: u64,
}

/// Tracks one stream of appends to one node.
#[derive(Clone)]
pub(crate) struct AckSession {
    tracker: AckTracker,
    node: u64,
    /// A stream belongs to a single leader vote.
    vote: Arc<OnceLock<Vote>>,
}

impl AckTracker {
    /// Watches the set of nodes that have lost acknowledged entries.
    #[must_use]
    pub fn watch_lost(&self) -> watch::Receiver<BTreeMap<u64, LostLog>> {
        self.lost.subscribe()
    }

    pub(crate) fn session(&self, node: u64) -> AckSession {
        AckSession { tracker: self.clone(), node, vote: Arc::default() }
    }

    /// Publishes a loss, and logs it once.
    fn report_lost(&self, lost: &LostLog) {
        let is_new = self.lost.send_if_modified(|reported| reported.insert(lost.node, lost.clone()).as_ref() != Some(lost));
        if is_new {
            tracing::error!(peer = lost.node, acknowledged = lost.acknowledged, "{lost}");
        }
    }
}

impl AckSession {
    /// Returns a new session with the same node, which may use another vote.
    pub(crate) fn renew(&self) -> AckSession {
        self.tracker.session(self.node)
    }

    /// Records an outgoing request. Returns one past the last index that the node has acknowledged, or 0.
    pub(crate) fn record_request(&self, request: &AppendEntriesRequest<TypeConfig>) -> u64 {
        let vote = *self.vote.get_or_init(|| request.vote);
        let committed = request.leader_commit.map_or(0, |log_id| log_id.index + 1);
        let mut peers = self.tracker.peers.lock();
        if peers.len() > PEERS_MAX {
            peers.retain(|node, _| !crate::is_read_node(*node));
        }
        let acks = peers.entry(self.node).or_insert(PeerAcks { vote, next: 0, committed: 0 });
        if acks.vote != vote {
            *acks = PeerAcks { vote, next: acks.committed, committed: acks.committed };
        }
        acks.committed = acks.committed.max(acks.next.min(committed));
        acks.next
    }

    /// Records a response.
    ///
    /// # Errors
    /// If it reports a conflict at an acknowledged entry. Raft must not see that response.
    pub(crate) fn record_response(&self, response: &AppendResult<TypeConfig>) -> Result<(), LostLog> {
        let mut peers = self.tracker.peers.lock();
        let acks = peers.get_mut(&self.node).filter(|acks| Some(&acks.vote) == self.vote.get());
        // Ignore responses to an earlier vote.
        let Some(acks) = acks else { return Ok(()) };
        match response {
            Ok(Some(log_id)) => acks.next = acks.next.max(log_id.index + 1),
            Err(AppendError::Conflict { log_id, .. }) if log_id.index < acks.next => {
                let lost = LostLog { node: self.node, acknowledged: acks.next - 1, next_index: log_id.index };
                drop(peers);
                self.tracker.report_lost(&lost);
                return Err(lost);
            }
            _ => {}
        }
        Ok(())
    }

    /// Records the node's own report that it has lost acknowledged entries.
    pub(crate) fn record_loss(&self, next_index: u64) {
        let acknowledged = self.tracker.peers.lock().get(&self.node).map_or(0, |acks| acks.next.saturating_sub(1));
        self.tracker.report_lost(&LostLog { node: self.node, acknowledged, next_index });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LogId;

    fn vote(term: u64) -> Vote {
        Vote::new_committed(term, 1)
    }

    fn log_id(term: u64, index: u64) -> LogId {
        LogId::new(vote(term).leader_id, index)
    }

    fn request(term: u64, committed: Option<u64>) -> AppendEntriesRequest<TypeConfig> {
        let leader_commit = committed.map(|index| log_id(term, index));
        AppendEntriesRequest { vote: vote(term), prev_log_id: None, entries: Vec::new(), leader_commit }
    }

    fn conflict(index: u64) -> AppendResult<TypeConfig> {
        Err(AppendError::Conflict { log_id: log_id(1, index), hint: None })
    }

    #[test]
    fn a_log_that_ends_before_what_was_acknowledged_is_found_and_raft_does_not_hear_of_it() {
        let all = AckTracker::default();
        let stream = all.session(2);
        assert_eq!(stream.record_request(&request(1, None)), 0);
        stream.record_response(&conflict(7)).expect("a search for where the logs part is nothing unusual");
        stream.record_response(&Ok(Some(log_id(1, 9)))).unwrap();
        assert_eq!(all.session(2).record_request(&request(1, None)), 10, "the next stream tells it");
        assert_eq!(all.session(3).record_request(&request(1, None)), 0, "of another node nothing is known");
        stream.record_response(&conflict(10)).unwrap();
        let lost = stream.record_response(&conflict(9)).unwrap_err();
        assert_eq!(lost, LostLog { node: 2, acknowledged: 9, next_index: 9 });
        assert_eq!(all.watch_lost().borrow().get(&2), Some(&lost));
    }

    #[test]
    fn acknowledgements_that_another_leader_may_overwrite_are_not_counted_as_lost() {
        let all = AckTracker::default();
        let first = all.session(2);
        let late = all.session(2);
        first.record_request(&request(1, None));
        late.record_request(&request(1, None));
        first.record_response(&Ok(Some(log_id(1, 9)))).unwrap();
        first.record_request(&request(1, Some(4)));
        let second = all.session(2);
        assert_eq!(second.record_request(&request(3, Some(4))), 5, "what was committed stays");
        second.record_response(&conflict(7)).expect("5 to 9 may have been overwritten");
        late.record_response(&Ok(Some(log_id(1, 9)))).unwrap();
        assert_eq!(second.record_request(&request(3, Some(4))), 5, "an answer to an earlier lead says nothing");
        second.record_response(&conflict(4)).unwrap_err();
    }
}
