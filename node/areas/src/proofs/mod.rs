//! Signed checkpoints of the journal, Merkle proofs, and the counts behind compliance reports. The rules of signing are in
//! `node-domain`.
//!
//! A round is one request for the voters to sign the Merkle root. A tile is a subtree of `TILE_RECORDS` consecutive records.
//!
//! Nothing here runs on the commit path, and nothing is hashed or recorded before the first checkpoint is requested.
//!
//! # Design
//!
//! The replicated state holds one hash for every 4,096 records (a *tile*). A proof recomputes the lower levels from the records
//! of one tile.
//!
//! - **Not a file on each node.** That would take 64 bytes per record, and need its own recovery, repair and backup. A node that
//!   joins or is restored would have to fetch the whole archive to rebuild it. In the state, 10 million records take 78 KB, and
//!   every snapshot has them. The price is that a proof needs its 4,095 neighbours unchanged.
//! - **Signatures are commands.** A round is a record, each voter submits its signature, and the domain decides when there is a
//!   majority. This needs no peer service, survives a change of leader, and records a node that disagrees. It costs about five
//!   records per checkpoint.
//! - **A node hashes only the records after the last signed tile.** It checks that the stored tiles and its own records lead to
//!   the previous root, so it never signs a tree that does not extend it.
//! - **The origin includes the epoch.** A restore can discard signed records, and one origin must never have two trees that
//!   contradict each other.
//! - **A checkpoint has exactly a majority of signatures.** Its bytes then never change after they were published. A late
//!   signature only makes its node's key known.
//! - **Nothing is hashed before the first checkpoint.** Otherwise a cluster that uses none would read its archive after every
//!   restart.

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
