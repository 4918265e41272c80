//! The posture report, the access review, expiry, the PDCA cycle and maintenance announcements. The rules are in `node-domain`.

mod access_review;
mod counts;
mod deadline;
pub(crate) mod expiry;
mod expiry_task;
mod findings;
mod groups;
mod indicators;
mod maintenance;
mod metrics;
mod monitor;
mod notices;
pub(crate) mod pdca;
mod report;
mod service;
mod timing;
mod value_dates;
mod viewer;

pub(crate) use timing::rotation_counts;
pub(crate) use value_dates::ValueDates;

use crate::feature::{BackgroundTask, Feature, FeatureContext, NodeParts};
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::{expiry_server::ExpiryServer, maintenance_server::MaintenanceServer};
use proto::v1::{pdca_server::PdcaServer, posture_server::PostureServer};
use service::{ExpiryService, MaintenanceService, PdcaService, PostureContext, PostureService};
use std::sync::Arc;

pub(crate) struct Posture(Arc<PostureContext>);

impl Feature for Posture {
    fn new(context: &FeatureContext) -> Posture {
        Posture(Arc::new(PostureContext::new(context.clone())))
    }

    fn attach(&self, parts: &NodeParts) {
        self.0.parts.get_or_init(|| parts.clone());
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let shared = &self.0;
        let services = &self.0.context.services;
        routes
            .add_service(gated!(services.gate, PostureServer::new(PostureService(shared.clone()))))
            .add_service(gated!(services.gate, ExpiryServer::new(ExpiryService(shared.clone()))))
            .add_service(gated!(services.gate, PdcaServer::new(PdcaService(shared.clone()))))
            .add_service(gated!(services.gate, MaintenanceServer::new(MaintenanceService(shared.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        let shared = &self.0;
        vec![
            Box::pin(expiry_task::run(shared.clone())),
            Box::pin(monitor::run(shared.clone())),
            Box::pin(pdca::run_schedule(shared.clone())),
            Box::pin(pdca::save_snapshots(shared.clone())),
        ]
    }

    fn indicators(&self, _state: &State, _now: Stamp) -> Vec<Indicator> {
        let mut indicators = self.0.indicators.lock().clone();
        indicators.push(counts::indicator(*self.0.counts.lock()));
        indicators
    }
}
