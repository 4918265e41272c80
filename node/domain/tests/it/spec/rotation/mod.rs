//! Automatic rotation of secrets. `model_check` checks the state machine against every interleaving of events.
//!
//! A *connection* is an external system, such as a database, whose credentials are rotated.

mod connections;
mod custody;
pub(crate) mod emergency;
pub(crate) mod entry;
mod golden;
pub(crate) mod issuing;
mod levels;
mod model_check;
mod paths;
mod steps;

use super::*;
use node_domain::command::SystemCommand;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::{ConnectionName, Stamp};
use node_domain::rotation::{
    Account, Alphabet, Connection, Generator, GeneratorKind, Phase, RotationCause, RotationCommand, RotationSystemCommand, Run,
    RunStart, RunStep, Schedule, Strategy, SystemKind, SystemTls, Target, TargetBinding, When,
};
use node_domain::secret::{MetadataPatch, SecretType, VersionState};
use node_domain::{Command, Event};
use words::{Fact, Request};
use world::{HOME, STAGING};

fn command(command: RotationCommand) -> Command {
    Command::Rotation(Box::new(command))
}

pub(crate) fn ask(asked: RotationCommand) -> Request {
    Box::new(|_| command(asked))
}

fn connection_name() -> ConnectionName {
    ConnectionName::parse("orders-db").unwrap()
}

/// A database whose administrator is `admin`, or a webhook that needs none.
pub(crate) fn connection(admin: Option<&str>) -> Box<Connection> {
    let (kind, address) = match admin {
        Some(_) => (SystemKind::Postgres, "db.example.org:5432"),
        None => (SystemKind::Webhook, "https://hooks.example.org/rotate"),
    };
    Box::new(Connection {
        name: connection_name(),
        kind,
        address: address.into(),
        database: "orders".into(),
        tls: SystemTls::Verified { authorities: String::new() },
        admin: admin.map(path),
        version: 0,
        updated: Stamp(0),
        updated_by: principal("x"),
        is_paused: false,
    })
}

pub(crate) fn put_connection(admin: Option<&str>) -> RotationCommand {
    RotationCommand::PutConnection { environment: environment(HOME), connection: connection(admin) }
}

pub(crate) fn check_connection(admin: Option<&str>) -> RotationCommand {
    RotationCommand::CheckConnection { environment: environment(HOME), name: connection_name(), admin: admin.map(path) }
}

/// A timed schedule for one secret also replaces an entered value.
pub(crate) fn schedule(target: Target, when: When) -> Schedule {
    let is_generating = matches!(target, Target::Secret(_)) && when != When::Never;
    Schedule {
        target,
        when,
        time_zone: String::new(),
        window: None,
        strategy: Strategy::Graceful,
        grace_ms_min: 0,
        grace_ms_max: DAY_MS,
        outside: None,
        generator: Generator { kind: is_generating.then_some(GeneratorKind::Password), ..Generator::default() },
        version: 0,
        updated: Stamp(0),
        updated_by: principal("x"),
    }
}

/// A schedule that replaces any value of `at`, but only on request.
fn on_request(at: &str) -> Schedule {
    Schedule { when: When::Never, ..schedule(of(at), When::Monthly) }
}

pub(crate) fn put_schedule(schedule: Schedule) -> RotationCommand {
    RotationCommand::PutSchedule { environment: environment(HOME), schedule: Box::new(schedule) }
}

pub(crate) fn of(at: &str) -> Target {
    Target::Secret(path(at))
}

/// Schedules a daily rotation of `at`.
pub(crate) fn daily(at: &'static str) -> Fact {
    done(ask(put_schedule(schedule(of(at), When::Every(DAY_MS)))))
}

/// A daily schedule that sends new values to a rotation target.
pub(crate) fn schedule_with_target(target: Target) -> Schedule {
    let outside = TargetBinding { connection: connection_name(), user: String::new(), second_user: String::new() };
    Schedule { outside: Some(outside), generator: Generator::default(), ..schedule(target, When::Every(DAY_MS)) }
}

/// Schedules a daily rotation of `at` that also updates a rotation target.
fn daily_with_target(at: &'static str) -> Fact {
    Box::new(move |world| {
        world.establish_all([put_connection(None), put_schedule(schedule_with_target(of(at)))].map(ask));
    })
}

fn account() -> Account {
    Account { connection: connection_name(), user: "app".into(), other: String::new() }
}

fn run(world: &World, at: &str) -> Run {
    let secret = world.secret(at).id;
    Run::clone(world.state.rotation().environment(&environment(HOME)).runs.get(&secret).expect("a rotation is under way"))
}

/// The leader starts a rotation to this value, under the schedule that applies to the secret.
pub(crate) fn begin(at: &'static str, value: &'static str) -> Request {
    Box::new(move |world| {
        let secret = world.secret(at);
        let sealed = world.seal(value);
        let home = world.state.rotation().environment(&environment(HOME));
        let schedule = home.schedule_on_request(&secret).expect("a schedule applies to the secret");
        let beginning = RunStart {
            from: secret.newest,
            due: world.state.stamp(),
            asked: home.queued.get(&secret.id).map(|queued| queued.asked.clone()),
            grace_ms: (schedule.grace_ms_min, schedule.grace_ms_max),
            account: schedule.outside.as_ref().map(|_| account()),
            candidate: Some(Box::new(sealed)),
        };
        let schedule = (schedule.target.clone(), schedule.version);
        system_command(RotationSystemCommand::Begin {
            environment: environment(HOME),
            secret: secret.id,
            schedule,
            beginning: Box::new(beginning),
            failure: String::new(),
        })
    })
}

fn system_command(asked: RotationSystemCommand) -> Command {
    Command::System(Box::new(SystemCommand::Rotation(Box::new(asked))))
}

/// The leader records a step, having seen the newest state.
pub(crate) fn step(at: &'static str, step: RunStep) -> Request {
    Box::new(move |world| {
        let Run { id: run, secret, turn, .. } = self::run(world, at);
        let newest = world.secret(at).newest;
        system_command(RotationSystemCommand::Step { environment: environment(HOME), secret, run, turn, newest, step })
    })
}

fn finish(at: &'static str) -> Request {
    Box::new(move |world| {
        let Run { id: run, secret, turn, .. } = self::run(world, at);
        system_command(RotationSystemCommand::Finish { environment: environment(HOME), secret, run, turn, sealed: None })
    })
}

pub(crate) fn failed() -> RunStep {
    RunStep::Failed { why: "the database is away".into() }
}

/// Starts a rotation of the secret `under-way`, which has a rotation target, before the request.
pub(crate) fn with_running_rotation(request: Request) -> Request {
    Box::new(|world| {
        if world.secret_in(HOME, "under-way").is_none() {
            let scheduled = ask(put_schedule(schedule_with_target(of("under-way"))));
            world.establish_all([put("under-way"), ask(put_connection(None)), scheduled, begin("under-way", "next")]);
        }
        request(world)
    })
}

#[test]
fn a_value_without_a_target_rotates_immediately_and_the_old_one_is_deleted_after_the_grace_period() {
    let world = given([added("db/a", 1), daily("db/a")]);
    let asked = world.when("nobody", begin("db/a", "drawn")).by("holdfast");
    let asked = asked.then_records(["rotation.began production db/a v1 done", "rotation.finished production db/a v2 done"]);
    let asked =
        asked.when("root", read("db/a")).then_reads(["drawn"]).when("root", read_version("db/a", 1)).then_reads(["db/a v1"]);
    assert_eq!(run(&asked.world, "db/a").phase, Phase::Grace);
    let asked = asked.when("nobody", step("db/a", RunStep::Ended));
    let asked = asked.then_records(["secret.delete production db/a v1 done", "rotation.ended production db/a done"]);
    assert_eq!(asked.world.secret("db/a").versions[0].state, VersionState::Deleted);
    asked.when("root", read("db/a")).then_reads(["drawn"]);
}

#[test]
fn a_rotation_leaves_the_same_path_in_another_environment_unchanged() {
    let world = given([added("db/a", 1), added_in(STAGING, "db/a", 1), daily("db/a")]);
    let before = world.secret_in(STAGING, "db/a").unwrap();
    let world = world.when("nobody", begin("db/a", "rotated")).then_is_done();
    let runs = |name: &str| world.state.rotation().environment(&environment(name)).runs.len();
    assert_eq!((runs(HOME), runs(STAGING)), (1, 0));
    let world = world.when("nobody", step("db/a", RunStep::Ended)).then_is_done();
    assert_eq!(world.secret("db/a").versions[0].state, VersionState::Deleted);
    assert_eq!(world.secret_in(STAGING, "db/a").unwrap(), before);
    let asked = world.when("root", read("db/a")).then_reads(["rotated"]);
    asked.when("root", read_in(STAGING, "db/a")).then_reads(["db/a v1"]);
}

#[test]
fn readers_get_the_new_value_only_after_the_rotation_target_has_it() {
    let world = given([added("db/a", 1), daily_with_target("db/a")]);
    let asked = world.when("nobody", begin("db/a", "drawn")).then_records(["rotation.began production db/a v1 done"]);
    let asked = asked.when("root", read("db/a")).then_reads(["db/a v1"]);
    let asked = asked.when("nobody", finish("db/a")).then_records(["rotation.finished production db/a v2 done"]);
    let asked = asked.when("root", read("db/a")).then_reads(["drawn"]);
    assert_eq!(run(&asked.world, "db/a").beginning.candidate, None, "it is a version now");
    let asked = asked.when("nobody", step("db/a", RunStep::Ending)).when("nobody", step("db/a", RunStep::Ended));
    assert!(asked.then_is_done().state.rotation().environment(&environment(HOME)).runs.is_empty());
}

#[test]
fn a_step_from_a_leader_with_stale_state_is_refused() {
    let world = given([added("db/a", 1), daily_with_target("db/a")]).when("nobody", begin("db/a", "drawn")).then_is_done();
    let late = { finish("db/a")(&mut world.clone()) };
    let asked = world.when("nobody", step("db/a", failed()));
    asked.when("nobody", Box::new(|_| late)).then_refuses("db/a is at step 1 of its rotation, not 0");
}

#[test]
fn a_value_written_during_a_rotation_is_kept() {
    let world = given([added("db/a", 1), daily_with_target("db/a")]).when("nobody", begin("db/a", "drawn")).then_is_done();
    let asked = world.when("root", put("db/a")).then_writes(2);
    let asked = asked.when("nobody", finish("db/a")).then_refuses("db/a is at v2, not v1");
    let given_up = RunStep::GivenUp { why: "somebody put v2 meanwhile".into() };
    let asked = asked.when("nobody", step("db/a", given_up));
    assert_eq!(run(&asked.world, "db/a").phase, Phase::Undoing, "the target gets v2");
    asked.when("nobody", step("db/a", RunStep::Undone)).when("root", read("db/a")).then_reads(["new value"]);
}

#[test]
fn a_step_based_on_an_older_value_is_refused() {
    let refused = RunStep::Refused { why: "the server wants longer passwords".into() };
    let world = given([added("db/a", 1), daily_with_target("db/a")]).when("nobody", begin("db/a", "drawn")).then_is_done();
    let world = world.when("nobody", step("db/a", refused)).then_is_done();
    // The target has just been rolled back to v1 when a user writes v2.
    let undone = step("db/a", RunStep::Undone)(&mut world.clone());
    let asked = world.when("root", put("db/a")).when("nobody", Box::new(|_| undone));
    asked.then_refuses("db/a is at v2, not v1").when("nobody", step("db/a", RunStep::Undone)).then_is_done();
}

#[test]
fn the_most_specific_schedule_applies() {
    let folder = |name: &str| Target::Folder(name.into());
    let named = |target| done(ask(put_schedule(schedule(target, When::Never))));
    let kind = Target::Kind(node_domain::secret::SecretType::Generic);
    let world = given([named(kind), named(folder("db/")), named(folder("db/eu/")), named(of("db/eu/a"))]);
    let home = world.state.rotation().environment(&environment(HOME)).clone();
    let applicable = |at: &str| home.schedule_for(&path(at), Default::default()).unwrap().target.to_string();
    let found = ["db/eu/a", "db/eu/b", "db/eu/x/y", "db/a", "dbx", "db"].map(applicable);
    assert_eq!(found, ["db/eu/a", "db/eu/", "db/eu/", "db/", "type generic", "type generic"]);
}

#[test]
fn schedule_options_without_effect_are_refused() {
    let about = MetadataPatch { kind: Some(SecretType::ApiKey), ..Default::default() };
    let world = given([added("db/a", 1), done(put_about("api/key", about))]);
    let monthly = |target| schedule(target, When::Monthly);
    let generating = |target, generator| Schedule { generator, ..monthly(target) };
    let prefix = || Generator { prefix: "sk_".into(), ..Generator::default() };
    let hex = Generator { alphabet: Alphabet::Hex, ..Generator::default() };
    let passwords = Generator { kind: Some(GeneratorKind::Password), ..prefix() };
    let certificates = Generator { valid_days: 30, ..Generator::default() };
    for (schedule, why) in [
        (
            Schedule { strategy: Strategy::Immediate, ..monthly(of("db/a")) },
            "a strategy that revokes the old value at once has no grace",
        ),
        (generating(of("db/a"), prefix()), "a generated password has no prefix: omit that option, or generate token"),
        (generating(Target::Kind(SecretType::Database), hex), "a generated password has no alphabet: omit"),
        (generating(Target::Folder("db/".into()), passwords), "a generated password has no prefix: omit"),
        (generating(of("api/key"), certificates), "a generated token has no days: omit that option, or generate tls"),
    ] {
        let refused = world.clone().when("root", ask(put_schedule(schedule))).rejection().to_string();
        assert!(refused.contains(why), "{refused}");
    }
    let at_once = Schedule { strategy: Strategy::Immediate, grace_ms_max: 0, ..monthly(of("db/a")) };
    let tokens = Generator { kind: Some(GeneratorKind::Token), ..prefix() };
    for schedule in [at_once, generating(of("api/key"), tokens), generating(Target::Folder("api/".into()), prefix())] {
        world.clone().when("root", ask(put_schedule(schedule))).then_is_done();
    }
}

#[test]
fn scheduling_rotation_to_a_target_requires_read_and_write_access_to_all_affected_secrets() {
    let everything = "governance read update";
    let world = given([
        added("db/a", 1),
        done(ask(put_connection(None))),
        granted("ana", "governance", "*"),
        granted("bob", everything, "*"),
        granted("eve", everything, "*"),
        denied("eve", "read", "db/hr/*"),
    ]);
    let sends = |target: Target| ask(put_schedule(schedule_with_target(target)));
    let folder = || Target::Folder("db/".into());
    assert!(world.clone().when("ana", sends(of("db/a"))).rejection().is_denial());
    assert!(world.clone().when("ana", sends(folder())).rejection().is_denial());
    assert!(world.clone().when("eve", sends(folder())).rejection().is_denial(), "not all of it");
    world.clone().when("eve", sends(of("db/a"))).then_is_done();
    world.clone().when("bob", sends(folder())).then_is_done();
    let alone = || ask(put_schedule(schedule(of("db/a"), When::Monthly)));
    assert!(world.clone().when("ana", alone()).rejection().is_denial(), "the schedule would write on her behalf");
    world.when("bob", alone()).then_is_done();
}

#[test]
fn redirecting_a_connection_in_use_requires_read_and_write_access_to_its_secrets() {
    let all = [("ana", "governance", "*"), ("bob", "governance read update", "*"), ("eve", "governance read", "*")];
    let world = given(all.map(|(who, what, at)| granted(who, what, at)));
    let redirect = || ask(put_connection(None));
    world.clone().when("ana", redirect()).then_is_done();
    let in_use = world.and(added("db/a", 1)).and(daily_with_target("db/a"));
    for who in ["ana", "eve"] {
        assert!(in_use.clone().when(who, redirect()).rejection().is_denial(), "{who}");
    }
    in_use.clone().when("bob", redirect()).then_is_done();
    // A running rotation continues after its schedule is deleted.
    let under_way = in_use.and(done(begin("db/a", "drawn")));
    let of_run = RotationCommand::DeleteSchedule { environment: environment(HOME), target: of("db/a") };
    let under_way = under_way.and(done(ask(of_run)));
    assert!(under_way.clone().when("ana", redirect()).rejection().is_denial());
    under_way.when("bob", redirect()).then_is_done();
}

#[test]
fn a_request_to_rotate_several_secrets_has_a_result_for_each() {
    let world = given([added("db/a", 1), added("db/b", 1), daily("db/a"), granted("ana", "update", "db/*")]);
    let now = |paths: &[&str], reason: &str, is_emergency| {
        let paths = paths.iter().map(|at| path(at)).collect();
        ask(RotationCommand::Now { environment: environment(HOME), paths, reason: reason.into(), is_emergency })
    };
    let asked = world.when("ana", now(&["db/a", "db/b"], "", false));
    let asked = asked.then_records(["rotation.now production db/a done", "rotation.now production db/b refused"]);
    let asked = asked.when("ana", now(&["db/b"], "", false));
    let asked = asked.then_refuses("rotation schedule for db/b does not exist");
    let asked =
        asked.when("ana", now(&["db/a"], " ", true)).then_refuses("an emergency rotation needs a reason of at most 1024 bytes");
    let world = asked.when("nobody", begin("db/a", "drawn")).then_is_done();
    assert!(world.state.rotation().environment(&environment(HOME)).queued.is_empty(), "it is being done");
    assert_eq!(run(&world, "db/a").beginning.asked.map(|asked| asked.by), Some(principal("ana")));
    let asked = world.when("ana", now(&["db/a"], "", false));
    let asked = asked.then_refuses(
        "db/a is at v2 with the previous value still in its grace period, not past the grace period: only an emergency rotation \
         ends it early",
    );
    let asked = asked.when("ana", now(&["db/a"], "a laptop is gone", true));
    let alerts: Vec<_> = asked.world.state.guard().outbox.alerts().filter(|alert| alert.kind == AlertKind::Rotation).collect();
    assert_eq!(alerts.len(), 1);
    assert!(alerts[0].text.ends_with(": a laptop is gone"), "{}", alerts[0].text);
}

#[test]
fn a_rotation_that_fails_for_a_week_keeps_the_secret_readable_and_alerts_daily() {
    let mut world = given([added("db/a", 1), daily_with_target("db/a")]).when("nobody", begin("db/a", "drawn")).then_is_done();
    let alert_texts = |world: &World, severity| {
        let alerts = world.state.guard().outbox.alerts().filter(|alert| alert.kind == AlertKind::Rotation);
        alerts.filter(|alert| alert.severity == severity).map(|alert| alert.text.clone()).collect::<Vec<_>>()
    };
    let mut warnings = Vec::new();
    for _ in 0..4 {
        world = world.when("nobody", step("db/a", failed())).then_is_done();
        warnings.push(alert_texts(&world, Severity::Warning).len());
    }
    assert_eq!(warnings, [0, 1, 1, 1], "the second failure raises a warning");
    for hour in 1..=7 * 24 {
        world = world.and(later_ms(DAY_MS / 24)).when("nobody", step("db/a", failed())).then_is_done();
        assert_eq!(alert_texts(&world, Severity::Critical).len(), hour / 24, "after {hour} hours");
    }
    let last = alert_texts(&world, Severity::Critical).pop().unwrap();
    assert!(last.contains("is 7 days late; readers still get") && last.contains("(manual: "), "{last}");
    world.when("root", read("db/a")).then_reads(["db/a v1"]);
}

#[test]
fn a_failed_revocation_is_reported_as_such_and_is_late_only_after_the_grace_period() {
    let world = given([added("db/a", 1), daily_with_target("db/a")]).when("nobody", begin("db/a", "drawn")).then_is_done();
    let world = world.when("nobody", finish("db/a")).then_is_done().and(later_ms(DAY_MS + 1));
    let mut world = world.when("nobody", step("db/a", RunStep::Ending)).then_is_done();
    for alert_texts in [0, 1] {
        world = world.when("nobody", step("db/a", failed())).then_is_done();
        let alerts: Vec<_> = world.state.guard().outbox.alerts().filter(|alert| alert.kind == AlertKind::Rotation).collect();
        let is_about_the_end =
            |text: &str| text.starts_with("the old value of db/a in production could not be revoked, and may still log in");
        assert!(alerts.len() == alert_texts && alerts.iter().all(|alert| is_about_the_end(&alert.text)), "{alerts:?}");
    }
    assert_eq!(world.state.rotation().environment(&environment(HOME)).revoking().count(), 1);
    let world = world.when("nobody", step("db/a", RunStep::Ended)).then_is_done();
    assert_eq!(world.state.rotation().environment(&environment(HOME)).revoking().count(), 0);
}

#[test]
fn an_expired_value_stays_readable_while_its_rotation_is_due() {
    let about = || MetadataPatch { ttl_ms: Some(1000), ..Default::default() };
    let before_expiry = done(ask(put_schedule(schedule(of("db/a"), When::BeforeExpiry(1)))));
    let world = given([done(put_about("db/a", about())), done(put_about("db/b", about())), before_expiry]).and(later_ms(5000));
    let asked = world.when("root", read("db/a")).then_reads(["new value"]).when("root", read("db/b"));
    assert!(asked.rejection().to_string().contains("expired"), "db/b has no schedule: {}", asked.rejection());
}

#[test]
fn an_expired_value_stays_readable_while_its_rotation_is_running() {
    let about = node_domain::secret::MetadataPatch { ttl_ms: Some(1000), ..Default::default() };
    let world = given([done(put_about("db/a", about)), daily_with_target("db/a")]);
    let world = world.when("nobody", begin("db/a", "drawn")).then_is_done().and(later_ms(5000));
    let asked = world.when("root", read("db/a")).then_reads(["new value"]);
    let cancelled = asked.when("root", ask(RotationCommand::Cancel { environment: environment(HOME), path: path("db/a") }));
    let asked = cancelled.when("nobody", step("db/a", RunStep::Undone)).when("root", read("db/a"));
    assert!(asked.rejection().to_string().contains("expired"), "{}", asked.rejection());
}

#[test]
fn the_value_of_a_cancelled_rotation_is_kept_until_the_next_rotation_begins() {
    let world = given([added("db/a", 1), daily_with_target("db/a")]);
    let world = world.when("nobody", begin("db/a", "drawn")).then_is_done();
    let cancel = ask(RotationCommand::Cancel { environment: environment(HOME), path: path("db/a") });
    let world = world.when("root", cancel).then_records(["rotation.cancel production db/a done"]).then_is_done();
    let kept = |world: &World| {
        let secret = world.secret("db/a").id;
        world.state.rotation().environment(&environment(HOME)).cancelled.get(&secret).map(|(version, _)| *version)
    };
    assert_eq!((kept(&world), run(&world, "db/a").phase), (Some(1), Phase::Undoing));
    let world = world.when("nobody", step("db/a", RunStep::Undone)).then_is_done();
    assert_eq!(kept(&world), Some(1));
    let world = world.when("nobody", begin("db/a", "another")).then_is_done();
    assert_eq!((kept(&world), world.state.check_digest()), (None, Ok(())));
}

#[test]
fn a_rotation_requested_during_a_rollback_of_the_target_runs_afterwards() {
    let world = given([added("db/a", 1), daily_with_target("db/a")]);
    let world = world.when("nobody", begin("db/a", "drawn")).then_is_done();
    let ended = |world: World| {
        let reason = "a laptop is gone".into();
        let paths = vec![path("db/a")];
        let now = RotationCommand::Now { environment: environment(HOME), paths, reason, is_emergency: true };
        let world = world.when("root", ask(now)).when("nobody", step("db/a", RunStep::Undone)).then_is_done();
        let home = world.state.rotation().environment(&environment(HOME));
        (home.runs.len(), home.queued.len())
    };
    let cancel = ask(RotationCommand::Cancel { environment: environment(HOME), path: path("db/a") });
    assert_eq!(ended(world.clone().when("root", cancel).then_is_done()), (0, 1));
    assert_eq!(ended(world.when("root", put("db/a")).then_is_done()), (0, 1), "a user has written a value");
}

#[test]
fn the_first_read_of_a_version_is_recorded_for_an_after_read_schedule() {
    let after_read = |at: &'static str| done(ask(put_schedule(schedule(of(at), When::AfterRead(60_000)))));
    let world = given([added("db/a", 1), added("db/b", 1), after_read("db/a")]);
    let asked = world.when("root", read("db/a"));
    let asked = asked.then_records(["secret.read production db/a v1 done", "rotation.read production db/a v1 done"]);
    let asked = asked.when("root", read("db/a")).then_records(["secret.read production db/a v1 done"]);
    let asked = asked.when("root", read("db/b")).then_records(["secret.read production db/b v1 done"]);
    let asked = asked.when("root", put("db/a")).when("root", read_many(vec![("db/a", None), ("db/a", None)]));
    assert_eq!(asked.lines().iter().filter(|line| line.starts_with("rotation.read")).count(), 1);
}

#[test]
fn a_key_cannot_be_retired_while_it_encrypts_a_pending_value() {
    let mut world = given([added("db/a", 1), daily_with_target("db/a")]).when("nobody", begin("db/a", "drawn")).then_is_done();
    for asked in [keys::rotate(HOME, 2), keys::rewrap(2, &[("db/a", 1)])] {
        let asked = asked(&mut world);
        world.establish(asked);
    }
    let retire = || {
        let retired = node_domain::keys::KeysSystemCommand::RetireEnvironmentKey { environment: environment(HOME), version: 1 };
        keys::system_command(retired)
    };
    let asked = world.when("nobody", retire());
    let asked =
        asked.then_refuses("the data encrypted with v1 of the key of production is a pending rotated value, but must be none");
    let cancelled = asked.when("root", ask(RotationCommand::Cancel { environment: environment(HOME), path: path("db/a") }));
    cancelled.when("nobody", step("db/a", RunStep::Undone)).when("nobody", retire()).then_is_done();
}

#[test]
fn after_a_restore_rotation_targets_are_paused_until_an_operator_resumes_them() {
    let mut world = given([added("db/a", 1), daily_with_target("db/a")]);
    let mut state = world.state.clone();
    state.apply(&recovery::new_timeline_decision(&state)).unwrap();
    assert_eq!(state.check_digest(), Ok(()));
    let paused =
        |state: &node_domain::State| state.rotation().environment(&environment(HOME)).connections[&connection_name()].is_paused;
    assert!(paused(&state) && !paused(&world.state));
    let begun = begin("db/a", "drawn")(&mut world);
    let mut head = node_domain::Head::new(state);
    let ask =
        node_domain::RequestMeta { credential: None, request: [3; 16], fingerprint: 0, source: "1/x".into(), address: None };
    let (decision, answer) = head.decide(world.now, ask, begun).unwrap();
    assert!(answer.unwrap_err().to_string().contains("which is paused"), "{:?}", decision.events);
}

#[test]
fn a_connection_in_use_cannot_be_deleted() {
    let delete = || ask(RotationCommand::DeleteConnection { environment: environment(HOME), name: connection_name() });
    let asked = given([added("db/a", 1), daily_with_target("db/a")]).when("root", delete());
    let asked = asked.then_refuses("connection orders-db is in use by the rotation schedule for db/a, but must be unused");
    let gone = ask(RotationCommand::DeleteSchedule { environment: environment(HOME), target: of("db/a") });
    asked.when("root", gone).when("root", delete()).then_is_done();
}

#[test]
fn a_token_in_a_rotation_reason_is_redacted() {
    let world = given([added("db/a", 1), daily("db/a")]);
    let reason = format!("leaked hf_{}", "0123456789abcdef".repeat(4));
    let paths = vec![path("db/a")];
    let now = ask(RotationCommand::Now { environment: environment(HOME), paths, reason, is_emergency: false });
    let asked = world.when("root", now);
    assert!(!format!("{:?}", asked.decision.events).contains("0123456789abcdef"));
    assert!(matches!(asked.decision.events[0], Event::Rotation(_)));
}

/// An example of who requested a rotation, and why.
fn example_cause() -> RotationCause {
    RotationCause { by: principal("ana"), reason: "a laptop is gone".into(), is_emergency: true }
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["connections"],
        prepare: |_| {},
        create: |world, number| {
            let connection = Box::new(Connection { name: ConnectionName::parse(item(number)).unwrap(), ..*connection(None) });
            world.establish(command(RotationCommand::PutConnection { environment: environment(HOME), connection }));
        },
        delete: |world, number| {
            let name = ConnectionName::parse(item(number)).unwrap();
            world.establish(command(RotationCommand::DeleteConnection { environment: environment(HOME), name }));
        },
    },
    CapacityFixture {
        caps: &["rotation-schedules"],
        prepare: |_| {},
        create: |world, number| {
            added(item(number), 1)(world);
            daily(item(number))(world);
        },
        delete: |world, number| {
            world.establish_all([ask(RotationCommand::DeleteSchedule {
                environment: environment(HOME),
                target: of(item(number)),
            })])
        },
    },
    CapacityFixture {
        caps: &["failing-rotations"],
        prepare: |world| {
            added("db/a", 1)(world);
            daily_with_target("db/a")(world);
        },
        create: |world, number| world.establish_all([begin("db/a", item(number)), step("db/a", failed())]),
        delete: |world, _| world.establish_all([finish("db/a"), step("db/a", RunStep::Ending), step("db/a", RunStep::Ended)]),
    },
];
