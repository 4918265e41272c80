//! Pausing on a full disk: how to recognize one, and when the node may resume.
//!
//! The stores accept no write after a failed one, so a node resumes by opening them again, as it does at a start.

use node_core::archive::resume_bytes;
use node_core::config::Config;
use node_core::paused_archiver::PausedArchiver;
use proto_time::Backoff;
use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use storage::disk::free_bytes;
use tokio::time::Instant;

/// A disk with fewer free bytes is full.
const FULL_BYTES: u64 = 1 << 20;
/// Time between two attempts to archive, unless the first has freed space.
const ARCHIVE_RETRY: Duration = Duration::from_secs(3);
/// Time between two checks of the free space.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The backoff before resuming. A node that pauses again soon needs more space than was free, so it waits longer each time. The
/// backoff resets once the node has run for the maximum delay.
const RESUME_BACKOFF: Backoff = Backoff::from_millis(500, 60_000);

/// The disk of one node's data directory.
pub(crate) struct DiskSpace {
    directory: PathBuf,
    needed_bytes: u64,
    backoff: Backoff,
    resumed: Option<Instant>,
}

impl DiskSpace {
    pub(crate) fn new(config: &Config) -> DiskSpace {
        let needed_bytes = resume_bytes(config.storage.segment_bytes);
        DiskSpace { directory: config.node.data.clone(), needed_bytes, backoff: RESUME_BACKOFF, resumed: None }
    }

    /// The same disk, for this many nodes that share it.
    pub(crate) fn shared_by(self, nodes: u64) -> DiskSpace {
        DiskSpace { needed_bytes: self.needed_bytes * nodes, ..self }
    }

    /// Whether too little is free to open the stores.
    pub(crate) async fn is_full(&self) -> bool {
        let directory = self.directory.clone();
        raft::offload(move || free_bytes(&directory).is_some_and(|free| free < FULL_BYTES)).await.unwrap_or(false)
    }

    /// The message for the operator when the node pauses.
    pub(crate) fn pause_message(&self) -> String {
        let directory = self.directory.display();
        let mebibytes = self.needed_bytes.div_ceil(1 << 20);
        format!("paused: No space left on device for {directory}. It resumes by itself when {mebibytes} MiB are free")
    }

    /// Waits until the node has enough space to resume. `archiver` frees space concurrently, so a hung backup location does not
    /// delay resuming.
    pub(crate) async fn wait_for_space(&mut self, archiver: Option<PausedArchiver>) {
        // More than is needed, so that the node does not pause again at once.
        let directory = self.directory.clone();
        let wanted_bytes = 2 * self.needed_bytes;
        let archiving = Box::pin(async move {
            match &archiver {
                Some(archiver) => free_space(archiver, &directory, wanted_bytes).await,
                None => std::future::pending().await,
            }
        });
        tokio::select! {
            () = archiving => {}
            () = self.poll_space() => {}
        }
    }

    async fn poll_space(&mut self) {
        if self.resumed.is_none_or(|resumed| resumed.elapsed() >= RESUME_BACKOFF.max()) {
            self.backoff = RESUME_BACKOFF;
        }
        tokio::time::sleep(self.backoff.next_delay()).await;
        loop {
            let directory = self.directory.clone();
            let bytes = self.needed_bytes;
            if raft::offload(move || has_space(&directory, bytes)).await.unwrap_or(false) {
                self.resumed = Some(Instant::now());
                return;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// How the operator of a paused node gets it running again.
pub(crate) fn advice(config: &Config) -> &'static str {
    if PausedArchiver::is_enabled(config) {
        "It tries to move old audit records to backup.to; if that fails, enlarge the volume"
    } else {
        "Enlarge the volume, or let it archive audit records: set journal.archive_on_low_space = true, with backup.to on other \
         storage, and restart it"
    }
}

/// Archives records whenever fewer than `bytes` are free. Never ends.
async fn free_space(archiver: &PausedArchiver, directory: &Path, bytes: u64) {
    let mut reported = None;
    loop {
        let directory = directory.to_owned();
        if raft::offload(move || has_space(&directory, bytes)).await.unwrap_or(true) {
            tokio::time::sleep(ARCHIVE_RETRY).await;
        } else if let Err(why) = archiver.archive_oldest().await {
            if reported.as_ref() != Some(&why) {
                tracing::warn!("this paused node cannot free more space by archiving: {why}");
            }
            reported = Some(why);
            tokio::time::sleep(ARCHIVE_RETRY).await;
        }
    }
}

/// Whether a failure was caused by a full disk or an exceeded quota. Failures arrive as text, because they pass through Raft.
pub(crate) fn is_cause_of(failure: &str) -> bool {
    [Errno::NOSPC, Errno::DQUOT].into_iter().any(|errno| failure.contains(&io::Error::from(errno).to_string()))
}

/// Any other error than a lack of space is left for the stores to report.
fn has_space(directory: &Path, bytes: u64) -> bool {
    let is_refused = |error: io::Error| matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
    free_bytes(directory).is_none_or(|free| free >= bytes) && !probe(directory, bytes).is_err_and(is_refused)
}

/// Allocates the space and releases it: the number of free bytes shows neither a quota nor a lack of inodes.
fn probe(directory: &Path, bytes: u64) -> io::Result<()> {
    let mut file = tempfile::tempfile_in(directory)?;
    match fallocate(&file, FallocateFlags::empty(), 0, bytes) {
        Err(Errno::NOTSUP) => file.write_all(&[0; 4096]).and_then(|()| file.sync_data()),
        allocated => Ok(allocated?),
    }
}
