//! `holdfast snapshot get` and `verify`.

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use storage_backup::audit::AuditVerdict;
use storage_backup::{BackupSet, Contents, Entry, Restorable, SnapshotHeader, Store, check_entry, check_file};
use storage_crypto::{PublicKey, hex};

use super::keys::{self, SavedSeals, SnapshotKeys};
use super::{open_for_reading, restorable, store_failure};
use crate::{
    commands::drill::dry_run::DryRun,
    exit::{Exit, Failure},
    output::{coverage, table, time},
    settings::Session,
};

const REPAIR_AUDIT: &str = "copy the folder audit/ again; in backup.to itself, a running cluster replaces lost audit files";
const USE_CURRENT_SEAL: &str = "give the cluster's current seal.json and its key, and keep a copy of both";

pub(super) fn inspect(session: &Session, file: &Path) -> Result<(), Failure> {
    let bar = session.out.progress(std::fs::metadata(file).map_or(0, |metadata| metadata.len()), "checking");
    let checked = check_file(file, |read| bar.set_position(read));
    bar.finish_and_clear();
    let checked = checked.map_err(|error| {
        Failure::new(Exit::Integrity, format!("cannot use {}", file.display()), error.to_string())
            .hint("holdfast snapshot list shows others")
    })?;
    let header = &checked.header;
    let (kind, after) = kind(header);
    let document = json!({
        "file": file,
        "kind": kind,
        "cluster": hex::encode(&header.cluster),
        "epoch": header.epoch,
        "after_revision": after,
        "revision": header.at.revision,
        "stamp_us": header.at.stamp_us,
        "chain": hex::encode(&header.at.chain),
        "state_digest": hex::encode(&header.at.digest),
        "secrets": header.secrets,
        "created_ms": header.created_ms,
        "key_version": header.key_version,
        "bytes": checked.bytes,
        "chunks": checked.chunks,
        "digest": hex::encode(&checked.digest),
        "signer": checked.signer.to_string(),
    });
    session.out.show(&document, |out| {
        let mut facts = vec![
            ("kind", kind.to_owned()),
            ("cluster", hex::encode(&header.cluster)),
            ("epoch", header.epoch.to_string()),
            ("made", time::local(header.created_ms)),
            ("record", header.at.revision.to_string()),
            ("time", time::local(header.at.stamp_us / 1000)),
            ("secrets", header.secrets.to_string()),
            ("bytes", format!("{} in {} chunks", checked.bytes, checked.chunks)),
            ("chain", hex::encode(&header.at.chain)),
            ("state", hex::encode(&header.at.digest)),
            ("key", format!("version {} of the root key", header.key_version)),
            ("digest", hex::encode(&checked.digest)),
            ("signer", checked.signer.to_string()),
        ];
        if let Some(after) = after {
            facts.insert(4, ("after record", after.to_string()));
        }
        table::key_values(out, facts)
    })
}

fn kind(header: &SnapshotHeader) -> (&'static str, Option<u64>) {
    match header.contents {
        Contents::Full => ("full", None),
        Contents::Increment { revision, .. } => ("increment", Some(revision)),
    }
}

/// The verification result of one file.
struct FileResult {
    path: String,
    error: Option<String>,
}

pub(super) async fn verify(
    session: &Session,
    location: &str,
    epoch: Option<u32>,
    signer: Option<&str>,
    mut keys: Option<SnapshotKeys>,
) -> Result<(), Failure> {
    let invalid =
        || Failure::usage("cannot use the signer", "it is not 64 hexadecimal digits", "holdfast snapshot list prints it");
    let signer = signer.map(|text| PublicKey::parse(text).ok_or_else(invalid)).transpose()?;
    let store = open_for_reading(location)?;
    let mut set = store.whole_set().await.map_err(store_failure)?;
    let has_only_files_of = |keys: &SnapshotKeys| set.entries.iter().all(|entry| entry.cluster == keys.cluster());
    keys = keys.or_else(|| keys::open_kit(session).filter(has_only_files_of));
    let seals = match &mut keys {
        Some(keys) => keys.add_saved_seals(&store).await?,
        None => SavedSeals::default(),
    };
    let keys = keys.as_ref();
    let signer = signer.or_else(|| keys.map(SnapshotKeys::signer));
    let others = keys.map_or(0, |keys| retain_cluster(&mut set, &keys.cluster()));
    let bar = session.out.progress(set.entries.iter().map(|entry| entry.bytes).sum(), "checking");
    let found = verify_files(&store, &mut set, signer, keys, &|done| bar.set_position(done)).await?;
    let mut restorable = restorable::evaluate(&store, &set, epoch).await?;
    let audit = restorable::verify_audit_log(&store, &set, epoch, keys.map(SnapshotKeys::identity)).await?;
    let error_count = found.iter().filter(|found| found.error.is_some()).count() + set.invalid.len() + set.orphans().len();
    let is_retired = seals.problem.is_some();
    restorable.problem = seals.problem.or(restorable.problem);
    let mut gaps = unchecked(session, &set, audit.as_ref(), keys);
    if let Some(keys) = keys.filter(|_| restorable.problem.is_none()) {
        restorable.problem = load_state(session, keys, location, epoch, &mut gaps).await;
    }
    let advice = match &restorable.problem {
        _ if is_retired => USE_CURRENT_SEAL,
        None if error_count == 0 => REPAIR_AUDIT,
        _ => "create a new full snapshot with holdfast snapshot save",
    };
    restorable.problem = restorable.problem.or(audit.as_ref().and_then(|audit| audit.problem.clone()));
    bar.finish_and_clear();
    let mut document = to_json(&set, &found, signer.is_some(), keys.is_some());
    document["restorable"] = json!(restorable);
    document["audit"] = json!(audit);
    document["not_checked"] = json!(gaps);
    session
        .out
        .show(&document, |out| write_results(out, &set, &found, audit.as_ref()).and_then(|()| writeln!(out, "{restorable}")))?;
    seals.warning.iter().for_each(|warning| session.out.warn(warning));
    if others > 0 {
        session.out.note(&format!("{others} files of other clusters were left out"));
    }
    note_signers(session, &set, signer);
    if error_count == 0 && restorable.problem.is_none() {
        return coverage::require_complete(gaps);
    }
    let why = failure_reason(if is_retired { 0 } else { error_count }, &set, &restorable);
    let what = if is_retired {
        format!("the given key does not restore {location}")
    } else {
        format!("{location} is incomplete or damaged")
    };
    Err(Failure::new(Exit::Integrity, what, why).hint(advice))
}

/// Lists what a verification that finds no damage still does not show.
fn unchecked(session: &Session, set: &BackupSet, audit: Option<&AuditVerdict>, keys: Option<&SnapshotKeys>) -> Vec<String> {
    let mut gaps = Vec::new();
    if keys.is_none() {
        gaps.push(
            "whether your seal decrypts these files, and whether their state loads, was not checked: add --seal-file".into(),
        );
    }
    let no_audit = "this location has no audit backup, so a cluster restored from it has no earlier audit records";
    match audit {
        Some(AuditVerdict { first, needs_key: true, .. }) => {
            gaps.push(format!("audit records before {first} were not checked: add --seal-file to look in the archive"));
        }
        Some(_) => {}
        // A continuous backup always includes the audit log, so it has been lost.
        None if set.entries.iter().any(|entry| entry.is_continuous) => gaps.push(format!("{no_audit}: {REPAIR_AUDIT}")),
        None if session.yes => session.out.note(no_audit),
        None => gaps.push(format!("{no_audit}: verify the cluster's backup.to, or pass --yes if you only need the secrets")),
    }
    gaps
}

fn note_signers(session: &Session, set: &BackupSet, signer: Option<PublicKey>) {
    if signer.is_none() && !set.entries.is_empty() {
        let signers: std::collections::BTreeSet<&str> = set.entries.iter().map(|entry| entry.signer.as_str()).collect();
        let signers = Vec::from_iter(signers).join(", ");
        session.out.note(&format!("signed by {signers}: compare it with what your cluster prints (holdfast snapshot list)"));
    }
}

/// Returns why a restore would fail although its files are intact. Adds to `gaps` if that cannot be tried.
async fn load_state(
    session: &Session,
    keys: &SnapshotKeys,
    location: &str,
    epoch: Option<u32>,
    gaps: &mut Vec<String>,
) -> Option<String> {
    match keys.dry_run(location, epoch).await {
        DryRun::Passed(warnings) => warnings.iter().for_each(|warning| session.out.warn(warning)),
        DryRun::Failed(why) => return Some(format!("a restore fails: {why}")),
        DryRun::NotRun(why) => gaps.push(format!("whether the state loads was not checked, which needs holdfastd: {why}")),
    }
    None
}

/// Verifies every file, and notes the faults in the set. `progress` receives the number of bytes read so far.
async fn verify_files(
    store: &Store,
    set: &mut BackupSet,
    signer: Option<PublicKey>,
    keys: Option<&SnapshotKeys>,
    progress: &(dyn Fn(u64) + Sync),
) -> Result<Vec<FileResult>, Failure> {
    let mut found = Vec::new();
    let mut done = 0;
    // Verify the newest files first, because a running cluster soon merges its recent increments and deletes the originals.
    for entry in set.entries.iter().rev() {
        let outcome = verify_entry(store, entry, signer, keys, &|read| progress(done + read)).await;
        done += entry.bytes;
        let was_merged = outcome.is_err() && entry.is_continuous && !store.contains(entry).await.map_err(store_failure)?;
        if let Err(why) = &outcome {
            set.faults.insert(entry.file.clone(), why.clone());
        }
        if !was_merged {
            found.push(FileResult { path: entry.path(), error: outcome.err() });
        }
    }
    found.reverse();
    Ok(found)
}

fn failure_reason(error_count: usize, set: &BackupSet, restorable: &Restorable) -> String {
    if error_count > 0 {
        format!("{error_count} of its files cannot be used")
    } else if set.fulls().next().is_none() {
        "it holds no full snapshot".to_owned()
    } else {
        restorable.to_string()
    }
}

/// Removes the entries of other clusters, which may share the location, and returns their number.
fn retain_cluster(set: &mut BackupSet, cluster: &str) -> usize {
    let total = set.entries.len();
    *set = set.for_cluster(cluster);
    total - set.entries.len()
}

async fn verify_entry(
    store: &Store,
    entry: &Entry,
    signer: Option<PublicKey>,
    keys: Option<&SnapshotKeys>,
    progress: &(dyn Fn(u64) + Sync),
) -> Result<(), String> {
    let directory;
    let path: PathBuf = match store.local_path(&entry.path()) {
        Some(path) => path,
        None => {
            directory = tempfile::tempdir().map_err(|error| error.to_string())?;
            let path = directory.path().join(&entry.file);
            store.fetch(entry, &path, progress).await.map_err(|error| store_failure(error).to_string())?;
            path
        }
    };
    let key_for = |version: u32| keys.and_then(|keys| keys.key(version));
    let keys = keys.map(|_| &key_for as storage_backup::KeyLookup<'_>);
    check_entry(&storage_backup::RealDisk, &path, entry, signer, keys, progress).map(drop).map_err(|cause| cause.to_string())
}

fn to_json(set: &BackupSet, found: &[FileResult], signer_compared: bool, decrypted: bool) -> Value {
    let file = |found: &FileResult| json!({ "file": found.path, "fault": found.error });
    json!({
        "files": found.iter().map(file).collect::<Vec<_>>(),
        "bad": set.invalid.iter().map(|(name, why)| json!({ "entry": name, "why": why })).collect::<Vec<_>>(),
        "orphans": set.orphans().iter().map(|entry| entry.file.clone()).collect::<Vec<_>>(),
        "strays": set.strays,
        "signer_compared": signer_compared,
        "opened": decrypted,
    })
}

fn write_results(out: &mut dyn Write, set: &BackupSet, found: &[FileResult], audit: Option<&AuditVerdict>) -> io::Result<()> {
    for found in found {
        match &found.error {
            None => writeln!(out, "ok     {}", found.path)?,
            Some(error) => writeln!(out, "wrong  {}: {error}", found.path)?,
        }
    }
    for (name, why) in &set.invalid {
        writeln!(out, "wrong  {name}: {why}")?;
    }
    for orphan in set.orphans() {
        writeln!(out, "wrong  {}: the snapshot that it builds on is missing", orphan.file)?;
    }
    if let Some(audit) = audit {
        writeln!(out, "{}  {audit}", if audit.problem.is_some() { "wrong" } else { "ok   " })?;
    }
    set.strays.iter().try_for_each(|stray| writeln!(out, "stray  {stray}: it has no manifest entry"))
}
