//! Expiry, the PDCA cycle, maintenance announcements and the access review.
//!
//! *Posture* is the report of what weakens the cluster's security. A PDCA (plan, do, check, act) cycle fixes security findings
//! automatically.

mod cycles;
mod expiry;
mod golden;
mod maintenance;
mod review;

use super::world::HOME;
use super::*;
use matrix::samples::Sample;
use matrix::ways::{DisclosurePath, RequiredAccess};
use node_domain::Command;
use node_domain::areas::posture::limits::DAY_MS;
use node_domain::areas::posture::{
    Action, Cycle, CycleStep, ExpiryChange, Measurement, PdcaChange, PostureCommand, PostureSystemCommand, Stage, Target,
    TypePeriods,
};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::operation::Operation;
use node_domain::rotation::{Generator, GeneratorKind, RotationCommand};
use node_domain::secret::SecretType;

/// Any token may ask for these. They change nothing, so each answer is computed anew from what the caller may see then.
pub(super) const OPEN: &[Operation] = &[Operation::PostureReport, Operation::ExpiryStatus, Operation::MaintenanceList];

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    use Operation as O;
    let dry_run = || done(plan(false, &[], |_| Vec::new()));
    let sample = match operation {
        O::PostureInspect => {
            let way = DisclosurePath {
                discloses: "whether its values keep the value rules",
                requires: RequiredAccess::Permission(Some(HOME), "read"),
            };
            return Some((Sample::Asked(ask(PostureCommand::Inspect { environment: environment(HOME) })), vec![way]));
        }
        O::PostureReport => Sample::Asked(ask(PostureCommand::Report { environment: None })),
        O::PolicyReview => Sample::Asked(ask(PostureCommand::ReviewAccess { policy: None })),
        O::ExpiryStatus => Sample::Asked(ask(PostureCommand::ExpiryStatus { environment: None })),
        O::ExpirySet => Sample::Asked(set_periods(SecretType::Password, Some(60), None)),
        O::ExpiryRotate => Sample::Offline,
        O::ExpiryNotice => Sample::Itself(after([password_written("key"), days_later(61)], notify("key", Stage::Expiring))),
        O::PdcaPlan => Sample::Asked(plan(false, &[], |_| Vec::new())),
        O::PdcaDo => Sample::Asked(after([dry_run()], pdca_do(&[]))),
        O::PdcaCheck => Sample::Asked(after([dry_run(), done(pdca_do(&[]))], pdca_check())),
        O::PdcaAct => Sample::Asked(after([dry_run(), done(pdca_do(&[])), done(pdca_check())], pdca_act())),
        O::PdcaRead => Sample::Asked(ask(PostureCommand::ReadCycle { id: 0 })),
        O::PdcaList => Sample::Asked(ask(PostureCommand::ListCycles)),
        O::PdcaSettings => Sample::Asked(ask(PostureCommand::ReadPdcaSettings)),
        O::PdcaSet => Sample::Asked(set_pdca(PdcaChange { every_ms: Some(DAY_MS), ..PdcaChange::default() })),
        O::MaintenanceAnnounce => Sample::Asked(announce("an upgrade", DAY_MS)),
        O::MaintenanceList => Sample::Asked(ask(PostureCommand::ListMaintenance)),
        O::MaintenanceCancel => Sample::Asked(after([done(announce("an upgrade", DAY_MS))], cancel_maintenance())),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

/// Applies these facts, then builds the request.
fn after<const N: usize>(facts: [Fact; N], request: Request) -> Request {
    Box::new(|world| {
        facts.into_iter().for_each(|fact| fact(world));
        request(world)
    })
}

fn days_later(count: u64) -> Fact {
    later_ms(count * DAY_MS)
}

pub(super) fn ask(command: PostureCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Posture(command))))
}

fn system_command(command: PostureSystemCommand) -> Command {
    Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Posture(command))))
}

/// A person has written a password.
fn password_written(secret_path: &'static str) -> Fact {
    done(put_about(secret_path, of_type(SecretType::Password)))
}

/// A password was written by `put --generate`.
fn password_generated(secret_path: &'static str) -> Fact {
    let generator = Box::new(Generator { kind: Some(GeneratorKind::Password), ..Generator::default() });
    let set = RotationCommand::SetGenerator { environment: environment(HOME), path: path(secret_path), version: 1, generator };
    done(after([password_written(secret_path)], rotation::ask(set)))
}

fn set_periods(kind: SecretType, period_days: Option<u64>, lead_days: Option<u64>) -> Request {
    let periods = TypePeriods { period_ms: period_days.map(|days| days * DAY_MS), lead_ms: lead_days.map(|days| days * DAY_MS) };
    ask(PostureCommand::SetExpiry(ExpiryChange { automatic: None, kind: Some(kind), periods }))
}

fn rotate_expiring(secret_path: &'static str) -> Request {
    Box::new(move |world| {
        system_command(PostureSystemCommand::RotateExpiring {
            environment: environment(HOME),
            secrets: [world.secret(secret_path).id].into(),
        })
    })
}

/// Runs the plan and do phases of a cycle that rotates a secret.
pub(super) fn attempt_pdca_rotation(world: World, secret_path: &'static str) -> World {
    let tasks = cycles::on_secret(Action::RotateExposed, secret_path);
    world.and(done(plan(true, &[Action::RotateExposed], tasks))).and(done(pdca_do(&[])))
}

fn notify(secret_path: &'static str, stage: Stage) -> Request {
    Box::new(move |world| {
        let secret = world.secret(secret_path);
        system_command(PostureSystemCommand::Notify {
            environment: environment(HOME),
            owner: secret.about.owner.clone(),
            stage,
            secrets: [secret.id].into(),
        })
    })
}

fn set_pdca(change: PdcaChange) -> Request {
    ask(PostureCommand::SetPdca(change))
}

fn plan(apply: bool, allow: &'static [Action], tasks: impl FnOnce(&World) -> Vec<(Action, Target)> + 'static) -> Request {
    Box::new(move |world| {
        let allow = allow.iter().copied().collect();
        let tasks = tasks(world);
        ask(PostureCommand::Cycle(CycleStep::Plan { apply, allow, before: Measurement::default(), tasks, omitted_tasks: 0 }))(
            world,
        )
    })
}

fn newest_cycle(world: &World) -> &Cycle {
    world.state.areas().posture.cycles().next_back().expect("there is a cycle")
}

/// The do phase, in which the tokens of these holders are still unused.
fn pdca_do(unused: &'static [&'static str]) -> Request {
    Box::new(move |world| {
        let unused = unused.iter().map(|who| world.accessor(who)).collect();
        ask(PostureCommand::Cycle(CycleStep::Do { id: newest_cycle(world).id, unused }))(world)
    })
}

fn pdca_check() -> Request {
    Box::new(|world| {
        ask(PostureCommand::Cycle(CycleStep::Check { id: newest_cycle(world).id, after: Measurement::default() }))(world)
    })
}

fn pdca_act() -> Request {
    Box::new(|world| ask(PostureCommand::Cycle(CycleStep::Act { id: newest_cycle(world).id }))(world))
}

fn announce(text: &'static str, duration_ms: u64) -> Request {
    Box::new(move |world| {
        ask(PostureCommand::Announce {
            text: text.into(),
            starts: world.now.plus_ms(DAY_MS),
            duration_ms,
            when: "tomorrow".into(),
        })(world)
    })
}

fn cancel_maintenance() -> Request {
    Box::new(|world| {
        let id = world.state.areas().posture.windows().last().expect("there is a window").id;
        ask(PostureCommand::CancelMaintenance { id })(world)
    })
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["maintenance-windows"],
    prepare: |_| {},
    create: |world, number| world.establish_all([announce(item(number), DAY_MS)]),
    delete: |world, _| world.establish_all([cancel_maintenance()]),
}];
