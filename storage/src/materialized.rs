//! Materialized state: encrypted rows in sled, written after the log and always rebuildable from it.
//!
//! `sled 0.34.7` is not durable at a power cut: its `flush` calls `sync_file_range`, and 36 of 40 random cuts lost data or left a
//! database that did not open. So nothing is considered durable before [`Database::make_durable`], and a database that does not
//! open is [`MaterializedError::Unusable`]: the caller moves it aside and rebuilds it.

mod backend;
mod bulk_load;
mod files;
mod handle;
mod page_cache;
mod usage;

use std::{
    fs::{File, TryLockError},
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use backend::{Backend, StoredRow};
pub use bulk_load::BulkLoader;
use handle::Handle;
pub use page_cache::{PageCache, PageCacheStats};
use parking_lot::Mutex;
use sled::IVec;
use storage_crypto::{Entropy, Key, OsEntropy};

use crate::{
    disk::is_disk_failure,
    keyspace::{FORMAT, FORMAT_KEY, Keyspace, MARKER_KEY, SledKey},
    segment::Owner,
};

/// How long to wait for a previous instance to release the file lock, and how often to check.
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(5);
const UNLOCK_POLL: Duration = Duration::from_millis(5);
/// How long a database may take to close. Anything that sled has not written by then is also in the log.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Set when a close times out. sled's process-wide state stays locked from then on.
static IS_STUCK: AtomicBool = AtomicBool::new(false);

/// Options for opening a database.
#[derive(Clone)]
pub struct DatabaseOptions {
    /// The memory budget that it shares with other databases.
    pub cache: Arc<PageCache>,
    /// The source of nonces.
    pub entropy: Arc<dyn Entropy>,
    /// Stores rows in memory, for simulated nodes. The database starts empty and is lost on drop, and its directory only names it
    /// in errors.
    pub in_memory: bool,
}

impl Default for DatabaseOptions {
    fn default() -> Self {
        DatabaseOptions { cache: Arc::default(), entropy: Arc::new(OsEntropy), in_memory: false }
    }
}

/// A change of one row. The first byte of the key is the table it belongs to, and the only part that is readable on disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowOp {
    /// The row's key.
    pub key: Vec<u8>,
    /// The new value, or `None` to remove the row.
    pub value: Option<Vec<u8>>,
}

/// An error from a database operation.
#[derive(Debug, thiserror::Error)]
pub enum MaterializedError {
    /// sled failed to open, operate or sync, or it panicked. The contents are lost, but can be rebuilt.
    #[error("database {path} is unusable: {why}; move it aside and rebuild it from the log", path = path.display())]
    Unusable {
        /// Its directory.
        path: PathBuf,
        /// The cause.
        why: String,
    },
    /// A row is corrupt.
    #[error("a row of database {path} cannot be decrypted: {why}; move it aside and rebuild it from the log", path = path.display())]
    Damaged {
        /// The database's directory.
        path: PathBuf,
        /// A description of the corruption.
        why: String,
    },
    /// The database was written by a newer release.
    #[error("database {path} was written by a newer holdfast (format {format}, this one reads up to {FORMAT})", path = path.display())]
    Newer {
        /// Its directory.
        path: PathBuf,
        /// Its format.
        format: u32,
    },
    /// An I/O operation failed.
    #[error("{action} {path}: {source}", path = path.display())]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

/// An encrypted key-value database, backed by a sled directory or by memory.
pub struct Database {
    backend: Backend,
    dir: PathBuf,
    keyspace: Keyspace,
    entropy: Arc<dyn Entropy>,
    /// The marker (the caller's position) of the last applied changes. The lock also serializes [`Database::make_durable`] and
    /// [`Database::apply`].
    applied: Mutex<Option<u64>>,
}

impl Database {
    /// Opens the database in `dir`, or creates it. `name` is bound into every row.
    ///
    /// # Errors
    /// [`MaterializedError::Unusable`] when sled does not open it, and when its rows were sealed with another key.
    pub fn open(
        dir: &Path,
        key: &Key,
        owner: Owner,
        name: &str,
        options: DatabaseOptions,
    ) -> Result<Database, MaterializedError> {
        let backend = if options.in_memory {
            Backend::Memory(Mutex::default())
        } else {
            Backend::Sled(catch_sled_errors(dir, || Handle::open(dir, options.cache))?)
        };
        let database = Database {
            backend,
            dir: dir.to_owned(),
            keyspace: Keyspace::new(key, owner, name),
            entropy: options.entropy,
            applied: Mutex::new(None),
        };
        database.check_format()?;
        *database.applied.lock() = database.stored_marker()?;
        Ok(database)
    }

    fn check_format(&self) -> Result<(), MaterializedError> {
        match self.catch_errors(|| self.backend.get(&FORMAT_KEY))? {
            None => self.catch_errors(|| self.backend.set(&FORMAT_KEY, Some(IVec::from(&FORMAT.to_be_bytes())), 1)),
            Some(stored) => match stored.as_ref().try_into().map(u32::from_be_bytes) {
                Ok(FORMAT) => Ok(()),
                Ok(format) if format > FORMAT => Err(MaterializedError::Newer { path: self.dir.clone(), format }),
                _ => Err(self.unusable("its format row is damaged")),
            },
        }
    }

    /// Atomically applies changes together with their position marker. Not durable before [`Database::make_durable`].
    ///
    /// # Errors
    /// When sled fails; the database has to be rebuilt then.
    pub fn apply(&self, ops: Vec<RowOp>, marker: u64) -> Result<(), MaterializedError> {
        // Avoids reopening an evicted database.
        if ops.is_empty() && self.is_evicted() && self.marker() == Some(marker) {
            return Ok(());
        }
        let mut rows: Vec<_> = ops.into_iter().map(|op| self.seal_op(self.keyspace.sled_key(&op.key), op)).collect();
        rows.push((IVec::from(&MARKER_KEY), Some(self.keyspace.seal_marker(marker, &*self.entropy).into())));
        self.check_free_space(rows.iter().map(|(_, blob)| blob.as_ref().map_or(0, |blob| blob.len())).sum())?;
        let mut applied = self.applied.lock();
        self.catch_errors(|| self.backend.apply(rows))?;
        *applied = Some(marker);
        Ok(())
    }

    /// Applies changes one by one in sled key order, then the marker. Any other order would make sled write each page many times,
    /// and a single large batch would block readers. After a crash, some changes may be present without the marker.
    ///
    /// # Errors
    /// When sled fails; the database has to be rebuilt then.
    pub fn apply_in_order(&self, ops: Vec<RowOp>, marker: u64) -> Result<(), MaterializedError> {
        self.check_free_space(ops.iter().map(|op| op.value.as_ref().map_or(0, |value| value.len())).sum())?;
        let mut ops: Vec<(SledKey, RowOp)> = ops.into_iter().map(|op| (self.keyspace.sled_key(&op.key), op)).collect();
        ops.sort_by_key(|(sled_key, _)| *sled_key);
        let rows = ops.len();
        for (sled_key, op) in ops {
            let (sled_key, blob) = self.seal_op(sled_key, op);
            self.catch_errors(|| self.backend.set(&sled_key, blob, rows))?;
        }
        self.apply(Vec::new(), marker)
    }

    /// Writes one encrypted row without changing the marker.
    fn insert(&self, sled_key: &SledKey, blob: &[u8]) -> Result<(), MaterializedError> {
        // A bulk load writes all rows of the database in key order.
        self.catch_errors(|| self.backend.set(sled_key, Some(blob.into()), usize::MAX))
    }

    /// Returns the value of the row with this key.
    ///
    /// # Errors
    /// If sled fails, or the row is corrupt.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, MaterializedError> {
        let sled_key = self.keyspace.sled_key(key);
        let Some(blob) = self.catch_errors(|| self.backend.get(&sled_key))? else { return Ok(None) };
        let (stored, value) = self.open_row(&sled_key, &blob)?;
        if stored == key { Ok(Some(value)) } else { Err(self.damaged("two keys map to the same row")) }
    }

    /// Every row, in no useful order.
    pub fn iter(&self) -> impl Iterator<Item = Result<(Vec<u8>, Vec<u8>), MaterializedError>> + '_ {
        self.rows(self.backend.scan(&[]))
    }

    /// Every row of one table, in no useful order.
    pub fn iter_table(&self, table: u8) -> impl Iterator<Item = Result<(Vec<u8>, Vec<u8>), MaterializedError>> + '_ {
        self.rows(self.backend.scan(&[table]))
    }

    fn rows<'a>(
        &'a self,
        mut stored: impl Iterator<Item = sled::Result<StoredRow>> + 'a,
    ) -> impl Iterator<Item = Result<(Vec<u8>, Vec<u8>), MaterializedError>> + 'a {
        std::iter::from_fn(move || {
            loop {
                let next = self.catch_errors(|| stored.next().transpose());
                let (sled_key, blob) = match next {
                    Ok(row) => row?,
                    Err(error) => return Some(Err(error)),
                };
                if Keyspace::is_row(&sled_key) {
                    return Some(self.open_row(&sled_key, &blob));
                }
            }
        })
    }

    /// The marker of the last applied changes, durable or not. `None` if there is none yet.
    #[must_use]
    pub fn marker(&self) -> Option<u64> {
        *self.applied.lock()
    }

    /// Makes everything applied so far durable, reads the marker back, and returns it.
    ///
    /// # Errors
    /// If a sync fails or the marker read back differs. The database is then in an unknown state and must be rebuilt.
    pub fn make_durable(&self) -> Result<Option<u64>, MaterializedError> {
        self.check_free_space(0)?;
        let applied = self.applied.lock();
        if self.is_evicted() {
            return Ok(*applied);
        }
        self.catch_errors(|| self.backend.flush())?;
        if let Backend::Sled(_) = self.backend {
            files::sync(&self.dir)?;
        }
        let stored = self.stored_marker()?;
        if stored == *applied {
            Ok(stored)
        } else {
            Err(self.unusable("the position marker read from the database differs from the one written"))
        }
    }

    /// Whether the page cache has closed this database. An evicted database is already durable.
    fn is_evicted(&self) -> bool {
        matches!(&self.backend, Backend::Sled(handle) if handle.is_evicted())
    }

    fn check_free_space(&self, bytes: usize) -> Result<(), MaterializedError> {
        let Backend::Sled(_) = self.backend else { return Ok(()) };
        files::check_free_space(&self.dir, bytes)
    }

    fn stored_marker(&self) -> Result<Option<u64>, MaterializedError> {
        let Some(blob) = self.catch_errors(|| self.backend.get(&MARKER_KEY))? else { return Ok(None) };
        self.keyspace.open_marker(&blob).map(Some).map_err(|error| self.damaged(&error.to_string()))
    }

    /// Converts a change to its stored form: the sled key and the encrypted row.
    fn seal_op(&self, sled_key: SledKey, op: RowOp) -> (IVec, Option<IVec>) {
        let blob = op.value.map(|value| self.keyspace.seal_row(&sled_key, &op.key, &value, &*self.entropy).into());
        (IVec::from(&sled_key), blob)
    }

    fn open_row(&self, sled_key: &[u8], blob: &[u8]) -> Result<(Vec<u8>, Vec<u8>), MaterializedError> {
        self.keyspace.open_row(sled_key, blob).map_err(|error| self.damaged(&error.to_string()))
    }

    fn catch_errors<T>(&self, work: impl FnOnce() -> sled::Result<T>) -> Result<T, MaterializedError> {
        catch_sled_errors(&self.dir, work)
    }

    fn unusable(&self, why: &str) -> MaterializedError {
        MaterializedError::Unusable { path: self.dir.clone(), why: why.to_owned() }
    }

    fn damaged(&self, why: &str) -> MaterializedError {
        MaterializedError::Damaged { path: self.dir.clone(), why: why.to_owned() }
    }
}

impl Drop for Database {
    /// Closes with a timeout: on a full disk sled blocks forever on its last writes, which must not block shutdown.
    fn drop(&mut self) {
        let Backend::Sled(handle) = std::mem::replace(&mut self.backend, Backend::Memory(Mutex::default())) else { return };
        let (closed, receiver) = mpsc::channel::<()>();
        // If the thread cannot be spawned, the handle is dropped here.
        let _ = thread::Builder::new().name("close".to_owned()).spawn(move || {
            handle.close();
            drop(closed);
        });
        // The sender is dropped when the thread exits, even on a panic. Once one database is stuck, no other can close.
        let timeout = if IS_STUCK.load(Relaxed) { Duration::ZERO } else { CLOSE_TIMEOUT };
        if receiver.recv_timeout(timeout) == Err(mpsc::RecvTimeoutError::Timeout) {
            IS_STUCK.store(true, Relaxed);
            tracing::error!(dir = %self.dir.display(), "the state database could not be closed; it will be recovered from the Raft log");
        }
    }
}

/// Whether a database failed to close. No database can be opened in this process after that.
#[must_use]
pub fn is_stuck() -> bool {
    IS_STUCK.load(Relaxed)
}

/// Whether the error indicates data loss. Running out of space or file descriptors does not.
fn is_data_loss(error: &io::Error) -> bool {
    is_disk_failure(error) || matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
}

/// Waits for the file lock, which sled's threads hold briefly after a close. Otherwise a node that restarts within one process
/// would find its own database locked. Any other lock holder is reported when the database is opened.
fn wait_for_unlock(dir: &Path) {
    let deadline = Instant::now() + UNLOCK_TIMEOUT;
    while Instant::now() < deadline {
        // Leave open errors for sled to report.
        let Ok(file) = File::open(dir.join("db")) else { return };
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => thread::sleep(UNLOCK_POLL),
            _ => return,
        }
    }
}

/// Runs `work` and converts sled's errors and panics. sled panics on malformed files, especially after a power cut.
fn catch_sled_errors<T>(dir: &Path, work: impl FnOnce() -> sled::Result<T>) -> Result<T, MaterializedError> {
    let unusable = |why| MaterializedError::Unusable { path: dir.to_owned(), why };
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(Err(sled::Error::Io(source))) if !is_data_loss(&source) => {
            Err(MaterializedError::Io { action: "using database", path: dir.to_owned(), source })
        }
        Ok(result) => result.map_err(|error| unusable(error.to_string())),
        Err(panic) => {
            let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
            let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
            Err(unusable(format!("it panicked: {}", text.unwrap_or_default())))
        }
    }
}
