//! Who may write stores and routes, and which route applies.
//!
//! A *store* is an external secrets manager. A *route* pushes secrets to it or pulls them from it.

use super::*;
use node_domain::secret::SecretType;

fn assert_denied(world: &World, who: &str, request: Request) {
    assert!(world.clone().when(who, request).rejection().is_denial());
}

#[test]
fn a_route_needs_read_on_all_that_it_covers_and_governance_on_its_stores() {
    let rules =
        [granted("ana", "governance", "routes/*"), granted("ana", "governance", "stores/bao"), granted("ana", "read", "team/*")];
    let world = given(rules).and(routes()).and(denied("ana", "read", "team/admin/key"));
    let web = || push("web", "team/web/", "bao");
    assert_denied(&world, "ana", put_route(push("all", "team/", "bao")));
    assert_denied(&world, "ana", put_route(Route { backup: Some(name("aws")), ..web() }));
    assert_denied(&world, "ana", put_route(Route { direction: Direction::Pull, ..web() }));
    assert_denied(&world, "ana", put_route(Route { on_drift: OnDrift::Overwrite, ..web() }));
    assert_denied(&world, "ana", put_route(Route { on_delete: OnDelete::Remove, ..web() }));
    world.when("ana", put_route(web())).then_records(["route.put production routes/web done"]);
}

#[test]
fn redirecting_a_store_requires_permission_to_write_its_routes() {
    let world = given([routes(), granted("ana", "governance read create update", "stores/*")]);
    assert_denied(&world, "ana", put_store(store("bao", StoreKind::Vault)));
    assert_denied(&world, "ana", put("stores/login"));
    assert_denied(&world, "ana", put_store(Store { credential: None, node_identity: true, ..store("new", StoreKind::Aws) }));
    let outcome = world.when("ana", put_store(store("new", StoreKind::Aws)));
    outcome.then_records(["secret.read production stores/login v1 done", "store.put production stores/new done"]);
}

#[test]
fn diverting_secrets_from_a_route_requires_governance_of_that_route() {
    let rules =
        [granted("ana", "governance", "routes/mine"), granted("ana", "governance", "stores/*"), granted("ana", "read", "app/*")];
    let world = given(rules).and(routes());
    assert_denied(&world, "ana", put_route(push("mine", "app/db/", "spare")));
    assert_denied(&world, "ana", put_store(Store { credential: Some(path("app/db")), ..store("new", StoreKind::Aws) }));
    world.when("ana", put_route(push("mine", "app/", "spare"))).then_is_done();
}

#[test]
fn the_narrowest_routes_apply_and_credentials_are_never_routed() {
    let typed = Route { kind: Some(SecretType::Database), ..push("typed", "app/", "aws") };
    let world =
        given([routes(), added("top", 1), added("stores/old", 1), done(put_about("app/orders", of_type(SecretType::Database)))]);
    let world = [typed, push("twin", "app/", "spare"), push("all", "", "aws")]
        .into_iter()
        .fold(world, |world, route| world.and(done(put_route(route))));
    let stores = |world: &World, secret_path| {
        production_stores(world)
            .unsynced_stores(&world.secret(secret_path))
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(" ")
    };
    let found = ["app/db", "app/orders", "top", "stores/login", "stores/old"].map(|secret_path| stores(&world, secret_path));
    assert_eq!(found, ["bao spare", "aws", "aws", "", ""]);
    let world = world.and(done(put_route(push("named", "stores/", "aws"))));
    assert_eq!(["stores/login", "stores/old"].map(|secret_path| stores(&world, secret_path)), ["", "aws"]);
}

#[test]
fn settings_without_an_effect_are_refused() {
    let world = given([routes()]);
    for (route, why) in [
        (Route { stale_max_ms: 60 * MINUTE_MS, ..apps() }, "pull routes only"),
        (Route { field: "password".into(), ..rds_route() }, "whole values"),
        (Route { stale_max_ms: MINUTE_MS, ..rds_route() }, "at least twice"),
        (Route { backup: Some(name("bao")), ..apps() }, "another store"),
        (push("again", "app/", "bao"), "same secrets as route apps"),
        (push("rds", "rds/", "aws"), "direction"),
    ] {
        world.clone().when("root", put_route(route)).then_fails_with(why);
    }
    world.when("root", delete_store("spare")).then_fails_with("in use by route rds");
}

#[test]
fn after_a_restore_nothing_is_synced_until_the_store_has_been_checked() {
    let world = given([routes()]);
    let events = recovery::new_timeline_decision(&world.state).events;
    let mut world = world.recorded(events);
    assert!(production_stores(&world).stores.values().all(|store| store.is_paused));
    assert_eq!(world.state.check_digest(), Ok(()));
    world.now = world.state.stamp();
    world.when("nobody", update("bao", "app/db", CopyStep::Sending, |_, _| {})).then_fails_with("store bao");
}
