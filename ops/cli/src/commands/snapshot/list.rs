//! `holdfast snapshot list`, and the table of snapshots that other commands share.

use std::io::{self, Write};

use proto_client::v1;
use serde_json::{Value, json};
use storage_backup::{BackupSet, Entry, EntryKind, Restorable};

use super::{load_set, names, open_for_reading, restorable};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{table, time},
    settings::Session,
};

/// Details of a backup location, shown with its snapshots.
struct LocationStatus {
    location: String,
    signer: String,
    failing: bool,
    restorable: Option<Restorable>,
    last_saved: Option<String>,
    last_drill: Option<String>,
    names: Vec<v1::SnapshotName>,
}

pub(super) async fn list(session: &Session, from: Option<&str>) -> Result<(), Failure> {
    let (set, status) = match from {
        Some(location) => {
            let store = open_for_reading(location)?;
            let location = store.location().to_owned();
            let names = names::list(session, Some(&store)).await?;
            let status = LocationStatus {
                location,
                signer: String::new(),
                failing: false,
                restorable: None,
                last_saved: None,
                last_drill: None,
                names,
            };
            (load_set(&store).await?, status)
        }
        None => fetch_from_node(session).await?,
    };
    session.out.show(&to_json(&set, &status), |out| write_listing(out, &set, &status))
}

async fn fetch_from_node(session: &Session) -> Result<(BackupSet, LocationStatus), Failure> {
    let response = session.client().await?.snapshots().list(v1::ListSnapshotsRequest {}).await;
    let response = response.context(|| "list snapshots".to_owned())?;
    let mut set = BackupSet::new(parse_entries(&response.entries)?);
    set.invalid = response.bad.into_iter().map(|line| (line, String::new())).collect();
    set.strays = response.strays;
    let age = |ms: u64| format!("{} ago", time::span(ms));
    let last_drill =
        response.drill_age_ms.map(|ms| format!("{}, {}", age(ms), if response.drill_passed { "passed" } else { "failed" }));
    let names = if response.has_names { names::list(session, None).await? } else { Vec::new() };
    let restorable = response.restorable.map(restorable::from_proto);
    let last_saved = response.saved_age_ms.map(age);
    let status = LocationStatus {
        location: response.place,
        signer: response.signer,
        failing: response.failing,
        restorable,
        last_saved,
        last_drill,
        names,
    };
    Ok((set, status))
}

/// Parses the JSON manifest entries that a node sends.
pub(super) fn parse_entries(documents: &[impl AsRef<[u8]>]) -> Result<Vec<Entry>, Failure> {
    let parse = |document: &dyn AsRef<[u8]>| serde_json::from_slice(document.as_ref());
    let parsed: Result<Vec<Entry>, _> = documents.iter().map(|document| parse(document)).collect();
    parsed.map_err(|error| Failure::new(Exit::Unexpected, "cannot use the list of snapshots", error.to_string()))
}

fn to_json(set: &BackupSet, status: &LocationStatus) -> Value {
    let orphans: Vec<_> = set.orphans().iter().map(|entry| entry.file.clone()).collect();
    json!({
        "place": status.location,
        "snapshots": set.entries,
        "names": status.names.iter().map(|named| json!({ "name": named.name, "file": named.file })).collect::<Vec<_>>(),
        "orphans": orphans,
        "strays": set.strays,
        "bad": set.invalid.iter().map(|(name, why)| json!({ "entry": name, "why": why })).collect::<Vec<_>>(),
        "signer": status.signer,
        "failing": status.failing,
        "restorable": status.restorable,
        "saved": status.last_saved,
        "drill": status.last_drill,
    })
}

fn write_listing(out: &mut dyn Write, set: &BackupSet, status: &LocationStatus) -> io::Result<()> {
    let failing = if status.failing { "a scheduled snapshot or upload has failed: see holdfast cluster health" } else { "" };
    table::key_values(
        out,
        [
            ("place", status.location.clone()),
            ("signer", status.signer.clone()),
            ("saved", status.last_saved.clone().unwrap_or_default()),
            ("status", status.restorable.as_ref().map(ToString::to_string).unwrap_or_default()),
            ("drill", status.last_drill.clone().unwrap_or_default()),
            ("failing", failing.to_owned()),
        ],
    )?;
    writeln!(out)?;
    write_table(out, &set.entries)?;
    if !status.names.is_empty() {
        writeln!(out)?;
        table::rows(out, &["NAME", "FILE"], status.names.iter().map(|named| [named.name.clone(), named.file.clone()]))?;
    }
    for orphan in set.orphans() {
        writeln!(out, "warning: {} cannot be used: the snapshot that it builds on is missing", orphan.file)?;
    }
    for stray in &set.strays {
        writeln!(out, "note: {stray} has no manifest entry: it is being written, or was interrupted")?;
    }
    set.invalid.iter().try_for_each(|(name, why)| writeln!(out, "warning: {name} failed verification {why}"))
}

/// Writes manifest entries as a table.
pub(super) fn write_table(out: &mut dyn Write, entries: &[Entry]) -> io::Result<()> {
    let row = |entry: &Entry| {
        let records = match entry.kind {
            EntryKind::Full => entry.revision.to_string(),
            EntryKind::Increment => format!("{}..{}", entry.after_revision, entry.revision),
        };
        [
            time::local(entry.created_ms),
            entry.kind.word().to_owned(),
            entry.epoch.to_string(),
            records,
            entry.secrets.to_string(),
            entry.bytes.to_string(),
            entry.file.clone(),
        ]
    };
    table::rows(out, &["CREATED", "KIND", "EPOCH", "RECORDS", "SECRETS", "BYTES", "FILE"], entries.iter().map(row))
}
