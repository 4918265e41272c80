//! What every part of a running node works with.

use super::backup_tracker::BackupTracker;
use super::proposer::Decided;
use super::{Conduit, JournalPins, Lost, Sealing, Values, View};
use node_domain::{Ask, Command};
use std::sync::Arc;
use std::time::Duration;
use storage::journal::Journal;
use storage::journal_index::JournalIndex;
use tokio::time::Instant;

/// The engine of one node: the way of a command to its committed record, and what has been recorded.
pub struct Engine {
    pub node_id: u64,
    pub conduit: Conduit,
    pub sealing: Arc<Sealing>,
    pub values: Arc<Values>,
    pub journal: Journal,
    pub journal_pins: JournalPins,
    pub index: Arc<JournalIndex>,
    pub backup: Arc<BackupTracker>,
}

impl Engine {
    pub fn view(&self) -> Arc<View> {
        self.conduit.published().view()
    }

    /// Has the cluster ask something of itself; `who` on this node does it, for the source of the record.
    ///
    /// # Errors
    /// When there is no outcome within `patience`.
    pub async fn submit_own(&self, who: &str, command: Command, patience: Duration) -> Result<(Decided, Arc<View>), Lost> {
        self.conduit.submit(self.own(who), command, Instant::now() + patience).await
    }

    /// As [`submit_own`](Engine::submit_own), for what only the node that leads can know, and knows only while it does: it is tried once, here.
    pub async fn submit_here(&self, who: &str, command: Command, patience: Duration) -> Result<(Decided, Arc<View>), Lost> {
        self.conduit.submit_here(self.own(who), command, Instant::now() + patience).await
    }

    fn own(&self, who: &str) -> Ask {
        Ask {
            credential: None,
            request: uuid::Uuid::new_v4().into_bytes(),
            fingerprint: 0,
            source: proto_record::source::Source::new(self.node_id, who).to_string(),
            address: None,
        }
    }
}
