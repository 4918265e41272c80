//! The rules for stores, routes and proxies. One that was deleted or paused must not receive values again.

use super::AfterRestore::{self, Ignore, Lost, Reapply, Review};
use super::{Restore, Revocation, reapply, reapply_if};
use crate::areas::proxies::{ProxiesEvent, Proxy, ProxySettings};
use crate::areas::stores::{Direction, EnvironmentStores, Route, RouteStep, StoreStep, StoresEvent};
use crate::ids::EnvironmentName;
use std::sync::Arc;

impl Restore<'_> {
    pub(super) fn assess_stores(&self, event: &StoresEvent) -> AfterRestore<StoresEvent> {
        match event {
            StoresEvent::Store { environment, step, store, .. } => match step {
                StoreStep::Deleted => {
                    let is_unused = self.current.areas().stores.of(environment).routes_of(&store.name).next().is_none();
                    reapply_if(is_unused, event, Review)
                }
                StoreStep::Put => Review,
                StoreStep::Resumed | StoreStep::Down | StoreStep::Up => Lost,
            },
            StoresEvent::Route { environment, subject, step, route } => {
                self.assess_route(environment, *step, route).map(|(step, route)| StoresEvent::Route {
                    environment: environment.clone(),
                    subject: subject.clone(),
                    step,
                    route: Arc::new(route),
                })
            }
            StoresEvent::Copy { .. } | StoresEvent::Sending { .. } => Lost,
            StoresEvent::ScannedWithGaps { .. } => Ignore,
        }
    }

    pub(super) fn assess_proxies(&self, event: &ProxiesEvent) -> AfterRestore<ProxiesEvent> {
        match event {
            ProxiesEvent::Deleted { .. } => reapply(event),
            ProxiesEvent::Put { subject, proxy: later } | ProxiesEvent::Restricted { subject, proxy: later } => {
                let existing = self.current.areas().proxies.get(&later.environment, &later.name);
                let restricted = existing.and_then(|existing| restriction(existing, later)).map_or(Review, Reapply);
                restricted.map(|proxy| ProxiesEvent::Restricted { subject: subject.clone(), proxy: Arc::new(proxy) })
            }
            ProxiesEvent::SecretUsed(_) => Ignore,
        }
    }

    /// An event contains the whole row, and `later` may have another destination. So the row to apply is built from the restored
    /// one.
    fn assess_route(&self, environment: &EnvironmentName, step: RouteStep, later: &Route) -> AfterRestore<(RouteStep, Route)> {
        let env = self.current.areas().stores.of(environment);
        let existing = env.routes.get(&later.name);
        match step {
            RouteStep::Paused => existing.map_or(Review, |route| Reapply(Revocation::complete(with_paused(route, true)))),
            // Resume only to undo a reapplied pause, and only if the route was not edited in between.
            RouteStep::Resumed => {
                let restored = self.restored.areas().stores.of(environment).routes.get(&later.name);
                let was_running = restored.is_some_and(|route| !route.status.is_paused && route.updated == later.updated);
                existing.filter(|_| was_running).map_or(Review, |route| Reapply(Revocation::complete(with_paused(route, false))))
            }
            RouteStep::Deleted => existing.map_or(Review, |route| Reapply(deletion(env, route))),
            // A restore deletes nothing in a store, so copies may be left there.
            RouteStep::Removing => {
                existing.map_or(Review, |route| Reapply(Revocation { is_complete: false, ..deletion(env, route) }))
            }
            RouteStep::Removed => existing.map_or(Ignore, |route| Reapply(deletion(env, route))),
            RouteStep::Put => Review,
            RouteStep::ScanRequested | RouteStep::FailedOver | RouteStep::Returned => Lost,
            RouteStep::Scanned => Ignore,
        }
    }
}

/// The restored proxy with the narrower rules of `later`. If it was changed in another way, such as its origin or secret, the old
/// setting may have been the mistake, so it is paused. `None` if `later` only allows more.
fn restriction(existing: &Proxy, later: &Proxy) -> Option<Revocation<Proxy>> {
    let old = &existing.settings;
    let new = &later.settings;
    let is_same_destination = (existing.secret, &old.field, &old.origin, &old.header, &old.upstream_ca)
        == (later.secret, &new.field, &new.origin, &new.header, &new.upstream_ca);
    if is_same_destination && old.allows_all_of(new) {
        let settings = ProxySettings { allow: new.allow.clone(), rate_limit: new.rate_limit, ..old.clone() };
        let is_paused = existing.is_paused || later.is_paused;
        let is_complete = settings == *new && is_paused == later.is_paused;
        return Some(Revocation { event: Proxy { settings, is_paused, ..existing.clone() }, is_complete });
    }
    let is_widened = is_same_destination && new.allows_all_of(old) && !later.is_paused;
    (!is_widened).then(|| Revocation { event: Proxy { is_paused: true, ..existing.clone() }, is_complete: false })
}

/// Deletes the route. If another route could then take over its secrets and send them to a new destination, pauses it instead.
fn deletion(env: &EnvironmentStores, route: &Route) -> Revocation<(RouteStep, Route)> {
    let could_take_over = |other: &Arc<Route>| {
        let is_within = route.prefix.starts_with(&other.prefix);
        match route.direction {
            Direction::Push => is_within && other.specificity() < route.specificity(),
            Direction::Pull => {
                (is_within || other.prefix.starts_with(&route.prefix)) && route.stores().any(|store| other.uses(store))
            }
        }
    };
    if env.routes.values().filter(|other| other.direction == Direction::Push).any(could_take_over) {
        return Revocation { event: with_paused(route, true), is_complete: false };
    }
    Revocation::complete((RouteStep::Deleted, route.clone()))
}

fn with_paused(route: &Route, is_paused: bool) -> (RouteStep, Route) {
    let mut route = route.clone();
    route.status.is_paused = is_paused;
    (if is_paused { RouteStep::Paused } else { RouteStep::Resumed }, route)
}
