//! The journal archive: old audit records move to the backup store, so that nodes can delete their local copies.
//!
//! The leader uploads a segment once it is old enough, reads it back, and records it in the Raft log. Every node verifies that
//! file against the log and its own records before it deletes them ([`archiver`]). Older records are then read from the store
//! ([`reader`], [`search`]). A missing or changed file is reported ([`check`]), and its records are read from the audit backup
//! instead.
//!
//! Any node that is low on disk space uploads segments itself, whatever their age ([`space`]). A paused node commits them after
//! it has resumed ([`pending`]).
//!
//! # Design
//!
//! Every read is a record, so the audit log outgrows any disk. A segment is copied to the backup store as it is on the leader's
//! disk, encrypted. The node's encrypted identity is appended, so the cluster's seal can decrypt the copy anywhere.
//!
//! 1. **The leader uploads the segment** once its last record is `journal.keep_ms` old by log time, and reads the copy back.
//! 2. **It commits `journal.archived`,** with the first and last record, the link after the last one, and the file's digest.
//! 3. **Each node deletes its own segment** after it has fetched the copies, verified their digests, and compared the link with
//!    its own. One link covers all records before it.
//!
//! - **A node deletes only what it has verified itself.** A faulty leader or store costs disk space, not records. If a step
//!   fails, the segment stays, health gives the reason, and the step is retried.
//! - **Segment boundaries differ between nodes,** so copies may overlap after a leader change. The only gap is where a restored
//!   cluster started a new audit log.
//! - **Segments are deleted oldest first,** each durably before the next. An audit log with a gap does not open, and a power cut
//!   cannot cause one.
//! - **Missing data is an error, never an empty result.** Each read of archived records fetches their files again and checks them
//!   against the log. The error names a missing or altered file.
//! - **The list of copies is part of the state:** about 100 bytes each, without a limit. With segments of 16 MiB, that is 6 MB
//!   per archived terabyte.
//!
//! # Cost
//!
//! Every node reads every copy once. The index drops archived records, so searches scan the files in their time range. At most 8
//! callers per node read from the store at once.
//!
//! # Rejected alternatives
//!
//! - An index in the store. Queries for old records are rare, and have a time range.
//! - Deleting copies after some years. Verification from the first record needs all of them, or a signed head in their place.
//! - A separate archive format. It would be one more format to support, and what the scrub has verified would need verifying
//!   again.

mod archiver;
pub(crate) mod backup;
mod baseline;
mod check;
mod commit;
mod pending;
mod reader;
mod search;
mod space;

pub use archiver::run_archiver;
pub use backup::{BRANCH_HEAD, BackupStatus, BranchReader, UnrestoredSearch, run_audit_backup, run_scrub};
pub use baseline::{Baseline, BaselineError, BaselineId};
pub use check::run_segment_checks;
pub(crate) use commit::{describe_segment, read_stamp};
pub(crate) use pending::PendingSegment;
pub use reader::Reader;
pub use search::ArchiveSearch;
pub use space::resume_bytes;
pub(crate) use space::shares_file_system;

use crate::backups::{BackupError, BackupLocation};
use crate::config::{Config, JournalConfig};
use crate::engine::Engine;
use node_domain::areas::archive::ArchivedSegment;
use node_domain::ids::Revision;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use storage::Disk;
use storage::journal::{CopyError, CopyReader};
use storage_backup::Store;
use storage_crypto::key::Key;
use tokio::sync::Semaphore;

/// The limit on concurrent readers of the store. Each keeps one downloaded file on this node's disk.
const READERS_MAX: usize = 8;

/// One node's access to the archive.
pub struct Archive {
    engine: Arc<Engine>,
    location: Arc<BackupLocation>,
    disk: Arc<dyn Disk>,
    data_dir: PathBuf,
    /// Decrypts the files that any member has written.
    identity_key: Key,
    config: JournalConfig,
    segment_bytes: u64,
    backup: backup::Backup,
    readers: Arc<Semaphore>,
    temp_file_count: AtomicU64,
    /// Why the last attempt to archive failed.
    last_error: Mutex<Option<String>>,
    /// The errors of missing or damaged segments, keyed by each segment's last record.
    faults: Mutex<BTreeMap<u64, String>>,
}

/// Why old records cannot be read. None of these means that there were none.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("audit records {} to {} were archived to the backup store, but {} is missing there", .0.first.0, .0.last.0, .0.file())]
    Missing(ArchivedSegment),
    #[error("audit records {} to {} were archived to the backup store, but {} was changed or damaged: {why}", .segment.first.0, .segment.last.0, .segment.file())]
    Changed { segment: Box<ArchivedSegment>, why: String },
    #[error("audit records {} to {} were archived to the backup store, which is unavailable: {why}", .segment.first.0, .segment.last.0)]
    Unavailable { segment: Box<ArchivedSegment>, why: String },
    #[error("record {0} is neither on this node's disk nor in the backup store")]
    NotFound(u64),
    #[error("this node is already serving {READERS_MAX} reads from the backup store: try another node, or try again later")]
    Busy,
    #[error("the audit backup cannot be read: {0}")]
    Backup(String),
    #[error("this node has no audit backup: set backup.to to the location that the cluster was restored from")]
    NoBackup,
    #[error("the journal of this node cannot be read: {0}")]
    Journal(String),
}

/// A downloaded segment that was verified against the Raft log. Its file is deleted on drop.
struct OpenSegment {
    copy: CopyReader,
    _temp_file: TempFile,
}

/// A file that is deleted on drop. Leftovers of a crash are removed at the next start.
struct TempFile(PathBuf);

impl Drop for TempFile {
    fn drop(&mut self) {
        // Best effort: the next start removes leftovers.
        let _ = std::fs::remove_file(&self.0);
    }
}

impl Archive {
    /// Temporary files for uploads and downloads are created below `data_dir`.
    pub fn new(
        engine: Arc<Engine>,
        location: Arc<BackupLocation>,
        disk: Arc<dyn Disk>,
        data_dir: PathBuf,
        identity_key: Key,
        config: &Config,
    ) -> Archive {
        let readers = Arc::new(Semaphore::new(READERS_MAX));
        let temp_file_count = AtomicU64::new(0);
        let last_error = Mutex::default();
        Archive {
            engine,
            location,
            disk,
            data_dir,
            identity_key,
            config: config.journal.clone(),
            segment_bytes: config.storage.segment_bytes,
            backup: backup::Backup::default(),
            readers,
            temp_file_count,
            last_error,
            faults: Mutex::default(),
        }
    }

    /// Where this node's backup store is.
    pub fn location(&self) -> Arc<BackupLocation> {
        self.location.clone()
    }

    /// The oldest record that can be read without a gap before the newest: from this node's disk, or from the store.
    pub fn first_seq(&self) -> u64 {
        let first_local = Revision(self.engine.journal.first_seq());
        self.engine.view().state.areas().archive.oldest_before(first_local).0
    }

    /// Whether archiving by age is configured.
    pub fn archives_by_age(&self) -> bool {
        self.config.keep_ms > 0
    }

    /// The age at which records leave the nodes, in milliseconds; 0 if they never do.
    pub fn keep_ms(&self) -> u64 {
        if self.has_location() { self.config.keep_ms } else { 0 }
    }

    /// The directory of audit streams of the kind `file`.
    pub fn stream_directory(&self) -> PathBuf {
        self.config.stream_directory.clone().unwrap_or_else(|| self.data_dir.join("streams"))
    }

    /// Whether a backup location is configured.
    pub fn has_location(&self) -> bool {
        self.location.setting().is_some()
    }

    /// Why the last attempt to archive failed, if it did.
    pub fn last_error(&self) -> Option<String> {
        self.last_error.lock().clone()
    }

    fn is_leader(&self) -> bool {
        self.engine.backup.replica.is_leader()
    }

    /// The archived segment that contains a record, according to the Raft log.
    fn segment(&self, record: u64) -> Result<ArchivedSegment, ArchiveError> {
        let view = self.engine.view();
        view.state.areas().archive.segment_of(Revision(record)).copied().ok_or(ArchiveError::NotFound(record))
    }

    /// Downloads a segment, verifies it against the Raft log, and records any fault.
    async fn open(&self, segment: ArchivedSegment) -> Result<OpenSegment, ArchiveError> {
        let opened = self.fetch(segment).await;
        self.note_fault(&segment, opened.as_ref().err());
        opened
    }

    async fn fetch(&self, segment: ArchivedSegment) -> Result<OpenSegment, ArchiveError> {
        let unavailable = |error: BackupError| ArchiveError::Unavailable { segment: Box::new(segment), why: error.to_string() };
        let temp_file = self.temp_file();
        let store = self.location.store().await.map_err(unavailable)?;
        let fetched = store.fetch_file(&segment.file(), &temp_file.0).await;
        if !fetched.map_err(|error| unavailable(error.into()))? {
            return Err(ArchiveError::Missing(segment));
        }
        let disk = self.disk.clone();
        let path = temp_file.0.clone();
        let key = self.identity_key.duplicate();
        let opened = raft::offload(move || CopyReader::open(disk, &path, &segment.digest, &key)).await;
        let copy = opened
            .map_err(|error| ArchiveError::Unavailable { segment: Box::new(segment), why: error.to_string() })?
            .map_err(|error| match error {
                CopyError::Io(error) => ArchiveError::Unavailable { segment: Box::new(segment), why: error.to_string() },
                changed => ArchiveError::Changed { segment: Box::new(segment), why: changed.to_string() },
            })?;
        if (copy.first_seq(), copy.next_seq(), copy.chain()) != (segment.first.0, segment.last.0 + 1, segment.chain) {
            return Err(ArchiveError::Changed {
                segment: Box::new(segment),
                why: "it contains different records than expected".to_owned(),
            });
        }
        Ok(OpenSegment { copy, _temp_file: temp_file })
    }

    /// Returns a new temporary file name, in the directory that also holds temporary snapshots.
    fn temp_file(&self) -> TempFile {
        let number = self.temp_file_count.fetch_add(1, Ordering::Relaxed);
        TempFile(self.data_dir.join("backups").join(format!("{number:08}.segment")))
    }
}

/// How many files one regular check looks at. Requests to an object store cost time and money.
fn files_per_check(store: &Store) -> usize {
    if store.local_path("").is_some() { 64 } else { 4 }
}
