//! Snapshots, and the timelines that start from them.
//!
//! A *timeline* is the history of a cluster since its bootstrap or its latest restore or recovery.

pub(crate) mod failback;
mod golden;

use super::*;
use node_domain::command::SystemCommand;
use node_domain::event::Event;
use node_domain::guard::{AlertKind, Severity};
use node_domain::identity::{IdentityCommand, WrapSpec};
use node_domain::ids::{Revision, Stamp};
use node_domain::operation::Operation;
use node_domain::recovery::{Drill, Recovered, RecoveryCommand, RecoveryEvent, RecoverySystemCommand, Restored, SavedSnapshot};
use node_domain::{Command, Decision, State};
use words::Request;

pub(crate) fn ask(command: RecoveryCommand) -> Request {
    Box::new(move |_| Command::Recovery(Box::new(command)))
}

pub(crate) fn system_command(command: RecoverySystemCommand) -> Request {
    Box::new(move |_| Command::System(Box::new(SystemCommand::Recovery(command))))
}

pub(crate) fn saved(after: Option<u64>, revision: u64) -> SavedSnapshot {
    SavedSnapshot {
        file: format!("{revision:020}.full"),
        to: "s3://backups/holdfast".into(),
        after: after.map(Revision),
        revision: Revision(revision),
        log_index: revision + 3,
        digest: [0xD1; 32],
        bytes: 4096,
        secrets: 2,
        note: String::new(),
    }
}

pub(crate) fn drill(passed: bool) -> Drill {
    Drill { passed, from: "s3://backups/holdfast".into(), revision: Revision(7), secrets: 2, took_ms: 1200, report: [0xD2; 32] }
}

fn restored(state: &State) -> Restored {
    Restored {
        epoch: state.epoch() + 1,
        from_epoch: state.epoch(),
        revision: state.revision(),
        stamp: state.stamp(),
        files: vec!["one.full".into(), "two.increment".into()],
        from: "s3://backups/holdfast".into(),
        digest: [0xD3; 32],
        by: "root on host".into(),
    }
}

fn recovered(state: &State) -> Recovered {
    Recovered {
        epoch: state.epoch() + 1,
        node: 3,
        revision: state.revision(),
        stamp: state.stamp(),
        unsure: 2,
        lost: vec![1, 2],
        by: "root on host".into(),
    }
}

fn timeline_decision(state: &State, event: RecoveryEvent) -> Decision {
    Decision {
        stamp: Stamp(state.stamp().0 + 1),
        actor: Some(words::principal("holdfast")),
        accessor: None,
        policies: state.policies_changed(),
        request: [9; 16],
        fingerprint: 0,
        source: "3/restore".into(),
        events: vec![Event::Recovery(event)],
    }
}

/// The first record of a timeline that starts from this state.
pub(crate) fn new_timeline_decision(state: &State) -> Decision {
    timeline_decision(state, RecoveryEvent::Restored(Box::new(restored(state))))
}

/// A world with outstanding tokens and a wrapped response.
fn with_outstanding_credentials() -> World {
    let mut world = given([added("db/password", 1), granted("ana", "read", "*")]);
    let hash = world.next_token_hash();
    let payload = world::wrapped_key("wrapped");
    let spec = WrapSpec { hash, payload, about: "token of ana".into(), ttl_ms: 60_000, of: None };
    world.establish(Command::Identity(Box::new(IdentityCommand::Wrap(spec))));
    world
}

#[test]
fn a_restore_starts_an_epoch_and_revokes_earlier_tokens_and_wrapped_responses() {
    let world = with_outstanding_credentials();
    let mut state = world.state.clone();
    let wrappings = |state: &State| state.identity().counts()[3];
    assert_eq!((wrappings(&state), state.token(&world.credential("ana")).is_some()), (1, true));
    state.apply(&timeline_decision(&state, RecoveryEvent::Restored(Box::new(restored(&state))))).unwrap();
    assert_eq!(state.epoch(), 2);
    assert_eq!(wrappings(&state), 0);
    for who in ["root", "ana"] {
        assert!(state.token(&world.credential(who)).is_none(), "{who} still holds a token");
    }
    assert_eq!(state.secret_count(), 1, "secrets survive the restore");
    assert_eq!(state.recovery().timelines().len(), 1);
    assert_eq!(state.check_digest(), Ok(()));
    crate::invariants::rows_round_trip(&state);
}

#[test]
fn a_restore_record_applies_to_a_snapshot_already_in_the_new_epoch() {
    let old = with_outstanding_credentials().state;
    let mut state = old.in_epoch(old.epoch() + 1);
    state.apply(&timeline_decision(&state, RecoveryEvent::Restored(Box::new(restored(&old))))).unwrap();
    assert_eq!(state.epoch(), old.epoch() + 1);
}

#[test]
fn recovery_after_a_loss_keeps_issued_tokens_valid() {
    let world = with_outstanding_credentials();
    let mut state = world.state.clone();
    state.apply(&timeline_decision(&state, RecoveryEvent::Recovered(Box::new(recovered(&state))))).unwrap();
    assert_eq!(state.epoch(), 2);
    assert!(state.token(&world.credential("ana")).is_some());
}

#[test]
fn a_timeline_must_start_at_the_current_revision_and_a_later_epoch() {
    let state = with_outstanding_credentials().state.in_epoch(3);
    // The skipped epochs belong to abandoned timelines.
    let mut later = state.clone();
    later
        .apply(&timeline_decision(&state, RecoveryEvent::Restored(Box::new(Restored { epoch: 6, ..restored(&state) }))))
        .unwrap();
    assert_eq!(later.epoch(), 6);
    let wrong =
        [Restored { epoch: 2, ..restored(&state) }, Restored { revision: Revision(state.revision().0 - 1), ..restored(&state) }];
    for wrong in wrong {
        let decision = timeline_decision(&state, RecoveryEvent::Restored(Box::new(wrong)));
        assert!(state.clone().apply(&decision).is_err());
    }
}

#[test]
fn the_latest_snapshot_and_latest_full_snapshot_are_tracked_until_a_new_timeline() {
    let world = given([]);
    let world = world.when("root", system_command(RecoverySystemCommand::Saved(saved(None, 4)))).by("holdfast").then_is_done();
    let world = world.when("root", system_command(RecoverySystemCommand::Saved(saved(Some(4), 6)))).then_is_done();
    let known = world.state.recovery();
    assert_eq!(known.last_snapshot().map(|saved| saved.snapshot.revision), Some(Revision(6)));
    assert_eq!(known.last_full_snapshot().map(|saved| saved.snapshot.revision), Some(Revision(4)));
    let mut state = world.state.clone();
    state.apply(&timeline_decision(&state, RecoveryEvent::Restored(Box::new(restored(&state))))).unwrap();
    assert_eq!((state.recovery().last_snapshot(), state.recovery().last_full_snapshot()), (None, None));
}

#[test]
fn a_failed_scheduled_snapshot_raises_an_alert_and_is_tracked_until_one_succeeds() {
    let failed = RecoverySystemCommand::Failed { to: "s3://backups".into(), why: "no such bucket".into() };
    let world = given([]).when("root", system_command(failed)).then_is_done();
    let alert = world.state.guard().outbox.alerts().next_back().unwrap().clone();
    assert_eq!((alert.kind, alert.severity), (AlertKind::Snapshot, Severity::Critical));
    assert!(alert.text.contains("no such bucket"), "{}", alert.text);
    assert!(world.state.recovery().failed_at().is_some());
    let world = world.when("root", system_command(RecoverySystemCommand::Saved(saved(None, 4)))).then_is_done();
    assert!(world.state.recovery().failed_at().is_none());
}

#[test]
fn a_drill_is_recorded_and_a_failed_drill_raises_an_alert() {
    let world = given([]).when("root", ask(RecoveryCommand::ReportDrill(drill(true)))).then_is_done();
    assert_eq!(world.state.guard().outbox.alerts().count(), 0);
    assert!(world.state.recovery().drill().unwrap().drill.passed);
    let world = world.when("root", ask(RecoveryCommand::ReportDrill(drill(false)))).then_is_done();
    assert_eq!(world.state.guard().outbox.alerts().count(), 1);
}

#[test]
fn a_recovery_query_accepts_only_snapshot_operations() {
    let wrong = RecoveryCommand::Ask { operation: Operation::SecretRead, subject: String::new() };
    given([]).when("root", ask(wrong)).then_refuses("secret.read is not a snapshot operation");
}
