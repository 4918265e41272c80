//! Files of a history that the cluster has left, as after its disks were reverted. They stay where they are, and listings omit them.
//!
//! ```text
//! NAME.abandoned      the signed list of their paths; it is beside the snapshots, so that it needs no listing of its own
//! abandoned/NAME/     a backup set with the last state of that history
//! ```

use super::listing::Listing;
use super::unreadable_list::UnreadableList;
use super::verification::temporary_directory;
use super::{Store, StoreError};
use crate::entry::{CONTINUOUS_FOLDER, ENTRY_EXTENSION, Entry, parse_position};
use crate::set::{ABANDONED_EXTENSION, BackupSet, RestorePlan};
use crate::signed;
use object_store::ObjectMeta;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage_crypto::Signer;

const SIGNED_CONTEXT: &[u8] = b"holdfast/v1/abandoned files\n";
const PATHS_PER_LIST: usize = 50_000;
/// A path has about 100 bytes.
const BYTES_MAX: u64 = 16 << 20;

/// The lists that were read, by path.
pub(super) type ListCache = BTreeMap<String, (ObjectMeta, Arc<AbandonedList>)>;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct AbandonedList {
    cluster: String,
    paths: BTreeSet<String>,
    signer: String,
}

/// The abandoned files of a location.
#[derive(Clone, Debug, Default)]
pub struct Abandoned {
    lists: Vec<Arc<AbandonedList>>,
    /// The newest of the lists that cannot be read.
    pub(super) unreadable: Option<UnreadableList>,
}

impl Abandoned {
    /// Whether this file in one of a cluster's folders, or the file of this manifest, is abandoned.
    #[must_use]
    pub fn contains(&self, path: &str) -> bool {
        self.lists
            .iter()
            .any(|list| path.split('/').nth(1) == Some(list.cluster.as_str()) && list.paths.contains(data_path(path)))
    }

    pub(super) fn remove_from(&self, snapshots: &mut BackupSet) {
        for list in &self.lists {
            if snapshots.entries.iter().any(|entry| entry.cluster == list.cluster) {
                snapshots.invalid.retain(|(path, _)| !list.paths.contains(data_path(path)));
            }
            snapshots.entries.retain(|entry| entry.cluster != list.cluster || !list.paths.contains(&entry.file));
            snapshots.strays.retain(|path| !list.paths.contains(path));
        }
    }
}

impl Store {
    /// The abandoned files.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn abandoned(&self) -> Result<Abandoned, StoreError> {
        let files = self.list_snapshots().await?;
        if !files.keys().any(|path| path.ends_with(ABANDONED_EXTENSION)) {
            return Ok(Abandoned::default());
        }
        let snapshots = self.read_manifests(&files).await?;
        self.read_abandoned(&files, &snapshots).await
    }

    /// A list applies only if its key has signed all snapshots of its cluster.
    pub(super) async fn read_abandoned(&self, files: &Listing, snapshots: &BackupSet) -> Result<Abandoned, StoreError> {
        self.lists.lock().retain(|path, cached| files.get(path) == Some(&cached.0));
        let mut lists: Vec<Arc<AbandonedList>> = Vec::new();
        let mut unreadable: Vec<UnreadableList> = Vec::new();
        for (path, version) in files {
            if !path.ends_with(ABANDONED_EXTENSION) {
                continue;
            }
            match self.read_list(path, version).await {
                Ok(list) => lists.extend(list),
                Err(StoreError::Unreadable { what, cause, .. }) => {
                    unreadable.push(UnreadableList { path: what, cause, written_ms: version.last_modified.timestamp_millis() });
                }
                Err(error) => return Err(error),
            }
        }
        lists.retain(|list| snapshots.entries.iter().all(|entry| entry.cluster != list.cluster || entry.signer == list.signer));
        Ok(Abandoned { lists, unreadable: unreadable.into_iter().max_by_key(|list| list.written_ms) })
    }

    async fn read_list(&self, path: &str, version: &ObjectMeta) -> Result<Option<Arc<AbandonedList>>, StoreError> {
        let cached = self.lists.lock().get(path).map(|entry| entry.1.clone());
        if cached.is_some() {
            return Ok(cached);
        }
        let Some(bytes) = self.read_if_present(path, BYTES_MAX).await? else { return Ok(None) };
        let list = signed::parse::<AbandonedList>(&bytes, SIGNED_CONTEXT, |list| list.signer.as_str()).map(Arc::new);
        self.lists.lock().extend(list.clone().map(|list| (path.to_owned(), (version.clone(), list))));
        Ok(list)
    }

    /// The paths of an epoch's continuous backup after a record, without the manifests.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn continuous_after(&self, cluster: &str, epoch: u32, revision: u64) -> Result<BTreeSet<String>, StoreError> {
        let folder = format!("{CONTINUOUS_FOLDER}/{cluster}");
        let names = self.list_from(&folder, &format!("{epoch:06}-{:020}", revision + 1)).await?;
        let in_epoch = names.iter().filter(|(name, _)| parse_position(name).is_some_and(|position| position.0 == epoch));
        Ok(in_epoch.map(|(name, _)| format!("{folder}/{}", data_path(name))).collect())
    }

    /// Marks files as abandoned. `name` must be new.
    ///
    /// # Errors
    /// If a store request fails.
    pub async fn abandon(&self, name: &str, cluster: &str, paths: &[String], signer: &Signer) -> Result<(), StoreError> {
        for (part, paths) in paths.chunks(PATHS_PER_LIST).enumerate() {
            let cluster = cluster.to_owned();
            let paths = paths.iter().cloned().collect();
            let list = AbandonedList { cluster, paths, signer: signer.public().to_string() };
            self.write_object(&format!("{name}.{part}{ABANDONED_EXTENSION}"), signed::sign(&list, SIGNED_CONTEXT, signer))
                .await?;
        }
        Ok(())
    }

    /// Copies the files of a plan into a set of their own, and returns its location.
    ///
    /// # Errors
    /// If a store request or disk I/O fails.
    pub async fn copy_abandoned(&self, name: &str, plan: &RestorePlan) -> Result<String, StoreError> {
        let entries: Vec<&Entry> = plan.files().collect();
        for entry in entries {
            let scratch = temporary_directory()?;
            let copy = scratch.path().join("copy");
            let to = format!("abandoned/{name}/{}", entry.file);
            self.fetch(entry, &copy, |_| ()).await?;
            self.put_file(&copy, &to).await?;
            let manifest = self.read_object(&entry.name()).await?;
            self.write_object(&format!("{to}.{ENTRY_EXTENSION}"), manifest.to_vec()).await?;
        }
        Ok(format!("{}/abandoned/{name}", self.location.trim_end_matches('/')))
    }
}

fn data_path(path: &str) -> &str {
    path.strip_suffix(ENTRY_EXTENSION).and_then(|rest| rest.strip_suffix('.')).unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::tests::full;
    use storage_crypto::Key;

    #[tokio::test]
    async fn only_the_key_that_signed_a_snapshot_can_abandon_it() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::directory(directory.path()).unwrap();
        let entry = full(1);
        let [own, other] = [7, 8].map(|byte| Signer::derive(&Key::from_bytes([byte; 32]), "holdfast/v1/test signing", b""));
        store.put_entry(&entry, entry.sign(&own)).await.unwrap();
        for (name, cluster, signer, left) in [("a", "c", &other, 1), ("b", "another", &other, 1), ("c", "c", &own, 0)] {
            store.abandon(name, cluster, &[entry.path()], signer).await.unwrap();
            assert_eq!(store.whole_set().await.unwrap().entries.len(), left, "{name}");
        }
        assert!(store.contains(&entry).await.unwrap());
    }
}
