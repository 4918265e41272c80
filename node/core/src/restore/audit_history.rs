//! Looks up the audit backup and snapshot names for a restore.

use super::RestorePoint;
use crate::archive::backup::{list, oldest_copied};
use crate::repair::records::starts_timeline;
use node_domain::State;
use node_domain::ids::ClusterId;
use serde::Serialize;
use storage_backup::Store;
use storage_crypto::hex;

/// The audit records that the restored cluster will reattach, according to the names of their files.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct AuditHistory {
    /// The number of the oldest such record, or of the record after the restore point if there are none.
    pub first: u64,
    /// Whether no records are missing before `first`: earlier ones are archived, or the timeline starts there.
    pub complete: bool,
}

/// `None` if the location has no audit backup of this cluster.
pub(super) async fn find(store: &Store, state: &State) -> Result<Option<AuditHistory>, String> {
    let files = list(store, state.cluster()).await.map_err(|error| error.to_string())?;
    let unarchived = state.areas().archive.newest().0 + 1;
    let first = oldest_copied(&files, state).max(unarchived);
    let complete = first == unarchived || starts_timeline(first, state.recovery().timelines());
    Ok((!files.is_empty()).then_some(AuditHistory { first, complete }))
}

/// Returns the restore point and epoch of a named snapshot. The point is a time, because a later epoch may have the same record
/// number.
pub(super) async fn named_point(store: &Store, cluster: &ClusterId, name: &str) -> Result<(RestorePoint, Option<u32>), String> {
    let location = store.location();
    let mut names = store.names().await.map_err(|error| error.to_string())?;
    names.retain(|item| item.cluster == hex::encode(cluster));
    let Some(named) = names.iter().find(|item| item.name == name) else {
        return Err(format!(
            "no snapshot of this cluster is named {name:?}; `holdfast snapshot list --from {location}` shows the names"
        ));
    };
    let set = store.set().await.map_err(|error| error.to_string())?;
    let entry = set.entries.iter().find(|entry| named.refers_to(entry));
    entry
        .map(|entry| (RestorePoint::Time(entry.stamp_us), Some(entry.epoch)))
        .ok_or_else(|| format!("{}, the snapshot named {name}, is missing", named.file))
}
