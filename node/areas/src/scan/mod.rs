//! Lets a scanner find stored values in text, without learning a value and without sending the text.
//!
//! Any answer to "is this a stored value?" confirms guesses, and an exported index allows unlimited ones. So only values that cannot be guessed
//! are indexed, unless their owner consents: see `candidates`.

mod candidates;
mod export_keys;
mod handlers;
mod metrics;
mod token_formats;
mod values;

use crate::feature::{Feature, FeatureContext};
use handlers::ScanService;
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::scan_server::ScanServer;

pub(crate) struct Scan(FeatureContext);

impl Feature for Scan {
    fn new(context: &FeatureContext) -> Scan {
        Scan(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0.services;
        routes.add_service(gated!(services.gate, ScanServer::new(ScanService::new(services.clone()))))
    }
}
