//! External secret stores and their routes. The rules are in `node-domain`, and the clients in `node-adapters`.

mod client;
pub(crate) mod handlers;
mod health;
mod metrics;
mod names;
mod sync;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use handlers::{RoutesService, StoresService};
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::routes_server::RoutesServer;
use proto::v1::stores_server::StoresServer;

pub(crate) struct Stores(FeatureContext);

impl Feature for Stores {
    fn new(context: &FeatureContext) -> Stores {
        Stores(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let gate = &self.0.services.gate;
        routes
            .add_service(gated!(gate, StoresServer::new(StoresService(self.0.clone()))))
            .add_service(gated!(gate, RoutesServer::new(RoutesService(self.0.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(sync::run(self.0.clone())), Box::pin(metrics::update_gauges(self.0.clone()))]
    }

    fn indicators(&self, state: &State, _now: Stamp) -> Vec<Indicator> {
        health::indicator(state).into_iter().collect()
    }
}
