//! Repairs a damaged value with another member's copy, which also serves the read.

use super::Repairs;
use super::peers::RepairPeers;
use crate::engine::Engine;
use crate::engine::fold::Fold;
use crate::engine::values::ValueKey;
use node_domain::decide::Purpose;
use node_domain::ids::EnvironmentName;
use node_domain::repair::RepairPart;
use node_domain::sealed::{Payload, SealRef};
use std::sync::Arc;

/// Fetches values from other members, and restores them locally.
pub struct ValueRepair {
    pub engine: Arc<Engine>,
    pub peers: RepairPeers,
    pub fold: Arc<Fold>,
    pub repairs: Arc<Repairs>,
}

/// No member supplied a valid copy of the value.
#[derive(Debug, thiserror::Error)]
#[error("this node's copy is damaged, and no other member provided a good one: {0}")]
pub struct LostValue(String);

impl ValueRepair {
    /// Fetches a version's payload from another member, verifies it by decrypting it, and replaces the damaged copy. `why`
    /// describes the damage.
    pub async fn fetch(
        &self,
        environment: &EnvironmentName,
        key: ValueKey,
        seal: &SealRef,
        why: String,
    ) -> Result<Arc<Payload>, LostValue> {
        self.repairs.begin(RepairPart::Value, why);
        let fetched = self.fetch_quietly(environment, key, seal).await;
        match &fetched {
            Ok(_) => self.repairs.finish(RepairPart::Value),
            Err(lost) => self.repairs.fail(RepairPart::Value, lost.0.clone()),
        }
        fetched
    }

    /// As [`fetch`](ValueRepair::fetch), but it reports no damage.
    pub async fn fetch_quietly(
        &self,
        environment: &EnvironmentName,
        key: ValueKey,
        seal: &SealRef,
    ) -> Result<Arc<Payload>, LostValue> {
        metrics::counter!("holdfast_values_damaged_total").increment(1);
        let values = self.engine.values.clone();
        drop(raft::offload(move || values.note_damage()).await);
        let view = self.engine.view();
        let metadata =
            view.state.environment(environment).map_err(|rejection| LostValue(rejection.to_string()))?.metadata.clone();
        // The ciphertext is bound to this value's id and environment, so no other payload decrypts.
        let is_valid = |payload: &_| self.engine.barrier.open(&metadata, Purpose::Integrity.clearance(seal), payload).is_ok();
        let payload = Arc::new(self.peers.value(environment, key, is_valid).await.map_err(LostValue)?);
        self.store(environment, key, payload.clone()).await;
        Ok(payload)
    }

    async fn store(&self, environment: &EnvironmentName, key: ValueKey, payload: Arc<Payload>) {
        let fold = self.fold.clone();
        let environment = environment.clone();
        let put = raft::offload(move || fold.restore_payload(&environment, key, payload)).await;
        if let Err(error) = put {
            tracing::error!(%error, "a damaged value could not be repaired");
        }
    }
}
