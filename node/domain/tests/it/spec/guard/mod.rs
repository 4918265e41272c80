//! The guard module: alerts, environment isolation, promotions and value rules.

mod alert_facts;
mod alerts;
mod approvals;
pub(super) mod comparisons;
mod golden;
mod isolation;
pub(super) mod promotions;
pub(super) mod rules;

use super::*;
use node_domain::Command;
use node_domain::command::SystemCommand;
use node_domain::guard::{Alert, AlertKind, GuardCommand, GuardSystemCommand, Severity, SinkKind, SinkSpec};
use node_domain::ids::SinkName;

fn sink_name(name: &str) -> SinkName {
    SinkName::parse(name).unwrap()
}

pub(super) fn guard(command: GuardCommand) -> Request {
    Box::new(move |_| Command::Guard(Box::new(command)))
}

pub(super) fn system_command(command: GuardSystemCommand) -> Request {
    Box::new(move |_| Command::System(Box::new(SystemCommand::Guard(command))))
}

/// Creates a webhook sink for alerts of severity `min_severity` or higher.
pub(super) fn sink(name: &'static str, min_severity: Severity) -> Request {
    let kind = SinkKind::Webhook;
    let url = "https://hooks.example.com".to_owned();
    guard(GuardCommand::PutSink(SinkSpec {
        name: sink_name(name),
        kind,
        place: url,
        sealed: wrapped_key("sink"),
        least: min_severity,
    }))
}

pub(super) fn test_alert(severity: Severity) -> Request {
    guard(GuardCommand::TestAlert { severity, text: "does it arrive?".into() })
}

/// `kind severity subject ×count`, oldest first.
pub(super) fn alerts(world: &World) -> Vec<String> {
    let line = |alert: &std::sync::Arc<Alert>| {
        format!("{} {} {} ×{}", alert.kind.word(), alert.severity.word(), alert.subject, alert.count)
    };
    world.state.guard().outbox.alerts().map(line).collect()
}

use super::world::wrapped_key;

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["alert-sinks"],
        prepare: |_| {},
        create: |world, number| world.establish_all([sink(item(number), Severity::Note)]),
        delete: |world, number| world.establish_all([guard(GuardCommand::DeleteSink { name: sink_name(item(number)) })]),
    },
    CapacityFixture {
        caps: &["value-rules"],
        prepare: |_| {},
        create: |world, number| world.establish_all([rules::put_rule(rules::rule(item(number)))]),
        delete: |world, number| world.establish_all([guard(GuardCommand::DeleteRule { name: rules::rule(item(number)).name })]),
    },
    CapacityFixture {
        caps: &["open-promotions"],
        prepare: |world| world.establish_all([put_in("staging", "app")]),
        create: |world, _| world.establish_all([promotions::plan(&[("app", "app")])]),
        delete: |world, _| {
            let id = world.state.guard().promotions.plans().map(|plan| plan.id).max().unwrap();
            world.establish_all([guard(GuardCommand::CancelPromotion { id })]);
        },
    },
];
