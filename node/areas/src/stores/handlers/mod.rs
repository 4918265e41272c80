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
use proto::v1;
use std::time::Duration;

/// How long a call waits for a store: less than the 10 s that a client waits by default.
const STORE_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) struct StoresService(pub(super) FeatureContext);
pub(super) struct RoutesService(pub(super) FeatureContext);

served! {
    stores_server::Stores for StoresService {
        put(v1::PutStoreRequest) -> v1::Store;
        list(v1::ListStoresRequest) -> v1::ListStoresResponse;
        check(v1::CheckStoreRequest) -> v1::CheckStoreResponse;
        delete(v1::DeleteStoreRequest) -> v1::DeleteStoreResponse;
    }
}

served! {
    routes_server::Routes for RoutesService {
        put(v1::PutRouteRequest) -> v1::Route;
        plan(v1::PutRouteRequest) -> v1::RoutePlan;
        list(v1::ListRoutesRequest) -> v1::ListRoutesResponse;
        status(v1::RouteStatusRequest) -> v1::RouteStatusResponse;
        check(v1::RouteRequest) -> v1::Route;
        pause(v1::RouteRequest) -> v1::Route;
        resume(v1::RouteRequest) -> v1::Route;
        delete(v1::DeleteRouteRequest) -> v1::DeleteRouteResponse;
        list_copies(v1::ListStoreCopiesRequest) -> v1::ListStoreCopiesResponse;
        resolve(v1::ResolveDriftRequest) -> v1::StoreCopy;
        rotate(v1::RotateByStoreRequest) -> v1::StoreCopy;
    }
}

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
