//! Exposed values: their list, sign-offs, and the leader's searches of the audit log. The rules are in `node-domain`.

mod listing;
mod service;
mod summary;
mod task;
mod unrestored;

pub(crate) use task::settled_view;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use crate::stored::backfill;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::exposures_server::ExposuresServer;
use service::ExposuresService;

pub(crate) struct Exposures(FeatureContext);

impl Feature for Exposures {
    fn new(context: &FeatureContext) -> Exposures {
        Exposures(context.clone())
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes.add_service(gated!(services.gate, ExposuresServer::new(ExposuresService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(task::run(self.0.clone())), Box::pin(backfill::run(self.0.clone()))]
    }
}
