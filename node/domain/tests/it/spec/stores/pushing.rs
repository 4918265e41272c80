//! What the leader records while it pushes.
//!
//! A *store* is an external secrets manager. A *route* pushes secrets to it or pulls them from it.

use super::*;
use node_domain::areas::stores::CopyState;
use node_domain::guard::AlertKind;
use node_domain::secret::VersionState;

fn is_unsynced(world: &World, secret_path: &str) -> bool {
    production_stores(world).unsynced_stores(&world.secret(secret_path)).next().is_some()
}

#[test]
fn each_send_is_a_read_by_the_store_and_an_outdated_one_does_not_stop_its_batch() {
    let world = given([routes(), added("app/api", 1), added("app/key", 1)]);
    let updates = ["app/api", "app/db", "app/key"]
        .map(|secret_path| planned_update(&world, "bao", secret_path, CopyStep::Sending))
        .to_vec();
    let outcome = world.and(added("app/db", 2)).when("nobody", submit("bao", updates)).by("store/bao").then_versions([1, 0, 1]);
    let lines = [
        "secret.read production app/api v1 done",
        "secret.read production app/key v1 done",
        "sync.send production stores/bao done",
    ];
    let world = outcome.then_records(lines).world;
    assert!(is_unsynced(&world, "app/api"), "a send is not a confirmation");
    assert!(!is_unsynced(&world.and(synced("app/api")), "app/api"));
}

#[test]
fn nothing_is_sent_that_is_paused_drifted_deleted_or_not_routed() {
    let world = given([routes(), added("other", 1)]);
    for (fact, at) in [
        (done(change("apps", RouteAction::Pause)), "app/db"),
        (drifted("app/db"), "app/db"),
        (done(delete("app/db")), "app/db"),
        (later_ms(1), "other"),
        (later_ms(1), "stores/login"),
    ] {
        world.clone().and(fact).when("nobody", update("bao", at, CopyStep::Sending, |_, _| {})).then_fails_with("changed");
    }
}

#[test]
fn drift_raises_an_alert_and_extends_a_grace_period() {
    let world = given([routes(), synced("app/db"), drifted("app/db")]);
    let alert = world.state.guard().outbox.alerts().find(|alert| alert.kind == AlertKind::Store).unwrap();
    assert!(alert.text.contains("holdfast route resolve app/db -e production"), "{}", alert.text);
    assert!(is_unsynced(&world, "app/db"));
    let secrets = &world.state.environment(&environment(HOME)).unwrap().secrets;
    assert_eq!(
        production_stores(&world)
            .progress(&production_stores(&world).routes["apps"], &name("bao"), secrets)
            .count(CopyState::Drift),
        1
    );
}

#[test]
fn the_losing_value_is_kept_even_by_a_secret_that_keeps_one_version() {
    let world = given([routes(), done(put_about("app/key", max_versions(1))), synced("app/key"), drifted("app/key")]);
    let ours = world.secret("app/key").live().unwrap().seal.clone();
    let resolved = update("bao", "app/key", CopyStep::Resolved, |world, update| {
        update.values = vec![world.seal("theirs"), world.fetch(HOME, "app/key", None)];
    });
    let outcome = world.when("root", resolve("app/key", Keep::Ours)).when("nobody", resolved);
    assert_eq!(outcome.world.secret("app/key").newest, 3);
    assert_eq!(outcome.world.secret("app/key").live().unwrap().seal, ours);
    outcome.when("root", read_version("app/key", 2)).then_reads(["theirs"]);
}

#[test]
fn accepting_a_deletion_needs_delete_and_only_soft_deletes_the_value() {
    let rules = [granted("ana", "governance", "routes/apps"), granted("ana", "read update", "app/*")];
    let world = given(rules).and(routes()).and(synced("app/db")).and(drifted_by("app/db", DriftKind::Deleted));
    assert!(world.clone().when("ana", resolve("app/db", Keep::Theirs)).rejection().is_denial());
    world.clone().when("ana", resolve("app/db", Keep::Ours)).then_is_done();
    let world = world.when("nobody", update("bao", "app/db", CopyStep::DeletionAccepted, |_, _| {})).then_is_done();
    assert_eq!(world.secret("app/db").versions[0].state, VersionState::Deleted);
    assert_eq!(production_stores(&world).all_copies().count(), 0);
}

#[test]
fn a_route_that_removes_its_copies_exists_until_they_are_gone() {
    let world = given([routes(), synced("app/db"), done(change("apps", RouteAction::Remove))]);
    let world = world.when("nobody", report_removed("apps")).then_fails_with("in use");
    let outcome =
        world.when("nobody", update("bao", "app/db", CopyStep::Removed, |_, _| {})).when("nobody", report_removed("apps"));
    outcome.when("root", delete_store("bao")).then_is_done();
}

#[test]
fn the_copy_of_a_deleted_secret_is_kept_unless_its_route_removes_it() {
    let state = |world: &World| {
        production_stores(world)
            .state_of(production_stores(world).copy(&name("bao"), &path("app/db")).unwrap(), Some(&world.secret("app/db")))
    };
    let world = given([routes(), synced("app/db"), done(delete("app/db"))]);
    assert_eq!(state(&world), CopyState::Kept);
    assert_eq!(state(&world.and(done(put_route(Route { on_delete: OnDelete::Remove, ..apps() })))), CopyState::Pending);
}

#[test]
fn a_deleted_route_forgets_its_copies_and_their_problems() {
    let world = given([routes(), drifted("app/db"), done(change("apps", RouteAction::Delete))]);
    assert_eq!((production_stores(&world).all_copies().count(), production_stores(&world).problem_count()), (0, 0));
}
