//! Lets a background task that has no work wait until there may be some, instead of polling.

use node_core::engine::Engine;
use node_core::engine::subscription::Subscription;
use raft::{Replica, Role};
use tokio::sync::watch;

/// Watches the state and this node's Raft role. Create it before the task first reads either, so that no change is missed.
pub struct ChangeWatcher {
    revision: Subscription,
    role: watch::Receiver<Role>,
}

impl ChangeWatcher {
    pub fn new(engine: &Engine, replica: &Replica) -> ChangeWatcher {
        ChangeWatcher { revision: engine.forwarder.published().follow_control(), role: replica.watch_role() }
    }

    /// Waits until the state or the role has changed since the last call. Secret reads and writes wake it after a delay, but
    /// other requests wake it at once, so the task must also pause between rounds. Returns immediately if the node has stopped.
    pub async fn next(&mut self) {
        tokio::select! {
            biased;
            _ = self.revision.changed() => {}
            _ = self.role.changed() => {}
        }
    }
}
