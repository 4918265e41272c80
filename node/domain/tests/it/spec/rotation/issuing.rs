//! What the log accepts for a target that issues keys. The order of the steps is in `model_check::issuing`.

use super::*;
use node_domain::rotation::KeyLedger;

const AT: &str = "vendor-key";

fn put_issuer(kind: SystemKind) -> RotationCommand {
    let address = "https://keys.example.org".to_owned();
    let database = String::new();
    let connection = Box::new(Connection { kind, address, database, ..*connection(Some("vendor-admin")) });
    RotationCommand::PutConnection { environment: environment(HOME), connection }
}

fn connected() -> World {
    given([added("vendor-admin", 1), added(AT, 1)])
}

pub(super) fn ledger() -> KeyLedger {
    let owned = vec!["old".to_owned()];
    let empty = KeyLedger::new(account(), "https://keys.example.org".into(), "tag".into());
    KeyLedger { attempt: 1, before: owned.clone(), owned, current: Some((1, "old".into())), ..empty }
}

pub(crate) fn requested() -> Request {
    step(AT, RunStep::KeyRequested { ledger: Box::new(ledger()) })
}

pub(crate) fn issued() -> Request {
    step(AT, RunStep::KeyIssued { label: "tag-1".into(), id: "new".into() })
}

pub(crate) fn revoked() -> Request {
    step(AT, RunStep::KeyRevoked { id: "old".into() })
}

/// A rotation through a key webhook has begun, and has requested nothing yet.
pub(crate) fn begun(request: Request) -> Request {
    Box::new(|world| {
        let connect = ask(put_issuer(SystemKind::KeyWebhook));
        world.establish_all([put("vendor-admin"), put(AT), connect, ask(put_schedule(schedule_with_target(of(AT))))]);
        let mut command = begin(AT, "unused")(world);
        let Command::System(system) = &mut command else { panic!("expected a system command") };
        let SystemCommand::Rotation(begin) = &mut **system else { panic!("expected a rotation command") };
        let RotationSystemCommand::Begin { beginning, .. } = &mut **begin else { panic!("expected `Begin`") };
        beginning.candidate = None;
        world.establish(command);
        request(world)
    })
}

fn stored_ledger(world: &World) -> KeyLedger {
    KeyLedger::clone(&world.state.rotation().environment(&environment(HOME)).ledgers[&world.secret(AT).id])
}

#[test]
fn a_key_issuing_connection_cannot_change_kind() {
    let put = |kind| ask(put_issuer(kind));
    let asked = connected().when("root", put(SystemKind::AwsIam)).then_is_done().when("root", put(SystemKind::Webhook));
    asked.then_refuses("connection orders-db cannot change from aws-iam to webhook: delete it first, or use another name");
}

#[test]
fn schedule_options_that_an_issuing_target_would_ignore_are_refused() {
    let world = connected().when("root", ask(put_issuer(SystemKind::AwsIam))).then_is_done();
    let cases = [
        (schedule_with_target(of(AT)), "name its IAM user"),
        (Schedule { strategy: Strategy::TwoUsers, ..schedule_with_target(of(AT)) }, "use the strategy graceful"),
        (
            Schedule { generator: Generator { length: 40, ..Generator::default() }, ..schedule_with_target(of(AT)) },
            "generates nothing",
        ),
    ];
    for (schedule, why) in cases {
        let refused = world.clone().when("root", ask(put_schedule(schedule))).rejection().to_string();
        assert!(refused.contains(why), "{refused}");
    }
}

#[test]
fn the_ledger_follows_a_key_from_its_request_until_readers_have_it() {
    let asked = given([]).when("nobody", begun(requested())).then_records(["rotation.key-requested production vendor-key done"]);
    assert_eq!(run(&asked.world, AT).failures, 0, "beginning without a value is no failure");
    let mut world = asked.when("nobody", issued()).then_is_done();
    let generated = RunStep::Drawn { account: account(), candidate: Box::new(world.seal("issued")) };
    let asked =
        world.when("nobody", step(AT, generated)).when("nobody", finish(AT)).when("root", read(AT)).then_reads(["issued"]);
    let world = asked.when("nobody", step(AT, RunStep::Ending)).when("nobody", revoked()).then_is_done();
    let KeyLedger { owned, current, .. } = stored_ledger(&world);
    assert_eq!((owned, current), (vec!["new".to_owned()], Some((2, "new".to_owned()))));
}

#[test]
fn the_address_cannot_change_during_a_key_rotation_unless_it_is_failing() {
    let moved = || {
        let address = "https://other.example.org".to_owned();
        let database = String::new();
        let connection = Connection { kind: SystemKind::KeyWebhook, address, database, ..*connection(Some("vendor-admin")) };
        ask(RotationCommand::PutConnection { environment: environment(HOME), connection: Box::new(connection) })
    };
    let world = given([]).when("nobody", begun(requested())).then_is_done();
    assert!(world.clone().when("root", moved()).rejection().to_string().contains("cannot change its address"));
    assert!(world.when("nobody", step(AT, failed())).when("root", moved()).answer.is_ok());
}

#[test]
fn an_issued_key_is_recorded_once_even_if_the_rotation_was_cancelled_meanwhile() {
    let world = given([]).when("nobody", begun(requested())).then_is_done();
    let late = { issued()(&mut world.clone()) };
    let cancel = ask(RotationCommand::Cancel { environment: environment(HOME), path: path(AT) });
    let world = world.when("root", cancel).when("nobody", Box::new(|_| late)).then_is_done();
    assert_eq!(stored_ledger(&world).issued.as_deref(), Some("new"));
    assert!(world.when("nobody", issued()).answer.is_err());
}
