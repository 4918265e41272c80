//! Reads which files a store has. A manifest is read again only when it or its file has changed.

use super::unreadable::is_unreadable;
use super::{Abandoned, Store, StoreError, error_message};
use crate::entry::{CONTINUOUS_FOLDER, ENTRY_BYTES_MAX, ENTRY_EXTENSION, Entry, parse_position};
use crate::set::BackupSet;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::{ObjectMeta, ObjectStoreExt};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// Only the newest files of an epoch's continuous backup are read, because merged ones pile up where nothing may be deleted.
pub const CONTINUOUS_FILES_MAX: usize = 1024;
/// Manifests read at once. A store far away takes 100 ms for each, and a set may have a thousand.
const MANIFESTS_AT_ONCE: usize = 32;
const DATA_EXTENSIONS: [&str; 2] = [".full", ".increment"];

/// What is known of the listed files, by the path of their manifest.
pub(super) type Cache = BTreeMap<String, Cached>;
pub(super) type Listing = BTreeMap<String, ObjectMeta>;

#[derive(Clone, Debug)]
pub(super) struct Cached {
    /// The manifest and its file, as they were listed.
    versions: (ObjectMeta, Option<ObjectMeta>),
    entry: Entry,
    /// Whether the file is intact, once that is known.
    pub(super) verdict: Option<Result<(), String>>,
    /// When the file was last read or probed.
    pub(super) read_at: Option<Instant>,
    /// Set for an unreadable file, which can become readable without a change in the listing.
    pub(super) expires_at: Option<Instant>,
}

enum Manifest {
    Valid(Box<Cached>),
    Bad(String),
    Gone,
}

impl Store {
    /// The snapshots, without the continuous backup.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn set(&self) -> Result<BackupSet, StoreError> {
        let (set, abandoned) = self.snapshots().await?;
        Ok(self.apply_unreadable_list(set, &abandoned))
    }

    /// The snapshots and the continuous backup.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn whole_set(&self) -> Result<BackupSet, StoreError> {
        // In this order, every listed file finds the snapshot that it builds on.
        let continuous = self.continuous_objects().await?;
        self.with_snapshots(continuous).await
    }

    /// The snapshots, and one cluster's continuous backup from a record on. Earlier files cost no request.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn set_from(&self, cluster: &str, epoch: u32, revision: u64) -> Result<BackupSet, StoreError> {
        let folder = format!("{CONTINUOUS_FOLDER}/{cluster}");
        let start = format!("{epoch:06}-{revision:020}");
        let continuous = self.objects_from(&folder, &start).await?;
        self.with_snapshots(continuous).await
    }

    async fn snapshots(&self) -> Result<(BackupSet, Abandoned), StoreError> {
        let files = self.list_snapshots().await?;
        self.cache.lock().retain(|path, cached| cached.entry.is_continuous || files.contains_key(path));
        let mut set = self.read_manifests(&files).await?;
        let abandoned = self.read_abandoned(&files, &set).await?;
        abandoned.remove_from(&mut set);
        Ok((set, abandoned))
    }

    async fn with_snapshots(&self, continuous: Vec<ObjectMeta>) -> Result<BackupSet, StoreError> {
        let (mut set, abandoned) = self.snapshots().await?;
        let files = self.newest_continuous(continuous, &abandoned);
        self.cache.lock().retain(|path, cached| !cached.entry.is_continuous || files.contains_key(path));
        let continuous_set = self.read_manifests(&files).await?;
        set.entries = BackupSet::new([set.entries, continuous_set.entries].concat()).entries;
        set.invalid.extend(continuous_set.invalid);
        set.strays.extend(continuous_set.strays);
        set.faults.extend(continuous_set.faults);
        Ok(self.apply_unreadable_list(set, &abandoned))
    }

    fn apply_unreadable_list(&self, mut set: BackupSet, abandoned: &Abandoned) -> BackupSet {
        if let Some(list) = &abandoned.unreadable {
            let cache = self.cache.lock();
            list.apply(&mut set, |entry| {
                cache.get(&entry.name()).map(|cached| cached.versions.0.last_modified.timestamp_millis())
            });
        }
        set
    }

    /// Whether an entry's manifest is still there.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn contains(&self, entry: &Entry) -> Result<bool, StoreError> {
        Ok(self.describe(&entry.name()).await?.is_some())
    }

    pub(crate) async fn describe(&self, path: &str) -> Result<Option<ObjectMeta>, StoreError> {
        match self.objects.head(&self.key(path)).await {
            Ok(found) => Ok(Some(found)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.error_for("read", path)(error)),
        }
    }

    pub(super) async fn list_snapshots(&self) -> Result<Listing, StoreError> {
        let listed = self.objects.list_with_delimiter(Some(&self.prefix)).await.map_err(self.error_for("list", "files"))?;
        self.observe_order(&listed.objects);
        Ok(self.by_path(listed.objects))
    }

    fn newest_continuous(&self, listed: Vec<ObjectMeta>, abandoned: &Abandoned) -> Listing {
        let mut newest = Listing::new();
        let mut counts = BTreeMap::<_, usize>::new();
        for (path, object) in self.by_path(listed).into_iter().rev().filter(|(path, _)| !abandoned.contains(path)) {
            let (Some((folder, _)), Some((epoch, _))) = (path.rsplit_once('/'), parse_position(&path)) else { continue };
            // Files that may be abandoned must not displace the others.
            let may_be_abandoned =
                abandoned.unreadable.as_ref().is_some_and(|list| object.last_modified.timestamp_millis() < list.written_ms);
            let count = counts.entry((folder.to_owned(), epoch, may_be_abandoned)).or_default();
            *count += 1;
            // Each file has a manifest.
            if *count <= 2 * CONTINUOUS_FILES_MAX {
                newest.insert(path, object);
            }
        }
        newest
    }

    fn by_path(&self, objects: Vec<ObjectMeta>) -> Listing {
        let prefix: &str = self.prefix.as_ref();
        let path =
            |object: &ObjectMeta| Some(object.location.to_string().strip_prefix(prefix)?.trim_start_matches('/').to_owned());
        objects.into_iter().filter_map(|object| Some((path(&object)?, object))).collect()
    }

    pub(super) async fn read_manifests(&self, files: &Listing) -> Result<BackupSet, StoreError> {
        let mut reads = Vec::new();
        for (path, manifest) in files {
            if let Some(file) = path.strip_suffix(ENTRY_EXTENSION).and_then(|rest| rest.strip_suffix('.')) {
                reads.push((path.clone(), (manifest.clone(), files.get(file).cloned())));
            }
        }
        let reads = stream::iter(reads).map(|(path, versions)| async move {
            let manifest = self.read_manifest(&path, versions).await?;
            Ok::<_, StoreError>((path, manifest))
        });
        let manifests: Vec<(String, Manifest)> = reads.buffered(MANIFESTS_AT_ONCE).try_collect().await?;
        let mut entries = Vec::new();
        let mut invalid = Vec::new();
        let mut faults = BTreeMap::new();
        for (path, manifest) in manifests {
            match manifest {
                Manifest::Valid(cached) => {
                    let Cached { entry, verdict, .. } = *cached;
                    faults.extend(verdict.and_then(Result::err).map(|why| (entry.file.clone(), why)));
                    entries.push(entry);
                }
                Manifest::Bad(why) => invalid.push((path, why)),
                Manifest::Gone => {}
            }
        }
        let described: BTreeSet<String> = entries.iter().map(Entry::path).collect();
        let is_stray = |path: &&String| DATA_EXTENSIONS.iter().any(|kind| path.ends_with(kind)) && !described.contains(*path);
        Ok(BackupSet { invalid, faults, strays: files.keys().filter(is_stray).cloned().collect(), ..BackupSet::new(entries) })
    }

    async fn read_manifest(&self, path: &str, mut versions: (ObjectMeta, Option<ObjectMeta>)) -> Result<Manifest, StoreError> {
        let cached = self.cache.lock().get(path).filter(|manifest| manifest.versions == versions).cloned();
        if let Some(manifest) = cached.filter(|manifest| manifest.expires_at.is_none_or(|at| Instant::now() < at)) {
            return Ok(Manifest::Valid(Box::new(manifest)));
        }
        if versions.0.size > ENTRY_BYTES_MAX {
            return Ok(Manifest::Bad("it is too large to be a snapshot manifest".to_owned()));
        }
        let bytes = match self.get(path).await {
            Ok(bytes) => bytes,
            // The set has just been pruned.
            Err(object_store::Error::NotFound { .. }) => return Ok(Manifest::Gone),
            // A manifest in an archive tier must not prevent reading the others.
            Err(error) if is_unreadable(&error) => {
                return Ok(Manifest::Bad(format!("it cannot be read: {}", error_message(&error))));
            }
            Err(error) => return Err(self.error_for("read", path)(error)),
        };
        let entry = match Entry::parse(&bytes).map(|entry| Entry { is_continuous: path.contains('/'), ..entry }) {
            Ok(entry) if entry.name() == path => entry,
            Ok(entry) => return Ok(Manifest::Bad(format!("it is the manifest of {}", entry.file))),
            Err(error) => return Ok(Manifest::Bad(error.to_string())),
        };
        if versions.1.is_none() {
            // A listing is not atomic, and may show a new manifest without its file.
            versions.1 = self.describe(&entry.path()).await?;
        }
        let verdict = match &versions.1 {
            None => Some(Err(format!("{} is missing", entry.file))),
            Some(file) if file.size == entry.bytes => None,
            Some(file) => Some(Err(format!("{} is damaged: it has {} bytes instead of {}", entry.file, file.size, entry.bytes))),
        };
        let manifest = Cached { versions, entry, verdict, read_at: None, expires_at: None };
        self.cache.lock().insert(path.to_owned(), manifest.clone());
        Ok(Manifest::Valid(Box::new(manifest)))
    }
}
