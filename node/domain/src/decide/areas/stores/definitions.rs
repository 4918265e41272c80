//! Writing stores and routes. Their author chooses where values go, so they must be allowed to read all of those values.

use super::{conflict, route_event, store_event};
use crate::areas::stores::{
    Direction, OnDelete, OnDrift, Route, RouteAction, RouteStatus, RouteStep, STORES_FOLDER, Store, StoreStep, route_path,
    store_path,
};
use crate::decide::RequestContext;
use crate::decide::disclosure::Scope;
use crate::decide::quota;
use crate::event::Event;
use crate::ids::{EnvironmentName, IdentityName, SecretPath};
use crate::limits;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Reason, Rejection};
use std::sync::Arc;

pub(super) fn put_store(ctx: &RequestContext<'_>, environment: &EnvironmentName, store: &Store) -> Result<Vec<Event>, Rejection> {
    let env = ctx.state.areas.stores.of(environment);
    store.check()?;
    if store.node_identity {
        let permit = ctx.permit_system(Capability::Cluster, &store_path(store.name.as_str()));
        permit.map_err(|rejection| rejection.with_detail("; the node's identity is shared by all environments"))?;
    }
    // The credential will go to an address that the caller chose.
    let read = store.credential.clone().map(|path| ctx.read_one(environment.clone(), path, None, 0)).transpose();
    let read = read.map_err(|rejection| match rejection.reason() {
        // Do not echo the name: the caller may have passed the credential itself by mistake, and rejections are recorded
        // permanently.
        Some(Reason::Missing { kind: ObjectKind::Secret, name }) if !name.starts_with(STORES_FOLDER) => {
            Rejection::not_found("the secret with the credential of store", &store.name)
        }
        _ => rejection,
    })?;
    permit_redirect(ctx, environment, &store.name)?;
    // A store's credential is never routed, so making a secret the credential removes it from the routes that cover it.
    let is_new = |path: &&SecretPath| env.stores.values().all(|other| other.credential.as_ref() != Some(*path));
    if let Some(path) = store.credential.as_ref().filter(is_new) {
        env.routes
            .values()
            .filter(|route| route.contains(path))
            .try_for_each(|route| permit_takeover(ctx, environment, route))?;
    }
    let old = env.stores.get(&store.name);
    if old.is_none() && env.stores.len() >= limits::STORES_MAX {
        return Err(Rejection::Limit(format!("{environment} has {} stores already: delete one", limits::STORES_MAX)));
    }
    let is_other_kind = old.is_some_and(|old| (old.kind, old.is_read_only()) != (store.kind, store.is_read_only()));
    if let Some(route) = env.routes_of(&store.name).next().filter(|_| is_other_kind) {
        let found = format!("in use by route {}", route.name);
        return Err(conflict(format!("store {}", store.name), found, "unused to become another kind of store"));
    }
    let store = Store {
        version: ctx.seq(usize::from(read.is_some())).0,
        updated: ctx.context.stamp,
        is_paused: old.is_some_and(|old| old.is_paused),
        outage: old.and_then(|old| old.outage.clone()),
        ..store.clone()
    };
    Ok(read.map(|(event, _)| event).into_iter().chain([store_event(environment, StoreStep::Put, store)]).collect())
}

/// Changing a store's address or credential redirects all of its routes.
pub(super) fn permit_redirect(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    store: &IdentityName,
) -> Result<(), Rejection> {
    ctx.permit_governance(environment, &store_path(store.as_str()))?;
    ctx.state.areas.stores.of(environment).routes_of(store).try_for_each(|route| permit_route_scope(ctx, environment, route))
}

pub(super) fn check_store(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    name: &IdentityName,
    passed: Option<u64>,
) -> Result<Vec<Event>, Rejection> {
    let store = find_store(ctx, environment, name)?;
    if !store.is_paused || passed != Some(store.version) {
        return Ok(Vec::new());
    }
    // After a restore, the store's newer values look like drift. A route that overwrites drift would replace them with the older,
    // restored ones.
    let env = ctx.state.areas.stores.of(environment);
    let mut pushes = env.routes_of(name).filter(|route| route.direction == Direction::Push);
    if let Some(route) = pushes.find(|route| route.on_drift == OnDrift::Overwrite) {
        let expected = format!("set to `--on-drift stop` before store {name} is resumed: the store may have newer values");
        return Err(conflict(format!("route {}", route.name), "set to overwrite drift", expected));
    }
    Ok(vec![store_event(environment, StoreStep::Resumed, Store { is_paused: false, ..Store::clone(store) })])
}

pub(super) fn delete_store(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    name: &IdentityName,
) -> Result<Vec<Event>, Rejection> {
    let store = find_store(ctx, environment, name)?;
    match ctx.state.areas.stores.of(environment).routes_of(name).next() {
        Some(route) => Err(conflict(format!("store {name}"), format!("in use by route {}", route.name), "unused")),
        None => Ok(vec![store_event(environment, StoreStep::Deleted, Store::clone(store))]),
    }
}

pub(super) fn put_route(ctx: &RequestContext<'_>, environment: &EnvironmentName, route: &Route) -> Result<Event, Rejection> {
    let env = ctx.state.areas.stores.of(environment);
    route.check()?;
    permit_route_scope(ctx, environment, route)?;
    if route.direction == Direction::Push {
        ctx.check_unconditional(Capability::Read, environment, Scope::Prefix(&route.prefix))?;
    }
    for name in route.stores() {
        ctx.permit_governance(environment, &store_path(name.as_str()))?;
        if find_store(ctx, environment, name)?.is_read_only() && route.direction == Direction::Push {
            return Err(Rejection::invalid(format!(
                "store {name} is a database engine, which is read-only: pull from it instead"
            )));
        }
    }
    let old = env.routes.get(&route.name);
    let what = format!("route {}", route.name);
    if old.is_none() {
        quota::ROUTES.check_folder(env.routes.len(), &route.prefix, env.routes.values().map(|other| other.prefix.as_str()))?;
    }
    if let Some(old) = old {
        check_not_removing(old)?;
        if old.direction != route.direction {
            return Err(conflict(what, format!("a {} route", old.direction.word()), "deleted before its direction changes"));
        }
    }
    if let Some(other) = env.routes.values().find(|other| other.name != route.name && is_duplicate(route, other)) {
        return Err(conflict(what, format!("for the same secrets as route {}", other.name), "for another folder, type or tag"));
    }
    for other in env.routes.values().filter(|other| other.name != route.name && route.may_take_secrets_from(other)) {
        permit_takeover(ctx, environment, other)?;
    }
    let version = ctx.seq(0).0;
    let mut status = old.map_or_else(RouteStatus::default, |old| old.status.clone());
    status.scans.retain(|store, _| route.uses(store));
    if route.direction == Direction::Pull {
        status.scan_wanted = version;
    }
    Ok(route_event(environment, RouteStep::Put, Route { version, updated: ctx.context.stamp, status, ..route.clone() }))
}

pub(super) fn change_route(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    name: &IdentityName,
    action: RouteAction,
) -> Result<Event, Rejection> {
    let existing = ctx.state.areas.stores.of(environment).routes.get(name);
    let mut route = Route::clone(existing.ok_or_else(|| Rejection::missing(ObjectKind::Route, name))?);
    let step = match action {
        RouteAction::Delete => RouteStep::Deleted,
        RouteAction::Pause => {
            route.status.is_paused = true;
            RouteStep::Paused
        }
        RouteAction::Resume => {
            route.status.is_paused = false;
            route.status.scan_wanted = ctx.seq(0).0;
            RouteStep::Resumed
        }
        RouteAction::Check if route.status.is_paused => {
            return Err(conflict(
                format!("route {name}"),
                "paused",
                format!("resumed first: run `holdfast route resume {name}`"),
            ));
        }
        RouteAction::Check => {
            check_not_removing(&route)?;
            route.status.scan_wanted = ctx.seq(0).0;
            RouteStep::ScanRequested
        }
        RouteAction::Remove if route.direction == Direction::Pull => {
            return Err(Rejection::invalid("a pull route never deletes anything: delete it without removing copies"));
        }
        RouteAction::Remove => {
            permit_all(ctx, environment, Capability::Delete, &route)?;
            route.status.is_paused = false;
            route.status.is_removing = true;
            RouteStep::Removing
        }
    };
    Ok(route_event(environment, step, route))
}

pub(super) fn permit_route(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    route: &IdentityName,
) -> Result<(), Rejection> {
    ctx.permit_governance(environment, &route_path(route.as_str()))
}

fn permit_takeover(ctx: &RequestContext<'_>, environment: &EnvironmentName, from: &Route) -> Result<(), Rejection> {
    let permit = permit_route(ctx, environment, &from.name);
    permit.map_err(|rejection| rejection.with_detail("; this would take secrets away from that route"))
}

/// A route acts in the name of its author, also on secrets that are created later.
fn permit_route_scope(ctx: &RequestContext<'_>, environment: &EnvironmentName, route: &Route) -> Result<(), Rejection> {
    let needed: &[Capability] = match (route.direction, route.on_drift) {
        (Direction::Pull, _) => &[Capability::Read, Capability::Create, Capability::Update],
        (Direction::Push, OnDrift::Overwrite) => &[Capability::Read, Capability::Update],
        (Direction::Push, OnDrift::Stop) => &[Capability::Read],
    };
    let to_remove = (route.on_delete == OnDelete::Remove).then_some(&Capability::Delete);
    needed.iter().chain(to_remove).try_for_each(|capability| permit_all(ctx, environment, *capability, route))
}

fn permit_all(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    capability: Capability,
    route: &Route,
) -> Result<(), Rejection> {
    let permit = ctx.state.authorize_all_under(&ctx.access(), capability, environment, &route.prefix);
    permit.map(drop).map_err(|rejection| ctx.classify_denial(environment, &route.prefix, rejection))
}

fn find_store<'a>(
    ctx: &RequestContext<'a>,
    environment: &EnvironmentName,
    name: &IdentityName,
) -> Result<&'a Arc<Store>, Rejection> {
    ctx.state.areas.stores.of(environment).stores.get(name).ok_or_else(|| Rejection::missing(ObjectKind::Store, name))
}

fn check_not_removing(route: &Route) -> Result<(), Rejection> {
    if route.status.is_removing { Err(conflict(format!("route {}", route.name), "being deleted", "active")) } else { Ok(()) }
}

/// Whether one of two routes could never have an effect.
fn is_duplicate(one: &Route, other: &Route) -> bool {
    let shares_store = one.stores().any(|store| other.uses(store));
    let is_same_selection = (&one.prefix, one.kind, &one.tags) == (&other.prefix, other.kind, &other.tags);
    is_same_selection && (shares_store || (one.direction, other.direction) == (Direction::Pull, Direction::Pull))
}
