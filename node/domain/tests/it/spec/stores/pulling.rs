//! Pulled secrets have a single writer, and readers learn how stale they may be.
//!
//! A *store* is an external secrets manager. A *route* pushes secrets to it or pulls them from it.

use super::*;

fn is_stale(world: &World) -> bool {
    home(world).freshness(&path("rds/main"), world.now).unwrap().is_stale
}

#[test]
fn a_pulled_value_is_a_version_that_the_store_wrote() {
    let asked = given([routes()]).when("nobody", pull("rds/main")).by("store/aws");
    let asked = asked.then_records(["secret.put production rds/main v1 done", "sync.pull production rds/main v1 done"]);
    asked.when("root", read("rds/main")).then_reads(["pulled"]);
}

#[test]
fn no_request_changes_a_pulled_secret_until_its_route_is_deleted() {
    let world = given([routes(), done(pull("rds/main")), done(pull("rds/main"))]);
    let transaction = transact(vec![putting("app/db", None), deleting("rds/main")]);
    let changes = [
        put("rds/main"),
        rollback("rds/main", 1),
        delete("rds/main"),
        destroy("rds/main"),
        rename("rds/main", "away"),
        transaction,
    ];
    for request in changes {
        world.clone().when("root", request).then_fails_with("pulled from store aws by route rds");
    }
    for request in [put("rds/new"), copy("app/db", "rds/new"), rename("app/db", "rds/new")] {
        world.clone().when("root", request).then_fails_with("in the folder of pull route rds");
    }
    let asked = world.when("root", destroy_those("rds/main", these(&[1]))).then_versions([1]);
    asked.when("root", change("rds", RouteAction::Delete)).when("root", put("rds/main")).then_writes(3);
}

#[test]
fn a_value_becomes_stale_and_then_unreadable_unless_a_scan_confirms_it() {
    let world = given([routes(), done(pull("rds/main"))]);
    assert!(!is_stale(&world));
    let world = world.and(later_ms(10 * MINUTE_MS));
    assert!(is_stale(&world));
    let world = world.when("root", read("rds/main")).then_reads(["pulled"]).and(later_ms(51 * MINUTE_MS));
    let world = world.when("root", read("rds/main")).then_fails_with("is stale: store aws last confirmed it");
    let world = world.and(done(scanned("rds", "aws")));
    assert!(!is_stale(&world));
    world.when("root", read("rds/main")).then_reads(["pulled"]);
}

#[test]
fn a_scan_does_not_confirm_a_secret_that_has_failed() {
    let failed = update("aws", "rds/main", CopyStep::Failed, |_, update| update.copy.error = "access denied".into());
    let world = given([routes(), done(pull("rds/main")), done(failed), later_ms(61 * MINUTE_MS), done(scanned("rds", "aws"))]);
    world.when("root", read("rds/main")).then_fails_with("is stale");
}

#[test]
fn failover_and_return_are_recorded_with_the_breaker() {
    let active = |world: &World| home(world).active_store(&home(world).routes["rds"]).to_string();
    let asked = given([routes(), done(pull("rds/main"))]).when("nobody", set_breaker("aws", true));
    assert_eq!(asked.lines()[..2], ["store.down production stores/aws done", "route.failover production routes/rds done"]);
    assert_eq!(active(&asked.world), "spare");
    assert!(is_stale(&asked.world.clone().and(done(set_breaker("spare", true)))));
    let asked = asked.when("nobody", set_breaker("aws", false));
    assert_eq!(asked.lines()[..2], ["store.up production stores/aws done", "route.return production routes/rds done"]);
    assert_eq!(active(&asked.world), "aws");
}

#[test]
fn only_a_pulled_secret_is_rotated_by_its_store() {
    let world = given([routes(), done(pull("rds/main"))]);
    let world = world.when("root", rotate("app/db")).then_fails_with("not pulled");
    let now = node_domain::rotation::RotationCommand::Now {
        environment: environment(HOME),
        paths: vec![path("rds/main")],
        reason: String::new(),
        is_emergency: false,
    };
    let world = world.when("root", rotation::ask(now)).then_fails_with("--by-store");
    world.when("root", rotate("rds/main")).then_records(["route.rotate production rds/main v1 done"]);
}
