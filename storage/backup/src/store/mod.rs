//! A backup location: a directory, or a prefix in an object store. Files are transferred in parts, and are not held in memory
//! whole.

mod abandoned;
mod archive;
#[cfg(feature = "s3")]
mod azure;
#[cfg(feature = "s3")]
mod cloud;
mod file_owner;
#[cfg(feature = "s3")]
mod gcs;
mod listing;
mod objects;
mod order;
mod owner_cursor;
mod owner_log;
#[cfg(feature = "s3")]
mod s3;
#[cfg(test)]
mod tests;
#[cfg(test)]
pub(crate) mod unordered;
mod unreadable;
mod unreadable_list;
mod verification;

pub use abandoned::Abandoned;
pub use listing::CONTINUOUS_FILES_MAX;
pub use objects::ObjectVersion;
pub(crate) use owner_cursor::OwnerObjects;
pub(crate) use verification::temporary_directory;
pub use verification::{LocalCopy, Probes};

use crate::entry::Entry;
use bytes::Bytes;
use futures::{StreamExt, stream};
use object_store::{ObjectStore, ObjectStoreExt, WriteMultipart, local::LocalFileSystem, path::Path as Location};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use url::Url;

/// The size of one upload or download part. Each is a separate request that can be retried.
const PART_BYTES: u64 = 8 << 20;
/// Maximum parts in flight.
const PARTS_MAX: usize = 4;
/// Maximum parts in one upload. A larger file gets larger parts.
const UPLOAD_PARTS_MAX: u64 = 9_000;

/// Why a store operation failed.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The location is invalid.
    #[error(
        "invalid snapshot location {location:?}: {why}; use a directory, s3://bucket/prefix, gs://bucket/prefix or az://container/prefix"
    )]
    InvalidLocation {
        /// The location, without credentials.
        location: String,
        /// What is wrong with it.
        why: String,
    },
    /// The location has the form `server:/export`, which must be mounted first.
    #[error("{0} is not a local directory: mount the remote directory, and give its mount point")]
    Unmounted(String),
    /// There is nothing at this path.
    #[error("there is no directory {0}: is its volume mounted?")]
    Missing(String),
    /// The location is in an object store, and the feature `s3` is off.
    #[error(
        "this program was built without S3 and other object stores, as ops/demo.sh does it: build it with `cargo build --release`"
    )]
    BuiltWithoutS3,
    /// A request to the store failed.
    #[error("{action} {what} in {location}: {cause}")]
    Store {
        /// The operation that failed.
        action: &'static str,
        /// The object or folder.
        what: String,
        /// The store's location.
        location: String,
        /// The store's error message.
        cause: String,
    },
    /// The store works, but will not return this object: it is in an archive tier, or permission is denied.
    #[error("read {what} in {location}: {cause}")]
    Unreadable {
        /// The object.
        what: String,
        /// The location.
        location: String,
        /// The store's error message.
        cause: String,
    },
    /// Local disk I/O failed.
    #[error("{action} {path}: {cause}", path = path.display())]
    Disk {
        /// The operation that failed.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The I/O error.
        cause: std::io::Error,
    },
}

/// The storage of one backup set.
#[derive(Clone, Debug)]
pub struct Store {
    objects: Arc<dyn ObjectStore>,
    prefix: Location,
    /// The URL or path, without credentials.
    location: String,
    /// Set if the store is a local directory.
    directory: Option<PathBuf>,
    /// Keeps `directory` alive if it is an unpacked archive.
    unpacked: Option<Arc<tempfile::TempDir>>,
    cache: Arc<parking_lot::Mutex<listing::Cache>>,
    lists: Arc<parking_lot::Mutex<abandoned::ListCache>>,
    owners: Arc<parking_lot::Mutex<owner_cursor::OwnerCursors>>,
    order: Arc<parking_lot::Mutex<order::ListingOrder>>,
}

impl Store {
    /// Opens a directory, a `file:///path` URL or an object store URL. A missing directory is created. An object store's
    /// credentials and endpoint come from the environment (`HOLDFAST_S3_ACCESS_KEY_ID` or `AWS_ACCESS_KEY_ID` …), never from the
    /// URL.
    ///
    /// # Errors
    /// If the location is invalid or cannot be opened.
    pub fn open(location: &str) -> Result<Store, StoreError> {
        match Url::parse(location) {
            Ok(url) if is_in_object_store(&url) => Store::cloud(location, &url),
            Ok(url) if url.scheme() == "file" => {
                let path = url.to_file_path().map_err(|()| invalid_location(location, "it is not a local path"))?;
                Store::directory(&path)
            }
            _ if is_remote_export(location) => Err(StoreError::Unmounted(location.to_owned())),
            Ok(url) if url.scheme().len() > 1 => Err(invalid_location(location, format!("{} is not known", url.scheme()))),
            Err(error) if location.contains("://") => Err(invalid_location(location, error)),
            _ if location.is_empty() => Err(invalid_location(location, "it is empty")),
            _ => Store::directory(Path::new(location)),
        }
    }

    /// Opens a store in a local directory, which is created if necessary.
    ///
    /// # Errors
    /// If the directory cannot be created or opened.
    pub fn directory(path: &Path) -> Result<Store, StoreError> {
        let disk_error = |action| move |cause| StoreError::Disk { action, path: path.to_owned(), cause };
        std::fs::create_dir_all(path).map_err(disk_error("make"))?;
        let path = path.canonicalize().map_err(disk_error("find"))?;
        let location = path.display().to_string();
        let objects =
            LocalFileSystem::new_with_prefix(&path).map_err(|error| invalid_location(&location, error))?.with_fsync(true);
        Ok(Store { directory: Some(path), ..Store::new(Arc::new(objects), Location::default(), location) })
    }

    fn new(objects: Arc<dyn ObjectStore>, prefix: Location, location: String) -> Store {
        Store {
            objects,
            prefix,
            location,
            directory: None,
            unpacked: None,
            cache: Arc::default(),
            lists: Arc::default(),
            owners: Arc::default(),
            order: Arc::default(),
        }
    }

    #[cfg(not(feature = "s3"))]
    fn cloud(_: &str, _: &Url) -> Result<Store, StoreError> {
        Err(StoreError::BuiltWithoutS3)
    }

    /// The URL or path, without credentials.
    #[must_use]
    pub fn location(&self) -> &str {
        &self.location
    }

    /// The local path of a file, if the store is a directory.
    #[must_use]
    pub fn local_path(&self, file: &str) -> Option<PathBuf> {
        self.directory.as_ref().map(|directory| directory.join(file))
    }

    /// The object key of a file. Slashes in `name` separate folders.
    fn key(&self, name: &str) -> Location {
        name.split('/').fold(self.prefix.clone(), |folder, part| folder.join(part))
    }

    fn error_for(&self, action: &'static str, what: &str) -> impl FnOnce(object_store::Error) -> StoreError + use<> {
        let what = what.to_owned();
        let location = self.location.clone();
        move |error| match action {
            "read" if unreadable::is_unreadable(&error) => {
                StoreError::Unreadable { what, location, cause: error_message(&error) }
            }
            _ => StoreError::Store { action, what, location, cause: error_message(&error) },
        }
    }

    async fn get(&self, name: &str) -> object_store::Result<Bytes> {
        self.objects.get(&self.key(name)).await?.bytes().await
    }

    /// Uploads a local file, and then its manifest. `progress` receives the number of bytes sent.
    ///
    /// # Errors
    /// If the file cannot be read or a store request fails. The file is then not in the set.
    pub async fn put(
        &self,
        from: &Path,
        entry: &Entry,
        signed: Vec<u8>,
        progress: impl FnMut(u64) + Send,
    ) -> Result<(), StoreError> {
        if entry.is_continuous && entry.bytes <= PART_BYTES {
            // One request instead of the three of a multipart upload.
            let disk_error = |cause| StoreError::Disk { action: "read", path: from.to_owned(), cause };
            self.write_object(&entry.path(), tokio::fs::read(from).await.map_err(disk_error)?).await?;
        } else {
            self.upload(from, &entry.path(), progress).await?;
        }
        self.put_entry(entry, signed).await
    }

    /// Like [`put`](Store::put), but a file that is already in the store's directory is renamed instead of copied.
    ///
    /// # Errors
    /// If the file cannot be moved or a store request fails. The file is then not in the set.
    pub async fn move_in(
        &self,
        from: &Path,
        entry: &Entry,
        signed: Vec<u8>,
        progress: impl FnMut(u64) + Send,
    ) -> Result<(), StoreError> {
        let Some(directory) = self.directory.as_ref().filter(|directory| from.parent() == Some(directory)) else {
            return self.put(from, entry, signed, progress).await;
        };
        let disk_error = |cause| StoreError::Disk { action: "move", path: from.to_owned(), cause };
        let synced = std::fs::rename(from, directory.join(&entry.file)).and_then(|()| std::fs::File::open(directory)?.sync_all());
        synced.map_err(disk_error)?;
        self.chown_to_service(&entry.file).await;
        self.put_entry(entry, signed).await
    }

    /// Stores the manifest of a completely uploaded file.
    ///
    /// # Errors
    /// If the store request fails.
    pub async fn put_entry(&self, entry: &Entry, signed: Vec<u8>) -> Result<(), StoreError> {
        let name = entry.name();
        // Each continuous upload is encrypted anew, and so has a new name.
        if entry.is_continuous { self.write_object(&name, signed).await } else { self.write_unless_stored(&name, signed).await }
    }

    /// Atomically uploads a local file without a manifest.
    ///
    /// # Errors
    /// If the file cannot be read or a store request fails.
    pub async fn put_file(&self, from: &Path, name: &str) -> Result<(), StoreError> {
        self.upload(from, name, |_| ()).await
    }

    /// Downloads the object `name` into a new file. Returns false if there is no such object.
    ///
    /// # Errors
    /// If a store request or disk I/O fails.
    pub async fn fetch_file(&self, name: &str, to: &Path) -> Result<bool, StoreError> {
        match self.objects.head(&self.key(name)).await {
            Ok(found) => self.download(name, found.size, to, |_| ()).await.map(|()| true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(self.error_for("read", name)(error)),
        }
    }

    async fn upload(&self, from: &Path, name: &str, mut progress: impl FnMut(u64) + Send) -> Result<(), StoreError> {
        // A retry finds the file of the earlier attempt, which an immutable container would refuse to replace.
        if Box::pin(self.equals_file(name, from)).await == Some(true) {
            return Ok(());
        }
        let disk_error = |cause| StoreError::Disk { action: "read", path: from.to_owned(), cause };
        let mut file = tokio::fs::File::open(from).await.map_err(disk_error)?;
        let part_bytes = PART_BYTES.max(file.metadata().await.map_err(disk_error)?.len() / UPLOAD_PARTS_MAX);
        let part_capacity = usize::try_from(part_bytes).unwrap_or(usize::MAX);
        let upload = self.objects.put_multipart(&self.key(name)).await.map_err(self.error_for("write", name))?;
        let mut upload = WriteMultipart::new_with_chunk_size(upload, part_capacity);
        let mut sent = 0;
        loop {
            let mut part = Vec::with_capacity(part_capacity);
            let read = (&mut file).take(part_bytes).read_to_end(&mut part).await;
            let read = match read {
                Ok(read) => read,
                Err(cause) => {
                    // Best effort: leftover parts are harmless.
                    let _ = upload.abort().await;
                    return Err(disk_error(cause));
                }
            };
            if read == 0 {
                break;
            }
            if let Err(error) = upload.wait_for_capacity(PARTS_MAX).await {
                let _ = upload.abort().await;
                return Err(self.error_for("write", name)(error));
            }
            upload.put(part.into());
            sent += read as u64;
            progress(sent);
        }
        upload.finish().await.map_err(self.error_for("write", name))?;
        self.chown_to_service(name).await;
        Ok(())
    }

    /// Downloads an entry's file into a new file. `progress` receives the number of bytes received.
    ///
    /// # Errors
    /// If a store request or disk I/O fails.
    pub async fn fetch(&self, entry: &Entry, to: &Path, progress: impl FnMut(u64) + Send) -> Result<(), StoreError> {
        let found = self.objects.head(&self.key(&entry.path())).await.map_err(self.error_for("read", &entry.file))?;
        self.download(&entry.path(), found.size, to, progress).await
    }

    async fn download(&self, name: &str, bytes: u64, to: &Path, mut progress: impl FnMut(u64) + Send) -> Result<(), StoreError> {
        let disk_error = |action| move |cause| StoreError::Disk { action, path: to.to_owned(), cause };
        let key = self.key(name);
        let mut file = tokio::fs::File::create_new(to).await.map_err(disk_error("make"))?;
        let starts = (0..bytes.div_ceil(PART_BYTES)).map(|part| part * PART_BYTES);
        let ranges = starts.map(|start| start..bytes.min(start + PART_BYTES));
        let mut parts = stream::iter(ranges).map(|range| self.objects.get_range(&key, range)).buffered(PARTS_MAX);
        let mut received = 0;
        while let Some(part) = parts.next().await {
            let part = part.map_err(self.error_for("read", name))?;
            file.write_all(&part).await.map_err(disk_error("write"))?;
            received += part.len() as u64;
            progress(received);
        }
        file.flush().await.map_err(disk_error("write"))
    }

    /// Deletes a file from the set. The manifest goes first, so that it never refers to a missing file.
    ///
    /// # Errors
    /// If a store request fails.
    pub async fn remove(&self, entry: &Entry) -> Result<(), StoreError> {
        for name in [entry.name(), entry.path()] {
            match self.objects.delete(&self.key(&name)).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(self.error_for("delete", &name)(error)),
            }
        }
        Ok(())
    }
}

fn is_in_object_store(url: &Url) -> bool {
    const AZURE_CLOUDS: [&str; 3] = ["blob.core.windows.net", "blob.core.usgovcloudapi.net", "blob.core.chinacloudapi.cn"];
    match url.scheme() {
        "https" => url.host_str().and_then(|host| host.split_once('.')).is_some_and(|(_, cloud)| AZURE_CLOUDS.contains(&cloud)),
        scheme => ["s3", "gs", "az"].contains(&scheme),
    }
}

/// Whether a location has the form `server:/export`. An existing local path of that name takes precedence.
fn is_remote_export(location: &str) -> bool {
    let has_server = location.split_once(":/").is_some_and(|(server, rest)| server.len() > 1 && !rest.starts_with('/'));
    has_server && !Path::new(location).exists()
}

/// Extracts the code and message from an XML error response, or else returns the whole error text.
fn error_message(error: &object_store::Error) -> String {
    let text = error.to_string();
    let element = |name: &str| Some(text.split_once(&format!("<{name}>"))?.1.split_once(&format!("</{name}>"))?.0);
    match (element("Code"), element("Message")) {
        (Some(code), Some(message)) => format!("the store answers {code}: {message}"),
        _ => text,
    }
}

fn invalid_location(location: &str, why: impl std::fmt::Display) -> StoreError {
    StoreError::InvalidLocation { location: without_credentials(location), why: why.to_string() }
}

/// A location as it may be shown or recorded. People paste URLs with a password or a shared access signature.
#[must_use]
pub fn without_credentials(location: &str) -> String {
    let has_password = |rest: &str| rest.split_once('@').is_some_and(|(before, _)| before.contains(':'));
    match location.split_once("://") {
        Some((scheme, rest)) if scheme != "file" && (rest.contains('?') || has_password(rest)) => format!("{scheme}://…"),
        _ => location.to_owned(),
    }
}
