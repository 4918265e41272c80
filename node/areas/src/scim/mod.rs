//! SCIM 2.0 that only removes access: the provider's endpoints, and their administration.
//!
//! The messages are in `node_services::scim`.

mod endpoints;
mod routes;
mod service;

use crate::feature::{Feature, FeatureContext};
use axum::Router;
use axum::routing::any;
use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::scim::ScimCommand;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use node_services::scim::PREFIX;
use proto::v1::scim_server::ScimServer;
use service::ScimService;

pub(crate) struct Scim(FeatureContext);

impl Feature for Scim {
    fn new(context: &FeatureContext) -> Scim {
        Scim(context.clone())
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes.add_service(gated!(services.gate, ScimServer::new(ScimService(services.clone()))))
    }

    fn http_routes(&self) -> Router {
        Router::new().route(&format!("{PREFIX}{{*path}}"), any(endpoints::serve)).with_state(self.0.services.clone())
    }
}

fn to_command(command: ScimCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Scim(command)))
}
