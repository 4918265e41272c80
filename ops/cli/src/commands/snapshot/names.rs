//! Named (pinned) snapshots, which are never pruned: adds, removes and looks up their names.

use proto_client::v1;
use serde_json::json;
use storage_backup::{Entry, SnapshotName, Store};

use super::{list, load_set, open_existing, store_failure};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    settings::Session,
};

/// The server's limit. It is checked here too, because the CLI writes to some backup locations directly.
const NAME_BYTES_MAX: usize = 64;

/// Validates a snapshot name from the command line.
pub(super) fn parse(name: &str) -> Result<String, String> {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.chars().all(is_allowed) {
        return Err(format!("a snapshot's name has 1 to {NAME_BYTES_MAX} letters, digits, dots, dashes or underscores"));
    }
    Ok(name.to_owned())
}

/// The names in a store, or in the responding node's backup.to.
pub(super) async fn list(session: &Session, store: Option<&Store>) -> Result<Vec<v1::SnapshotName>, Failure> {
    let Some(store) = store else {
        let response = session.client().await?.snapshot_names().list(v1::ListSnapshotNamesRequest {}).await;
        return Ok(response.context(|| "list the names of snapshots".to_owned())?.names);
    };
    let names = store.names().await.map_err(store_failure)?;
    Ok(names.into_iter().map(|SnapshotName { name, file, .. }| v1::SnapshotName { name, file }).collect())
}

/// Fails if the name is taken. Called before saving, so that no snapshot is saved that cannot be named.
pub(super) async fn check_unused(session: &Session, store: Option<&Store>, name: &str) -> Result<(), Failure> {
    let Some(old) = list(session, store).await?.into_iter().find(|old| old.name == name) else { return Ok(()) };
    let next = format!("choose another name, or run `holdfast snapshot unpin {name}`");
    Err(Failure::new(Exit::Conflict, format!("cannot use the name {name}"), format!("it is the name of {}", old.file)).hint(next))
}

/// Names a full snapshot.
pub(super) async fn put(session: &Session, store: Option<&Store>, name: &str, file: &str) -> Result<(), Failure> {
    let Some(store) = store else {
        let request = v1::PutSnapshotNameRequest { name: name.to_owned(), file: file.to_owned() };
        return session
            .client()
            .await?
            .snapshot_names()
            .put(request)
            .await
            .context(|| format!("name the snapshot {file}"))
            .map(drop);
    };
    check_unused(session, Some(store), name).await?;
    let set = load_set(store).await?;
    let Some(entry) = set.fulls().find(|entry| entry.file == file) else {
        let why = format!("{} has no full snapshot in that file; only full snapshots can be named", store.location());
        return Err(Failure::new(Exit::NotFound, format!("cannot name the snapshot {file}"), why));
    };
    let named = SnapshotName { name: name.to_owned(), cluster: entry.cluster.clone(), file: file.to_owned() };
    store.put_name(&named).await.map_err(store_failure)
}

pub(super) async fn name(session: &Session, from: Option<&str>, name: &str, file: &str) -> Result<(), Failure> {
    put(session, from.map(open_existing).transpose()?.as_ref(), name, file).await?;
    session.out.done(&json!({ "name": name, "file": file }), &format!("{file} is named {name}, and will not be pruned"))
}

pub(super) async fn unname(session: &Session, from: Option<&str>, name: &str) -> Result<(), Failure> {
    if let Some(store) = from.map(open_existing).transpose()? {
        let names = store.names().await.map_err(store_failure)?;
        store
            .delete_name(names.iter().find(|entry| entry.name == name).ok_or_else(|| unknown_name(name))?)
            .await
            .map_err(store_failure)?;
    } else {
        let request = v1::DeleteSnapshotNameRequest { name: name.to_owned() };
        session.client().await?.snapshot_names().delete(request).await.context(|| format!("remove the name {name}"))?;
    }
    session.out.done(&json!({ "name": name }), &format!("removed the name {name}; its snapshot can be pruned"))
}

/// The snapshot with this name in the responding node's backup.to.
pub(super) async fn find(session: &Session, name: &str) -> Result<Entry, Failure> {
    let named = list(session, None).await?.into_iter().find(|entry| entry.name == name).ok_or_else(|| unknown_name(name))?;
    let response = session.client().await?.snapshots().list(v1::ListSnapshotsRequest {}).await;
    let entries = list::parse_entries(&response.context(|| "list snapshots".to_owned())?.entries)?;
    let missing =
        || Failure::new(Exit::NotFound, format!("cannot find the snapshot {name}"), format!("{} is missing", named.file));
    entries.into_iter().find(|entry| entry.file == named.file).ok_or_else(missing)
}

fn unknown_name(name: &str) -> Failure {
    Failure::new(Exit::NotFound, format!("cannot find the snapshot {name}"), "no snapshot has this name")
        .hint("`holdfast snapshot list` shows the names")
}
