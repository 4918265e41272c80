//! Entities and groups. The rules are in `node-domain`; the Vault API has its own handlers for the same state.

mod entity_service;
mod group_service;
mod idle_task;
mod metrics;
mod names;
mod requests;
pub(crate) mod views;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use entity_service::EntitiesService;
use group_service::GroupsService;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::entities_server::EntitiesServer;
use proto::v1::groups_server::GroupsServer;

pub(crate) struct Entities(FeatureContext);

impl Feature for Entities {
    fn new(context: &FeatureContext) -> Entities {
        Entities(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(metrics::update_gauges(self.0.clone())), Box::pin(idle_task::run(self.0.clone()))]
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes
            .add_service(gated!(services.gate, EntitiesServer::new(EntitiesService(services.clone()))))
            .add_service(gated!(services.gate, GroupsServer::new(GroupsService(services.clone()))))
    }
}
