//! Creates a snapshot file on this node, verifies it, and signs its entry.

use super::increment::{self, IncrementBase, IncrementError};
use super::{BackupError, BackupTracker, create_error};
use crate::engine::snapshots::Snapshots;
use crate::engine::state_check::StateMismatch;
use crate::engine::{Barrier, PublishedView, View};
use crate::platform::Platform;
use node_domain::ids::Stamp;
use raft::Replica;
use raft::timeline::{LogPayloads, read_position};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use storage::{Disk, SnapshotHeader, SnapshotWriter};
use storage_backup::Entry;

/// A concurrent snapshot may replace the newest one before it is hard-linked.
const LINK_TRIES: usize = 3;
/// The space that must stay free after copying a snapshot. The log grows on the same disk, and a node that cannot write it stops.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// Creates snapshot files for backup sets on one node.
pub struct Backups {
    pub tracker: Arc<BackupTracker>,
    platform: Platform,
    directory: PathBuf,
    replica: Replica,
    snapshots: Arc<Snapshots>,
    published: Arc<PublishedView>,
    barrier: Arc<Barrier>,
    log: LogPayloads,
    file_count: AtomicU64,
}

/// A temporary snapshot file with its signed entry. The file is deleted on drop.
pub struct StagedSnapshot {
    pub path: PathBuf,
    pub entry: Entry,
    pub signed: Vec<u8>,
    /// A warning for the user, such as why a full snapshot replaced a requested increment. May be empty.
    pub note: String,
}

impl Drop for StagedSnapshot {
    fn drop(&mut self) {
        // Best effort: the next start removes leftovers.
        let _ = std::fs::remove_file(&self.path);
    }
}

/// The components whose data a snapshot contains, and the keys that encrypt it.
pub struct BackupSources {
    pub snapshots: Arc<Snapshots>,
    pub published: Arc<PublishedView>,
    pub barrier: Arc<Barrier>,
    pub log: LogPayloads,
}

impl Backups {
    /// Uses `directory` for temporary files, and removes those that a crash left there.
    pub fn new(
        platform: &Platform,
        directory: PathBuf,
        replica: Replica,
        sources: BackupSources,
        tracker: Arc<BackupTracker>,
    ) -> io::Result<Backups> {
        let BackupSources { snapshots, published, barrier, log } = sources;
        platform.disk.create_dir_all(&directory)?;
        remove_temp_files(&*platform.disk, &directory)?;
        let platform = platform.clone();
        let file_count = AtomicU64::new(0);
        Ok(Backups { tracker, platform, directory, replica, snapshots, published, barrier, log, file_count })
    }

    pub fn disk(&self) -> Arc<dyn Disk> {
        self.platform.disk.clone()
    }

    pub fn barrier(&self) -> &Barrier {
        &self.barrier
    }

    /// Why the saved records may not restore: the state that this node made of them does not load.
    pub(super) fn state_mismatch(&self) -> Option<String> {
        self.snapshots.state_check.mismatch().map(|mismatch| format!("{mismatch}, so a restore may refuse it"))
    }

    /// Creates a snapshot of the current state: an increment on `base` if possible, otherwise a full one.
    pub async fn create(self: Arc<Self>, base: Option<IncrementBase>) -> Result<StagedSnapshot, BackupError> {
        self.published.check_live()?;
        let mut note = String::new();
        if let Some(base) = base {
            let backups = self.clone();
            let staged = tokio::task::spawn_blocking(move || backups.create_increment(&base)).await.map_err(create_error)?;
            match staged {
                Ok(staged) => return Ok(staged),
                Err(IncrementError::NeedsFull(why)) => {
                    note = format!("saving a full snapshot instead of an incremental one: {why}")
                }
                Err(IncrementError::Failed(error)) => return Err(error),
            }
        }
        let path = self.create_full().await?;
        let backups = self.clone();
        tokio::task::spawn_blocking(move || backups.finish(path, None, note)).await.map_err(create_error)?
    }

    pub(super) fn log_time(&self, state: &node_domain::State) -> Stamp {
        self.platform.clock.log_time(state)
    }

    fn next_path(&self) -> PathBuf {
        self.directory.join(format!("{:08}.making", self.file_count.fetch_add(1, Ordering::Relaxed)))
    }

    /// Triggers a Raft snapshot and links it under a temporary name, so that it outlives the upload.
    async fn create_full(&self) -> Result<PathBuf, BackupError> {
        let mut last_error = None;
        for _ in 0..LINK_TRIES {
            self.replica.trigger_snapshot().await.map_err(|error| match StateMismatch::cause_of(&error) {
                Some(mismatch) => create_error(format!("{mismatch}. The node rebuilds it; see `holdfast cluster status`")),
                None => create_error(error),
            })?;
            let newest = self.snapshots.newest().map_err(create_error)?;
            let newest = newest.ok_or_else(|| create_error("there is nothing in this cluster yet"))?;
            let path = self.next_path();
            let to = path.clone();
            match raft::offload(move || link_or_copy(&newest.path, &to)).await.map_err(create_error)? {
                Ok(()) => return Ok(path),
                Err(error) => last_error = Some(error),
            }
        }
        Err(create_error(last_error.map_or_else(String::new, |error| format!("cannot open the newest snapshot: {error}"))))
    }

    pub(super) fn create_increment(&self, base: &IncrementBase) -> Result<StagedSnapshot, IncrementError> {
        let view = self.published.view();
        base.check(&view)?;
        let header = base.header(&view, self.platform.clock.now().as_ms(), self.replica.position());
        self.write_increment(base, &header, &view)
    }

    /// Creates the increment from `base` to a later full snapshot. Without it, no point between the two could be restored.
    pub(crate) async fn create_bridge(
        self: Arc<Self>,
        base: IncrementBase,
        full: PathBuf,
    ) -> Result<StagedSnapshot, BackupError> {
        let bridge = move || {
            let view = self.published.view();
            let full = storage::snapshot::read_header(&*self.platform.disk, &full)
                .map_err(create_error)
                .map_err(IncrementError::Failed)?;
            self.write_increment(&base, &base.header_up_to(&full), &view)
        };
        tokio::task::spawn_blocking(bridge).await.map_err(create_error)?.map_err(create_error)
    }

    fn write_increment(
        &self,
        base: &IncrementBase,
        header: &SnapshotHeader,
        view: &View,
    ) -> Result<StagedSnapshot, IncrementError> {
        let fault = |error: &dyn std::fmt::Display| IncrementError::Failed(create_error(error));
        let path = self.next_path();
        let key = self.snapshots.key_for(&path, header.key_version).map_err(|error| fault(&error))?;
        let disk = self.platform.disk.clone();
        let entropy = self.platform.entropy.clone();
        let mut writer = SnapshotWriter::create(disk, &path, header, &key, entropy).map_err(|error| fault(&error))?;
        let index = increment::write(&self.log, base, &header.at, view, &mut writer)?;
        writer.finish(&self.barrier.signer()).map_err(|error| fault(&error))?;
        self.finish(path, Some(index), String::new()).map_err(IncrementError::Failed)
    }

    /// Reads the file back to verify it, and signs an entry for it.
    fn finish(&self, path: PathBuf, log_index: Option<u64>, note: String) -> Result<StagedSnapshot, BackupError> {
        let result = self.verify_file(&path, log_index);
        if result.is_err() {
            let _ = std::fs::remove_file(&path);
        }
        let entry = result?;
        let signed = entry.sign(&self.barrier.signer());
        Ok(StagedSnapshot { path, entry, signed, note })
    }

    fn verify_file(&self, path: &Path, log_index: Option<u64>) -> Result<Entry, BackupError> {
        let disk: &dyn Disk = &*self.platform.disk;
        let checked = storage::snapshot::check(disk, path, |_| ()).map_err(create_error)?;
        let log_index = match log_index {
            Some(index) => index,
            None => read_position(&checked.header.position).map_err(create_error)?.index,
        };
        Ok(Entry::new(&checked, log_index))
    }
}

/// Hard-links a snapshot, or copies it if that fails, as it does across file systems or on one without hard links.
fn link_or_copy(snapshot: &Path, to: &Path) -> io::Result<()> {
    match std::fs::hard_link(snapshot, to) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            let disk = rustix::fs::statvfs(to.parent().unwrap_or(to))?;
            // Some file systems do not say how large they are.
            if disk.f_blocks > 0 {
                check_free_space(disk.f_bavail * disk.f_frsize, std::fs::metadata(snapshot)?.len())?;
            }
            std::fs::copy(snapshot, to).map(drop).inspect_err(|_| {
                // Best effort: the next start removes leftovers.
                let _ = std::fs::remove_file(to);
            })
        }
        linked => linked,
    }
}

fn check_free_space(free: u64, bytes: u64) -> io::Result<()> {
    if free >= bytes.saturating_add(FREE_BYTES_MIN) {
        return Ok(());
    }
    let why = format!("the snapshot has {} MiB, but only {} MiB are free for a copy", bytes >> 20, free >> 20);
    Err(io::Error::new(io::ErrorKind::StorageFull, why))
}

/// Removes only the node's numbered temporary files, because `backup.to` may name this directory too.
fn remove_temp_files(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
    let is_temporary = |name: &str| {
        let (number, rest) = name.split_once('.').unwrap_or_default();
        number.parse::<u64>().is_ok() && (rest.starts_with("making") || rest == "segment")
    };
    disk.list(directory)?.iter().filter(|name| is_temporary(name)).try_for_each(|name| disk.remove(&directory.join(name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::RealDisk;

    #[test]
    fn a_snapshot_on_another_disk_is_copied() {
        let directory = tempfile::tempdir().unwrap();
        // It lies on no disk that a link could be made from.
        let other_file_system = Path::new("/proc/version");
        let held = directory.path().join("0.making");
        link_or_copy(other_file_system, &held).unwrap();
        assert_eq!(std::fs::read(held).unwrap(), std::fs::read(other_file_system).unwrap());
        let gone = link_or_copy(&directory.path().join("gone"), &directory.path().join("1.making"));
        assert_eq!(gone.unwrap_err().kind(), io::ErrorKind::NotFound);
    }

    #[test]
    fn a_snapshot_copy_is_refused_if_it_would_use_the_space_that_the_log_needs() {
        assert!(check_free_space(2 << 30, 1 << 30).is_ok());
        let refused = check_free_space(1 << 30, 1 << 30).unwrap_err();
        assert_eq!(refused.to_string(), "the snapshot has 1024 MiB, but only 1024 MiB are free for a copy");
    }

    #[test]
    fn saved_snapshots_stay_where_a_node_makes_its_own() {
        let directory = tempfile::tempdir().unwrap();
        let saved = ["000001-00000000000000000007-00c0ffee.full", "000001-00000000000000000007-00c0ffee.full.entry"];
        for name in saved.into_iter().chain(["00000000.making", "00000001.making.partial", "00000000.segment"]) {
            std::fs::write(directory.path().join(name), "").unwrap();
        }
        std::fs::create_dir(directory.path().join("journal")).unwrap();
        remove_temp_files(&RealDisk, directory.path()).unwrap();
        assert_eq!(RealDisk.list(directory.path()).unwrap(), [saved[0], saved[1], "journal"]);
    }
}
