//! The journal (audit log): append-only, hash-chained records in encrypted segments, with one compressed block per batch. A
//! record's canonical bytes are its *leaf*.
//!
//! Appending queues a block for the writer thread. It is readable at once, and durable after the next [`Journal::sync`].
//! [`Journal::read`] recomputes the chain within each block, so it never returns a record with a wrong chain hash.

mod archive;
mod block;
mod handle;
mod index;
mod lookup;
mod open;
mod quarantine;
mod repair;
mod shared;
mod writer;

use std::{io, path::Path, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use storage_crypto::{Entropy, Key, OsEntropy};

pub use self::archive::{CopiedSegment, CopyError, CopyReader};
pub use self::block::{Block, StoredRecord};
pub use self::lookup::SeekPoint;
pub use self::quarantine::quarantine_damaged;
pub use self::repair::{CheckedSegment, JournalSpan};
use self::{block::ChainError, handle::Inner};
use crate::{
    disk::Disk,
    segment::{Owner, SEGMENT_BYTES, SegmentError},
    wal::Completion,
};

/// Options for opening a journal.
#[derive(Clone)]
pub struct JournalOptions {
    /// Bytes in a segment. A longer block gets a longer segment for itself.
    pub segment_bytes: u64,
    /// Leaf bytes of the newest blocks that are cached for readers that tail the journal.
    pub cache_bytes: usize,
    /// Leaf bytes that may wait for the writer before [`Journal::append`] blocks its caller.
    pub queue_bytes_max: usize,
    /// How long the writer waits for more blocks to batch. With zero, each block is written separately and at once.
    pub batch_delay: Duration,
    /// The source of nonces.
    pub entropy: Arc<dyn Entropy>,
}

impl Default for JournalOptions {
    fn default() -> Self {
        JournalOptions {
            segment_bytes: SEGMENT_BYTES,
            cache_bytes: 8 * 1024 * 1024,
            queue_bytes_max: 64 * 1024 * 1024,
            batch_delay: Duration::from_millis(100),
            entropy: Arc::new(OsEntropy),
        }
    }
}

/// The journal's range of records and latest chain hash. All zero for a journal that was never used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalHead {
    /// The oldest record that is kept.
    pub first_seq: u64,
    /// The number of the next record; 0 if the first block may start anywhere.
    pub next_seq: u64,
    /// The chain hash after the last record.
    pub chain: [u8; 32],
}

impl JournalHead {
    /// Whether there is no record to read.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.first_seq == self.next_seq
    }
}

/// Counters since the journal was opened, and its size now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalStats {
    /// Blocks written.
    pub blocks: u64,
    /// Records in them.
    pub records: u64,
    /// Their leaves' bytes before compression.
    pub leaf_bytes: u64,
    /// Bytes written for them.
    pub written_bytes: u64,
    /// `fdatasync` calls.
    pub syncs: u64,
    /// Segments in use.
    pub segments: u64,
    /// Leaf bytes that wait for the writer.
    pub queued_bytes: u64,
}

/// An error from a journal operation.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The directory could not be opened, or a segment could not be read.
    #[error(transparent)]
    Segment(#[from] SegmentError),
    /// A block is corrupt, or the hash chain is broken.
    #[error("journal record {seq} in {path} is not what was written: {why}; the journal was changed or is damaged", path = path.display())]
    Corrupt {
        /// The first record that cannot be trusted.
        seq: u64,
        /// The file that holds it, or the journal's directory for a block in memory.
        path: PathBuf,
        /// A description of the corruption.
        why: String,
    },
    /// A block does not follow the last one.
    #[error("journal block {first_seq} does not continue the journal at record {next_seq}: {why}")]
    NotNext {
        /// The block's first record.
        first_seq: u64,
        /// The record that has to come next.
        next_seq: u64,
        /// What differs.
        why: &'static str,
    },
    /// A record older than the oldest that is kept.
    #[error("journal record {seq} is not kept here, the journal starts at {first_seq}")]
    NotKept {
        /// The requested record.
        seq: u64,
        /// The oldest retained record.
        first_seq: u64,
    },
    /// An earlier write or sync failed, or the journal is closed.
    #[error("{0}")]
    Failed(String),
}

impl JournalError {
    /// The path of the corrupt file, if this error reports corruption.
    #[must_use]
    pub fn damaged_path(&self) -> Option<&Path> {
        match self {
            JournalError::Segment(SegmentError::Corrupt { path, .. }) | JournalError::Corrupt { path, .. } => Some(path),
            _ => None,
        }
    }
}

impl From<JournalError> for io::Error {
    fn from(error: JournalError) -> Self {
        io::Error::other(error)
    }
}

/// The journal of one node. Clones are the same journal.
#[derive(Clone)]
pub struct Journal(Arc<Inner>);

impl Journal {
    /// Opens the journal in `dir`, or starts one where there is none, and starts its thread.
    ///
    /// Only the newest segment is read; older ones are checked when they are read from.
    ///
    /// # Errors
    /// If durable data is corrupt or missing, was encrypted with another key or written by a newer release, or on an I/O error.
    /// Nothing is truncated then.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        key: Key,
        owner: Owner,
        options: JournalOptions,
    ) -> Result<(Journal, JournalHead), JournalError> {
        let inner = open::open(disk, dir, key, owner, options)?;
        let head = inner.head();
        Ok((Journal(Arc::new(inner)), head))
    }

    /// Appends a block. It is readable at once, and durable after the next [`Journal::sync`]. The first block of a new journal
    /// may start anywhere; every other must continue the head's sequence number and chain hash.
    ///
    /// Blocks the caller while more than `queue_bytes_max` wait to be written.
    ///
    /// # Errors
    /// When the block does not follow, or writing failed before.
    pub fn append(&self, block: Block) -> Result<(), JournalError> {
        self.0.append(block)
    }

    /// Calls `done` when everything appended so far is durable.
    pub fn sync(&self, done: Completion) {
        self.0.sync(done);
    }

    /// Waits until everything appended so far is durable.
    ///
    /// # Errors
    /// When a write or sync failed, now or before.
    pub fn sync_blocking(&self) -> Result<(), JournalError> {
        let (done, receiver) = Completion::channel();
        self.sync(done);
        match receiver.recv() {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(JournalError::Failed(error.to_string())),
            Err(_) => Err(JournalError::Failed("the journal writer has stopped".to_owned())),
        }
    }

    /// Reads consecutive records from `from_seq` until either limit is reached. Returns at least one, or none at the head.
    ///
    /// # Errors
    /// If `from_seq` is no longer retained, or the data is corrupt.
    pub fn read(&self, from_seq: u64, max_records: usize, max_bytes: usize) -> Result<Vec<StoredRecord>, JournalError> {
        self.0.read(from_seq, max_records, max_bytes)
    }

    /// Reads the whole journal and verifies every checksum, authentication tag and chain hash. Returns the verified head.
    ///
    /// # Errors
    /// At the first corrupt record.
    pub fn verify(&self) -> Result<JournalHead, JournalError> {
        self.0.verify()
    }

    /// The current head, including blocks that are not durable yet.
    #[must_use]
    pub fn head(&self) -> JournalHead {
        self.0.head()
    }

    /// The oldest record that is kept.
    #[must_use]
    pub fn first_seq(&self) -> u64 {
        self.0.head().first_seq
    }

    /// The first error of a write or sync. Once there is one, nothing is written any more.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.0.failure()
    }

    /// Discards every record, as after installing a snapshot on a node with an empty or diverged journal. The next block must
    /// start at `first_seq` with `chain`. The old segments stay on disk as `*.superseded`, and can be
    /// [restored](Journal::restore_quarantined). Durable on return.
    ///
    /// # Errors
    /// When a write or sync fails; after a crash in between, either the old journal or the new one is there.
    pub fn reset(&self, first_seq: u64, chain: [u8; 32]) -> Result<(), JournalError> {
        self.0.reset(first_seq, chain)
    }

    /// Counters and sizes.
    #[must_use]
    pub fn stats(&self) -> JournalStats {
        self.0.stats()
    }

    /// Evicts the oldest written blocks until at most `keep_bytes` are cached. Returns the bytes that remain.
    pub fn shrink_cache(&self, keep_bytes: usize) -> usize {
        self.0.shrink_cache(keep_bytes)
    }

    /// Writes and syncs the queued blocks, and stops the writer thread.
    pub fn close(self) {
        self.0.close();
    }
}

fn corrupt(path: &Path, error: ChainError) -> JournalError {
    JournalError::Corrupt { seq: error.seq, path: path.to_owned(), why: error.why }
}

/// Leaf bytes of a block.
fn leaf_bytes(leaves: &[Bytes]) -> usize {
    leaves.iter().map(Bytes::len).sum()
}
