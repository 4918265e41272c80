//! The encoding of recovery events must stay the same across releases.

use super::*;
use crate::golden::assert_golden;
use node_domain::ids::{EnvironmentName, SecretId, SecretPath};
use node_domain::recovery::{Fork, ReservedVersions};
use proto_record::codec::{self, Kind};

/// The match is exhaustive, so a new variant does not compile until it is listed here.
fn name(event: &RecoveryEvent) -> &'static str {
    match event {
        RecoveryEvent::SnapshotSaved(_) => "SnapshotSaved",
        RecoveryEvent::SnapshotFailed { .. } => "SnapshotFailed",
        RecoveryEvent::Restored(_) => "Restored",
        RecoveryEvent::Recovered(_) => "Recovered",
        RecoveryEvent::DrillReported(_) => "DrillReported",
        RecoveryEvent::SnapshotsPruned { .. } => "SnapshotsPruned",
        RecoveryEvent::Forked(_) => "Forked",
        RecoveryEvent::VersionsReserved(_) => "VersionsReserved",
        RecoveryEvent::StandbyPromoted(_) => "StandbyPromoted",
        RecoveryEvent::BranchKept(_) => "BranchKept",
        RecoveryEvent::BranchClosed { .. } => "BranchClosed",
    }
}

fn events() -> Vec<RecoveryEvent> {
    let state = State::empty([7; 16]);
    let from = || "s3://backups/holdfast".to_owned();
    vec![
        RecoveryEvent::SnapshotSaved(Box::new(saved(Some(4), 6))),
        RecoveryEvent::SnapshotFailed { to: from(), why: "no such bucket".into() },
        RecoveryEvent::Restored(Box::new(restored(&state))),
        RecoveryEvent::Recovered(Box::new(recovered(&state))),
        RecoveryEvent::DrillReported(Box::new(drill(true))),
        RecoveryEvent::SnapshotsPruned { from: from(), count: 3, bytes: 12_288 },
        RecoveryEvent::Forked(Box::new(Fork {
            revision: state.revision(),
            chain: [5; 32],
            is_test_copy: false,
            supersedes: vec![1, 900],
        })),
        RecoveryEvent::VersionsReserved(Box::new(ReservedVersions {
            environment: EnvironmentName::parse("production").unwrap(),
            secrets: vec![(SecretPath::parse("app/key").unwrap(), SecretId(70_000), 300)],
            transit_keys: vec![(SecretPath::parse("cards").unwrap(), 4)],
        })),
        failback::promotion(),
        RecoveryEvent::BranchKept(Box::new(failback::branch(2, 3, 40))),
        RecoveryEvent::BranchClosed { epoch: 1 },
    ]
}

#[test]
fn the_bytes_of_every_event_of_recovery_never_drift() {
    let line = |event: RecoveryEvent| {
        let named = name(&event).to_owned();
        let event = Event::Recovery(event);
        let bytes = codec::encode(Kind::Event, &event);
        assert_eq!(codec::decode::<Event>(Kind::Event, &bytes).unwrap(), event, "{named} reads back");
        (named, crate::golden::hex(&bytes))
    };
    assert_golden("recovery_events", &events().into_iter().map(line).collect::<Vec<_>>());
}

#[test]
fn an_event_of_recovery_is_never_much_larger_than_its_hint() {
    for event in events().into_iter().map(Event::Recovery) {
        assert!(codec::encode(Kind::Event, &event).len() <= event.size_hint(), "{event:?}");
    }
}
