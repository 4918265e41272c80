//! The write-ahead log: Raft's entries, vote, committed and purged positions, durable when their callback fires.
//!
//! Everything goes through one queue, in the order of the calls. One thread drains it: one write, one `fdatasync`, then the
//! callbacks in order. What was appended can be read as soon as [`Wal::append`] returns. The first failed write or sync is
//! final: it and every later request get the error, and the node has to stop.

mod core;
mod records;
mod recovery;
mod scrub;
mod shared;
mod stopwatch;
mod view;
mod writer;

use std::{io, path::Path, sync::Arc, time::Duration};

use bytes::Bytes;
use storage_crypto::{Entropy, Key, OsEntropy};

pub use self::writer::WalDriver;
use self::{core::Operation, shared::Shared, writer::Inner};
pub use crate::segment::SegmentError as WalError;
use crate::{
    disk::Disk,
    segment::{Owner, SEGMENT_BYTES},
    workers,
};

/// The maximum payload of one entry. Batches stay far below it; it bounds the allocation for a corrupt length.
pub const ENTRY_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Options for opening the log.
#[derive(Clone)]
pub struct WalOptions {
    /// Bytes in a segment. A longer entry gets a longer segment for itself.
    pub segment_bytes: u64,
    /// Payload bytes of the newest entries that stay in memory; entries that are not yet durable stay beyond that.
    pub cache_bytes: usize,
    /// Payload bytes that may wait for the writer before [`Wal::append`] blocks its caller.
    pub queue_bytes_max: usize,
    /// The source of nonces.
    pub entropy: Arc<dyn Entropy>,
}

impl Default for WalOptions {
    fn default() -> Self {
        WalOptions {
            segment_bytes: SEGMENT_BYTES,
            cache_bytes: 16 * 1024 * 1024,
            queue_bytes_max: 64 * 1024 * 1024,
            entropy: Arc::new(OsEntropy),
        }
    }
}

/// The state of the log after recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// The newest vote.
    pub vote: Option<Bytes>,
    /// The newest committed position that reached the disk; it may be older than the last one saved.
    pub committed: Option<Bytes>,
    /// The last purged index, and the metadata saved with it.
    pub purged: Option<(u64, Bytes)>,
    /// The index of the oldest entry, or `None` if the log is empty.
    pub first_index: Option<u64>,
    /// The newest entry.
    pub last: Option<(u64, Bytes)>,
}

/// Counters since the log was opened, and its size now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WalStats {
    /// `fdatasync` calls for requests.
    pub syncs: u64,
    /// Requests that were made durable.
    pub requests: u64,
    /// Entries that were made durable.
    pub entries: u64,
    /// Payload bytes of those entries.
    pub bytes: u64,
    /// Bytes of all segments in use, including their free space.
    pub live_bytes: u64,
    /// Segments in use.
    pub segments: u64,
    /// Payload bytes that wait for the writer.
    pub queued_bytes: u64,
    /// Whether the next segment is preallocated. If it stays false, the disk may be full: see `spare_failure`.
    pub spare_ready: bool,
    /// Why preallocation failed. Not fatal until the current segment is full.
    pub spare_failure: Option<String>,
}

/// A callback that runs when a request is durable or has failed.
///
/// It runs exactly once: dropping it uncalled reports an error.
pub struct Completion(Option<Callback>);

type Callback = Box<dyn FnOnce(io::Result<()>) + Send>;

impl Completion {
    /// Calls `callback` on the log's thread; it must be short and must not wait for the log.
    pub fn new(callback: impl FnOnce(io::Result<()>) + Send + 'static) -> Completion {
        Completion(Some(Box::new(callback)))
    }

    /// A callback that discards the result.
    #[must_use]
    pub fn ignore() -> Completion {
        Completion::new(|_| ())
    }

    /// Returns a callback and the channel that receives its result.
    #[must_use]
    pub fn channel() -> (Completion, std::sync::mpsc::Receiver<io::Result<()>>) {
        let (sender, receiver) = std::sync::mpsc::sync_channel(1);
        // The receiver may have been dropped.
        (Completion::new(move |result| drop(sender.send(result))), receiver)
    }

    /// Completes the request with `result`.
    pub fn call(mut self, result: io::Result<()>) {
        if let Some(callback) = self.0.take() {
            callback(result);
        }
    }
}

impl Drop for Completion {
    fn drop(&mut self) {
        if let Some(callback) = self.0.take() {
            callback(Err(io::Error::other("write-ahead log dropped the request")));
        }
    }
}

impl std::fmt::Debug for Completion {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Completion(..)")
    }
}

/// Decodes and re-encodes the records of a frame body, for fuzzing.
pub(crate) fn roundtrip_body(body: Bytes) -> Option<Vec<u8>> {
    let mut encoded = Vec::new();
    records::Record::decode_all(body)?.iter().for_each(|record| record.encode(&mut encoded));
    Some(encoded)
}

/// The write-ahead log of one node. Clones are the same log.
#[derive(Clone)]
pub struct Wal(Arc<Inner>);

impl Wal {
    /// Opens or creates the log in `dir`, and starts its threads.
    ///
    /// # Errors
    /// If durable data is corrupt or missing, was encrypted with another key or written by a newer release, or on an I/O error.
    /// Nothing is truncated then.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        key: Key,
        owner: Owner,
        options: WalOptions,
    ) -> Result<(Wal, Recovered), WalError> {
        if workers::are_simulated() {
            let (driver, recovered) = recovery::recover(disk, dir, key, owner, &options, false)?;
            return Ok((Wal(Arc::new(Inner::simulated(driver, &options))), recovered));
        }
        let (driver, recovered) = recovery::recover(disk, dir, key, owner, &options, true)?;
        let inner = Inner::start(driver, &options).map_err(WalError::io("starting the writer of", dir))?;
        Ok((Wal(Arc::new(inner)), recovered))
    }

    /// Opens the log without threads: nothing is written until the returned driver is stepped. For simulations.
    ///
    /// # Errors
    /// As [`Wal::open`].
    pub fn open_manual(
        disk: Arc<dyn Disk>,
        dir: &Path,
        key: Key,
        owner: Owner,
        options: WalOptions,
    ) -> Result<(Wal, WalDriver, Recovered), WalError> {
        let (driver, recovered) = recovery::recover(disk, dir, key, owner, &options, false)?;
        Ok((Wal(Arc::new(Inner::manual(&driver, &options))), driver, recovered))
    }

    /// Appends entries, which must follow the last one without a hole. They can be read at once; `done` is called when they are durable.
    ///
    /// Blocks the caller while more than `queue_bytes_max` wait to be written.
    pub fn append(&self, entries: Vec<(u64, Bytes)>, done: Completion) {
        self.0.wait_for_space();
        self.shared().submit(Operation::Append(entries), done);
    }

    /// Saves Raft's vote; durable when `done` is called.
    pub fn save_vote(&self, vote: Bytes, done: Completion) {
        self.shared().submit(Operation::Vote(vote), done);
    }

    /// Saves the committed position without a sync. It is written with the next request, or when the log has been idle for a
    /// while, and becomes durable with the next sync.
    pub fn save_committed(&self, committed: Bytes) {
        self.shared().submit(Operation::Committed(committed), Completion::ignore());
    }

    /// Removes the entries at `index` and above.
    pub fn truncate_from(&self, index: u64, done: Completion) {
        self.shared().submit(Operation::Truncate(index), done);
    }

    /// Removes the entries up to and including `index`, which may lie beyond the last one, and saves `meta` with that. Files are
    /// removed in the background after `done`.
    pub fn purge_through(&self, index: u64, meta: Bytes, done: Completion) {
        self.shared().submit(Operation::Purge(index, meta), done);
    }

    /// Reads consecutive entries in `from..to_exclusive`, up to `max_bytes` of payload but at least one. Empty if `from` is past
    /// the last entry.
    ///
    /// # Errors
    /// If `from` was purged, or a frame is unreadable or corrupt.
    pub fn read(&self, from: u64, to_exclusive: u64, max_bytes: usize) -> io::Result<Vec<(u64, Bytes)>> {
        self.shared().read(from, to_exclusive, max_bytes)
    }

    /// The newest entry.
    #[must_use]
    pub fn last(&self) -> Option<(u64, Bytes)> {
        self.shared().state.lock().view.last()
    }

    /// The index of the oldest entry, or `None` if the log is empty.
    #[must_use]
    pub fn first_index(&self) -> Option<u64> {
        self.shared().state.lock().view.first_index()
    }

    /// The index that the next entry must have, or `None` if the log is new and accepts any.
    #[must_use]
    pub fn next_index(&self) -> Option<u64> {
        self.shared().state.lock().view.next_index()
    }

    /// The newest vote, durable or not.
    #[must_use]
    pub fn vote(&self) -> Option<Bytes> {
        self.shared().state.lock().view.vote.clone()
    }

    /// The newest committed position, durable or not.
    #[must_use]
    pub fn committed(&self) -> Option<Bytes> {
        self.shared().state.lock().view.committed.clone()
    }

    /// The last purged index, durable or not, and the metadata saved with it.
    #[must_use]
    pub fn purged(&self) -> Option<(u64, Bytes)> {
        self.shared().state.lock().view.purged.clone()
    }

    /// The first error of a write or sync. Once there is one, nothing is written any more.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.shared().state.lock().failure.clone()
    }

    /// The elapsed time of the current write, or `None` if idle. A growing value indicates a hung disk.
    #[must_use]
    pub fn stalled_for(&self) -> Option<Duration> {
        self.shared().stopwatch().elapsed()
    }

    /// The longest write since the last call, including the current one. Zero if there was none.
    #[must_use]
    pub fn slowest_write(&self) -> Duration {
        self.shared().stopwatch().take_longest()
    }

    /// Disk space from the frame with the first entry after `index` to the end of the newest written entry.
    #[must_use]
    pub fn bytes_after(&self, index: u64) -> u64 {
        self.shared().state.lock().view.bytes_after(index)
    }

    /// The entry through which the log must be purged so that the rest takes at most `bytes`. `None` if it already does.
    #[must_use]
    pub fn purge_index_for(&self, bytes: u64) -> Option<u64> {
        self.shared().state.lock().view.purge_index_for(bytes)
    }

    /// Counters and sizes.
    #[must_use]
    pub fn stats(&self) -> WalStats {
        self.shared().stats()
    }

    /// Evicts the oldest written entries until at most `keep_bytes` are cached. Returns the bytes that remain.
    pub fn shrink_cache(&self, keep_bytes: usize) -> usize {
        self.shared().state.lock().view.shrink_cache(keep_bytes)
    }

    /// Writes the queued requests and stops the threads. Later requests fail.
    pub fn close(self) {
        self.0.close();
    }

    fn shared(&self) -> &Shared {
        self.0.shared()
    }
}
