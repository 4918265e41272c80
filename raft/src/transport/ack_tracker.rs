//! What other nodes have said is durable on them, so that a disk that was put back to an earlier day is found out.
//!
//! raft never asks again for what was acknowledged: a leader that hears of it has no answer but to stop, and a leader that went on
//! would count an entry as held by a quorum that holds it no more. So the sender remembers, for as long as its process lives, and tells
//! with every append; a receiver whose log ends before that refuses the append and stops ([`LostLog`]). A receiver that answers all the
//! same is not believed.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, OnceLock},
};

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::types::{TypeConfig, Vote};

/// A log that ends before what its node had acknowledged as durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostLog {
    /// Whose log.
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

/// With more nodes than this, read nodes are forgotten: each start of one has a new id, and no quorum relies on its log.
const PEERS_MAX: usize = 1024;

/// What the other nodes have acknowledged to this one. Clones share it.
#[derive(Clone, Default)]
pub struct AckTracker {
    peers: Arc<Mutex<BTreeMap<u64, PeerAcks>>>,
    lost: Arc<watch::Sender<BTreeMap<u64, LostLog>>>,
}

/// Of one node. An entry that it acknowledged may go again when another leader overwrites it; one that is committed as well may not.
#[derive(Clone, Copy)]
struct PeerAcks {
    /// Under whose lead.
    vote: Vote,
    /// The index after the last one that it acknowledged to this lead, or that is in `committed`.
    next: u64,
    /// The same of what was committed besides.
    committed: u64,
}

/// One stream of appends to one node.
#[derive(Clone)]
pub(crate) struct AckSession {
    tracker: AckTracker,
    node: u64,
    /// A stream belongs to one lead.
    vote: Arc<OnceLock<Vote>>,
}

impl AckTracker {
    /// The nodes that lost what they had acknowledged, as they are found.
    #[must_use]
    pub fn watch_lost(&self) -> watch::Receiver<BTreeMap<u64, LostLog>> {
        self.lost.subscribe()
    }

    /// A conversation with one node.
    pub(crate) fn session(&self, node: u64) -> AckSession {
        AckSession { tracker: self.clone(), node, vote: Arc::default() }
    }

    /// Makes it known that a node has lost what it had acknowledged.
    fn report_lost(&self, lost: &LostLog) {
        let is_new = self.lost.send_if_modified(|reported| reported.insert(lost.node, lost.clone()).as_ref() != Some(lost));
        if is_new {
            tracing::error!(peer = lost.node, acknowledged = lost.acknowledged, "{lost}");
        }
    }
}

impl AckSession {
    /// Another one with the same node, perhaps under another lead.
    pub(crate) fn renew(&self) -> AckSession {
        self.tracker.session(self.node)
    }

    /// Takes note of a request that is about to be sent; the index after the last one that the node has acknowledged, 0 for none.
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

    /// Takes note of an answer.
    ///
    /// # Errors
    /// When it says that the log ends before what was acknowledged: raft must not hear of it.
    pub(crate) fn record_response(&self, response: &AppendResult<TypeConfig>) -> Result<(), LostLog> {
        let mut peers = self.tracker.peers.lock();
        let acks = peers.get_mut(&self.node).filter(|acks| Some(&acks.vote) == self.vote.get());
        // An answer to an earlier lead says nothing.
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

    /// The node itself says that it has lost what it had acknowledged.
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
    fn what_another_leader_may_overwrite_is_not_held_against_a_node() {
        let all = AckTracker::default();
        let (first, late) = (all.session(2), all.session(2));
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
