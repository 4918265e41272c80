//! Offboarding of people. The rules are in `node-domain`.

mod metrics;
mod service;
mod task;
mod verdict;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::offboarding_server::OffboardingServer;
use service::OffboardingService;

pub(crate) struct Offboarding(FeatureContext);

impl Feature for Offboarding {
    fn new(context: &FeatureContext) -> Offboarding {
        Offboarding(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes.add_service(gated!(services.gate, OffboardingServer::new(OffboardingService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(metrics::update_gauges(self.0.clone())), Box::pin(task::record_ended_access(self.0.clone()))]
    }
}
