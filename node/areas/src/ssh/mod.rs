//! SSH certificates and one-time passwords.
//!
//! The key formats are in `node_services::ssh`, because the Vault API uses them too.

pub(crate) mod handlers;
mod metrics;
mod tasks;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use handlers::SshService;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::ssh_server::SshServer;

pub(crate) struct Ssh(FeatureContext);

impl Feature for Ssh {
    fn new(context: &FeatureContext) -> Ssh {
        Ssh(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes.add_service(gated!(services.gate, SshServer::new(SshService(services.clone()))))
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(tasks::rewrap_keys(self.0.services.engine.clone(), self.0.replica.clone()))]
    }
}
