//! An alert stores the facts that code reads beside its text.

use super::*;
use node_domain::guard::{AlertFacts, AlertMessage, GuardRow, with_manual};
use node_domain::limits;
use node_domain::state::StateRow;

fn raise(subject: &str, message: AlertMessage) -> Request {
    let subject = subject.to_owned();
    system_command(GuardSystemCommand::RaiseWithFacts { kind: AlertKind::Node, severity: Severity::Warning, subject, message })
}

fn newest_facts(world: &World) -> Option<AlertFacts> {
    let outbox = &world.state.guard().outbox;
    outbox.facts(outbox.alerts().next_back().unwrap()).cloned()
}

fn fact_rows(world: &World) -> usize {
    world.state.rows().filter(|row| matches!(row, StateRow::Guard(GuardRow::AlertFacts(..)))).count()
}

#[test]
fn the_facts_of_the_first_occurrence_are_kept_although_its_text_is_truncated() {
    let first = with_manual(&"x".repeat(limits::ALERT_TEXT_BYTES_MAX), "operate/first.md");
    let world = given([]).when("nobody", raise("disk", first.clone())).then_is_done();
    let world = world.when("nobody", raise("disk", with_manual("again", "operate/second.md"))).then_is_done();
    assert_eq!((newest_facts(&world), fact_rows(&world)), (Some(first.facts), 1));
}

#[test]
fn the_facts_are_evicted_with_their_alert() {
    let mut world = given([]).without_invariant_checks();
    for number in 0..=limits::ALERTS_MAX {
        world = world.when_unchecked("nobody", raise(&format!("disk {number}"), with_manual("full", "operate/a.md")));
    }
    assert_eq!(fact_rows(&world), limits::ALERTS_MAX);
}
