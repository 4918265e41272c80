//! Pulled secrets have a single writer, and readers learn how stale they may be.
//!
//! A *store* is an external secrets manager. A *route* pushes secrets to it or pulls them from it.

use super::*;

fn is_stale(world: &World) -> bool {
    production_stores(world).freshness(&path("rds/main"), world.now).unwrap().is_stale
}

#[test]
fn a_pulled_value_is_a_version_that_the_store_wrote() {
    let outcome = given([routes()]).when("nobody", pull("rds/main")).by("store/aws");
    let outcome = outcome.then_records(["secret.put production rds/main v1 done", "sync.pull production rds/main v1 done"]);
    outcome.when("root", read("rds/main")).then_reads(["pulled"]);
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
    let outcome = world.when("root", destroy_those("rds/main", these(&[1]))).then_versions([1]);
    outcome.when("root", change("rds", RouteAction::Delete)).when("root", put("rds/main")).then_writes(3);
}

#[test]
fn a_value_becomes_stale_and_then_unreadable_unless_a_scan_confirms_it() {
    let world = given([routes(), done(pull("rds/main"))]);
    assert!(!is_stale(&world));
    let world = world.and(later_ms(10 * MINUTE_MS));
    assert!(is_stale(&world));
    let world = world.when("root", read("rds/main")).then_reads(["pulled"]).and(later_ms(51 * MINUTE_MS));
    let world = world.when("root", read("rds/main")).then_fails_with("is stale: store aws last confirmed it");
    let world = world.and(done(report_scanned("rds", "aws")));
    assert!(!is_stale(&world));
    world.when("root", read("rds/main")).then_reads(["pulled"]);
}

#[test]
fn a_scan_does_not_confirm_a_secret_that_has_failed() {
    let failed = update("aws", "rds/main", CopyStep::Failed, |_, update| update.copy.error = "access denied".into());
    let world =
        given([routes(), done(pull("rds/main")), done(failed), later_ms(61 * MINUTE_MS), done(report_scanned("rds", "aws"))]);
    world.when("root", read("rds/main")).then_fails_with("is stale");
}

#[test]
fn failover_and_return_are_recorded_with_the_breaker() {
    let active = |world: &World| production_stores(world).active_store(&production_stores(world).routes["rds"]).to_string();
    let outcome = given([routes(), done(pull("rds/main"))]).when("nobody", set_breaker("aws", true));
    assert_eq!(outcome.lines()[..2], ["store.down production stores/aws done", "route.failover production routes/rds done"]);
    assert_eq!(active(&outcome.world), "spare");
    assert!(is_stale(&outcome.world.clone().and(done(set_breaker("spare", true)))));
    let outcome = outcome.when("nobody", set_breaker("aws", false));
    assert_eq!(outcome.lines()[..2], ["store.up production stores/aws done", "route.return production routes/rds done"]);
    assert_eq!(active(&outcome.world), "aws");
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
