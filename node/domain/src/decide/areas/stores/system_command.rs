//! What the leader records about whole stores and routes: logins, circuit breakers, failover and scans.

use super::{conflict, route_event, store_event, updates};
use crate::areas::AreaEvent;
use crate::areas::stores::{
    Direction, EnvironmentStores, Outage, Route, RouteStep, Scan, ScanGaps, Store, StoreStep, StoresEvent, StoresSystemCommand,
    route_path,
};
use crate::decide::disclosure::{Gate, Recipient};
use crate::decide::guard::alerts::printable;
use crate::decide::{CommandReply, Context, DecideResult, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity, with_manual};
use crate::ids::{EnvironmentName, IdentityName, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::state::State;
use std::sync::Arc;

pub(in crate::decide::areas) fn system_command(
    state: &State,
    context: &Context,
    system_command: &StoresSystemCommand,
) -> DecideResult {
    let events = match system_command {
        StoresSystemCommand::LogIn { environment, store, version } => {
            let store = current_store(state, environment, store, *version)?;
            let path = store.credential.as_ref().ok_or_else(|| Rejection::not_found("credential of store", &store.name))?;
            let admitted = Gate::new(state, context.stamp, Recipient::Integration).admit(environment, path)?;
            vec![admitted.record(admitted.secret.readable(None)?.number)]
        }
        StoresSystemCommand::SetBreaker { environment, store, version, error } => {
            let outage = error.as_ref().map(|error| Outage { since: context.stamp, error: truncate(error) });
            set_breaker(state, environment, current_store(state, environment, store, *version)?, outage)?
        }
        StoresSystemCommand::Update { environment, store, version, updates } => {
            return updates::decide(
                state,
                context.stamp,
                environment,
                current_store(state, environment, store, *version)?,
                updates,
            );
        }
        StoresSystemCommand::Scanned { environment, route, version, store, scan, is_complete }
        | StoresSystemCommand::ScannedWithGaps { environment, route, version, store, scan, is_complete, .. } => {
            let route = state.areas.stores.of(environment).routes.get(route).filter(|route| route.version == *version);
            let route =
                route.filter(|route| route.uses(store)).ok_or_else(|| conflict("the route", "changed", "as it was scanned"))?;
            let raised = scan_alert(state, environment, route, store, scan);
            let route = with_scan(route, store, scan, *is_complete, context.stamp);
            let scanned = match system_command {
                StoresSystemCommand::ScannedWithGaps { gaps, .. } => gaps_event(environment, route, store, gaps),
                _ => route_event(environment, RouteStep::Scanned, route),
            };
            std::iter::once(scanned).chain(raised).collect()
        }
        StoresSystemCommand::Removed { environment, route: name } => {
            let env = state.areas.stores.of(environment);
            let has_copies = env.all_copies().any(|copy| copy.route == *name);
            let route = env.routes.get(name).filter(|route| route.status.is_removing && !has_copies);
            let route = route.ok_or_else(|| conflict(format!("route {name}"), "in use", "without copies"))?;
            vec![route_event(environment, RouteStep::Removed, Route::clone(route))]
        }
    };
    Ok((events, CommandReply::Done))
}

pub(super) fn truncate(error: &str) -> String {
    limits::truncate(error.to_owned(), limits::STORE_ERROR_BYTES_MAX)
}

pub(super) fn store_alert(state: &State, severity: Severity, subject: &str, text: &str) -> Option<Event> {
    alert(state, AlertKind::Store, severity, subject, with_manual(text, "operate/stores.md#alerts"))
}

fn current_store<'a>(
    state: &'a State,
    environment: &EnvironmentName,
    name: &IdentityName,
    version: u64,
) -> Result<&'a Store, Rejection> {
    state.keys.check_unsealed(environment)?;
    let store = state.areas.stores.of(environment).stores.get(name).filter(|store| store.version == version && !store.is_paused);
    store.map(|store| &**store).ok_or_else(|| conflict(format!("store {name}"), "changed", "as the leader knew it"))
}

fn set_breaker(
    state: &State,
    environment: &EnvironmentName,
    store: &Store,
    outage: Option<Outage>,
) -> Result<Vec<Event>, Rejection> {
    let name = &store.name;
    if outage.is_some() == store.outage.is_some() {
        return Err(conflict(format!("the circuit breaker of store {name}"), "in that state already", "in the other one"));
    }
    let (step, severity, subject, text) = match &outage {
        Some(Outage { error, .. }) => {
            let text = format!("store {name} of {environment} is down, and its secrets are not synced: {error}");
            (StoreStep::Down, Severity::Critical, format!("{environment}:stores/{name} down"), text)
        }
        None => (
            StoreStep::Up,
            Severity::Note,
            format!("{environment}:stores/{name} up"),
            format!("store {name} of {environment} works again"),
        ),
    };
    let before = state.areas.stores.of(environment);
    let changed = Store { outage, ..store.clone() };
    let mut after = before.clone();
    after.stores.load(name.clone(), changed.clone().into());
    let mut events = vec![store_event(environment, step, changed)];
    let mut alerts = Vec::new();
    alerts.extend(store_alert(state, severity, &subject, &text));
    for route in before.routes_of(name).filter(|route| before.active_store(route) != after.active_store(route)) {
        let (event, raised) = failover_records(state, environment, &after, route);
        events.extend(event);
        alerts.extend(raised);
    }
    Ok(events.into_iter().chain(alerts).collect())
}

/// The record of a failover or failback, and its alert. There are none if the newly active store is down too.
fn failover_records(
    state: &State,
    environment: &EnvironmentName,
    env: &EnvironmentStores,
    route: &Route,
) -> (Option<Event>, Option<Event>) {
    let name = &route.name;
    let active = env.active_store(route);
    if !env.is_available(active) {
        return (None, None);
    }
    let (step, severity, verb) = if *active == route.store {
        (RouteStep::Returned, Severity::Note, "has returned to")
    } else {
        (RouteStep::FailedOver, Severity::Warning, "has failed over to")
    };
    let mut route = route.clone();
    if route.direction == Direction::Pull {
        route.status.scan_wanted = state.revision.0 + 1;
    }
    let text = format!("route {name} of {environment} {verb} store {active}");
    let raised = store_alert(state, severity, &format!("{environment}:routes/{name} at {active}"), &text);
    (Some(route_event(environment, step, route)), raised)
}

/// The alert for a scan with an error, unless the one before had an error too.
fn scan_alert(state: &State, environment: &EnvironmentName, route: &Route, store: &IdentityName, scan: &Scan) -> Option<Event> {
    if scan.error.is_empty() || route.status.scans.get(store).is_some_and(|last| !last.error.is_empty()) {
        return None;
    }
    let error = truncate(&scan.error);
    let text = format!("route {} of {environment} could not pull all secrets of store {store}: {error}", route.name);
    store_alert(state, Severity::Warning, &format!("{environment}:routes/{} scan", route.name), &text)
}

/// The route after a scan that ends at `now`.
fn with_scan(route: &Route, store: &IdentityName, scan: &Scan, is_complete: bool, now: Stamp) -> Route {
    let scan = Scan { begins: scan.begins.min(now), ends: now, error: truncate(&scan.error), ..*scan };
    let mut route = route.clone();
    if is_complete {
        route.status.confirmed = route.status.confirmed.max(scan.begins);
    }
    route.status.scans.insert(store.clone(), scan);
    route
}

/// A store chooses the names of its folders. One that is too long, or unsafe to print, is only counted.
fn gaps_event(environment: &EnvironmentName, route: Route, store: &IdentityName, gaps: &ScanGaps) -> Event {
    let is_quotable = |name: &&String| name.len() <= limits::PATH_BYTES_MAX && printable(name) == **name;
    let unlisted_folders = gaps.unlisted_folders.iter().filter(is_quotable).take(limits::SCAN_NAMES_MAX).cloned().collect();
    Event::Area(AreaEvent::Stores(StoresEvent::ScannedWithGaps {
        environment: environment.clone(),
        subject: route_path(route.name.as_str()),
        route: Arc::new(route),
        store: store.clone(),
        gaps: Arc::new(ScanGaps { unlisted_folders, ..*gaps }),
    }))
}
