//! Lists sync routes as access inventory entries: users of an external secret store can read the secrets pushed to it, and can
//! read and change those pulled from it.

use super::query::Target;
use super::{rules, strings};
use node_domain::State;
use node_domain::areas::stores::{Direction, EnvironmentStores, Route};
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability;
use proto::v1;

/// A paused route is listed too, because its copies stay in the store.
pub(super) fn entries(state: &State, target: Option<&Target>) -> Vec<v1::AccessEntry> {
    let mut all = Vec::new();
    for (environment, env) in state.areas().stores.environments() {
        for route in env.routes.values() {
            match target {
                None => all.push(entry(environment, route)),
                Some(target) if target.environment == *environment && covers(state, env, route, target) => {
                    let held = target.capabilities.iter().filter(|wanted| capabilities(route).contains(wanted));
                    let found = v1::AccessEntry {
                        capabilities: strings(held.map(|capability| capability.word())),
                        ..entry(environment, route)
                    };
                    all.extend(Some(found).filter(|found| !found.capabilities.is_empty()));
                }
                Some(_) => {}
            }
        }
    }
    all
}

fn covers(state: &State, env: &EnvironmentStores, route: &Route, target: &Target) -> bool {
    let pushing =
        target.secret(state).into_iter().flat_map(|secret| route.stores().filter_map(move |store| env.push_route(store, secret)));
    pushing.chain(env.pull_route(&target.path)).any(|found| found.name == route.name)
}

fn capabilities(route: &Route) -> &'static [Capability] {
    match route.direction {
        Direction::Push => &[Capability::Read],
        Direction::Pull => &[Capability::Read, Capability::Create, Capability::Update],
    }
}

fn entry(environment: &EnvironmentName, route: &Route) -> v1::AccessEntry {
    let type_filter = route.kind.map(|kind| format!("type {}", kind.word()));
    let filters: Vec<String> = type_filter.into_iter().chain(route.tags.iter().map(|tag| format!("tag {tag}"))).collect();
    let stores: Vec<String> = route.stores().map(|store| format!("store {store}")).collect();
    v1::AccessEntry {
        kind: v1::AccessKind::Route.to_string(),
        name: route.name.to_string(),
        conditions: vec![format!("access to {}* in {}", route.remote_prefix, stores.join(" or "))],
        rules: vec![rules::with_text(v1::AccessRule {
            via: stores,
            language: "native".to_owned(),
            environment: environment.to_string(),
            path: format!("{}*", route.prefix),
            capabilities: strings(capabilities(route).iter().map(|capability| capability.word())),
            condition: filters.join(", "),
            ..Default::default()
        })],
        ..Default::default()
    }
}
