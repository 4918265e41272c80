//! Tracks whether this node is in contact with its cluster. An isolated node fails requests at once, so that clients fail over.

use raft::{Replica, Role};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The shortest silence that means lost contact. It exceeds an election, which callers should not notice.
const SILENCE_MIN: Duration = Duration::from_secs(2);
/// An election takes the leader's lease, a wait of at most the same length, and the vote. This many maximum election timeouts
/// exceed that.
const ELECTION_TIMEOUTS: u32 = 3;
/// How often an isolated node checks whether contact is back.
const POLL_EVERY: Duration = Duration::from_millis(50);

/// Whether this node is in contact with its cluster.
#[derive(Default)]
pub struct Contact {
    is_lost: AtomicBool,
}

impl Contact {
    /// Whether there has been no contact with a leader for longer than an election takes.
    pub fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }

    /// Keeps the flag current until replication stops.
    pub async fn monitor(self: Arc<Self>, replica: Replica) {
        let silence_max = SILENCE_MIN.max(replica.config().election_max * ELECTION_TIMEOUTS);
        // A node that has just started gets the full timeout to find a leader.
        let mut role = replica.watch_role();
        let mut last_contact = Instant::now();
        while !matches!(*role.borrow_and_update(), Role::Stopped { .. }) {
            let silence = tokio::time::timeout(SILENCE_MIN, replica.since_last_contact()).await.ok().flatten();
            let last = silence.and_then(|silence| Instant::now().checked_sub(silence));
            last_contact = last.map_or(last_contact, |last| last.max(last_contact));
            let remaining = silence_max.checked_sub(last_contact.elapsed());
            self.is_lost.store(remaining.is_none(), Ordering::Relaxed);
            let changed = tokio::time::timeout(remaining.unwrap_or_default().max(POLL_EVERY), role.changed()).await;
            if matches!(changed, Ok(Err(_))) {
                break;
            }
        }
        // Once replication has stopped, it reports the error itself.
        self.is_lost.store(false, Ordering::Relaxed);
    }
}
