//! Proposes the [migration](node_domain::migration) of an old state, as the leader's first batch.

use super::{BARRIER_RETRY, Proposals, Proposer};
use crate::clock::Clock;
use crate::fault;
use node_domain::{Batch, State, migration};
use proto_record::codec::{self, Kind};
use proto_record::source::Source;
use raft::transport::Interest;
use std::time::Duration;

const BEFORE_APPEND: &str = "migration: before the batch is appended";
const AFTER_APPEND: &str = "migration: after the batch is appended";
/// The pause after a migration that cannot be proposed, which limits how often that is logged.
const FAILURE_PAUSE: Duration = Duration::from_secs(1);

impl Proposer {
    /// Proposes the batch that migrates `state`. No head is built until one has committed. If an earlier leader's batch commits
    /// first, this one is stale, and is dropped like any other.
    pub(super) async fn migrate(&mut self, state: &State, in_flight: &mut Proposals) {
        // Only a test's build has such a level.
        if self.level < migration::LEVEL_MIN {
            return tokio::time::sleep(BARRIER_RETRY).await;
        }
        let now = self.pace.at_least(self.clock.now().as_stamp());
        let source = Source::new(self.replica.id(), "migration").to_string();
        let decision = migration::decision(state, self.level, now, uuid::Uuid::new_v4().into_bytes(), source);
        // A committed entry that does not apply would stop every node, and no release could start on it.
        if let Err(error) = state.clone().apply(&decision) {
            tracing::error!(%error, "the cluster's data cannot be migrated; go back to the release that ran before, and report this");
            return tokio::time::sleep(FAILURE_PAUSE).await;
        }
        tracing::info!(from = state.members().level(), to = self.level, "migrating the cluster's data");
        let payload = codec::encode(Kind::Batch, &Batch { based_on: state.revision(), decisions: vec![decision] });
        let last_log = self.replica.status().last_log;
        fault::point(BEFORE_APPEND);
        self.propose(payload.into(), Vec::new(), Interest { is_change: true, ..Interest::default() }, in_flight);
        if fault::is_set(AFTER_APPEND) && self.replica.wait_for_status(|status| status.last_log > last_log).await.is_ok() {
            fault::point(AFTER_APPEND);
        }
    }
}
