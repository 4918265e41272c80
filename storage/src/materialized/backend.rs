//! The storage backend of a database: sled, or memory for simulated nodes.

use super::handle::{DbResult, Handle, IVec};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

/// A sled key and the encrypted row.
pub(super) type StoredRow = (IVec, IVec);

/// An ordered map from sled keys to encrypted rows.
pub(super) enum Backend {
    /// On a disk.
    Sled(Arc<Handle>),
    /// Lost on drop, as unsynced data in sled may be.
    Memory(Mutex<BTreeMap<IVec, IVec>>),
}

impl Backend {
    pub(super) fn get(&self, key: &[u8]) -> DbResult<Option<IVec>> {
        match self {
            Backend::Sled(db) => db.get(key),
            Backend::Memory(rows) => Ok(rows.lock().get(key).cloned()),
        }
    }

    /// Writes or removes one of `rows` rows that are written in key order.
    pub(super) fn set(&self, key: &[u8], blob: Option<IVec>, rows: usize) -> DbResult<()> {
        match self {
            Backend::Sled(db) => db.set(key, blob, rows),
            Backend::Memory(_) => self.apply(vec![(key.into(), blob)]),
        }
    }

    /// Writes and removes rows atomically.
    pub(super) fn apply(&self, rows: Vec<(IVec, Option<IVec>)>) -> DbResult<()> {
        match self {
            Backend::Sled(db) => db.apply(&rows),
            Backend::Memory(stored) => {
                let mut stored = stored.lock();
                for (key, blob) in rows {
                    match blob {
                        Some(blob) => stored.insert(key, blob),
                        None => stored.remove(&key),
                    };
                }
                Ok(())
            }
        }
    }

    /// Iterates over the rows with a key that starts with `prefix`. Concurrent writes are allowed.
    pub(super) fn scan(&self, prefix: &[u8]) -> impl Iterator<Item = DbResult<StoredRow>> + use<'_> {
        let prefix = IVec::from(prefix);
        let mut from = Bound::Included(prefix.clone());
        let mut page = Vec::new().into_iter();
        std::iter::from_fn(move || {
            if page.as_slice().is_empty() {
                match self.next_rows(&prefix, from.clone()) {
                    Ok(rows) => page = rows.into_iter(),
                    Err(error) => return Some(Err(error)),
                }
            }
            let (key, blob) = page.next()?;
            from = Bound::Excluded(key.clone());
            Some(Ok((key, blob)))
        })
    }

    fn next_rows(&self, prefix: &[u8], from: Bound<IVec>) -> DbResult<Vec<StoredRow>> {
        match self {
            Backend::Sled(db) => db.scan(prefix, from),
            Backend::Memory(rows) => {
                let next = rows.lock().range((from, Bound::Unbounded)).next().map(|(key, blob)| (key.clone(), blob.clone()));
                Ok(Vec::from_iter(next.filter(|(key, _)| key.starts_with(prefix))))
            }
        }
    }

    /// Flushes buffered writes to the operating system.
    pub(super) fn flush(&self) -> DbResult<()> {
        match self {
            Backend::Sled(db) => db.flush(),
            Backend::Memory(_) => Ok(()),
        }
    }
}
