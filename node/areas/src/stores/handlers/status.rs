//! The status of a route. A store is `in-sync` only after it has confirmed at least one secret.

use super::views;
use crate::stored::store_errors;
use crate::stores::client::{credential_written, kind_of};
use crate::stores::metrics::lag_ms;
use crate::stores::names::remote_prefix;
use crate::stores::sync::is_store_changed;
use node_domain::areas::stores::{CopyState, Direction, EnvironmentStores, Progress, Route, Store};
use node_domain::ids::EnvironmentName;
use node_domain::{Rejection, State};
use proto::v1::{self, SyncState};

/// Maximum drifted or failed secrets listed in the status of one route.
const PROBLEMS_MAX: usize = 100;

pub(super) fn status_of(
    state: &State,
    environment: &EnvironmentName,
    route: &Route,
    index: u64,
) -> Result<v1::RouteStatus, Rejection> {
    let env = state.areas().stores.of(environment);
    let secrets = &state.environment(environment)?.secrets;
    let active = env.active_store(route);
    let primary = env.progress(route, &route.store, secrets);
    let mut stores = Vec::new();
    let mut warnings = Vec::new();
    for store in route.stores().filter_map(|name| env.stores.get(name)) {
        let progress = if store.name == route.store { primary.clone() } else { env.progress(route, &store.name, secrets) };
        let scan = route.status.scans.get(&store.name);
        let error = store.outage.as_ref().map(|outage| &outage.error).or(scan.map(|scan| &scan.error));
        let breaker = if store.is_paused { v1::BreakerState::Paused } else { views::breaker(store) };
        let is_changed = is_store_changed(route, store, credential_written(state, environment, store));
        let gaps = scan.filter(|_| store.outage.is_none()).map_or_default(|scan| {
            env.scan_gaps(route, &store.name).cloned().unwrap_or_else(|| store_errors::scan_gaps(&scan.error))
        });
        let status = v1::RouteStoreStatus {
            store: store.name.to_string(),
            state: state_in(env, route, store, is_changed, if route.direction == Direction::Pull { &primary } else { &progress })
                .to_string(),
            breaker: breaker.to_string(),
            last_error: error.cloned().unwrap_or_default(),
            synced: progress.count(CopyState::Synced),
            pending: progress.count(CopyState::Pending),
            drifted: progress.count(CopyState::Drift),
            failed: progress.count(CopyState::Failed),
            kept: progress.count(CopyState::Kept),
            lag_ms: lag_ms(route, &progress, state.stamp()),
            scanned_at_ms: scan.map_or(0, |scan| scan.begins.as_ms()),
            scanned_index: scan.map_or(0, |scan| scan.index),
            skipped_name_count: gaps.skipped_name_count,
            unlisted_folder_count: gaps.unlisted_folder_count,
            unlisted_folders: gaps.unlisted_folders,
        };
        warnings.extend(warning(route, store, &status, store.name == *active));
        stores.push(status);
    }
    let any_is = |wanted: SyncState| stores.iter().any(|store| store.state() == Some(wanted));
    let has_scan_error = route.status.scans.get(active).is_some_and(|scan| !scan.error.is_empty());
    let states = [
        (route.status.is_removing, SyncState::Removing),
        (route.status.is_paused || env.stores.get(&route.store).is_some_and(|store| store.is_paused), SyncState::Paused),
        (!env.is_available(active), SyncState::Down),
        (stores.iter().any(|store| store.drifted > 0), SyncState::Drift),
        (stores.iter().any(|store| store.failed > 0) || has_scan_error, SyncState::Failed),
        (*active != route.store, SyncState::FailedOver),
        (any_is(SyncState::Paused) || any_is(SyncState::Down) || any_is(SyncState::Failed), SyncState::Degraded),
        (any_is(SyncState::Syncing), SyncState::Syncing),
        (any_is(SyncState::Empty), SyncState::Empty),
    ];
    let problems = env.problems().filter(|copy| copy.route == route.name).take(PROBLEMS_MAX);
    Ok(v1::RouteStatus {
        route: Some(views::route(state, environment, route, index)),
        state: first_that_applies(&states).to_string(),
        active_store: active.to_string(),
        stores,
        problems: problems.map(|copy| views::copy(state, environment, copy)).collect(),
        warnings,
    })
}

fn state_in(env: &EnvironmentStores, route: &Route, store: &Store, is_changed: bool, progress: &Progress) -> SyncState {
    let is_pull = route.direction == Direction::Pull;
    let scan = route.status.scans.get(&store.name);
    let is_standby = is_pull && store.name != *env.active_store(route);
    let has = |state: CopyState| !is_standby && progress.count(state) > 0;
    // Only a pull route waits for a requested scan. For a push route, the store's reply to each write confirms the sync.
    let is_unscanned = is_changed || (is_pull && scan.is_none_or(|scan| scan.index < route.status.scan_wanted));
    first_that_applies(&[
        (route.status.is_removing, SyncState::Removing),
        (route.status.is_paused || store.is_paused, SyncState::Paused),
        (store.outage.is_some(), SyncState::Down),
        (has(CopyState::Drift), SyncState::Drift),
        (has(CopyState::Failed) || scan.is_some_and(|scan| !scan.error.is_empty()), SyncState::Failed),
        (has(CopyState::Pending) || is_unscanned, SyncState::Syncing),
        (is_standby, SyncState::Standby),
        (!has(CopyState::Synced), SyncState::Empty),
    ])
}

fn first_that_applies(states: &[(bool, SyncState)]) -> SyncState {
    states.iter().find(|(applies, _)| *applies).map_or(SyncState::InSync, |(_, state)| *state)
}

fn warning(route: &Route, store: &Store, status: &v1::RouteStoreStatus, is_active: bool) -> Option<String> {
    let name = &route.name;
    let store_name = &store.name;
    if !is_active {
        let why = if store.is_paused { "it is paused" } else { status.last_error.as_str() };
        let is_unready = store.name != route.store && !why.is_empty();
        return is_unready.then(|| format!("route {name} cannot fail over to store {store_name}: {why}"));
    }
    (status.state() == Some(SyncState::Empty)).then(|| match route.direction {
        Direction::Push => format!("route {name} matches no secret. Check its folder, type and tags"),
        Direction::Pull => {
            let prefix = remote_prefix(route, kind_of(store));
            format!(
                "route {name} matches no secret: store {store_name} has nothing to pull at {prefix}*. Check the remote prefix"
            )
        }
    })
}
