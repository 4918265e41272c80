//! Names of full snapshots. Each is an object `names/CLUSTER.FILE.NAME`, so one listing reads them all.
//!
//! They are not in the manifests, which earlier releases must still be able to parse.

use crate::entry::Entry;
use crate::store::{Store, StoreError};

const FOLDER: &str = "names";

/// The name of a full snapshot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotName {
    /// The name.
    pub name: String,
    /// The cluster, as in the snapshot's entry.
    pub cluster: String,
    /// The snapshot's file.
    pub file: String,
}

impl SnapshotName {
    /// Whether it names this snapshot.
    #[must_use]
    pub fn refers_to(&self, entry: &Entry) -> bool {
        self.cluster == entry.cluster && self.file == entry.file
    }

    fn object(&self) -> String {
        format!("{FOLDER}/{}.{}.{}", self.cluster, self.file, self.name)
    }

    fn parse(object: &str) -> Option<SnapshotName> {
        let (cluster, rest) = object.split_once('.')?;
        let (stem, name) = rest.split_once(".full.")?;
        Some(SnapshotName { name: name.to_owned(), cluster: cluster.to_owned(), file: format!("{stem}.full") })
    }
}

impl Store {
    /// The names of all clusters' snapshots, sorted.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn names(&self) -> Result<Vec<SnapshotName>, StoreError> {
        let objects = self.list_folder(Some(FOLDER)).await?;
        let mut names: Vec<_> = objects.iter().filter_map(|(object, _)| SnapshotName::parse(object)).collect();
        names.sort();
        Ok(names)
    }

    /// Stores a name.
    ///
    /// # Errors
    /// If the store request fails.
    pub async fn put_name(&self, name: &SnapshotName) -> Result<(), StoreError> {
        self.write_unless_stored(&name.object(), format!("{}\n", name.file).into_bytes()).await
    }

    /// Removes a name.
    ///
    /// # Errors
    /// If the store request fails.
    pub async fn delete_name(&self, name: &SnapshotName) -> Result<(), StoreError> {
        self.delete_object(&name.object()).await
    }

    /// These entries without the named ones. A full snapshot needs no other file, so the rest can still be pruned.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn without_named(&self, mut entries: Vec<Entry>) -> Result<Vec<Entry>, StoreError> {
        let names = self.names().await?;
        entries.retain(|entry| !names.iter().any(|name| name.refers_to(entry)));
        Ok(entries)
    }
}
