//! Break-glass (emergency access) and the approvals inbox. The rules are in `node-domain`.

mod health;
mod inbox;
mod metrics;
mod outcomes;
pub(crate) mod profiles;
mod report;
mod requests;
mod service;
mod signatures;
mod tasks;
mod undo;
mod views;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use inbox::ApprovalsService;
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::approvals_server::ApprovalsServer;
use proto::v1::break_glass_server::BreakGlassServer;
use service::BreakGlassService;

pub(crate) struct BreakGlass(FeatureContext);

impl Feature for BreakGlass {
    fn new(context: &FeatureContext) -> BreakGlass {
        BreakGlass(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes
            .add_service(gated!(services.gate, BreakGlassServer::new(BreakGlassService(services.clone()))))
            .add_service(gated!(services.gate, ApprovalsServer::new(ApprovalsService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(tasks::advance_requests(self.0.clone())), Box::pin(metrics::update_gauges(self.0.clone()))]
    }

    fn indicators(&self, state: &State, now: Stamp) -> Vec<Indicator> {
        health::indicator(state, now).into_iter().collect()
    }
}
