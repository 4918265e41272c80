//! Detects a backup directory on the data's disk, as when its volume is no longer mounted. The mount point may still accept files,
//! so no backup fails.

use node_core::config::Config;
use parking_lot::Mutex;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use url::Url;

/// A marker file in the data directory. It holds the backup directory's path once that has been seen on a separate file system.
const MARKER: &str = "backup-volume";
const CHECK_EVERY: Duration = Duration::from_secs(2);

/// Where the package expects a backup volume to be mounted.
const MOUNT_POINT: &str = "var/backups/holdfast";

/// Why the backups are on the data's disk, with the text for the health indicator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SharedDisk {
    /// A volume is missing.
    Unintended(String),
    /// The operator named a directory there.
    Chosen(String),
}

pub(super) struct BackupVolume {
    data: PathBuf,
    /// `None` without backups, or with an object store.
    directory: Option<PathBuf>,
    shared_disk: Mutex<Option<SharedDisk>>,
}

impl BackupVolume {
    pub(super) fn new(config: &Config) -> BackupVolume {
        let directory = config.backup.to.as_deref().and_then(|to| match Url::parse(to) {
            Ok(url) => url.to_file_path().ok().filter(|_| url.scheme() == "file"),
            Err(_) => Some(PathBuf::from(to)),
        });
        BackupVolume { data: config.node.data.clone(), directory, shared_disk: Mutex::new(None) }
    }

    pub(super) fn shared_disk(&self) -> Option<SharedDisk> {
        self.shared_disk.lock().clone()
    }

    /// Runs on every node, because any may become the leader. A file server that hangs blocks only this check.
    pub(super) async fn watch(&self, disk: Arc<dyn Disk>) {
        let Some(directory) = &self.directory else { return };
        loop {
            let disk = disk.clone();
            let data = self.data.clone();
            let directory = directory.clone();
            if let Ok(found) = raft::offload(move || check(&*disk, &data, &directory)).await {
                *self.shared_disk.lock() = found;
            }
            tokio::time::sleep(CHECK_EVERY).await;
        }
    }
}

fn check(disk: &dyn Disk, data: &Path, directory: &Path) -> Option<SharedDisk> {
    let is_separate = directory.metadata().ok()?.dev() != data.metadata().ok()?.dev();
    let marker = data.join(MARKER);
    let name = directory.as_os_str().as_bytes();
    let was_separate = std::fs::read(&marker).is_ok_and(|stored| stored == name);
    if is_separate && !was_separate {
        // The next check tries again, and other indicators report a data directory that cannot be written.
        let _ = storage::disk::replace(disk, &marker, name);
    }
    let shown = directory.display();
    if is_separate {
        None
    } else if was_separate {
        Some(SharedDisk::Unintended(format!(
            "{shown} was on another volume, and is now on the same disk as the data: mount the volume and restart this node. If this \
             is intended, delete {}",
            marker.display()
        )))
    } else if directory.ends_with(MOUNT_POINT) {
        Some(SharedDisk::Unintended(format!(
            "{shown} is on the same disk as the data, so the backups would be lost with it: mount other storage there, or change \
             backup.to"
        )))
    } else {
        Some(SharedDisk::Chosen("the backups are on the same disk as the data".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_directory_that_was_on_another_volume_warns_until_it_is_back() {
        let home = tempfile::tempdir().unwrap();
        let data = home.path();
        let other_volume = Path::new("/dev");
        let directory = data.join("backups");
        let warns_on = |volume: &Path| {
            let _ = std::fs::remove_file(&directory);
            std::os::unix::fs::symlink(volume, &directory).unwrap();
            matches!(check(&storage::RealDisk, data, &directory), Some(SharedDisk::Unintended(_)))
        };
        assert_eq!([data, other_volume, data, data, other_volume].map(warns_on), [false, false, true, true, false]);
        assert!(matches!(check(&storage::RealDisk, data, data), Some(SharedDisk::Chosen(_))), "backup.to was changed");
        std::fs::remove_file(data.join(MARKER)).unwrap();
        assert!(!warns_on(data));
    }
}
