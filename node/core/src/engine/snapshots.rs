//! A node's local snapshots: a directory of files, each holding the state and its encrypted values at one log index.
//!
//! A file contains the chain hash, then the state's rows, then the encrypted values in the order of the writer's databases.
//! Writing and reading hold a bounded number of records at a time.
//!
//! Writing a snapshot scans the databases in key order and picks the values in the state, so each page is read once. Values that
//! the scan misses, because they were destroyed or are corrupt, are looked up by key.
//!
//! A separate thread decrypts and decodes a snapshot's records. A node whose system database is older than its snapshot reads the
//! snapshot once, not twice.
//!
//! A snapshot captures the state (O(1)), syncs the journal, flushes and syncs sled, writes the state and the encrypted values to
//! a file, checks that the state would load, syncs the file, renames it, and syncs the directory. Only then may older snapshots be
//! deleted, and the log be purged.

mod growth;
mod idle;
mod removals;
mod restore;

pub(crate) use growth::GrowthTrigger;
pub(crate) use idle::IdleTrigger;
pub(crate) use restore::RestoreOutcome;

use crate::engine::applied_state::{AppliedState, Record, values_of};
use crate::engine::materializer::Materializer;
use crate::engine::state_check::{MismatchPolicy, StateCheck, StateMismatch, write_checked};
use crate::engine::stores::Stores;
use crate::engine::values::{ValueKey, Values};
use crate::engine::{Barrier, PublishedView};
use crate::fault;
use crate::feature_level::snapshot_format;
use crate::platform::Platform;
use node_domain::State;
use node_domain::ids::ClockTime;
use node_domain::sealed::Payload;
use node_domain::state::{Environment, EnvironmentMetadata};
use parking_lot::Mutex;
use raft::StoredSnapshot;
use removals::Removals;
use std::collections::{BTreeSet, HashSet};
use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use storage::disk::is_disk_failure;
use storage::injected_bugs;
use storage::materialized::MaterializedError;
use storage::snapshot::{SnapshotError, read_header};
use storage::{Contents, Disk, Owner, SnapshotHeader, SnapshotReader, SnapshotWriter};
use storage_crypto::entropy::Entropy;
use storage_crypto::key::Key;
use storage_crypto::sealed::key_version;

/// Number of snapshots kept: the newest, and a fallback in case it does not verify.
const SNAPSHOTS_MAX: usize = 2;
const EXTENSION: &str = "snapshot";
const RECEIVED_EXTENSION: &str = "received";
/// Extension of a file that a [`SnapshotWriter`] has not finished.
const PARTIAL_EXTENSION: &str = "partial";
/// Extension of a quarantined snapshot. The last one is kept for diagnosis.
const DAMAGED_EXTENSION: &str = "damaged";

/// A snapshot needs a root key version that this node lacks. The file may be intact.
#[derive(Debug, thiserror::Error)]
#[error(
    "snapshot {} is sealed by version {version} of the root key, which this node's seal file does not hold: adopt the cluster's seal \
     file from another node (holdfast operator adopt)", path.display()
)]
struct MissingRoot {
    path: PathBuf,
    version: u32,
}

/// Whether an error means that a file is corrupt, rather than that a key is missing or the format is another release's.
pub(crate) fn is_damage(error: &io::Error) -> bool {
    let cause = error.get_ref();
    // A failure to fill the databases says nothing about the snapshot.
    if cause.is_some_and(|cause| cause.is::<MissingRoot>() || cause.is::<MaterializedError>()) {
        return false;
    }
    match cause.and_then(|cause| cause.downcast_ref::<SnapshotError>()) {
        Some(SnapshotError::Newer { .. } | SnapshotError::Older { .. }) => false,
        Some(SnapshotError::Io { source, .. }) => is_disk_failure(source),
        Some(_) => true,
        None => error.raw_os_error().is_none() || is_disk_failure(error),
    }
}

/// The snapshots of one node.
pub struct Snapshots {
    disk: Arc<dyn Disk>,
    entropy: Arc<dyn Entropy>,
    clock: Arc<dyn crate::clock::Clock>,
    directory: PathBuf,
    barrier: Arc<Barrier>,
    owner: Owner,
    stores: Arc<Stores>,
    received: AtomicU64,
    /// One snapshot is written or installed at a time.
    exclusive: Mutex<()>,
    pub(crate) removals: Removals,
    /// While it has a mismatch, no snapshot is attempted.
    pub state_check: StateCheck,
}

impl Snapshots {
    pub fn open(
        platform: &Platform,
        directory: PathBuf,
        barrier: Arc<Barrier>,
        owner: Owner,
        stores: Arc<Stores>,
    ) -> io::Result<Snapshots> {
        platform.disk.create_dir_all(&directory)?;
        let snapshots = Snapshots {
            disk: platform.disk.clone(),
            entropy: platform.entropy.clone(),
            clock: platform.clock.clone(),
            directory,
            barrier,
            owner,
            stores,
            received: AtomicU64::new(0),
            exclusive: Mutex::new(()),
            removals: Removals::default(),
            state_check: StateCheck::default(),
        };
        snapshots.remove_partial()?;
        Ok(snapshots)
    }

    /// Returns this node's clock time.
    pub fn now(&self) -> ClockTime {
        self.clock.now()
    }

    pub fn disk(&self) -> Arc<dyn Disk> {
        self.disk.clone()
    }

    /// Removes files that a crash left incomplete, and nothing else: `backup.to` may point to this directory too.
    fn remove_partial(&self) -> io::Result<()> {
        self.files()?.iter().filter(|path| is_half_written(path)).try_for_each(|path| self.disk.remove(path))
    }

    fn files(&self) -> io::Result<Vec<PathBuf>> {
        let mut files = self.disk.list(&self.directory)?;
        files.sort();
        Ok(files.into_iter().map(|name| self.directory.join(name)).collect())
    }

    /// Complete snapshots, newest first.
    pub fn list(&self) -> io::Result<Vec<PathBuf>> {
        let mut files = self.files()?;
        files.retain(|path| path.extension().is_some_and(|extension| extension == EXTENSION));
        files.reverse();
        Ok(files)
    }

    /// Returns the path of the snapshot at a revision.
    fn path_at(&self, revision: u64) -> PathBuf {
        path_at(&self.directory, revision)
    }

    /// Flushes the databases, durably writes a state with its values, and prunes old snapshots.
    ///
    /// `published` tells whether a missing value was destroyed since the state was captured, or lost. Fails with
    /// [`io::ErrorKind::Interrupted`] if the snapshot must be restarted from a newer state, and with a [`StateMismatch`] if it
    /// would not load.
    pub fn write(
        &self,
        position: Vec<u8>,
        applied: &AppliedState,
        materializer: &Materializer,
        values: &Values,
        published: &PublishedView,
    ) -> io::Result<PathBuf> {
        if let Some(mismatch) = self.state_check.mismatch() {
            return Err(io::Error::other(mismatch));
        }
        // The databases' revision markers must not move while they are filled from another snapshot.
        let _guard = self.exclusive.lock();
        // The flush takes earlier removals out of the databases.
        let _recording = self.removals.record();
        materializer.flush_to(&applied.state)?;
        let path = self.path_at(applied.state.revision().0);
        let created_ms = self.clock.now().as_ms();
        // Use this state's root key version, which every node that has reached the state holds.
        let key_version = applied.state.keys().root();
        let key = self.key(&path, key_version)?;
        let header = SnapshotHeader {
            format: snapshot_format(&applied.state),
            cluster: self.owner.cluster,
            epoch: applied.state.epoch(),
            created_ms,
            key_version,
            contents: Contents::Full,
            at: applied.point(),
            secrets: applied.state.secret_count(),
            position,
        };
        let mut writer =
            SnapshotWriter::create(self.disk.clone(), &path, &header, &key, self.entropy.clone()).map_err(io::Error::other)?;
        let written = write_checked(&mut writer, &applied.state, applied.chain, |writer| {
            self.write_values(writer, &applied.state, values, published)
        });
        if let Some(mismatch) = written.as_ref().err().and_then(StateMismatch::cause_of) {
            self.state_check.publish(Some(mismatch.clone()));
        }
        written?;
        writer.finish(&self.barrier.signer()).map_err(io::Error::other)?;
        self.stores.forget_damage();
        self.prune()?;
        Ok(path)
    }

    fn write_values(
        &self,
        writer: &mut SnapshotWriter,
        state: &State,
        values: &Values,
        published: &PublishedView,
    ) -> io::Result<()> {
        if fault::is_set("snapshot: values are read late") {
            std::thread::sleep(std::time::Duration::from_secs(3));
        }
        if injected_bugs::is_active("values-not-in-snapshots") {
            return Ok(());
        }
        for environment in state.environments() {
            let name = &environment.metadata.name;
            self.each_value(environment, values, published, |key, payload| {
                writer.push(&Record::Value(name.clone(), key, payload).encode()).map_err(io::Error::other)
            })?;
        }
        Ok(())
    }

    /// Visits every value of a captured environment, except those destroyed since.
    ///
    /// Fails with [`io::ErrorKind::Interrupted`] if the captured state lacks the key of one of them.
    fn each_value(
        &self,
        captured: &Environment,
        values: &Values,
        published: &PublishedView,
        mut visit: impl FnMut(ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<()> {
        let name = &captured.metadata.name;
        let mut missing: HashSet<ValueKey> = HashSet::with_capacity(captured.secrets.len());
        missing.extend(captured.secrets.values().flat_map(|secret| values_of(secret)));
        // A value destroyed since the capture may still be in the databases. It is omitted, because replaying the log after this
        // snapshot destroys it anyway.
        let exists = |key: ValueKey| published.view().state.holds_value(name, key.0, key.1);
        let mut visit = |key, payload: Payload| {
            check_key(&captured.metadata, &payload, published)?;
            visit(key, payload)
        };
        self.stores.each_payload(name, |key, payload| {
            if missing.remove(&key) && !self.removals.contains(key) { visit(key, payload) } else { Ok(()) }
        })?;
        for key in missing.into_iter().filter(|key| exists(*key)).collect::<BTreeSet<_>>() {
            match values.find_uncached(name, key).map_err(io::Error::other)? {
                Some(payload) => visit(key, (*payload).clone())?,
                // Destroyed just now.
                None if !exists(key) => {}
                None => return Err(io::Error::other(format!("the value of secret {} v{} is missing", key.0.0, key.1))),
            }
        }
        Ok(())
    }

    /// Returns the snapshot key for a root key version, for snapshot files that other modules read or write.
    pub(crate) fn key_for(&self, path: &Path, version: u32) -> io::Result<Key> {
        self.key(path, version)
    }

    /// Returns a snapshot's key, from the root key version in its header. That version is part of every chunk's associated data.
    fn key(&self, path: &Path, version: u32) -> io::Result<Key> {
        let missing = || io::Error::other(MissingRoot { path: path.to_owned(), version });
        self.barrier.snapshot_key(version).ok_or_else(missing)
    }

    fn reader(&self, path: &Path) -> io::Result<SnapshotReader> {
        self.reader_on(&*self.disk, path)
    }

    fn reader_on(&self, disk: &dyn Disk, path: &Path) -> io::Result<SnapshotReader> {
        let version = read_header(disk, path).map_err(io::Error::other)?.key_version;
        SnapshotReader::open(disk, path, &self.key(path, version)?).map_err(io::Error::other)
    }

    /// Versions of the root key that a snapshot on this node needs.
    pub(crate) fn roots(&self) -> io::Result<std::collections::BTreeSet<u32>> {
        let _guard = self.exclusive.lock();
        let headers = self.list()?.into_iter().map(|path| read_header(&*self.disk, &path).map_err(io::Error::other));
        headers.map(|header| Ok(header?.key_version)).collect()
    }

    fn prune(&self) -> io::Result<()> {
        for path in self.list()?.into_iter().skip(SNAPSHOTS_MAX) {
            self.disk.remove(&path)?;
        }
        self.disk.sync_dir(&self.directory)
    }

    pub fn newest(&self) -> io::Result<Option<StoredSnapshot>> {
        for path in self.list()? {
            match read_header(&*self.disk, &path) {
                Ok(header) => return Ok(Some(StoredSnapshot { path, position: header.position })),
                // The repair task will find it too. Until then, an older snapshot is used.
                Err(error) => tracing::error!(%error, "skipping a snapshot that cannot be used"),
            }
        }
        Ok(None)
    }

    /// Loads the state of the newest snapshot, as a start would, without touching the databases.
    pub fn read_newest(&self) -> io::Result<State> {
        let path = self.newest()?.ok_or_else(|| io::Error::other("there is no snapshot"))?.path;
        Ok(AppliedState::read(&self.reader(&path)?, &path, MismatchPolicy::Refuse, |_, _, _| Ok(()))?.state)
    }

    pub(crate) fn receive_path(&self) -> io::Result<PathBuf> {
        let number = self.received.fetch_add(1, Ordering::Relaxed);
        Ok(self.directory.join(format!("{number:020}.{RECEIVED_EXTENSION}")))
    }

    /// Reads a whole file and returns the position in its header.
    pub fn verify(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.verify_on(&*self.disk, path)
    }

    /// Like [`verify`](Snapshots::verify), through another handle to the same disk, such as a throttled one.
    pub(crate) fn verify_on(&self, disk: &dyn Disk, path: &Path) -> io::Result<Vec<u8>> {
        let reader = self.reader_on(disk, path)?;
        if reader.header().cluster != self.owner.cluster {
            return Err(io::Error::other(format!("snapshot {} belongs to another cluster", path.display())));
        }
        reader.verify().map_err(io::Error::other)?;
        Ok(reader.header().position.clone())
    }

    /// Quarantines a snapshot by renaming it. Only the last quarantined file is kept.
    pub(crate) fn quarantine(&self, path: &Path) -> io::Result<()> {
        for old in self.files()?.iter().filter(|path| path.extension().is_some_and(|extension| extension == DAMAGED_EXTENSION)) {
            self.disk.remove(old)?;
        }
        self.disk.rename(path, &path.with_extension(DAMAGED_EXTENSION))?;
        self.disk.sync_dir(&self.directory)
    }

    /// Quarantines all snapshots except the one at `revision`, because their state is not trusted.
    pub(crate) fn quarantine_others(&self, revision: u64) -> io::Result<()> {
        let trusted = self.path_at(revision);
        // The oldest first, so that the newest is the one that is kept.
        self.list()?.iter().rev().filter(|path| **path != trusted).try_for_each(|path| self.quarantine(path))
    }
}

/// Rejects a value that was rewrapped with a newer key than the captured state has: the snapshot alone could not decrypt it.
fn check_key(captured: &EnvironmentMetadata, payload: &Payload, published: &PublishedView) -> io::Result<()> {
    let newest = captured.newest_key();
    let Some(version) = key_version(&payload.wrapped_key).ok().filter(|version| *version > newest) else { return Ok(()) };
    // A restore from a snapshot of an earlier release may have lost the key of a value. No newer state has it either.
    if published.view().state.environment(&captured.name).is_ok_and(|now| now.metadata.newest_key() >= version) {
        let why = format!("environment {} got a new key while its values were written to the snapshot", captured.name);
        return Err(io::Error::new(io::ErrorKind::Interrupted, why));
    }
    Ok(())
}

fn is_half_written(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == RECEIVED_EXTENSION || extension == PARTIAL_EXTENSION)
}

/// Returns the path of the snapshot at a revision. File names sort by revision, on every node.
pub(crate) fn path_at(directory: &Path, revision: u64) -> PathBuf {
    directory.join(format!("{revision:020}.{EXTENSION}"))
}

/// Lists the complete snapshots in a stopped node's directory, newest first. Quarantined ones are listed only if a mismatch is
/// accepted.
pub(crate) fn list_in(disk: &dyn Disk, directory: &Path, policy: MismatchPolicy) -> io::Result<Vec<PathBuf>> {
    if !disk.exists(directory)? {
        return Ok(Vec::new());
    }
    let mut files = disk.list(directory)?;
    files.sort();
    let paths = files.into_iter().rev().map(|name| directory.join(name));
    let is_listed =
        |extension: &OsStr| extension == EXTENSION || (extension == DAMAGED_EXTENSION && policy == MismatchPolicy::Accept);
    Ok(paths.filter(|path| path.extension().is_some_and(is_listed)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::View;
    use crate::engine::applied_state::values_in;
    use crate::engine::materializer::ValueChanges;
    use crate::testing::fixture;
    use node_domain::ids::EnvironmentName;
    use storage::MemoryDisk;

    #[test]
    fn that_the_databases_cannot_be_filled_is_no_damage_of_the_snapshot() {
        let path = PathBuf::from("state/production");
        let refused = MaterializedError::Unusable { path, why: "no space left on device".into() };
        assert!(!is_damage(&io::Error::other(refused)));
        assert!(is_damage(&io::Error::other("a record that does not decode")));
    }

    #[test]
    fn a_saved_snapshot_is_nothing_half_written() {
        let is = |name: &str| is_half_written(Path::new(name));
        assert!(is("7.received") && is("7.snapshot.partial") && !is("7.full") && !is("7.full.entry"));
    }

    #[test]
    fn a_snapshot_holds_no_value_under_a_key_that_came_after_its_state() {
        let mut world = fixture();
        let old = world.put("production", "db/password", "hunter2");
        let captured = AppliedState::genesis(world.state.clone());
        world.rotate("production");
        let newer = AppliedState::genesis(world.state.clone());
        let about = world.metadata("production");
        let new = world.barrier.rewrap(&about, &old.seal, old.payload.as_ref().unwrap()).unwrap().unwrap();

        let directory = tempfile::tempdir().unwrap();
        let owner = Owner { cluster: world.barrier.cluster(), node: 1 };
        let stores = Arc::new(Stores::new(directory.path().join("state"), Key::from_bytes([7; 32]), owner));
        let values = Arc::new(Values::new(stores.clone(), 0));
        let materializer = Materializer::start(stores.clone(), values.clone()).unwrap();
        let platform = Platform { disk: Arc::new(MemoryDisk::new()), ..Platform::real() };
        let snapshots = Snapshots::open(&platform, PathBuf::from("/snapshots"), world.barrier.clone(), owner, stores).unwrap();
        let key = values_in(&newer.state).next().unwrap();
        let added = vec![(EnvironmentName::parse("production").unwrap(), key, Arc::new(new.payload.unwrap()))];
        materializer.enqueue(ValueChanges { revision: newer.state.revision().0, added, removed: Vec::new() });
        let write = |standing: &AppliedState, now: &AppliedState| {
            let published = PublishedView::new(View { state: now.state.clone(), chain: now.chain });
            snapshots.write(Vec::new(), standing, &materializer, &values, &published)
        };

        assert_eq!(write(&captured, &newer).unwrap_err().kind(), io::ErrorKind::Interrupted);
        let path = write(&newer, &newer).unwrap();
        let mut opened = Vec::new();
        let open = |_, _, payload: Payload| {
            opened.push(
                world
                    .barrier
                    .open_uncached(&about, node_domain::decide::Purpose::Integrity.clearance(&old.seal), &payload)
                    .unwrap()
                    .expose()
                    .to_vec(),
            );
            Ok(())
        };
        AppliedState::read_values(&snapshots.reader(&path).unwrap(), open).unwrap();
        assert_eq!(opened, [b"hunter2"]);
        assert_eq!(snapshots.read_newest().unwrap().digest(), newer.state.digest());
        write(&captured, &captured).expect("a key that no state has any more keeps no snapshot from being written");
    }
}
