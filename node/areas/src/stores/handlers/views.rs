//! Converts stores, routes and copies to API messages.

use crate::stores::client;
use node_domain::State;
use node_domain::areas::offboarding::{ItemId, ItemKind};
use node_domain::areas::stores::{EnvironmentStores, Route, Store, StoreCopy};
use node_domain::ids::EnvironmentName;
use proto::v1;
use std::sync::Arc;

pub(super) const ENDPOINT: &str = "endpoint";
/// The API's spelling of an empty remote prefix, because an empty field means the default.
pub(super) const NO_PREFIX: &str = "/";

fn text(optional: Option<&impl ToString>) -> String {
    optional.map(ToString::to_string).unwrap_or_default()
}

pub(crate) fn store(state: &State, environment: &EnvironmentName, stores: &EnvironmentStores, store: &Store) -> v1::Store {
    let (owner, owner_state) = state.owner_of(&ItemId::within(ItemKind::Store, environment, &store.name));
    let mut options = store.options.clone();
    v1::Store {
        environment: environment.to_string(),
        name: store.name.to_string(),
        kind: store.kind.word().to_owned(),
        endpoint: options.remove(ENDPOINT).unwrap_or_default(),
        credential: text(store.credential.as_ref()),
        node_identity: store.node_identity,
        options,
        address: client::settings(store).map(|settings| settings.address()).unwrap_or_default(),
        breaker: breaker(store).to_string(),
        opened_at_ms: store.outage.as_ref().map_or(0, |outage| outage.since.as_ms()),
        last_error: text(store.outage.as_ref().map(|outage| &outage.error)),
        paused: store.is_paused,
        routes: stores.routes_of(&store.name).map(|route| route.name.to_string()).collect(),
        updated_at_ms: store.updated.as_ms(),
        owner,
        owner_state: owner_state.word().to_owned(),
    }
}

pub(super) fn breaker(store: &Store) -> v1::BreakerState {
    if store.outage.is_some() { v1::BreakerState::Open } else { v1::BreakerState::Closed }
}

pub(crate) fn route(state: &State, environment: &EnvironmentName, route: &Route, index: u64) -> v1::Route {
    let (owner, owner_state) = state.owner_of(&ItemId::within(ItemKind::Route, environment, &route.name));
    let state = match (route.status.is_paused, route.status.is_removing) {
        (true, _) => v1::RouteState::Paused,
        (false, true) => v1::RouteState::Removing,
        (false, false) => v1::RouteState::Active,
    };
    v1::Route {
        environment: environment.to_string(),
        name: route.name.to_string(),
        direction: route.direction.word().to_owned(),
        store: route.store.to_string(),
        backup: text(route.backup.as_ref()),
        prefix: route.prefix.clone(),
        r#type: route.kind.map_or("", |kind| kind.word()).to_owned(),
        tags: route.tags.clone(),
        remote_prefix: if route.remote_prefix.is_empty() { NO_PREFIX.to_owned() } else { route.remote_prefix.clone() },
        field: route.field.clone(),
        every_ms: route.every_ms,
        stale_max_ms: route.stale_max_ms,
        on_drift: route.on_drift.word().to_owned(),
        on_delete: route.on_delete.word().to_owned(),
        state: state.to_string(),
        updated_at_ms: route.updated.as_ms(),
        owner,
        owner_state: owner_state.word().to_owned(),
        index,
    }
}

pub(super) fn copy(state: &State, environment: &EnvironmentName, copy: &StoreCopy) -> v1::StoreCopy {
    let stores = state.areas().stores.of(environment);
    let secret = state.environment(environment).ok().and_then(|env| env.secrets.get(&copy.path));
    let is_pulled = stores.pulled(&copy.path).is_some_and(|(route, _)| route.name == copy.route);
    let freshness = stores.freshness(&copy.path, state.stamp()).filter(|_| is_pulled);
    v1::StoreCopy {
        path: copy.path.to_string(),
        store: copy.store.to_string(),
        route: copy.route.to_string(),
        direction: stores.routes.get(&copy.route).map_or("", |route| route.direction.word()).to_owned(),
        remote_name: copy.name.clone(),
        state: stores.state_of(copy, secret.map(Arc::as_ref)).word().to_owned(),
        version: copy.version,
        remote_version: text(copy.remote.as_ref()),
        synced_at_ms: copy.synced.as_ms(),
        drift: copy.drift.as_ref().map_or("", |drift| drift.kind.word()).to_owned(),
        detail: copy.drift.as_ref().map_or_else(|| copy.error.clone(), |drift| format!("it {}", drift.kind.explanation())),
        resolving: copy.resolution.map_or("", |keep| keep.word()).to_owned(),
        error: copy.error.clone(),
        rotating: copy.rotation.is_wanted || copy.rotation.started.is_some(),
        rotate_every_ms: copy.rotation.every_ms,
        rotation_error: text(copy.rotation.failure.as_ref().map(|(_, why)| why)),
        confirmed_at_ms: freshness.as_ref().map_or(0, |freshness| freshness.confirmed.as_ms()),
        stale: freshness.is_some_and(|freshness| freshness.is_stale),
    }
}
