//! The life of a run.
//!
//! A *pipeline* binds the identity tokens of a CI system to a deployment target. A *run* is the access of one job.

use super::*;
use node_domain::identity::IdentityCommand;

fn world_with_pipeline() -> World {
    given([added("app/key", 1), added("other/key", 1), done(put_pipeline(shop_pipeline()))])
}

fn world_with_run() -> World {
    world_with_pipeline().and(run_started(1))
}

fn renew() -> Request {
    Box::new(|_| Command::Identity(Box::new(IdentityCommand::RenewToken { accessor: None, increment_ms: 0 })))
}

fn summary(world: &World) -> (&'static str, Option<Outcome>) {
    (newest_run(world).state().word(), newest_run(world).end.map(|end| end.outcome))
}

#[test]
fn a_run_reads_and_writes_only_its_folders() {
    let world = world_with_run().when("job", read("app/key")).by("pipeline/shop").then_is_done();
    let world = world.when("job", put("app/release/tag")).then_is_done();
    let world = world.when("job", put("app/key")).then_fails_with("may not");
    world.when("job", read("other/key")).then_fails_with("may not read");
}

#[test]
fn an_identity_token_opens_one_run_and_only_the_same_job_can_ask_again() {
    let world = world_with_run();
    let token = world.credential("job");
    let id = newest_run(&world).id;
    let world = world.when("nobody", begin(1)).then_fails_with(&format!("has already opened run {id}"));
    let world = world.when("nobody", begin_with(1, move |login| login.token = token)).then_is_done();
    assert_eq!(world.state.areas().pipelines.runs().len(), 1);
    let world = world.when("job", end(Outcome::Succeeded)).then_is_done();
    world.when("nobody", begin_with(1, move |login| login.token = token)).then_fails_with("has already opened run");
}

#[test]
fn the_leader_refuses_what_was_checked_against_an_older_pipeline_or_has_expired_since() {
    world_with_pipeline().when("nobody", begin_with(1, |login| login.version -= 1)).then_fails_with("pipeline shop is at");
    let expired = begin_with(1, |login| login.verdict.as_mut().unwrap().0.expires = Stamp(1).as_clock_time());
    world_with_pipeline().when("nobody", expired).then_fails_with("the identity token has expired");
    world_with_pipeline()
        .when("nobody", begin_with(1, |login| login.pipeline = name("shpo")))
        .then_fails_with("pipeline shpo does not exist");
    let bound = given([done(put_pipeline(Pipeline { networks: vec!["10.0.0.0/8".parse().unwrap()], ..shop_pipeline() }))]);
    bound.when_from("127.0.0.1", "nobody", begin(1)).then_fails_with("does not accept jobs from this address");
}

#[test]
fn the_token_and_the_leases_of_a_run_end_with_it_however_it_ends() {
    let with_leases = Pipeline { policies: vec![policy("leases")], ..shop_pipeline() };
    let world = given([added("app/key", 1), leases::with_role(None), done(put_policy("leases", vec![rule("read", "*")]))]);
    let mut world = world.and(done(put_pipeline(with_leases))).and(run_started(1));
    let create = leases::ask(leases::create())(&mut world);
    world.establish_as("job", create);
    assert!(world.state.revocation_reason(world.state.areas().leases.all().next().unwrap(), world.now).is_none());
    let endings: [(Vec<Fact>, Outcome); 6] = [
        (vec![done(end(Outcome::Succeeded))], Outcome::Succeeded),
        (vec![done(end(Outcome::Cancelled))], Outcome::Cancelled),
        (vec![done(delete_pipeline())], Outcome::Cancelled),
        (vec![done(end(Outcome::Failed)), done(release())], Outcome::Failed),
        (vec![later_ms(20 * MINUTE_MS), done(expire())], Outcome::Abandoned),
        (vec![done(revoke("job")), done(expire())], Outcome::Abandoned),
    ];
    for (facts, outcome) in endings {
        let world = facts.into_iter().fold(world.clone(), World::and);
        let world = world.when("job", read("app/key")).then_is_not_authenticated().world;
        assert_eq!(summary(&world), ("ended", Some(outcome)));
        assert!(world.state.revocation_reason(world.state.areas().leases.all().next().unwrap(), world.now).is_some());
        assert_eq!(summary(&world.when("root", end(Outcome::Failed)).then_is_done()), ("ended", Some(outcome)));
    }
}

#[test]
fn a_run_with_a_heartbeat_is_abandoned_when_its_runner_falls_silent() {
    let world =
        world_with_pipeline().and(done(begin_with(1, |login| login.heartbeat_ms = 2 * MINUTE_MS))).and(later_ms(MINUTE_MS));
    let world = world.when("job", renew()).then_is_done().and(later_ms(90_000));
    assert_eq!(world.state.expired_pipeline_runs(world.now).count(), 0);
    let world = world.when("root", expire()).then_fails_with("does not exist").and(later_ms(MINUTE_MS));
    assert_eq!(world.state.expired_pipeline_runs(world.now).collect::<Vec<_>>(), [newest_run(&world).id]);
    world.when("job", renew()).then_is_not_authenticated();
}

#[test]
fn heartbeats_stop_at_the_ttl_but_a_hold_goes_beyond_it() {
    let world =
        world_with_pipeline().and(done(begin_with(1, |login| login.heartbeat_ms = 18 * MINUTE_MS))).and(later_ms(17 * MINUTE_MS));
    let world = world.when("job", renew()).then_is_done();
    assert_eq!(world.token_expiry("job"), Some(newest_run(&world).expires_latest));
    let world = world.when("job", end(Outcome::Failed)).then_is_done().and(later_ms(9 * MINUTE_MS));
    world.when("job", read("app/key")).then_is_done();
}

#[test]
fn a_failed_run_is_held_for_reading_only_and_for_no_longer_than_its_pipeline_says() {
    let world = world_with_pipeline().and(done(begin_with(1, |login| login.heartbeat_ms = MINUTE_MS)));
    let world = world.when("job", end(Outcome::Failed)).then_is_done().and(later_ms(9 * MINUTE_MS));
    let world = world.when("job", read("app/key")).then_is_done();
    let world = world.when("job", put("app/release/tag")).then_fails_with("held for reading only");
    let world = world.when("job", renew()).then_fails_with("a hold is never extended");
    let world = world.when("job", record(DeploymentResult::Verified)).then_fails_with("is held, not running");
    let world = world.when("job", end(Outcome::Failed)).then_is_done().when("job", end(Outcome::Succeeded)).then_is_done();
    assert_eq!(summary(&world), ("held", Some(Outcome::Failed)));
    let world = world.and(later_ms(MINUTE_MS + 1)).when("job", read("app/key")).then_is_not_authenticated().world;
    assert_eq!(summary(&world.and(done(expire()))), ("ended", Some(Outcome::Failed)));
}

#[test]
fn a_run_creates_no_token_and_ends_no_other_run() {
    let wide = Pipeline { environment: environment(HOME), policies: vec![policy("root")], ..shop_pipeline() };
    let world = given([done(put_pipeline(wide)), run_started(1)]);
    assert!(world.when("job", create_token("child", &["pipeline-shop"])).rejection().is_denial());
    let mut world = world_with_run();
    world.use_token("first", world.credential("job"));
    world.and(run_started(2)).when("first", end(Outcome::Failed)).then_fails_with("may not");
}

#[test]
fn the_result_of_a_deployment_is_final() {
    let world = world_with_run().when("job", record(DeploymentResult::Verifying)).then_is_done();
    let world = world.when("job", record(DeploymentResult::RolledBack)).then_is_done();
    let world = world.when("job", record(DeploymentResult::Verified)).then_fails_with("exists already");
    assert_eq!(
        newest_run(&world).deployments.iter().map(|known| known.result).collect::<Vec<_>>(),
        [DeploymentResult::RolledBack]
    );
}
