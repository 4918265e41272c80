//! Small objects in folders beside the set: copies of audit records, and names of snapshots.

use super::{Store, StoreError};
use bytes::Bytes;
use object_store::ObjectStoreExt;

impl Store {
    /// Names and sizes of the objects directly in a folder; in the set's own folder if `folder` is `None`.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn list_folder(&self, folder: Option<&str>) -> Result<Vec<(String, u64)>, StoreError> {
        let location = folder.map_or_else(|| self.prefix.clone(), |folder| self.location(folder));
        let listed = self.objects.list_with_delimiter(Some(&location)).await;
        let objects = listed.map_err(self.failed("list", folder.unwrap_or("files")))?.objects;
        Ok(objects.iter().filter_map(|object| Some((object.location.filename()?.to_owned(), object.size))).collect())
    }

    /// Writes an object. It is there whole or not at all.
    ///
    /// # Errors
    /// When the store refuses.
    pub async fn write_object(&self, name: &str, bytes: Vec<u8>) -> Result<(), StoreError> {
        self.objects.put(&self.location(name), bytes.into()).await.map(drop).map_err(self.failed("write", name))
    }

    /// Reads an object into memory. The caller has checked its size in a listing.
    ///
    /// # Errors
    /// When it is missing, or the store refuses.
    pub async fn read_object(&self, name: &str) -> Result<Bytes, StoreError> {
        self.get(name).await.map_err(self.failed("read", name))
    }

    /// Deletes an object, if it exists.
    ///
    /// # Errors
    /// When the store refuses.
    pub async fn delete_object(&self, name: &str) -> Result<(), StoreError> {
        match self.objects.delete(&self.location(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed("delete", name)(error)),
        }
    }
}
