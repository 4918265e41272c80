//! A sled database that the [`PageCache`] may close between any two operations, and that reopens on the next one.

use std::fs::File;
use std::io;
use std::ops::Bound;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use parking_lot::{MappedRwLockReadGuard, Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};
use sled::Db;
pub(super) use sled::{IVec, Result as DbResult};

use super::usage::{Access, Usage};
use super::{MaterializedError, PageCache, catch_sled_errors, files, is_stuck, wait_for_unlock};
use crate::keyspace::{Keyspace, MARKER_KEY};

/// A scan reads this many bytes at a time. The database can be closed in between.
const SCAN_BYTES: usize = 256 << 10;
/// How long an eviction waits for operations that are in progress.
const EVICTION_WAIT: Duration = Duration::from_millis(50);

pub(super) struct Handle {
    dir: PathBuf,
    cache: Arc<PageCache>,
    state: RwLock<State>,
    usage: Mutex<Usage>,
    /// Counts finished writes. It changes only while `state` is locked for reading.
    writes: AtomicU64,
}

enum State {
    Open(Db),
    /// Everything that was written is durable. The data file and the marker identify the database when it is reopened.
    Evicted {
        file: File,
        marker: Option<IVec>,
    },
    /// It cannot be used again, for this reason.
    Closed(String),
}

impl Handle {
    pub(super) fn open(dir: &Path, cache: Arc<PageCache>) -> sled::Result<Arc<Handle>> {
        cache.evict();
        let db = open_sled(dir, &cache)?;
        let stored_bytes = if db.was_recovered() { db.size_on_disk()? } else { 0 };
        let usage = Mutex::new(Usage::new(cache.capacity_bytes(), stored_bytes));
        let state = RwLock::new(State::Open(db));
        let handle = Arc::new(Handle { dir: dir.to_owned(), cache, state, usage, writes: AtomicU64::new(0) });
        handle.cache.register(&handle);
        Ok(handle)
    }

    pub(super) fn get(&self, key: &[u8]) -> sled::Result<Option<IVec>> {
        let db = self.db()?;
        let value = db.get(key)?;
        self.charge(&db, key, length(&value), Access::Keyed { rows: 1 })?;
        Ok(value)
    }

    /// Writes or removes one of `rows` rows that are written in key order.
    pub(super) fn set(&self, key: &[u8], value: Option<IVec>, rows: usize) -> sled::Result<()> {
        let db = self.db_within_budget()?;
        let after = length(&value);
        let before = value.map_or_else(|| db.remove(key), |value| db.insert(key, value));
        self.writes.fetch_add(1, SeqCst);
        let before = length(&before?);
        self.usage().record_resize(before, after);
        self.charge(&db, key, after.or(before), Access::Keyed { rows })
    }

    /// Writes and removes rows atomically.
    pub(super) fn apply(&self, rows: &[(IVec, Option<IVec>)]) -> sled::Result<()> {
        let mut batch = sled::Batch::default();
        for (key, value) in rows.iter().cloned() {
            match value {
                Some(value) => batch.insert(key, value),
                None => batch.remove(key),
            }
        }
        let db = self.db_within_budget()?;
        let applied = db.apply_batch(batch);
        self.writes.fetch_add(1, SeqCst);
        applied?;
        for (key, value) in rows.iter().filter(|(key, _)| Keyspace::is_row(key)) {
            self.usage().record_resize(None, length(value));
            self.charge(&db, key, length(value), Access::Keyed { rows: rows.len() })?;
        }
        Ok(())
    }

    /// The next rows whose keys begin with `prefix`. Empty at the end.
    pub(super) fn scan(&self, prefix: &[u8], from: Bound<IVec>) -> sled::Result<Vec<(IVec, IVec)>> {
        let db = self.db_within_budget()?;
        let mut rows = Vec::new();
        let mut bytes = 0;
        for row in db.range::<IVec, _>((from, Bound::Unbounded)) {
            let (key, value) = row?;
            if !key.starts_with(prefix) || bytes >= SCAN_BYTES {
                break;
            }
            self.charge(&db, &key, Some(value.len()), Access::Scan)?;
            bytes += value.len();
            rows.push((key, value));
        }
        Ok(rows)
    }

    pub(super) fn flush(&self) -> sled::Result<()> {
        self.db()?.flush().map(drop)
    }

    pub(super) fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock()
    }

    pub(super) fn is_evicted(&self) -> bool {
        matches!(*self.state.read(), State::Evicted { .. })
    }

    /// Makes the database durable and closes it. Returns false if it stays open: it is being written, or the disk is full.
    pub(super) fn evict(&self) -> bool {
        let writes = self.writes.load(SeqCst);
        // Sync under the read lock, so that readers are not blocked.
        let synced = match self.state.try_read().as_deref() {
            Some(State::Open(db)) if !is_stuck() => self.sync(db),
            _ => return false,
        };
        let (mut state, next) = match synced {
            Ok(evicted) => match self.state.try_write_for(EVICTION_WAIT) {
                Some(state) if matches!(*state, State::Open(_)) && self.writes.load(SeqCst) == writes => (state, evicted),
                _ => return false,
            },
            // The kernel reports a failed sync only once, so the next operation has to report it.
            Err(MaterializedError::Unusable { why, .. }) => (self.state.write(), State::Closed(why)),
            Err(error) => {
                tracing::debug!(%error, "a database stays open although the cache is full");
                return false;
            }
        };
        let open = std::mem::replace(&mut *state, next);
        self.usage().record_close();
        // sled syncs once more, and panics if that fails.
        let closed = catch_sled_errors(&self.dir, || {
            drop(open);
            Ok(())
        });
        if let Err(MaterializedError::Unusable { why, .. }) = closed {
            *state = State::Closed(why);
        }
        true
    }

    /// Closes the database permanently.
    pub(super) fn close(&self) {
        *self.state.write() = State::Closed("it was closed".to_owned());
        self.usage().record_close();
    }

    fn sync(&self, db: &Db) -> Result<State, MaterializedError> {
        files::check_free_space(&self.dir, 0)?;
        catch_sled_errors(&self.dir, || db.flush())?;
        files::sync(&self.dir)?;
        catch_sled_errors(&self.dir, || {
            Ok(State::Evicted { file: File::open(self.dir.join("db"))?, marker: db.get(MARKER_KEY)? })
        })
    }

    /// Like [`db`](Handle::db), but enforces the budget before reopening. For background work, which visits many databases
    /// between two ticks.
    fn db_within_budget(&self) -> sled::Result<MappedRwLockReadGuard<'_, Db>> {
        if self.is_evicted() {
            self.cache.evict();
        }
        self.db()
    }

    /// The database, reopened if necessary. It stays open while the guard lives.
    fn db(&self) -> sled::Result<MappedRwLockReadGuard<'_, Db>> {
        let mut state = self.state.read();
        if let State::Evicted { .. } = *state {
            drop(state);
            let mut exclusive = self.state.write();
            if let State::Evicted { file, marker } = &*exclusive {
                *exclusive = State::Open(self.reopen(file, marker.as_ref())?);
                self.usage().record_reopen();
            }
            state = RwLockWriteGuard::downgrade(exclusive);
        }
        if let State::Closed(why) = &*state {
            return Err(data_loss_error(why));
        }
        Ok(RwLockReadGuard::map(state, |state| match state {
            State::Open(db) => db,
            _ => unreachable!("it was opened under this lock"),
        }))
    }

    fn reopen(&self, file: &File, marker: Option<&IVec>) -> sled::Result<Db> {
        // sled would create an empty database, or lock the one that has replaced this one.
        let original = file.metadata()?;
        match self.dir.join("db").metadata() {
            Ok(found) if (found.dev(), found.ino()) == (original.dev(), original.ino()) => {}
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
            _ => return Err(data_loss_error("its files were removed or replaced")),
        }
        // sled also writes when it opens a database, so that needs free space.
        if files::check_free_space(&self.dir, 0).is_err() {
            return Err(io::Error::from(rustix::io::Errno::NOSPC).into());
        }
        let db = open_sled(&self.dir, &self.cache)?;
        if db.get(MARKER_KEY)?.as_ref() == marker {
            Ok(db)
        } else {
            Err(data_loss_error("its position marker changed while it was closed"))
        }
    }

    /// Accounts for an access, and makes sled evict: see [`Usage::record_access`].
    fn charge(&self, db: &Db, key: &[u8], length: Option<usize>, access: Access) -> sled::Result<()> {
        let lookups = if Keyspace::is_row(key) { self.usage().record_access(length, access) } else { 0 };
        (0..lookups).try_for_each(|_| db.get(key).map(drop))
    }
}

/// sled frees evicted pages and old write buffers during later operations, which an idle node does not have.
pub(super) fn collect_garbage() {
    // Each flush frees up to eight batches of them.
    for _ in 0..16 {
        sled::crossbeam_pin().flush();
    }
}

fn open_sled(dir: &Path, cache: &PageCache) -> sled::Result<Db> {
    if is_stuck() {
        let cause = "the database could not be closed earlier because the disk was full: restart the node";
        return Err(io::Error::other(cause).into());
    }
    wait_for_unlock(dir);
    sled::Config::default().path(dir).flush_every_ms(None).cache_capacity(cache.capacity_bytes()).open()
}

fn length(value: &Option<IVec>) -> Option<usize> {
    value.as_ref().map(|value| value.len())
}

/// An error that makes the owner rebuild the database.
fn data_loss_error(why: &str) -> sled::Error {
    io::Error::new(io::ErrorKind::InvalidData, why).into()
}
