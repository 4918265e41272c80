//! `holdfast route status` and `check`: report whether secrets are in sync with their external stores.

use std::time::Duration;

use proto_client::{Client, v1};
use serde_json::{Value, json};

use super::{copies, definition, wait::Wait};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{mask, table, time},
    settings::Session,
};

/// How long to wait for a store's open circuit breaker to close. The command's request makes the leader probe the store, which
/// may have recovered.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn show(session: &Session, name: String) -> Result<(), Failure> {
    let environment = session.environment()?;
    let response =
        session.client().await?.routes().status(v1::RouteStatusRequest { environment: environment.clone(), name }).await;
    print(session, &response.context(|| format!("get the status of the routes of {environment}"))?.routes)
}

pub(super) async fn check(session: &Session, name: String, wait: Wait) -> Result<(), Failure> {
    let scanned = scan(&session.client().await?, &session.environment()?, &name, wait).await?;
    print(session, std::slice::from_ref(&scanned))?;
    check_in_sync(&scanned)
}

/// `None` if the route does not exist.
pub(super) async fn find(client: &Client, environment: &str, name: &str) -> Result<Option<v1::RouteStatus>, Failure> {
    let request = v1::RouteStatusRequest { environment: environment.to_owned(), name: name.to_owned() };
    match client.routes().status(request).await.context(|| format!("get the status of route {name}")) {
        Ok(response) => Ok(response.routes.into_iter().next()),
        Err(failure) if failure.exit == Exit::NotFound => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// Requests a scan, and waits until every available store has been scanned and has no pending changes.
pub(super) async fn scan(client: &Client, environment: &str, name: &str, wait: Wait) -> Result<v1::RouteStatus, Failure> {
    let request = v1::RouteRequest { environment: environment.to_owned(), name: name.to_owned() };
    let route = client.routes().check(request).await.context(|| format!("check route {name}"))?;
    let poll = wait.start();
    loop {
        let gone = || Failure::new(Exit::NotFound, format!("cannot check route {name}"), "it was deleted meanwhile");
        let status = find(client, environment, name).await?.ok_or_else(gone)?;
        let is_done = |store: &v1::RouteStoreStatus| match store.breaker() {
            Some(v1::BreakerState::Closed) => store.scanned_index >= route.index && store.pending == 0,
            Some(v1::BreakerState::Open) => poll.elapsed() > PROBE_TIMEOUT,
            _ => true,
        };
        if status.state() == Some(v1::SyncState::Paused) || status.stores.iter().all(is_done) {
            return Ok(status);
        }
        poll.pause(&format!("the scan of route {name}")).await?;
    }
}

/// Fails, with the exit code for a check, unless the route is in sync. Of a pull route's stores, only the active one must be
/// available.
pub(super) fn check_in_sync(status: &v1::RouteStatus) -> Result<(), Failure> {
    let route = status.route.clone().unwrap_or_default();
    let what = format!("route {} is not in sync", route.name);
    let env_flag = format!("-e {}", route.environment);
    let needed = || {
        status
            .stores
            .iter()
            .filter(|store| route.direction() == Some(v1::RouteDirection::Push) || store.store == status.active_store)
    };
    let count = |field: fn(&v1::RouteStoreStatus) -> u64| status.stores.iter().map(field).sum::<u64>();
    let drifted = count(|store| store.drifted);
    let failed = count(|store| store.failed);
    if drifted > 0 {
        let next =
            format!("`holdfast route resolve PATH {env_flag} --keep ours` or `--keep theirs` settles one, or a whole folder");
        return Err(Failure::new(Exit::Conflict, what, format!("secrets that have drifted: {drifted}")).hint(next));
    }
    if let Some(store) = needed().find(|store| store.breaker() != Some(v1::BreakerState::Closed)) {
        let why = if store.breaker() == Some(v1::BreakerState::Open) {
            "is down"
        } else {
            "is paused since a restore or an offboarding"
        };
        let next = format!("run `holdfast store check {} {env_flag}`", store.store);
        return Err(Failure::new(Exit::Unavailable, what, format!("store {} {why}", store.store)).hint(next));
    }
    if route.state() == Some(v1::RouteState::Paused) {
        return Err(Failure::new(Exit::Conflict, what, "it was paused meanwhile")
            .hint(format!("run `holdfast route resume {} {env_flag}`", route.name)));
    }
    if failed > 0 || needed().any(|store| !store.last_error.is_empty()) {
        return Err(Failure::new(Exit::Partial, what, "some secrets could not be synced")
            .hint("fix the causes above; Holdfast keeps trying"));
    }
    Ok(())
}

pub(super) fn print(session: &Session, routes: &[v1::RouteStatus]) -> Result<(), Failure> {
    let row = |status: &v1::RouteStatus, store: &v1::RouteStoreStatus| {
        let name = status.route.as_ref().map(|route| route.name.clone()).unwrap_or_default();
        let counts = [store.synced, store.pending, store.drifted, store.failed].map(|count| count.to_string());
        let lag = if store.lag_ms < 1_000 { "-".to_owned() } else { time::span(store.lag_ms) };
        let scanned = if store.scanned_at_ms == 0 { "-".to_owned() } else { time::relative(store.scanned_at_ms) };
        let uses_route_state =
            store.state.is_empty() || (status.state() == Some(v1::SyncState::FailedOver) && store.store == status.active_store);
        let state = if uses_route_state { &status.state } else { &store.state };
        [name, state.clone(), store.store.clone(), store.breaker.clone()].into_iter().chain(counts).chain([
            lag,
            scanned,
            store.last_error.clone(),
        ])
    };
    let titles = ["ROUTE", "STATE", "STORE", "BREAKER", "SYNCED", "PENDING", "DRIFT", "FAILED", "LAG", "LAST SCAN", "LAST ERROR"];
    session.out.show(&json!({ "routes": routes.iter().map(to_json).collect::<Vec<_>>() }), |out| {
        table::rows(out, &titles, routes.iter().flat_map(|status| status.stores.iter().map(move |store| row(status, store))))?;
        let problems: Vec<_> = routes.iter().flat_map(|status| status.problems.clone()).collect();
        if problems.is_empty() {
            return Ok(());
        }
        writeln!(out)?;
        copies::write_table(out, &problems)
    })?;
    routes.iter().for_each(|status| print_warnings(session, status));
    Ok(())
}

pub(super) fn print_warnings(session: &Session, status: &v1::RouteStatus) {
    status.warnings.iter().for_each(|warning| session.out.warn(&mask::sanitize(warning)));
}

fn to_json(status: &v1::RouteStatus) -> Value {
    let store_json = |store: &v1::RouteStoreStatus| {
        json!({
            "store": store.store,
            "state": store.state,
            "breaker": store.breaker,
            "last_error": store.last_error,
            "synced": store.synced,
            "pending": store.pending,
            "drifted": store.drifted,
            "failed": store.failed,
            "kept": store.kept,
            "lag_ms": store.lag_ms,
            "scanned_at": time::utc(store.scanned_at_ms),
            "scanned_index": store.scanned_index,
        })
    };
    let mut body = definition::to_json(&status.route.clone().unwrap_or_default());
    body["state"] = status.state.as_str().into();
    body["active_store"] = status.active_store.as_str().into();
    body["stores"] = status.stores.iter().map(store_json).collect();
    body["warnings"] = json!(status.warnings);
    body["problems"] = status.problems.iter().map(copies::to_json).collect();
    body
}
