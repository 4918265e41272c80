//! What every part of a running node works with.

use super::backup_tracker::BackupTracker;
use super::proposer::Decided;
use super::{Barrier, Forwarder, JournalPins, SubmitError, Values, View};
use node_domain::{Command, RequestMeta};
use std::sync::Arc;
use std::time::Duration;
use storage::journal::Journal;
use storage::journal_index::JournalIndex;
use tokio::time::Instant;

/// The engine of one node: the way of a command to its committed record, and what has been recorded.
pub struct Engine {
    pub node_id: u64,
    pub forwarder: Forwarder,
    pub barrier: Arc<Barrier>,
    pub values: Arc<Values>,
    pub journal: Journal,
    pub journal_pins: JournalPins,
    pub index: Arc<JournalIndex>,
    pub backup: Arc<BackupTracker>,
}

impl Engine {
    pub fn view(&self) -> Arc<View> {
        self.forwarder.published().view()
    }

    /// Has the cluster ask something of itself; `who` on this node does it, for the source of the record.
    ///
    /// # Errors
    /// When there is no outcome within `patience`.
    pub async fn submit_system(
        &self,
        component: &str,
        command: Command,
        timeout: Duration,
    ) -> Result<(Decided, Arc<View>), SubmitError> {
        self.forwarder.submit(self.system_request(component), command, Instant::now() + timeout).await
    }

    /// As [`submit_own`](Engine::submit_own), for what only the node that leads can know, and knows only while it does: it is tried once, here.
    pub async fn submit_local(
        &self,
        component: &str,
        command: Command,
        timeout: Duration,
    ) -> Result<(Decided, Arc<View>), SubmitError> {
        self.forwarder.submit_local(self.system_request(component), command, Instant::now() + timeout).await
    }

    fn system_request(&self, component: &str) -> RequestMeta {
        RequestMeta {
            credential: None,
            request: uuid::Uuid::new_v4().into_bytes(),
            fingerprint: 0,
            source: proto_record::source::Source::new(self.node_id, component).to_string(),
            address: None,
        }
    }
}
