//! What rows lie in: sled, or, for the nodes of a simulation, memory.

use super::handle::{DbResult, Handle, IVec};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

/// A row as it lies: its place and its sealed bytes.
pub(super) type Lying = (IVec, IVec);

/// Places and sealed bytes, in the order of places.
pub(super) enum Shelf {
    /// On a disk.
    Sled(Arc<Handle>),
    /// Gone with its owner, as what sled has not made durable may be.
    Memory(Mutex<BTreeMap<IVec, IVec>>),
}

impl Shelf {
    pub(super) fn get(&self, place: &[u8]) -> DbResult<Option<IVec>> {
        match self {
            Shelf::Sled(db) => db.get(place),
            Shelf::Memory(rows) => Ok(rows.lock().get(place).cloned()),
        }
    }

    /// Writes or removes one of `rows` rows that are written in the order of their places.
    pub(super) fn set(&self, place: &[u8], blob: Option<IVec>, rows: usize) -> DbResult<()> {
        match self {
            Shelf::Sled(db) => db.set(place, blob, rows),
            Shelf::Memory(_) => self.apply(vec![(place.into(), blob)]),
        }
    }

    /// Lays rows down and takes others away, all or nothing.
    pub(super) fn apply(&self, rows: Vec<(IVec, Option<IVec>)>) -> DbResult<()> {
        match self {
            Shelf::Sled(db) => db.apply(&rows),
            Shelf::Memory(lying) => {
                let mut lying = lying.lock();
                for (place, blob) in rows {
                    match blob {
                        Some(blob) => lying.insert(place, blob),
                        None => lying.remove(&place),
                    };
                }
                Ok(())
            }
        }
    }

    /// Everything whose place begins with `prefix`, while others may lay down more.
    pub(super) fn scan(&self, prefix: &[u8]) -> impl Iterator<Item = DbResult<Lying>> + use<'_> {
        let prefix = IVec::from(prefix);
        let mut from = Bound::Included(prefix.clone());
        let mut read = Vec::new().into_iter();
        std::iter::from_fn(move || {
            if read.as_slice().is_empty() {
                match self.next_rows(&prefix, from.clone()) {
                    Ok(rows) => read = rows.into_iter(),
                    Err(error) => return Some(Err(error)),
                }
            }
            let (place, blob) = read.next()?;
            from = Bound::Excluded(place.clone());
            Some(Ok((place, blob)))
        })
    }

    fn next_rows(&self, prefix: &[u8], from: Bound<IVec>) -> DbResult<Vec<Lying>> {
        match self {
            Shelf::Sled(db) => db.scan(prefix, from),
            Shelf::Memory(rows) => {
                let next = rows.lock().range((from, Bound::Unbounded)).next().map(|(place, blob)| (place.clone(), blob.clone()));
                Ok(Vec::from_iter(next.filter(|(place, _)| place.starts_with(prefix))))
            }
        }
    }

    /// Hands everything to the operating system.
    pub(super) fn flush(&self) -> DbResult<()> {
        match self {
            Shelf::Sled(db) => db.flush(),
            Shelf::Memory(_) => Ok(()),
        }
    }
}
