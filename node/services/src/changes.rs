//! Lets a background task that has no work wait until there may be some, instead of polling.

use node_core::engine::Engine;
use node_core::engine::subscription::Subscription;
use raft::{Replica, Role};
use tokio::sync::watch;

/// Changes of the state and of this node's role. Create it before the task first reads either, so that none is missed.
pub struct ChangeWatcher {
    revision: Subscription,
    role: watch::Receiver<Role>,
}

impl ChangeWatcher {
    pub fn new(engine: &Engine, replica: &Replica) -> ChangeWatcher {
        ChangeWatcher { revision: engine.forwarder.published().follow_control(), role: replica.watch_role() }
    }

    /// Waits until either has changed since this last returned. Reads and writes of secrets are reported late. Other requests are not,
    /// so the task needs a pause of its own too.
    /// On a node that has stopped, it returns at once.
    pub async fn next(&mut self) {
        tokio::select! {
            biased;
            _ = self.revision.changed() => {}
            _ = self.role.changed() => {}
        }
    }
}
