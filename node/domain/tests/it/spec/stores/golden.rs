//! The stored bytes of stores, routes and copies.

use super::*;
use crate::golden::assert_golden;
use node_domain::Event;
use node_domain::areas::stores::{NativeRotation, Outage, RouteStep, ScanGaps, StoreStep, StoresEvent, StoresRow};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::ids::SecretId;
use node_domain::secret::SecretType;
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

fn full_store(kind: StoreKind) -> Arc<Store> {
    let outage = Some(Outage { since: Stamp(3), error: "e".into() });
    Arc::new(Store { version: 1, updated: Stamp(2), is_paused: true, outage, ..store("s", kind) })
}

fn full_route() -> Arc<Route> {
    let scans = [(name("s"), Scan { index: 4, begins: Stamp(5), ends: Stamp(6), error: "e".into() })].into();
    let status = RouteStatus { is_paused: true, is_removing: false, scan_wanted: 3, scans, confirmed: Stamp(7) };
    let kind = Some(SecretType::Database);
    let tags = vec!["t".into()];
    let field = "f".into();
    let remote_prefix = "r/".into();
    Arc::new(Route {
        kind,
        tags,
        field,
        remote_prefix,
        on_drift: OnDrift::Overwrite,
        version: 1,
        updated: Stamp(2),
        status,
        ..rds_route()
    })
}

fn full_copy(kind: DriftKind, keep: Keep) -> Arc<StoreCopy> {
    Arc::new(StoreCopy {
        field: "f".into(),
        turn: 1,
        secret: SecretId(2),
        version: 3,
        remote: Some("r".into()),
        remote_created_ms: 4,
        other_remote: Some("o".into()),
        digest: 5,
        digests: vec![6],
        intent: 7,
        synced: Stamp(8),
        is_created: true,
        is_from_backup: true,
        writes: (Stamp(9), 10),
        drift: Some(Drift { kind, remote: Some("d".into()), displaced: vec!["x".into()] }),
        resolution: Some(keep),
        error: "e".into(),
        rotation: NativeRotation {
            every_ms: 11,
            is_wanted: true,
            started: Some((12, Stamp(13))),
            failure: Some((Stamp(14), "w".into())),
        },
        ..StoreCopy::new(&apps(), &name("s"), &path("app/p"), "n".into())
    })
}

fn full_gaps() -> Arc<ScanGaps> {
    Arc::new(ScanGaps { skipped_name_count: 1, unlisted_folder_count: 2, unlisted_folders: vec!["f".into()] })
}

fn events() -> Vec<(String, StoresEvent)> {
    use {CopyStep as C, RouteStep as R, StoreStep as S, StoresEvent as E};
    let production = || environment(HOME);
    let subject = || "s".to_owned();
    let mut events = Vec::new();
    for (step, kind) in [S::Put, S::Resumed, S::Deleted, S::Down, S::Up].into_iter().zip(StoreKind::ALL.iter().cycle()) {
        events.push((
            format!("Store/{step:?}"),
            E::Store { environment: production(), subject: subject(), step, store: full_store(*kind) },
        ));
    }
    let of_callers = [R::Put, R::ScanRequested, R::Paused, R::Resumed, R::Deleted, R::Removing];
    for step in of_callers.into_iter().chain([R::Removed, R::Scanned, R::FailedOver, R::Returned]) {
        events.push((
            format!("Route/{step:?}"),
            E::Route { environment: production(), subject: subject(), step, route: full_route() },
        ));
    }
    let of_sync = [C::Sending, C::Confirmed, C::Pulled, C::Drifted, C::Failed, C::ResolutionRequested, C::Resolved];
    let others = [C::DeletionAccepted, C::Removed, C::Released, C::RotationRequested, C::RotationStarted, C::RotationFailed];
    for (step, kind) in of_sync.into_iter().chain(others).zip(DriftKind::ALL[..=DriftKind::Behind as usize].iter().cycle()) {
        events.push((format!("Copy/{step:?}"), E::Copy { environment: production(), step, copy: full_copy(*kind, Keep::Ours) }));
    }
    let copies = vec![full_copy(DriftKind::Edited, Keep::Theirs)];
    events.push(("Sending".to_owned(), E::Sending { environment: production(), subject: subject(), copies }));
    let copy = full_copy(DriftKind::Edited, Keep::Ours);
    events
        .push(("Copy/BackupValueRejected".to_owned(), E::Copy { environment: production(), step: C::BackupValueRejected, copy }));
    events.push((
        "ScannedWithGaps".to_owned(),
        E::ScannedWithGaps {
            environment: production(),
            subject: subject(),
            route: full_route(),
            store: name("s"),
            gaps: full_gaps(),
        },
    ));
    events
}

#[test]
fn the_bytes_of_store_events_and_rows_never_change() {
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let events =
        events().into_iter().map(|(name, event)| (name, hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::Stores(event))))));
    let rows = [
        ("Row/Store", StoresRow::Store(environment(HOME), full_store(StoreKind::Gcp))),
        ("Row/Route", StoresRow::Route(environment(HOME), Arc::new(Route { on_delete: OnDelete::Remove, ..apps() }))),
        ("Row/Copy", StoresRow::Copy(environment(HOME), full_copy(DriftKind::Behind, Keep::Theirs))),
        ("Row/ScanGaps", StoresRow::ScanGaps(environment(HOME), name("r"), name("s"), full_gaps())),
        ("Row/BackupValueRejected", StoresRow::BackupValueRejected(environment(HOME), name("s"), path("p"))),
    ];
    let rows = rows.map(|(name, row)| {
        (name.to_owned(), hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Stores(row))))))
    });
    assert_golden("stores", &events.chain(rows).collect::<Vec<_>>());
}

#[test]
fn no_journal_leaf_contains_a_digest_of_a_value() {
    for (name, event) in events() {
        let leaf = format!("{:?}", Event::Area(AreaEvent::Stores(event)).without_payload());
        assert!(!leaf.contains("digest: 5") && !leaf.contains("digests: [6]"), "{name}");
    }
}
