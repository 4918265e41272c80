//! Reads and migrates what earlier releases stored. That data never changes, and so neither does the meaning of this code.

pub(crate) mod backfill;
pub(crate) mod comparisons;
pub(crate) mod store_errors;

use node_core::status::Refused;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::exposures::ExposuresSystemCommand;
use node_services::periodic;
use node_services::request::{Reply, ServiceContext};

/// Commits one step of a migration of the exposures.
async fn submit(services: &ServiceContext, step: ExposuresSystemCommand) -> Reply<()> {
    periodic::submit(&services.engine, "exposures", AreaSystemCommand::Exposures(step)).await.map_err(Refused::unavailable)
}
