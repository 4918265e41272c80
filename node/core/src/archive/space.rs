//! Decides when a node is low on disk space, and which records must leave it then.

use super::Archive;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use storage_backup::Store;

/// Segments that a node creates soon after it resumes: the current and the next one, of both the log and the journal.
const RESUME_SEGMENTS: u64 = 4;
/// Space for the databases, in addition to the segments.
const DATABASE_BYTES: u64 = 8 << 20;
/// The reserve of a large disk: twice the free space at which health warns.
const RESERVE_BYTES_MAX: u64 = 4 << 30;

/// Free bytes that a paused node needs to resume.
pub fn resume_bytes(segment_bytes: u64) -> u64 {
    RESUME_SEGMENTS * segment_bytes + DATABASE_BYTES
}

/// Whether `store` is a directory on the file system of `data`. Archiving frees no space then.
pub(crate) async fn shares_file_system(store: &Store, data: &Path) -> bool {
    let (Some(directory), data) = (store.local_path(""), data.to_owned()) else { return false };
    let compared = raft::offload(move || Some(directory.metadata().ok()?.dev() == data.metadata().ok()?.dev()));
    matches!(compared.await, Ok(Some(true)))
}

impl Archive {
    /// Whether less than the reserve is free on this node's disk.
    pub(crate) async fn is_low_on_space(&self) -> bool {
        self.shortfall_bytes().await > 0
    }

    /// The record before which all must be archived to restore this node's free space reserve; 0 if none must.
    pub(super) async fn excess_end(&self) -> u64 {
        let bytes = if self.config.archives_on_low_space() { self.shortfall_bytes().await } else { 0 };
        if bytes == 0 {
            return 0;
        }
        // If the store is unavailable, the upload reports that.
        if let Ok(store) = self.location.store().await
            && shares_file_system(&store, &self.data_dir).await
        {
            return 0;
        }
        let spans = self.engine.journal.spans();
        let count = bytes.div_ceil(self.segment_bytes) as usize;
        spans.iter().take(count).filter_map(|span| span.next_seq).max().unwrap_or(0)
    }

    async fn shortfall_bytes(&self) -> u64 {
        let data = self.data_dir.clone();
        let found = raft::offload(move || rustix::fs::statvfs(data.as_path()).ok().filter(|disk| disk.f_blocks > 0));
        let Ok(Some(disk)) = found.await else { return 0 };
        let reserve = reserve_bytes(disk.f_blocks.saturating_mul(disk.f_frsize), self.segment_bytes, self.is_leader());
        reserve.saturating_sub(disk.f_bavail.saturating_mul(disk.f_frsize))
    }
}

/// The space to keep free. The leader's is larger, so that on equal disks only one node uploads.
fn reserve_bytes(disk_bytes: u64, segment_bytes: u64, is_leader: bool) -> u64 {
    let reserve = (disk_bytes / 4).min(RESERVE_BYTES_MAX).max(2 * resume_bytes(segment_bytes));
    if is_leader { reserve + reserve / 8 } else { reserve }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_is_a_quarter_of_the_disk_within_limits() {
        let mebibytes = |disk: u64, is_leader| reserve_bytes(disk << 20, 16 << 20, is_leader) >> 20;
        assert_eq!([256, 4_000, 1_000_000].map(|disk| mebibytes(disk, false)), [144, 1_000, 4_096]);
        assert!(mebibytes(4_000, true) > mebibytes(4_000, false));
    }

    #[tokio::test]
    async fn a_directory_beside_the_data_shares_its_file_system() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::directory(&directory.path().join("backups")).unwrap();
        assert!(shares_file_system(&store, directory.path()).await);
    }
}
