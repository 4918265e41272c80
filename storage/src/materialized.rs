//! Materialized state: sealed rows in sled, written behind the log, always rebuildable from it.
//!
//! `sled 0.34.7` is not durable at a power cut: its `flush` calls `sync_file_range`, and 36 of 40 random cuts lost data or left a
//! database that did not open. So nothing here is believed durable before [`Database::make_durable`], and a database that does not open is
//! [`MaterializedError::Unusable`]: the caller moves it aside and rebuilds it.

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

/// How long a database may be held by what is left of the one before it, and how often that is looked at.
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(5);
const UNLOCK_POLL: Duration = Duration::from_millis(5);
/// How long a database may take to close: what sled has not written yet is in the log, too.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Whether a database did not close in that time. What all databases of a process share in sled is locked from then on.
static IS_STUCK: AtomicBool = AtomicBool::new(false);

/// How a database is kept.
#[derive(Clone)]
pub struct DatabaseOptions {
    /// The memory budget that it shares with other databases.
    pub cache: Arc<PageCache>,
    /// Where nonces come from.
    pub entropy: Arc<dyn Entropy>,
    /// Whether rows lie in memory, for a node whose disk and threads are simulated: the directory is no more than what the database is called in
    /// errors, it is empty when it is opened, and nothing is left of it when it is dropped. All else is as on a disk.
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
    /// Its new value, nothing to remove it.
    pub value: Option<Vec<u8>>,
}

/// Why a database did not do what was asked.
#[derive(Debug, thiserror::Error)]
pub enum MaterializedError {
    /// sled did not open, failed, panicked, or did not become durable: what it holds is lost, and can be rebuilt.
    #[error("database {path} is unusable: {why}; move it aside and rebuild it from the log", path = path.display())]
    Unusable {
        /// Its directory.
        path: PathBuf,
        /// What sled said.
        why: String,
    },
    /// A row is not what was written.
    #[error("a row of database {path} cannot be decrypted: {why}; move it aside and rebuild it from the log", path = path.display())]
    Damaged {
        /// The database's directory.
        path: PathBuf,
        /// How it shows.
        why: String,
    },
    /// A release that does not exist yet for this one.
    #[error("database {path} was written by a newer holdfast (format {format}, this one reads up to {FORMAT})", path = path.display())]
    Newer {
        /// Its directory.
        path: PathBuf,
        /// Its format.
        format: u32,
    },
    /// The disk refused.
    #[error("{action} {path}: {source}", path = path.display())]
    Io {
        /// What was being tried.
        action: &'static str,
        /// On which file or directory.
        path: PathBuf,
        /// What the operating system said.
        source: io::Error,
    },
}

/// One sled database in a directory of its own, or one in memory.
pub struct Database {
    backend: Backend,
    dir: PathBuf,
    keyspace: Keyspace,
    entropy: Arc<dyn Entropy>,
    /// The newest marker applied; also keeps [`Database::make_durable`] and [`Database::apply`] apart.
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

    /// Applies changes and the marker that stands for them, all or nothing. Not durable before [`Database::make_durable`].
    ///
    /// # Errors
    /// When sled fails; the database has to be rebuilt then.
    pub fn apply(&self, ops: Vec<RowOp>, marker: u64) -> Result<(), MaterializedError> {
        // Spares a closed database from being reopened.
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

    /// Applies any number of changes one by one, in the order of their places, and then the marker. In another order sled would write each page
    /// many times, and readers would have to wait for a batch as large as this. After a crash, some changes may be there without the marker.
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

    /// Lays one sealed row down, and leaves the marker as it is.
    fn insert(&self, sled_key: &SledKey, blob: &[u8]) -> Result<(), MaterializedError> {
        // All rows of the database come in order.
        self.catch_errors(|| self.backend.set(sled_key, Some(blob.into()), usize::MAX))
    }

    /// The value of the row with this key.
    ///
    /// # Errors
    /// When sled fails, or the row is not what was written.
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

    /// The marker of the newest changes applied, durable or not; nothing in a database that has none.
    #[must_use]
    pub fn marker(&self) -> Option<u64> {
        *self.applied.lock()
    }

    /// Makes everything applied so far durable, reads the marker back, and returns it.
    ///
    /// # Errors
    /// When a sync fails or the marker read back is another. Nothing is known about the database then: rebuild it.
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

    /// Whether the page cache has closed it, which makes it durable.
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

    /// A change as it lies.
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
    /// Where the disk is full, sled waits for ever to write what is left. A node that ends must not wait with it.
    fn drop(&mut self) {
        let Backend::Sled(handle) = std::mem::replace(&mut self.backend, Backend::Memory(Mutex::default())) else { return };
        let (closed, receiver) = mpsc::channel::<()>();
        // Where there is no thread to be had, it is closed here.
        let _ = thread::Builder::new().name("close".to_owned()).spawn(move || {
            handle.close();
            drop(closed);
        });
        // The thread says so by its end, also where sled panics. Behind one that is stuck, no other closes.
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

/// Whether something on the disk is not what was written. Where there is no space, or no handle, all that was there still is.
fn is_data_loss(error: &io::Error) -> bool {
    is_disk_failure(error) || matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
}

/// Threads of sled hold its file for a moment after it was closed: a node that starts again in the same process would take its own
/// database for somebody else's. Whoever else holds it shows when it is opened.
fn wait_for_unlock(dir: &Path) {
    let deadline = Instant::now() + UNLOCK_TIMEOUT;
    while Instant::now() < deadline {
        // What cannot be opened is for sled to name.
        let Ok(file) = File::open(dir.join("db")) else { return };
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => thread::sleep(UNLOCK_POLL),
            _ => return,
        }
    }
}

/// sled panics where a file is not what it expects, most of all after a power cut.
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
