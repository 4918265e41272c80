//! The stored bytes of expiry, cycles and maintenance windows.
//!
//! A PDCA (plan, do, check, act) cycle fixes security findings automatically. Its `standing` rules are the actions that stay
//! allowed because they helped, each with the id of the cycle that added it.

use super::*;
use crate::golden::assert_golden;
use node_domain::Event;
use node_domain::areas::posture::{
    ExpirySettings, MaintenanceWindow, PdcaSettings, Phase, PostureEvent, PostureRow, Task, TaskState,
};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::ids::{Accessor, Revision, SecretId, Stamp};
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

fn cycle() -> Arc<Cycle> {
    let targets = [
        Target::Secret { environment: environment(HOME), path: path("db/a"), secret: SecretId(4), version: 2 },
        Target::Token { accessor: Accessor([3; 12]), principal: principal("ci") },
        Target::Cluster,
    ];
    let task = |(at, state): (usize, &TaskState)| Task {
        action: Action::ALL[at % 5],
        target: targets[at % 3].clone(),
        state: *state,
        note: "n".into(),
    };
    let findings = [("unused".into(), 3)].into();
    let health = [("disk".into(), true)].into();
    let metrics = [("tokens".into(), 9)].into();
    Arc::new(Cycle {
        id: 57,
        started_by: Some(principal("ana")),
        is_dry_run: false,
        granted: [Action::SaveSnapshot].into(),
        phases: Phase::ALL.iter().map(|phase| (*phase, (Revision(57), Stamp(8)))).collect(),
        before: Measurement { critical: 1, warning: 2, note: 3, findings, health, metrics },
        after: Some(Measurement::default()),
        tasks: TaskState::ALL.iter().enumerate().take(8).map(task).collect(),
        omitted_tasks: 6,
        kept: [Action::RotateExposed].into(),
        dropped: [Action::RetryRotation].into(),
        escalation: "e".into(),
    })
}

#[test]
fn the_bytes_of_posture_events_and_rows_never_change() {
    let periods = TypePeriods { period_ms: Some(9), lead_ms: Some(2) };
    let expiry = Arc::new(ExpirySettings { automatic: Some(false), types: [(SecretType::Tls, periods)].into() });
    let allowed = [Action::RetryRotation].into();
    let standing = [(Action::SaveSnapshot, 57)].into();
    let pdca = Arc::new(PdcaSettings { every_ms: 7, apply: true, allowed, standing, unused_after_ms: Some(5) });
    let window = MaintenanceWindow { id: 58, text: "t".into(), starts: Stamp(1), ends: Stamp(2), is_cancelled: true };
    let events = [
        ("ExpirySet", PostureEvent::ExpirySet(expiry.clone())),
        (
            "Notified",
            PostureEvent::Notified { environment: environment(HOME), stage: Stage::Expiring, versions: vec![(SecretId(4), 2)] },
        ),
        ("PdcaSet", PostureEvent::PdcaSet(pdca.clone())),
        ("PhaseRecorded", PostureEvent::PhaseRecorded { subject: "s".into(), cycle: cycle(), replaces: Some(3) }),
        ("MaintenanceSet", PostureEvent::MaintenanceSet { subject: "s".into(), window: window.clone(), replaces: vec![3] }),
    ];
    let rows = [
        ("Row/Expiry", PostureRow::Expiry(expiry)),
        ("Row/Notice", PostureRow::Notice(SecretId(4), 2, Stage::Overdue)),
        ("Row/Pdca", PostureRow::Pdca(pdca)),
        ("Row/Cycle", PostureRow::Cycle(cycle())),
        ("Row/Window", PostureRow::Window(window)),
    ];
    let line = |name: &str, bytes: Vec<u8>| (name.to_owned(), crate::golden::hex(&bytes));
    let events = events.map(|(name, event)| line(name, codec::encode(Kind::Event, &Event::Area(AreaEvent::Posture(event)))));
    let rows =
        rows.map(|(name, row)| line(name, codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Posture(row))))));
    assert_golden("posture", &[events, rows].concat());
}
