//! `holdfast snapshot save`.

use std::{
    fs::File,
    io::{BufWriter, Write},
    path::{Path, PathBuf},
};

use futures::StreamExt;
use proto_client::{Answers, Client, v1, v1::snapshot_part::Part};
use serde_json::json;
use storage_backup::{BackupSet, Entry, RealDisk, RestorePlan, RestoreTarget, Store, check_entry};
use storage_crypto::hex;

use super::{expand_home, list, load_set, names, store_failure};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    settings::Session,
};

/// Has the node save a snapshot to its `backup.to`.
pub(super) async fn on_node(session: &Session, incremental: bool, name: Option<&str>) -> Result<(), Failure> {
    if let Some(name) = name {
        names::check_unused(session, None, name).await?;
    }
    let client = session.client_for_long_calls().await?;
    let response = client.snapshots().save_to_store(v1::SaveToStoreRequest { incremental }).await;
    let response = response.context(|| "save a snapshot".to_owned())?;
    let entry = list::parse_entries(&[response.entry])?.remove(0);
    if let Some(name) = name {
        names::put(session, None, name, &entry.file).await?;
    }
    report_saved(session, &entry, &response.place, &response.note, name)
}

/// Downloads a snapshot from the responding node, verifies it, and stores it in `location`.
pub(super) async fn to_location(session: &Session, location: &str, incremental: bool, name: Option<&str>) -> Result<(), Failure> {
    let store = Store::open(&expand_home(location)).map_err(store_failure)?;
    if let Some(name) = name {
        names::check_unused(session, Some(&store), name).await?;
    }
    let set = load_set(&store).await?;
    let client = session.client().await?;
    let set = if incremental { filter_by_cluster(&client, set).await? } else { BackupSet::default() };
    let newest = set.usable_plan(RestoreTarget::Newest).ok();
    let after = newest.as_ref().map(increment_base).transpose()?;
    let parts = client.snapshots().save(v1::SaveSnapshotRequest { after }).await;
    let mut parts = parts.context(|| "save a snapshot".to_owned())?;
    let partial = PartialFile::new(&store)?;
    let (entry, signed, mut note) = receive(session, &mut parts, &partial.path).await?;
    if incremental && newest.is_none() {
        note = "saving a full snapshot instead of an incremental one: there is no full snapshot to build on".to_owned();
    }
    check_entry(&RealDisk, &partial.path, &entry, None, None, |_| ()).map_err(|error| integrity_failure(&error))?;
    store.move_in(&partial.path, &entry, signed, |_| ()).await.map_err(store_failure)?;
    if let Some(name) = name {
        names::put(session, Some(&store), name, &entry.file).await?;
    }
    report_saved(session, &entry, store.location(), &note, name)
}

/// If the set has snapshots of several clusters, keeps only those of the connected one.
async fn filter_by_cluster(client: &Client, set: BackupSet) -> Result<BackupSet, Failure> {
    if set.entries.iter().all(|entry| entry.cluster == set.entries[0].cluster) {
        return Ok(set);
    }
    let status = client.cluster().status(v1::StatusRequest {}).await;
    let status = status.context(|| "identify the cluster among those that save snapshots there".to_owned())?;
    Ok(set.for_cluster(&hex::encode(&status.cluster_id)))
}

fn increment_base(plan: &RestorePlan) -> Result<v1::SnapshotPoint, Failure> {
    let newest = plan.last();
    let key_version = plan.full.key_version;
    let chain = hex::decode(&newest.chain)
        .map_err(|_| integrity_failure(&"the chain hash in the newest manifest entry cannot be parsed"))?;
    Ok(v1::SnapshotPoint {
        epoch: newest.epoch,
        revision: newest.revision,
        chain: chain.into(),
        log_index: newest.log_index,
        key_version,
    })
}

async fn receive(
    session: &Session,
    parts: &mut Answers<v1::SnapshotPart>,
    path: &Path,
) -> Result<(Entry, Vec<u8>, String), Failure> {
    let failed = |error: std::io::Error| Failure::io(format!("cannot write {}", path.display()), &error);
    let mut file = BufWriter::new(File::create_new(path).map_err(failed)?);
    let mut bar = indicatif::ProgressBar::hidden();
    let mut note = String::new();
    while let Some(part) = parts.next().await {
        match part.context(|| "receive the whole snapshot".to_owned())?.part {
            Some(Part::Start(start)) => {
                bar = session.out.progress(start.bytes, "saving");
                note = start.note;
            }
            Some(Part::Chunk(chunk)) => {
                file.write_all(&chunk).map_err(failed)?;
                bar.inc(chunk.len() as u64);
            }
            Some(Part::Entry(signed)) => {
                bar.finish_and_clear();
                file.flush().and_then(|()| file.get_ref().sync_all()).map_err(failed)?;
                let entry = Entry::parse(&signed).map_err(|error| integrity_failure(&error))?;
                return Ok((entry, signed.to_vec(), note));
            }
            None => {}
        }
    }
    Err(integrity_failure(&"the stream ended before the manifest entry arrived"))
}

fn integrity_failure(why: &dyn std::fmt::Display) -> Failure {
    Failure::new(Exit::Integrity, "cannot use the received snapshot", why.to_string())
        .hint("try again, or ask another node with --addr")
}

fn report_saved(session: &Session, entry: &Entry, location: &str, note: &str, name: Option<&str>) -> Result<(), Failure> {
    if !note.is_empty() {
        session.out.note(note);
    }
    let mut document = json!({ "place": location, "note": note, "snapshot": entry });
    let mut message = format!(
        "{} at record {}, {} secrets, {} bytes: {} in {location}",
        entry.kind.word(),
        entry.revision,
        entry.secrets,
        entry.bytes,
        entry.file
    );
    if let Some(name) = name {
        document["name"] = name.into();
        message.push_str(&format!(", named {name}"));
    }
    session.out.done(&document, &message)
}

/// The temporary file of a download, which is removed on drop.
struct PartialFile {
    path: PathBuf,
    _directory: Option<tempfile::TempDir>,
}

impl PartialFile {
    fn new(store: &Store) -> Result<PartialFile, Failure> {
        let name = format!(".{}.partial", uuid::Uuid::new_v4().simple());
        if let Some(path) = store.local_path(&name) {
            return Ok(PartialFile { path, _directory: None });
        }
        let failed = |error: std::io::Error| Failure::io("cannot create a temporary directory".to_owned(), &error);
        let directory = tempfile::tempdir().map_err(failed)?;
        Ok(PartialFile { path: directory.path().join(name), _directory: Some(directory) })
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        // The file may be gone already, if it was moved into the store.
        let _ = std::fs::remove_file(&self.path);
    }
}
