//! Small objects in folders beside the set: copies of audit records, and names of snapshots.

use super::{PART_BYTES, Store, StoreError};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use object_store::{ObjectMeta, ObjectStoreExt};
use std::collections::BTreeMap;
use std::path::Path;
use tokio::io::AsyncReadExt;

/// Metadata that changes when an object is overwritten.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectVersion {
    /// Its size.
    pub bytes: u64,
    modified_us: i64,
    e_tag: Option<String>,
}

impl Store {
    /// `None` if there is no such object.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn object_version(&self, name: &str) -> Result<Option<ObjectVersion>, StoreError> {
        Ok(self.describe(name).await?.map(|found| ObjectVersion {
            bytes: found.size,
            modified_us: found.last_modified.timestamp_micros(),
            e_tag: found.e_tag,
        }))
    }

    /// Names and sizes of the objects directly in a folder, sorted; in the set's own folder if `folder` is `None`.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn list_folder(&self, folder: Option<&str>) -> Result<Vec<(String, u64)>, StoreError> {
        let location = folder.map_or_else(|| self.prefix.clone(), |folder| self.key(folder));
        let listed = self.objects.list_with_delimiter(Some(&location)).await;
        let objects = listed.map_err(self.error_for("list", folder.unwrap_or("files")))?.objects;
        self.observe_order(&objects);
        Ok(sorted_names(&objects))
    }

    /// Names and sizes of all objects in a folder whose names sort after `start`, sorted.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn list_from(&self, folder: &str, start: &str) -> Result<Vec<(String, u64)>, StoreError> {
        Ok(sorted_names(&self.objects_from(folder, start).await?))
    }

    /// Names and sizes of all objects in a folder, sorted. `None` if it has `count_limit` or more.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn list_if_fewer(&self, folder: &str, count_limit: usize) -> Result<Option<Vec<(String, u64)>>, StoreError> {
        let listed = self.objects.list(Some(&self.key(folder))).take(count_limit);
        let objects: Vec<ObjectMeta> = listed.try_collect().await.map_err(self.error_for("list", folder))?;
        self.observe_order(&objects);
        Ok((objects.len() < count_limit).then(|| sorted_names(&objects)))
    }

    /// Reads an object with one request. `None` if it is missing or too large.
    pub(crate) async fn read_if_present(&self, name: &str, bytes_max: u64) -> Result<Option<Bytes>, StoreError> {
        match self.objects.get(&self.key(name)).await {
            Ok(found) if found.meta.size <= bytes_max => found.bytes().await.map(Some).map_err(self.error_for("read", name)),
            Ok(_) | Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.error_for("read", name)(error)),
        }
    }

    /// Writes an object atomically.
    ///
    /// # Errors
    /// If the store request fails.
    pub async fn write_object(&self, name: &str, bytes: Vec<u8>) -> Result<(), StoreError> {
        self.objects.put(&self.key(name), bytes.into()).await.map_err(self.error_for("write", name))?;
        self.chown_to_service(name).await;
        Ok(())
    }

    /// Like [`write_object`](Store::write_object), but skips the write if an earlier attempt or another node has stored the same
    /// contents.
    ///
    /// # Errors
    /// If the store request fails.
    pub async fn write_unless_stored(&self, name: &str, bytes: Vec<u8>) -> Result<(), StoreError> {
        // Credentials may allow only writing.
        let stored = self.read_if_present(name, bytes.len() as u64).await.ok().flatten();
        if stored.as_deref() == Some(bytes.as_slice()) { Ok(()) } else { self.write_object(name, bytes).await }
    }

    /// Whether an object has the contents of a local file. `None` if either cannot be read.
    pub(super) async fn equals_file(&self, name: &str, path: &Path) -> Option<bool> {
        let size = self.describe(name).await.ok()??.size;
        let location = self.key(name);
        let mut file = tokio::fs::File::open(path).await.ok()?;
        for start in (0..size).step_by(PART_BYTES as usize) {
            let stored = self.objects.get_range(&location, start..size.min(start + PART_BYTES)).await.ok()?;
            let mut local = vec![0_u8; stored.len()];
            file.read_exact(&mut local).await.ok()?;
            if stored != local {
                return Some(false);
            }
        }
        let local_size = file.metadata().await.ok()?.len();
        Some(local_size == size)
    }

    /// Reads an object into memory. The caller has checked its size in a listing.
    ///
    /// # Errors
    /// If it is missing, or the store request fails.
    pub async fn read_object(&self, name: &str) -> Result<Bytes, StoreError> {
        self.get(name).await.map_err(self.error_for("read", name))
    }

    /// Deletes an object, if it exists.
    ///
    /// # Errors
    /// If the store request fails.
    pub async fn delete_object(&self, name: &str) -> Result<(), StoreError> {
        match self.objects.delete(&self.key(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.error_for("delete", name)(error)),
        }
    }
}

fn sorted_names(objects: &[ObjectMeta]) -> Vec<(String, u64)> {
    let names = objects.iter().filter_map(|object| Some((object.location.filename()?.to_owned(), object.size)));
    names.collect::<BTreeMap<_, _>>().into_iter().collect()
}
