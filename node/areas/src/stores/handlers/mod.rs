//! The gRPC services `Stores` and `Routes`.

mod copies;
mod plan;
mod routes;
mod status;
mod stores;
pub(crate) mod views;

use crate::feature::FeatureContext;
use node_domain::areas::AreaCommand;
use node_domain::areas::stores::StoresCommand;
use node_domain::ids::{EnvironmentName, IdentityName};
use node_domain::policy::Capability;
use node_domain::{Command, Rejection};
use node_services::request::{Caller, Committed, served};
use std::time::Duration;

/// How long a call waits for a store: less than the 10 s that a client waits by default.
const STORE_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) struct StoresService(pub(super) FeatureContext);
pub(super) struct RoutesService(pub(super) FeatureContext);

served! { stores_server::Stores for StoresService }
served! { routes_server::Routes for RoutesService }

fn command(command: StoresCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Stores(command)))
}

fn parse_names(environment: &str, name: &str) -> Result<(EnvironmentName, IdentityName), Rejection> {
    Ok((EnvironmentName::parse(environment)?, IdentityName::parse(name)?))
}

/// Whether a listing shows the store or route with this path.
fn may_govern(caller: &Caller, committed: &Committed, environment: &EnvironmentName, path: &str) -> bool {
    caller.token_for_reply(&committed.view).is_ok_and(|token| {
        committed
            .view
            .state
            .authorize(&caller.access(&committed.view, token), Capability::Governance, Some(environment), path)
            .is_ok()
    })
}
