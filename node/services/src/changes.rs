//! Lets a background task that has no work wait until there may be some, instead of polling.

use node_core::engine::Engine;
use raft::{Replica, Role};
use tokio::sync::watch;

/// Changes of the state and of this node's role. Create it before the task first reads either, so that none is missed.
pub struct Changes {
    revision: watch::Receiver<u64>,
    role: watch::Receiver<Role>,
}

impl Changes {
    pub fn new(engine: &Engine, replica: &Replica) -> Changes {
        Changes { revision: engine.conduit.published().watch(), role: replica.watch_role() }
    }

    /// Waits until either has changed since this last returned. Every read is a new revision, so the task needs a pause of its own too.
    /// On a node that has stopped, it returns at once.
    pub async fn next(&mut self) {
        tokio::select! {
            biased;
            _ = self.revision.changed() => {}
            _ = self.role.changed() => {}
        }
    }
}
