//! A bounded map with approximate least-recently-used eviction.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

/// Just below the size at which a hash map of 2^17 slots doubles.
pub(super) const GENERATION_MAX: usize = 110_000;

/// An entry is forgotten after a whole generation without a use.
#[derive(Default)]
pub(super) struct Table<V> {
    current: HashMap<u64, V>,
    previous: HashMap<u64, V>,
}

impl<V: Default> Table<V> {
    pub(super) fn entry(&mut self, key: u64) -> &mut V {
        if self.current.len() >= GENERATION_MAX && !self.current.contains_key(&key) {
            let kept = self.previous.remove_entry(&key);
            self.previous = std::mem::replace(&mut self.current, kept.into_iter().collect());
        }
        self.current.entry(key).or_insert_with(|| self.previous.remove(&key).unwrap_or_default())
    }

    pub(super) fn count(&self) -> usize {
        self.current.len() + self.previous.len()
    }

    /// The memory of the maps, without what their values point to.
    pub(super) fn slot_bytes(&self) -> usize {
        (self.current.capacity() + self.previous.capacity()) * 8 / 7 * (size_of::<(u64, V)>() + 1)
    }
}

/// Hashes a name into a table key. The hash is deterministic, so all nodes and replays produce the same findings.
pub(super) fn key_of(name: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    hasher.finish()
}
