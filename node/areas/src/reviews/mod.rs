//! Recorded access reviews. The rules are in `node-domain`.

mod service;
mod views;

use crate::feature::{Feature, FeatureContext};
use node_services::request::grpc::Routes;
use node_services::request::{ServiceContext, gated};
use proto::v1::reviews_server::ReviewsServer;
use service::ReviewsService;
use std::sync::Arc;

pub(crate) struct Reviews(Arc<ServiceContext>);

impl Feature for Reviews {
    fn new(context: &FeatureContext) -> Reviews {
        Reviews(context.services.clone())
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0;
        routes.add_service(gated!(services.gate, ReviewsServer::new(ReviewsService(services.clone()))))
    }
}
