//! Signed checkpoints of the journal, Merkle proofs, and the counts behind compliance reports. The rules of signing are in
//! `node-domain`.
//!
//! A round is one request for the voters to sign the Merkle root. A tile is a subtree of `TILE_RECORDS` consecutive records.
//!
//! Nothing here runs on the commit path, and nothing is hashed or recorded before the first checkpoint is requested.

mod branch_tree;
mod checkpoints;
mod checks;
mod copies;
mod health;
mod leavers;
mod metrics;
mod prover;
mod publisher;
mod records;
mod service;
mod signer;
mod summary;
mod tile_groups;
mod witness_client;
mod witnesses;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use checkpoints::Checkpoints;
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::proofs_server::ProofsServer;
use service::ProofsService;
use std::sync::Arc;
pub use witness_client::load_witnesses;

pub(crate) struct Proofs(Arc<Checkpoints>);

impl Feature for Proofs {
    fn new(context: &FeatureContext) -> Proofs {
        Proofs(Arc::new(Checkpoints::new(context.clone())))
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        routes.add_service(gated!(self.0.context.services.gate, ProofsServer::new(ProofsService::new(self.0.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![
            Box::pin(signer::sign_rounds(self.0.clone())),
            Box::pin(self.0.clone().request_on_schedule()),
            Box::pin(publisher::publish_checkpoints(self.0.clone())),
            Box::pin(witnesses::collect_cosignatures(self.0.clone())),
        ]
    }

    fn indicators(&self, state: &State, now: Stamp) -> Vec<Indicator> {
        health::indicator(&self.0, state, now).into_iter().collect()
    }
}
