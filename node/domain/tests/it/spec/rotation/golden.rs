//! The stored encoding of every rotation event and state row.

use super::*;
use crate::golden::assert_golden;
use crate::golden::hex;
use node_domain::ids::SecretId;
use node_domain::rotation::{Emergency, QueuedRotation, RotationEvent, RotationRow, Window};
use node_domain::sealed::{Payload, Sealed};
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

/// The match is exhaustive, so a new variant does not compile until it is listed here.
fn name(event: &RotationEvent) -> String {
    let name = match event {
        RotationEvent::ConnectionPut { .. } => "ConnectionPut",
        RotationEvent::ConnectionDeleted { .. } => "ConnectionDeleted",
        RotationEvent::ConnectionResumed { .. } => "ConnectionResumed",
        RotationEvent::SchedulePut { .. } => "SchedulePut",
        RotationEvent::ScheduleDeleted { .. } => "ScheduleDeleted",
        RotationEvent::FirstRead { .. } => "FirstRead",
        RotationEvent::Wanted { .. } => "Wanted",
        RotationEvent::Unwanted { .. } => "Unwanted",
        RotationEvent::RunBegun { .. } => "RunBegun",
        RotationEvent::ApprovalsSet { .. } => "ApprovalsSet",
        RotationEvent::EmergencyAsked { .. } => "EmergencyAsked",
        RotationEvent::EmergencyApproved { .. } => "EmergencyApproved",
        RotationEvent::EmergencyRejected { .. } => "EmergencyRejected",
        RotationEvent::AllApprovalsSet { .. } => "AllApprovalsSet",
        RotationEvent::GeneratorSet { .. } => "GeneratorSet",
        RotationEvent::RunStepped { step, .. } => return format!("RunStepped/{}", name_of_step(step)),
    };
    name.to_owned()
}

fn name_of_step(step: &RunStep) -> &'static str {
    match step {
        RunStep::Drawn { .. } => "Drawn",
        RunStep::Failed { .. } => "Failed",
        RunStep::Refused { .. } => "Refused",
        RunStep::GivenUp { .. } => "GivenUp",
        RunStep::Undone => "Undone",
        RunStep::Ending => "Ending",
        RunStep::Ended => "Ended",
        RunStep::Resumed => "Resumed",
        RunStep::Cancelled { .. } => "Cancelled",
        RunStep::KeyRequested { .. } => "KeyRequested",
        RunStep::KeyIssued { .. } => "KeyIssued",
        RunStep::KeyRevoked { .. } => "KeyRevoked",
        RunStep::KeysLeft { .. } => "KeysLeft",
    }
}

fn sealed() -> Box<Sealed> {
    let payload = Payload { wrapped_key: vec![0xAA; 4].into(), ciphertext: vec![0xBB; 8].into() };
    Box::new(Sealed::new(3, [0xCC; 16], 300, true, payload))
}

fn beginning() -> RunStart {
    RunStart {
        from: 12,
        due: Stamp(1_790_000_000_000_000),
        asked: Some(example_cause()),
        grace_ms: (60_000, DAY_MS),
        account: Some(Account { other: "app_next".into(), ..account() }),
        candidate: Some(sealed()),
    }
}

fn emergency() -> Emergency {
    Emergency {
        id: 70_002,
        paths: vec![path("db/a")],
        reason: "why".into(),
        asked_by: principal("ana"),
        makers: vec![principal("root")],
        request: [9; 16],
        asked: Stamp(5),
        approved_by: vec![principal("bob")],
    }
}

/// Schedules that together cover every variant.
/// The golden bytes have the default generator.
fn schedule(target: Target, when: When) -> Schedule {
    Schedule { generator: Generator::default(), ..super::schedule(target, when) }
}

fn schedules() -> Vec<(&'static str, Schedule)> {
    let full = Schedule {
        time_zone: "Europe/Berlin".into(),
        window: Some(Window { days: 0x60, from: 1320, to: 240 }),
        strategy: Strategy::TwoUsers,
        outside: Some(TargetBinding { connection: connection_name(), user: "app".into(), second_user: "app_next".into() }),
        generator: Generator {
            length: 40,
            prefix: "sk_".into(),
            valid_days: 90,
            names: vec!["a".into()],
            ..Generator::default()
        },
        ..schedule(of("db/a"), When::Cron("0 3 * * 1".into()))
    };
    let kind = Target::Kind(node_domain::secret::SecretType::Password);
    vec![
        ("full", full),
        ("never", schedule(Target::Folder("db/".into()), When::Never)),
        ("every", schedule(kind, When::Every(DAY_MS))),
        ("monthly", Schedule { strategy: Strategy::Immediate, ..schedule(of("db/a"), When::Monthly) }),
        ("before-expiry", schedule(of("db/a"), When::BeforeExpiry(30))),
        ("after-read", schedule(of("db/a"), When::AfterRead(60_000))),
    ]
}

fn events() -> Vec<(String, RotationEvent)> {
    let place = environment(HOME);
    let at = path("db/a");
    let secret = SecretId(70_000);
    let text = || "why".to_owned();
    let mut events = vec![
        RotationEvent::ConnectionPut { environment: place.clone(), connection: connection(Some("db/admin")) },
        RotationEvent::ConnectionDeleted { environment: place.clone(), name: connection_name() },
        RotationEvent::ConnectionResumed { environment: place.clone(), name: connection_name() },
        RotationEvent::ScheduleDeleted { environment: place.clone(), target: of("db/a") },
        RotationEvent::FirstRead { environment: place.clone(), path: at.clone(), secret, version: 12 },
        RotationEvent::Wanted { environment: place.clone(), path: at.clone(), secret, reason: text(), is_emergency: true },
        RotationEvent::Unwanted { environment: place.clone(), path: at.clone(), secret, why: text() },
        RotationEvent::RunBegun { environment: place.clone(), path: at.clone(), secret, beginning: Box::new(beginning()) },
    ];
    let steps = [
        RunStep::Drawn { account: account(), candidate: sealed() },
        RunStep::Failed { why: text() },
        RunStep::Refused { why: text() },
        RunStep::GivenUp { why: text() },
        RunStep::Undone,
        RunStep::Ending,
        RunStep::Ended,
        RunStep::Resumed,
        RunStep::Cancelled { why: text() },
    ];
    let stepped = |step| RotationEvent::RunStepped { environment: place.clone(), path: at.clone(), secret, run: 70_001, step };
    events.extend(steps.map(stepped));
    events.extend([
        RotationEvent::ApprovalsSet { environment: place.clone(), approvals: 2 },
        RotationEvent::EmergencyAsked { environment: place.clone(), emergency: Box::new(emergency()) },
        RotationEvent::EmergencyApproved { environment: place.clone(), emergency: 70_002, is_enough: true },
        RotationEvent::EmergencyRejected { environment: place.clone(), emergency: 70_002, reason: text() },
        RotationEvent::AllApprovalsSet { environment: place.clone(), promotions: 2, emergencies: 1 },
        RotationEvent::GeneratorSet {
            environment: place.clone(),
            path: at.clone(),
            secret,
            version: 12,
            schedule: Box::new(schedule(of("db/a"), When::Never)),
        },
    ]);
    let mut named: Vec<_> = events.into_iter().map(|event| (name(&event), event)).collect();
    named.extend(schedules().into_iter().map(|(detail, schedule)| {
        let event = RotationEvent::SchedulePut { environment: place.clone(), schedule: Box::new(schedule) };
        (format!("{}/{detail}", name(&event)), event)
    }));
    named
}

fn events_of_issuing() -> Vec<(String, RotationEvent)> {
    let steps = [
        RunStep::KeyRequested { ledger: Box::new(issuing::ledger()) },
        RunStep::KeyIssued { label: "tag-1".into(), id: "new".into() },
        RunStep::KeyRevoked { id: "old".into() },
        RunStep::KeysLeft { ids: vec!["unproven".into()] },
    ];
    let secret = SecretId(70_000);
    let run = 70_001;
    let stepped = |step| RotationEvent::RunStepped { environment: environment(HOME), path: path("db/a"), secret, run, step };
    let put = |kind: SystemKind| {
        let connection = Box::new(Connection { kind, ..*connection(None) });
        (format!("ConnectionPut/{}", kind.word()), RotationEvent::ConnectionPut { environment: environment(HOME), connection })
    };
    let named = steps.map(stepped).into_iter().map(|event| (name(&event), event));
    named.chain([SystemKind::KeyWebhook, SystemKind::AwsIam].map(put)).collect()
}

#[test]
fn the_bytes_of_every_event_of_rotation_never_drift() {
    let line = |(name, event): (String, RotationEvent)| {
        let event = Event::Rotation(event);
        let bytes = codec::encode(Kind::Event, &event);
        assert_eq!(codec::decode::<Event>(Kind::Event, &bytes).unwrap(), event, "{name} reads back");
        assert!(bytes.len() <= event.size_hint(), "{name}");
        (name, hex(&bytes))
    };
    assert_golden("rotation_events", &events().into_iter().chain(events_of_issuing()).map(line).collect::<Vec<_>>());
}

#[test]
fn the_encoding_of_rotation_rows_never_changes() {
    let place = || environment(HOME);
    let world = given([]).when("root", with_running_rotation(read("under-way"))).then_is_done();
    let run = self::run(&world, "under-way");
    let at = Stamp(1_790_000_000_008_000);
    let run = Run { id: 11, secret: SecretId(5), beginning: beginning(), begun: at, since: at, failed: at, next_try: at, ..run };
    let spec = QueuedRotation { secret: SecretId(70_000), asked: example_cause(), since: Stamp(5) };
    let rows = [
        ("Connection", RotationRow::Connection(place(), Arc::new(*connection(Some("db/admin"))))),
        ("Schedule", RotationRow::Schedule(place(), Arc::new(schedules().swap_remove(0).1))),
        ("Wish", RotationRow::Wish(place(), Arc::new(spec))),
        ("Run", RotationRow::Run(place(), Arc::new(run))),
        ("Read", RotationRow::Read(place(), SecretId(70_000), 12, Stamp(5))),
        ("Approvals", RotationRow::Approvals(place(), 2)),
        ("Emergency", RotationRow::Emergency(place(), Arc::new(emergency()))),
        ("Kept", RotationRow::Kept(place(), SecretId(70_000), 12, Stamp(5))),
        ("Generated", RotationRow::Generated(place(), SecretId(70_000), 12, Arc::new(schedule(of("db/a"), When::Never)))),
        ("InTarget", RotationRow::InTarget(place(), SecretId(70_000), 3..12)),
        ("Ledger", RotationRow::Ledger(place(), SecretId(70_000), Arc::new(issuing::ledger()))),
    ];
    let line =
        |(name, row): (&str, RotationRow)| (name.to_owned(), hex(&codec::encode(Kind::StateRow, &StateRow::Rotation(row))));
    assert_golden("rotation_pieces", &rows.into_iter().map(line).collect::<Vec<_>>());
}
