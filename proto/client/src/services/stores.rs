//! External secret stores and their routes.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, routes_client::RoutesClient, stores_client::StoresClient};

service! {
    /// External secret stores: Vault or OpenBao, AWS, Azure and Google.
    Stores as StoresClient, raw stores;
    calls {
        /// Creates or replaces a store.
        put(PutStoreRequest) -> Store;
        /// Lists the stores of an environment.
        list(ListStoresRequest) -> ListStoresResponse;
        /// Logs in to a store, and names the permissions that are missing there.
        check(CheckStoreRequest) -> CheckStoreResponse;
        /// Deletes a store that no route uses.
        delete(DeleteStoreRequest) -> DeleteStoreResponse;
    }
    streams {}
}

service! {
    /// Routes, which push secrets to a store or pull them from it.
    Routes as RoutesClient, raw routes;
    calls {
        /// Creates or replaces a route.
        put(PutRouteRequest) -> Route;
        /// Previews the effect of `put`.
        plan(PutRouteRequest) -> RoutePlan;
        /// Lists the routes of an environment.
        list(ListRoutesRequest) -> ListRoutesResponse;
        /// Shows lag, drift, failures and circuit breakers.
        status(RouteStatusRequest) -> RouteStatusResponse;
        /// Requests a scan.
        check(RouteRequest) -> Route;
        /// Stops all work of a route.
        pause(RouteRequest) -> Route;
        /// Continues a paused route.
        resume(RouteRequest) -> Route;
        /// Deletes a route.
        delete(DeleteRouteRequest) -> DeleteRouteResponse;
        /// Lists the copies of secrets in stores, one page.
        list_copies(ListStoreCopiesRequest) -> ListStoreCopiesResponse;
        /// Requests that the drift of one secret is settled.
        resolve(ResolveDriftRequest) -> StoreCopy;
        /// Requests or schedules the rotation of a pulled secret by its store.
        rotate(RotateByStoreRequest) -> StoreCopy;
    }
    streams {}
}
