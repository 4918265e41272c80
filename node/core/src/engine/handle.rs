//! The engine handle that all parts of a running node share.

use super::backup_tracker::BackupTracker;
use super::proposer::Decided;
use super::{Backfill, Barrier, Forwarder, JournalPins, SubmitError, Values, View};
use crate::opaque::Opaque;
use crate::stored::promotion_reads::PromotionReadCache;
use node_domain::{Command, RequestMeta};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;
use storage::journal::Journal;
use storage::journal_index::JournalIndex;
use tokio::time::Instant;

/// The engine of one node: submits commands, and gives access to the committed state, values and journal.
pub struct Engine(Opaque<EngineParts>);

/// The fields of an [`Engine`].
pub struct EngineParts {
    pub node_id: u64,
    pub forwarder: Forwarder,
    pub barrier: Arc<Barrier>,
    pub values: Arc<Values>,
    pub journal: Journal,
    pub journal_pins: JournalPins,
    pub backfill: Arc<Backfill>,
    pub index: Arc<JournalIndex>,
    pub promotion_reads: Arc<PromotionReadCache>,
    pub backup: Arc<BackupTracker>,
}

impl From<EngineParts> for Engine {
    fn from(parts: EngineParts) -> Engine {
        Engine(Opaque::new(parts))
    }
}

impl Deref for Engine {
    type Target = EngineParts;

    fn deref(&self) -> &EngineParts {
        &self.0
    }
}

impl Engine {
    pub fn view(&self) -> Arc<View> {
        self.forwarder.published().view()
    }

    /// Submits a command on behalf of the cluster itself. `component` is named in the record's source.
    ///
    /// # Errors
    /// If there is no outcome within `timeout`.
    pub async fn submit_system(
        &self,
        component: &str,
        command: Command,
        timeout: Duration,
    ) -> Result<(Decided, Arc<View>), SubmitError> {
        self.forwarder.submit(self.system_request(component), command, Instant::now() + timeout).await
    }

    /// Like [`submit_system`](Engine::submit_system), but tries once, on this node. For commands that are valid only while this
    /// node is the leader.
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
