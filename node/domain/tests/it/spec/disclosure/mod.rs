//! The disclosure gate. The user `ana` has the policy `basic`, `bao` is a store, and `orders-db` is a webhook.
//!
//! The *gate* is the set of checks that a request must pass before a value leaves the cluster, whichever channel it uses: a read,
//! a copy, a push to an external store or a webhook call.

mod forwarding;
mod matrix;
mod ways;

use super::matrix::samples::Sample;
use super::world::HOME;
use super::*;
use node_domain::areas::stores::{Route, StoreKind};
use node_domain::operation::Operation;
use node_domain::policy::Rule;

const SECRET: &str = "app/db";
const READ_CAPABILITIES: &str = "read scan";
const MANAGE_CAPABILITIES: &str = "list create update delete metadata governance promote identities policies";

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<super::matrix::ways::DisclosurePath>)> {
    let sample = match operation {
        Operation::SecretForward => Sample::SideEffectOf(Box::new(world_with_destinations()), stores::put_route(apps_route())),
        Operation::SecretCompare => guard::comparisons::sample(),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

fn world_with_destinations() -> World {
    let mut world = given([added(SECRET, 1), added("other/key", 1), added("stores/login", 1), break_glass::people()]);
    let store = stores::put_store(stores::store("bao", StoreKind::Vault));
    world.establish_all([store, rotation::ask(rotation::put_connection(None))]);
    world.and(ana_has([rule(READ_CAPABILITIES, "*")]))
}

/// Besides these rules, she may manage everything and read the store's credential.
fn ana_has<const N: usize>(rules: [Rule; N]) -> Fact {
    done(put_policy("basic", [rule(MANAGE_CAPABILITIES, "*"), rule("read", "stores/*")].into_iter().chain(rules).collect()))
}

fn apps_route() -> Route {
    stores::push("apps", "app/", "bao")
}

fn route_by_tag() -> Route {
    Route { tags: vec!["partner".to_owned()], ..apps_route() }
}

fn schedule() -> Request {
    rotation::ask(rotation::put_schedule(rotation::schedule_with_target(rotation::of(SECRET))))
}
