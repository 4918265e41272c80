//! When a leader last reached this node with entries or a heartbeat.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::types::Vote;

/// The newest leader that has reached this node, and when it last did.
#[derive(Default)]
pub(crate) struct LastAppend(Mutex<Option<(Vote, Instant)>>);

impl LastAppend {
    /// Records a message of the leader in `vote`, unless a later leader has sent one.
    pub(super) fn record(&self, vote: &Vote) {
        let mut last = self.0.lock();
        if last.as_ref().is_none_or(|(newest, _)| newest.leader_id.term <= vote.leader_id.term) {
            *last = Some((*vote, Instant::now()));
        }
    }

    /// The time since the last message, if `leader` sent it.
    pub(crate) fn elapsed_from(&self, leader: u64) -> Option<Duration> {
        self.0.lock().as_ref().filter(|(vote, _)| vote.leader_id.node_id == leader).map(|(_, at)| at.elapsed())
    }
}
