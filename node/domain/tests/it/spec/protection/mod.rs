//! Detection rules and protective measures. `mal` may read everything below `app/`, and `app/bait` is a canary where a test says so.
//!
//! A protective *measure* is an automated response that a detection rule imposes: a rate limit, suspension, rotation or seal.

mod golden;
mod limits;
mod measures;
mod settings;

use super::world::HOME;
use super::*;
use matrix::samples::Sample;
use matrix::ways::DisclosurePath;
use node_domain::Command;
use node_domain::areas::protection::{
    Action, Finding, Measure, ProtectionCommand, ProtectionSystemCommand, RuleChange, RuleKind,
};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::guard::{Alert, GuardCommand};
use node_domain::operation::Operation;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    use Operation as O;
    let canary_triggered = |action| [secrets_added(), canary_with_actions(&[action]), by("mal", read("app/bait"))];
    let sample = match operation {
        O::DetectionList => Sample::Asked(ask(ProtectionCommand::ListRules)),
        O::DetectionSet => Sample::Asked(set(RuleKind::Volume, with_actions(&[Action::Suspend]))),
        O::DetectionSilence => Sample::Asked(silence(RuleKind::Volume, "mal", "")),
        O::DetectionUnsilence => Sample::Asked(after([done(silence(RuleKind::Volume, "mal", ""))], unsilence())),
        O::DetectionReplay => Sample::Asked(ask(ProtectionCommand::Replay)),
        O::DetectionReport => Sample::Itself(report(RuleKind::Volume, Some("reader"))),
        O::DetectionEscalate => {
            Sample::Itself(after(canary_triggered(Action::Suspend), after([later_ms(31 * MINUTE_MS)], next_due_step())))
        }
        O::DetectionSettle => {
            Sample::Itself(after(canary_triggered(Action::Suspend), after([done(acknowledge())], next_due_step())))
        }
        O::CanaryAdd => Sample::Asked(add_canary("live")),
        O::CanaryRemove => Sample::Asked(after([done(add_canary("live"))], remove_canary("live"))),
        O::CanaryList => Sample::Asked(ask(ProtectionCommand::ListCanaries)),
        O::ProtectionList => Sample::Asked(ask(ProtectionCommand::ListMeasures)),
        O::ProtectionLift => Sample::Asked(after(canary_triggered(Action::Suspend), lift_measure())),
        O::ProtectionImpose => {
            Sample::SideEffectOf(Box::new(given([secrets_added(), canary_with_actions(&[Action::RateLimit])])), read("app/bait"))
        }
        O::ProtectionEnd => Sample::Itself(after(canary_triggered(Action::Suspend), after([later_ms(HOUR_MS)], end_measure()))),
        O::ProtectionRotate => Sample::Itself(after(canary_triggered(Action::Rotate), rotate(&[]))),
        O::ProtectionCount => Sample::SideEffectOf(Box::new(given([secrets_added(), distinct_secrets_limit(2)])), read("app/a")),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

fn after<const N: usize>(facts: [Fact; N], request: Request) -> Request {
    Box::new(|world| {
        facts.into_iter().for_each(|fact| fact(world));
        request(world)
    })
}

fn by(who: &'static str, request: Request) -> Fact {
    Box::new(move |world| {
        let command = request(world);
        world.establish_as(who, command);
    })
}

fn secrets_added() -> Fact {
    Box::new(|world| {
        ["app/a", "app/b", "app/c", "app/bait"].into_iter().for_each(|secret_path| added(secret_path, 1)(world));
        granted_in(HOME, "mal", "read list create", "app/*")(world);
    })
}

/// Makes `app/bait` a canary that triggers these actions when it is read.
pub(super) fn canary_with_actions(actions: &[Action]) -> Fact {
    let change = with_actions(actions);
    Box::new(|world| world.establish_all([add_canary("app/bait"), set(RuleKind::Canary, change)]))
}

pub(super) fn distinct_secrets_limit(threshold: u32) -> Fact {
    done(set(RuleKind::DistinctSecrets, RuleChange { enabled: Some(true), threshold: Some(threshold), ..RuleChange::default() }))
}

pub(super) fn with_actions(actions: &[Action]) -> RuleChange {
    RuleChange { actions: Some(actions.to_vec()), ..RuleChange::default() }
}

fn ask(command: ProtectionCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Protection(command))))
}

fn system_command(step: impl FnOnce(&World) -> ProtectionSystemCommand + 'static) -> Request {
    Box::new(|world| Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Protection(step(world))))))
}

pub(super) fn set(rule: RuleKind, change: RuleChange) -> Request {
    ask(ProtectionCommand::SetRule { rule, change })
}

fn silence(rule: RuleKind, principal: &str, secrets: &str) -> Request {
    let principal = principal.to_owned();
    let secrets = secrets.to_owned();
    ask(ProtectionCommand::Silence { rule, principal, secrets, duration_ms: HOUR_MS, reason: "a migration".into() })
}

fn unsilence() -> Request {
    Box::new(|world| {
        let id = world.state.areas().protection.silences(world.now).last().expect("there is a silence").id;
        ask(ProtectionCommand::Unsilence { id })(world)
    })
}

pub(super) fn add_canary(secret_path: &str) -> Request {
    ask(ProtectionCommand::AddCanary { environment: environment(HOME), path: path(secret_path) })
}

fn remove_canary(secret_path: &str) -> Request {
    ask(ProtectionCommand::RemoveCanary { environment: environment(HOME), path: path(secret_path) })
}

fn finding(rule: RuleKind, record: u64, world: &World, who: Option<&str>) -> Finding {
    let subject = who.unwrap_or("production:app/a").to_owned();
    let text = "it did too much".to_owned();
    Finding {
        rule,
        record,
        at: world.now,
        subject,
        text,
        principal: who.map(principal),
        environment: Some(environment(HOME)),
        counts_replicas: false,
    }
}

/// The detector reports a finding at the newest record.
pub(super) fn report(rule: RuleKind, who: Option<&'static str>) -> Request {
    system_command(move |world| ProtectionSystemCommand::Report(Box::new(finding(rule, world.state.revision().0, world, who))))
}

/// The first step that the leader's task would take.
fn next_due_step() -> Request {
    system_command(|world| world.state.protection_due(world.now).next().expect("a step is due"))
}

fn end_measure() -> Request {
    system_command(|world| ProtectionSystemCommand::End { id: newest_measure(world).id })
}

fn rotate(paths: &'static [&'static str]) -> Request {
    system_command(move |world| {
        let secrets = paths.iter().map(|secret_path| (environment(HOME), world.secret(secret_path).id, 1)).collect();
        ProtectionSystemCommand::Rotate { id: newest_measure(world).id, secrets, not_rotated: Some(0) }
    })
}

/// A measure against `mal` rotates the newest version of a secret, if it can.
pub(super) fn attempt_protective_rotation(world: World, secret_path: &'static str) -> World {
    let world = world.and(secrets_added()).and(canary_with_actions(&[Action::Rotate])).and(by("mal", read("app/bait")));
    let secret = world.secret(secret_path);
    let secrets = vec![(environment(HOME), secret.id, secret.newest)];
    world.and(done(system_command(|world| ProtectionSystemCommand::Rotate {
        id: newest_measure(world).id,
        secrets,
        not_rotated: Some(0),
    })))
}

fn lift_measure() -> Request {
    Box::new(|world| ask(ProtectionCommand::Lift { id: newest_measure(world).id, reason: "a false alarm".into() })(world))
}

/// Acknowledges the alert of the newest measure.
fn acknowledge() -> Request {
    Box::new(|world| Command::Guard(Box::new(GuardCommand::Acknowledge { alert: newest_measure(world).alert })))
}

fn newest_measure(world: &World) -> &Measure {
    world.state.areas().protection.measures().next_back().expect("there is a measure")
}

fn active_measures(world: &World) -> Vec<(Action, &str)> {
    world
        .state
        .areas()
        .protection
        .active_measures(world.now)
        .map(|measure| (measure.action, measure.principal.as_str()))
        .collect()
}

fn last_alert(world: &World) -> &Alert {
    world.state.guard().outbox.alerts().next_back().expect("there is an alert")
}

pub(super) fn with_every_action() -> Fact {
    done(set(RuleKind::Canary, with_actions(Action::ALL)))
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["silences"],
        prepare: |_| {},
        create: |world, number| world.establish_all([silence(RuleKind::Volume, item(number), "")]),
        delete: |world, _| world.establish_all([unsilence()]),
    },
    CapacityFixture {
        caps: &["canaries"],
        prepare: |_| {},
        create: |world, number| world.establish_all([put(item(number)), add_canary(item(number))]),
        delete: |world, number| world.establish_all([remove_canary(item(number))]),
    },
    CapacityFixture {
        caps: &["protective-measures"],
        prepare: |world| world.establish_all([set(RuleKind::Volume, with_actions(&[Action::RateLimit]))]),
        create: |world, number| world.establish_all([report(RuleKind::Volume, Some(item(number)))]),
        delete: |world, _| world.establish_all([lift_measure()]),
    },
];
