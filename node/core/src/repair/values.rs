//! A value whose bytes are damaged here is answered from another member's bytes, and put back.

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

/// The way to other members' values.
pub struct ValueRepair {
    pub engine: Arc<Engine>,
    pub peers: RepairPeers,
    pub fold: Arc<Fold>,
    pub repairs: Arc<Repairs>,
}

/// Nobody has the value as the state names it.
#[derive(Debug, thiserror::Error)]
#[error("this node's copy is damaged, and no other member provided a good one: {0}")]
pub struct LostValue(String);

impl ValueRepair {
    /// The bytes of a version from another member, which have been opened once, and stand in the place of the damaged ones now. `why` says
    /// how it was noticed.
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
        let view = self.engine.view();
        let metadata =
            view.state.environment(environment).map_err(|rejection| LostValue(rejection.to_string()))?.metadata.clone();
        // The seal is bound to this version of this secret in this environment: nothing else opens.
        let is_valid = |payload: &_| self.engine.barrier.open(&metadata, Purpose::Integrity.clearance(seal), payload).is_ok();
        let payload = Arc::new(self.peers.value(environment, key, is_valid).await.map_err(LostValue)?);
        self.store(environment, key, payload.clone()).await;
        Ok(payload)
    }

    async fn store(&self, environment: &EnvironmentName, key: ValueKey, payload: Arc<Payload>) {
        let (fold, environment) = (self.fold.clone(), environment.clone());
        let put = raft::offload(move || fold.restore_payload(&environment, key, payload)).await;
        if let Err(error) = put {
            tracing::error!(%error, "a damaged value could not be repaired");
        }
    }
}
