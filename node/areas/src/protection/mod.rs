//! Detection of abuse, and protective measures. The rules and the detector are in `node-domain`.

mod follower;
mod health;
mod measures;
mod metrics;
mod replay;
pub(crate) mod rules;
mod service;
mod tasks;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::detection_server::DetectionServer;
use proto::v1::protection_server::ProtectionServer;
use service::{DetectionService, ProtectionService};
use std::sync::Arc;
use tokio::sync::Semaphore;

pub(crate) struct Protection(FeatureContext);

impl Feature for Protection {
    fn new(context: &FeatureContext) -> Protection {
        Protection(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        let detection = DetectionService { services: services.clone(), replays: Arc::new(Semaphore::new(replay::REPLAYS_MAX)) };
        routes
            .add_service(gated!(services.gate, DetectionServer::new(detection)))
            .add_service(gated!(services.gate, ProtectionServer::new(ProtectionService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![
            Box::pin(follower::follow_journal(self.0.clone())),
            Box::pin(tasks::escalate_and_end(self.0.clone())),
            Box::pin(tasks::rotate_exposed(self.0.clone())),
            Box::pin(metrics::update_gauges(self.0.clone())),
        ]
    }

    fn indicators(&self, state: &State, now: Stamp) -> Vec<Indicator> {
        health::indicator(state, now).into_iter().collect()
    }
}
