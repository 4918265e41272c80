//! The leader removes read nodes that have stopped answering. How they join and leave is in the `node` crate.

use node_domain::members::READ_NODE_IDS;
use raft::{FollowerStatus, Replica, is_read_node};
use std::collections::BTreeMap;
use std::time::Duration;

/// A read node is removed after it has missed this many checks in a row. Counting checks instead of time keeps a leader that was paused
/// from removing healthy nodes.
const MISSES_MAX: u32 = 4;

const _: () = assert!(READ_NODE_IDS.start == raft::READ_NODE_IDS.start && READ_NODE_IDS.end == raft::READ_NODE_IDS.end);

/// Removes read nodes that have been silent for about `timeout`, while this node leads. Never returns.
pub async fn remove_silent(replica: Replica, timeout: Duration) {
    let period = timeout / MISSES_MAX;
    let mut misses = Misses::default();
    loop {
        tokio::time::sleep(period).await;
        // Only a leader has followers.
        for node in misses.count(&replica.status().followers, period) {
            match replica.remove(node).await {
                Ok(()) => tracing::warn!(node, "removed a read node that stopped answering"),
                Err(error) => tracing::debug!(node, %error, "could not remove a silent read node; retrying"),
            }
        }
    }
}

/// How many checks in a row each read node has missed.
#[derive(Default)]
struct Misses(BTreeMap<u64, u32>);

impl Misses {
    /// Records one check, and returns the nodes to remove.
    fn count(&mut self, followers: &[FollowerStatus], period: Duration) -> Vec<u64> {
        let silent = followers.iter().filter(|peer| is_read_node(peer.id) && peer.acknowledged.is_none_or(|ago| ago >= period));
        self.0 = silent.map(|peer| (peer.id, self.0.get(&peer.id).map_or(1, |misses| misses.saturating_add(1)))).collect();
        self.0.iter().filter(|(_, misses)| **misses >= MISSES_MAX).map(|(node, _)| *node).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_read_node_that_misses_four_checks_in_a_row_is_removed() {
        let period = Duration::from_secs(15);
        let read_node = READ_NODE_IDS.start;
        let mut misses = Misses::default();
        let mut check = |silent_seconds: Option<u64>| {
            let follower =
                |id| FollowerStatus { id, matched: None, lag: 0, acknowledged: silent_seconds.map(Duration::from_secs) };
            misses.count(&[follower(2), follower(read_node)], period)
        };
        for silent_seconds in [None, None, Some(3600), Some(0), Some(15), Some(30), Some(45)] {
            assert!(check(silent_seconds).is_empty());
        }
        assert_eq!(check(Some(60)), [read_node]);
    }
}
