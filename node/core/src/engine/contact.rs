//! Whether this node still hears its cluster. One that does not tells its callers so at once, and they go on to another node.

use raft::{Replica, Role};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// A silence that no election takes: of those, callers are to notice nothing.
const SILENCE_MIN: Duration = Duration::from_secs(2);
/// An election takes the leader's lease, a wait that is as long at most, and the votes. So many of the longest election timeouts are more.
const ELECTION_TIMEOUTS: u32 = 3;
/// How often a node that hears nobody looks whether it does again.
const POLL_EVERY: Duration = Duration::from_millis(50);

/// What a node knows of it.
#[derive(Default)]
pub struct Contact {
    is_lost: AtomicBool,
}

impl Contact {
    /// Whether nobody who leads was heard for longer than an election takes.
    pub fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }

    /// Keeps it current until replication ends.
    pub async fn monitor(self: Arc<Self>, replica: Replica) {
        let silence_max = SILENCE_MIN.max(replica.config().election_max * ELECTION_TIMEOUTS);
        // A node that has just started has time to hear of a leader.
        let (mut role, mut last_contact) = (replica.watch_role(), Instant::now());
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
        // What is wrong then, replication itself says.
        self.is_lost.store(false, Ordering::Relaxed);
    }
}
