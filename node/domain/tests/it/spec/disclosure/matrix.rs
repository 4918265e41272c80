//! Tests each disclosure channel against each control. A control must be effective unless `exception` cites the threat model.

use super::super::matrix::{full_world, samples::sample};
use super::ways::{Channel, listed, wrap};
use super::*;
use node_domain::Event;
use node_domain::areas::break_glass::Profile;
use node_domain::areas::protection::{Action, RuleChange, RuleKind};
use node_domain::guard::AlertKind;
use node_domain::policy::AccessContext;
use world::Asked;

listed!(Control: Deny Condition Revocation Suspension Disabling Seal ProtectiveSeal DistinctLimit RateLimit Destruction
    Canary AuditLog GrantReport);

/// No arm has a wildcard, so a new channel or control does not compile until its combinations are listed.
#[rustfmt::skip]
fn exception(channel: Channel, control: Control) -> Option<&'static str> {
    use {Control::*, Channel::*};
    Some(match (channel, control) {
        (
            Get | GetMany | CopySecret | Promote | StoreCredential | ConnectionAdmin | PutRoute | Tag | MoveUnderRoute | RedirectStore
            | PutSchedule | RedirectWebhook | PutProxy,
            Deny | Condition | Revocation | Suspension | Disabling | Seal | ProtectiveSeal | DistinctLimit | RateLimit | Destruction
            | Canary | AuditLog | GrantReport,
        )
        | (Unwrap, Deny | Revocation | Suspension | Disabling | Seal | ProtectiveSeal | Destruction | Canary | AuditLog | GrantReport)
        | (Scan, Deny | Condition | Revocation | Suspension | Disabling | Seal | ProtectiveSeal | Destruction)
        | (FirstPush | LaterPush | WebhookCall | ProxyCall, Seal | Destruction | Canary | AuditLog | GrantReport)
        | (FirstPush | ProxyCall, ProtectiveSeal)
        | (PipelineRun, Seal | ProtectiveSeal | Destruction) => return None,

        (Unwrap, Condition | DistinctLimit | RateLimit) => "Conditions and read limits apply when a value is wrapped",
        (Scan, DistinctLimit | RateLimit | Canary | AuditLog | GrantReport) => "A scan is not a read of each secret",
        (
            FirstPush | LaterPush | WebhookCall | PipelineRun | ProxyCall,
            Deny | Condition | Revocation | Suspension | Disabling | DistinctLimit | RateLimit,
        ) => "Routes, schedules, pipelines and proxies outlive their author's access",
        (LaterPush | WebhookCall, ProtectiveSeal) => "A protective seal lets rotations and updates of existing copies through",
        (PipelineRun, Canary | AuditLog | GrantReport) => "A pipeline run reads under its own name",
    })
}

impl Control {
    /// Whether the control reports a disclosure instead of blocking it.
    /// Such a control is applied before the first step, and any other just before the last.
    fn only_reports(self) -> bool {
        matches!(self, Control::Canary | Control::AuditLog | Control::GrantReport)
    }

    fn apply(self, world: World) -> World {
        let measure = |world: World, action| {
            let change = RuleChange {
                reads_per_minute: (action == Action::RateLimit).then_some(1),
                ..protection::with_actions(&[action])
            };
            world
                .and(done(protection::set(RuleKind::Volume, change)))
                .and(done(protection::report(RuleKind::Volume, Some("ana"))))
        };
        match self {
            Control::Deny => {
                world.and(ana_has([rule(READ_CAPABILITIES, "*"), Rule { deny: true, ..rule(READ_CAPABILITIES, SECRET) }]))
            }
            Control::Condition => {
                world.and(ana_has([Rule { conditions: within(&["192.0.2.0/24"]), ..rule(READ_CAPABILITIES, "*") }]))
            }
            Control::Revocation => world.and(ana_has([])),
            Control::Suspension => measure(world, Action::Suspend),
            Control::Disabling => world.and(done(break_glass::disable("ana"))),
            Control::Seal => world.and(done(keys::seal(HOME))),
            Control::ProtectiveSeal => measure(world, Action::Seal),
            Control::DistinctLimit => {
                world.and(protection::distinct_secrets_limit(1)).when("ana", read("stores/login")).then_is_done()
            }
            Control::RateLimit => measure(world, Action::RateLimit).when("ana", read("other/key")).then_is_done(),
            Control::Destruction => world.and(done(destroy(SECRET))),
            Control::Canary => world.and(done(protection::add_canary(SECRET))),
            Control::AuditLog => world,
            Control::GrantReport => under_grant(world, true),
        }
    }
}

/// From here on, `ana` presents a break-glass grant.
pub(super) fn under_grant(mut world: World, allow_lasting_credentials: bool) -> World {
    let profile = Profile { allow_permission_changes: true, allow_lasting_credentials, ..break_glass::profile() };
    world.establish_all([
        put_policy("emergency", vec![rule(READ_CAPABILITIES, "*"), rule(MANAGE_CAPABILITIES, "*")]),
        break_glass::put_profile(profile),
    ]);
    break_glass::activated()(&mut world);
    world.use_token("ana", world.credential("grant"));
    world
}

/// Runs all steps of a channel. Returns the last result, and whether a record names `ana` as a recipient.
fn run_channel(channel: Channel, mut world: World, before_last: Option<Control>) -> (Asked, bool) {
    let mut steps = channel.steps().into_iter().peekable();
    let mut names_ana = false;
    loop {
        let (who, request) = steps.next().unwrap();
        if let Some(control) = before_last.filter(|_| steps.peek().is_none()) {
            world = control.apply(world);
        }
        let outcome = world.when(who, request);
        names_ana |= is_recorded(&outcome) && outcome.decision.actor == Some(principal("ana"));
        if steps.peek().is_none() {
            return (outcome, names_ana);
        }
        assert!(outcome.answer.is_ok(), "{channel:?}: {:?}", outcome.answer);
        world = outcome.world;
    }
}

fn is_recorded(outcome: &Asked) -> bool {
    outcome.decision.events.iter().filter_map(Event::released).any(|(_, path, ..)| path.as_str() == SECRET)
}

fn was_disclosed(channel: Channel, outcome: &Asked) -> bool {
    let World { state, now, .. } = &outcome.world;
    match channel {
        _ if outcome.answer.is_err() => false,
        Channel::Unwrap | Channel::ProxyCall => true,
        Channel::Scan => {
            let token = state.token(&outcome.world.credential("ana")).unwrap();
            let secret = outcome.world.secret(SECRET);
            let context = AccessContext::at(token, *now);
            state.scan_clearance(&context, &environment(HOME), &secret, &secret.versions[0]).is_some()
        }
        _ => is_recorded(outcome),
    }
}

fn is_effective(channel: Channel, control: Control, world: World) -> bool {
    if !control.only_reports() {
        return !was_disclosed(channel, &run_channel(channel, world, Some(control)).0);
    }
    let secret = world.secret(SECRET).id;
    let (outcome, names_ana) = run_channel(channel, control.apply(world), None);
    assert!(was_disclosed(channel, &outcome), "{channel:?} fails even with {control:?}: {:?}", outcome.answer);
    let mut alerts = outcome.world.state.guard().outbox.alerts();
    match control {
        Control::Canary => alerts.any(|alert| alert.kind == AlertKind::Canary && alert.subject.starts_with("canary: ana ")),
        Control::GrantReport => break_glass::activity(&outcome.world).exposures.keys().any(|key| key.secret == secret),
        _ => names_ana,
    }
}

fn cells() -> impl Iterator<Item = (Channel, Control)> {
    Channel::ALL.iter().flat_map(|channel| Control::ALL.iter().map(|control| (*channel, *control)))
}

#[test]
fn every_control_is_effective_for_every_channel_unless_an_exception_is_stated() {
    let world = world_with_destinations().without_invariant_checks();
    let wrong: Vec<_> = cells()
        .filter(|&(channel, control)| is_effective(channel, control, world.clone()) != exception(channel, control).is_none())
        .collect();
    assert_eq!(wrong, []);
}

#[test]
fn each_exception_is_one_line_of_the_threat_model() {
    let page =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../ops/docs/reference/threat-model.md")).unwrap();
    for text in cells().filter_map(|(channel, control)| exception(channel, control)) {
        assert_eq!(page.lines().filter(|line| line.starts_with(&format!("| {text} |"))).count(), 1, "{text}");
    }
}

#[test]
fn every_operation_that_discloses_a_value_is_in_the_matrix() {
    let base_world = world_with_destinations().without_invariant_checks();
    let full = full_world().without_invariant_checks();
    let events = Channel::ALL.iter().flat_map(|channel| run_channel(*channel, base_world.clone(), None).0.decision.events);
    let covered: Vec<_> = events.map(|event| event.operation()).collect();
    let discloses = |operation: &&Operation| {
        let outcome = match sample(**operation) {
            Sample::Asked(request) | Sample::Open(request) | Sample::Itself(request) => full.clone().when("root", request),
            Sample::SideEffectOf(world, request) => world.when("root", request),
            Sample::Offline => return false,
        };
        // Counters and alerts only accompany a read.
        let is_own =
            |event: &Event| event.operation() == **operation && !event.is_side_effect() && **operation != Operation::TokenUse;
        outcome.decision.events.iter().any(is_own) && outcome.decision.events.iter().any(|event| event.released().is_some())
    };
    let missing: Vec<_> = Operation::ALL.iter().filter(|operation| !covered.contains(operation)).filter(discloses).collect();
    assert!(missing.is_empty(), "add a way for {missing:?}");
}

#[test]
fn every_measure_and_every_rule_of_the_gate_is_in_the_matrix() {
    // The rotate action replaces values and restricts no caller, so it has no control.
    assert_eq!(Action::ALL, [Action::RateLimit, Action::Suspend, Action::Rotate, Action::Seal], "add a control");
    let known = [RuleKind::Canary, RuleKind::DistinctSecrets];
    assert!(RuleKind::ALL.iter().all(|rule| rule.is_decided_with_read() == known.contains(rule)), "add a control");
}

#[test]
fn a_rewrapped_secret_still_depends_on_the_access_of_its_first_creator() {
    let rewrapped = run_channel(Channel::Unwrap, world_with_destinations().and(granted("courier", "list", "*")), None)
        .0
        .when("courier", wrap([6; 32]))
        .then_is_done();
    rewrapped.clone().when("nobody", break_glass::unwrap([6; 32])).then_is_done();
    rewrapped.and(ana_has([])).when("nobody", break_glass::unwrap([6; 32])).then_fails_with("no longer have permission");
}

#[test]
fn a_wrapping_outlives_the_token_that_created_it() {
    let world = world_with_destinations().and(granted("job", "read", "*")).when("job", wrap([6; 32])).and(done(revoke("job")));
    // An unrelated token of the same name never had that access.
    let world = world.and(holds_token("job", &["user-admin"], 0));
    world.when("nobody", break_glass::unwrap([6; 32])).then_is_done();
}
