//! A node's durable storage: the write-ahead log, the journal (audit log), materialized state, snapshots, and the node's
//! identity.
//!
//! The source of truth is the newest snapshot, the [`wal`] after it, and the [`journal`]. The [`materialized`] state (sled) is
//! written asynchronously and can always be rebuilt from them. Everything on disk is encrypted with keys from the caller, starts
//! with a format version and is checksummed. Each function documents what is durable when it returns. All I/O except sled's goes
//! through a [`Disk`].
//!
//! # This crate never
//! interprets secrets, opens a socket, reads the wall clock, or truncates data that it reported as durable: corruption is an
//! error, and the files are left untouched.

#![forbid(unsafe_code)]

pub mod disk;
#[doc(hidden)]
pub mod fuzzing;
pub mod identity;
pub mod idle;
pub mod journal;
pub mod journal_index;
mod keyspace;
mod lz4;
pub mod materialized;
pub mod segment;
pub mod snapshot;
pub mod wal;
mod work_queue;
pub mod workers;

pub use disk::{Disk, DiskFile, RealDisk, memory::MemoryDisk, throttled::ReadThrottle, throttled::ThrottledDisk};
pub use identity::{DataDirLock, Identity, IdentityError};
pub use journal::{Block, Journal, JournalError, JournalHead, JournalOptions, JournalSpan, JournalStats, StoredRecord};
pub use materialized::{Database, DatabaseOptions, MaterializedError, PageCache, RowOp};
pub use segment::{Owner, SegmentError};
pub use snapshot::{Contents, SnapshotError, SnapshotHeader, SnapshotReader, SnapshotSummary, SnapshotWriter, StatePoint};
pub use storage_crypto::injected_bugs;
pub use wal::{Completion, Recovered, Wal, WalDriver, WalError, WalOptions, WalStats};
