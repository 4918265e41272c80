//! CI pipelines and their runs. The rules are in `node-domain`.

mod begin;
mod bindings;
pub(crate) mod definitions;
mod metrics;
mod runs;
mod service;
mod tasks;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::pipelines_server::PipelinesServer;
use service::PipelinesService;

pub(crate) struct Pipelines(FeatureContext);

impl Feature for Pipelines {
    fn new(context: &FeatureContext) -> Pipelines {
        Pipelines(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes.add_service(gated!(services.gate, PipelinesServer::new(PipelinesService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(tasks::expire_runs(self.0.clone())), Box::pin(metrics::update_gauges(self.0.clone()))]
    }
}
