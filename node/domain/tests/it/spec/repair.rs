//! Automatic repairs are recorded in the journal (audit log) and raise an alert. They change nothing else in the state.

use super::guard::alerts;
use super::*;
use crate::golden::assert_golden;
use node_domain::command::SystemCommand;
use node_domain::ids::Revision;
use node_domain::repair::{RepairEvent, RepairPart, RepairStep, RepairSystemCommand};
use node_domain::{Command, Event, limits};
use proto_record::codec::{self, Kind};

fn report(step: RepairStep) -> Request {
    let command = RepairSystemCommand::Report { node: 2, part: RepairPart::Journal, step };
    Box::new(move |_| Command::System(Box::new(SystemCommand::Repair(command))))
}

fn report_began(found: &str) -> Request {
    report(RepairStep::Began { found: found.into() })
}

#[test]
fn a_repair_is_journalled_in_the_clusters_name_and_alerted() {
    let outcome = given([]).when("nobody", report_began("a block does not read")).by("holdfast");
    let lines = ["repair.began - node-2 done", "alert.raise - node-2 journal done"];
    let world = outcome.then_records(lines).then_is_done();
    assert_eq!(alerts(&world), ["damage warning node-2 journal ×1"]);
    let world = world.when("nobody", report(RepairStep::Done)).then_records(["repair.done - node-2 done"]).then_is_done();
    assert_eq!(alerts(&world), ["damage warning node-2 journal ×1"]);
}

#[test]
fn a_repair_that_fails_is_critical() {
    let world = given([]).when("nobody", report(RepairStep::Failed { why: "nobody has it".into() })).then_is_done();
    assert_eq!(alerts(&world), ["damage critical node-2 journal not repaired ×1"]);
}

#[test]
fn the_damage_description_is_truncated() {
    let outcome = given([]).when("nobody", report_began(&"x".repeat(100_000)));
    let Some(Event::Repair(RepairEvent::Repair { step: RepairStep::Began { found }, .. })) = outcome.decision.events.first()
    else {
        panic!("{:?}", outcome.decision.events)
    };
    assert_eq!(found.len(), limits::ALERT_TEXT_BYTES_MAX);
}

#[test]
fn a_state_check_must_refer_to_an_existing_record() {
    let check = |revision: u64| -> Request {
        let command = RepairSystemCommand::CheckState { revision: Revision(revision), digest: [7; 32] };
        Box::new(move |_| Command::System(Box::new(SystemCommand::Repair(command))))
    };
    let world = given([added("live", 1)]);
    let digest = world.state.digest();
    let now = world.state.revision().0;
    let world = world.when("nobody", check(now)).by("holdfast").then_is_done();
    assert_eq!(world.state.digest(), digest, "a check changes nothing");
    let later = world.state.revision().0 + 1;
    world.when("nobody", check(later)).then_refuses(&format!("record {later} does not exist yet"));
}

/// The match is exhaustive, so a new variant does not compile until it is listed here.
fn name(event: &RepairEvent) -> String {
    match event {
        RepairEvent::Repair { part, step, .. } => {
            let step = match step {
                RepairStep::Began { .. } => "Began",
                RepairStep::Done => "Done",
                RepairStep::Failed { .. } => "Failed",
            };
            format!("Repair/{step}/{}", part.word())
        }
        RepairEvent::StateChecked { .. } => "StateChecked".to_owned(),
    }
}

fn examples() -> Vec<RepairEvent> {
    let repair_event = |part, step| RepairEvent::Repair { node: "node-2".into(), part, step };
    let parts =
        RepairPart::ALL.iter().map(|part| repair_event(*part, RepairStep::Began { found: "a block does not read".into() }));
    parts
        .chain([
            repair_event(RepairPart::Journal, RepairStep::Done),
            repair_event(RepairPart::Journal, RepairStep::Failed { why: "nobody has it".into() }),
            RepairEvent::StateChecked { revision: Revision(70_000), digest: [0xDD; 32] },
        ])
        .collect()
}

#[test]
fn the_bytes_of_every_event_of_repair_never_drift() {
    let line = |event: RepairEvent| {
        let named = name(&event);
        let event = Event::Repair(event);
        let bytes = codec::encode(Kind::Event, &event);
        assert_eq!(codec::decode::<Event>(Kind::Event, &bytes).unwrap(), event, "{named} reads back");
        assert!(bytes.len() <= event.size_hint(), "{named}");
        (named, crate::golden::hex(&bytes))
    };
    assert_golden("repair_events", &examples().into_iter().map(line).collect::<Vec<_>>());
}
