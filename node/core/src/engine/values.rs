//! Looks up encrypted values by secret and version: in the pending writes, in a bounded read cache, and in sled.

use crate::engine::stores::Stores;
use moka::sync::Cache;
use node_domain::ids::{EnvironmentName, SecretId};
use node_domain::sealed::Payload;
use parking_lot::RwLock;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use storage::materialized::MaterializedError;

/// Memory of a cached value besides its bytes: its `Payload`, the counters of its two buffers, and the cache's entry and queue node.
const ENTRY_BYTES: usize = 448;
/// Capacity that the map of pending values keeps when it is empty.
const PENDING_CAPACITY: usize = 16_384;

/// Identifies a value by secret id and version.
pub type ValueKey = (SecretId, u64);

/// The result of looking up a version on disk.
pub(crate) enum Row {
    /// It has yet to be written.
    Pending,
    Missing,
    Present(Payload),
}

/// All encrypted values of the applied state.
pub struct Values {
    /// Applied and not yet in sled; the materializer takes them out.
    pending: RwLock<HashMap<ValueKey, Arc<Payload>>>,
    cache: Cache<ValueKey, Arc<Payload>>,
    /// Counts values that were rewrapped; changes under the lock of `pending` only.
    rewraps: AtomicU64,
    stores: Arc<Stores>,
}

impl Values {
    pub fn new(stores: Arc<Stores>, cache_bytes: u64) -> Values {
        let weigh = |_: &ValueKey, payload: &Arc<Payload>| {
            u32::try_from(payload.ciphertext.len() + payload.wrapped_key.len() + ENTRY_BYTES).unwrap_or(u32::MAX)
        };
        let cache = Cache::builder().weigher(weigh).max_capacity(cache_bytes).build();
        Values { pending: RwLock::default(), cache, rewraps: AtomicU64::new(0), stores }
    }

    /// Adds the value of a newly applied version.
    pub fn insert(&self, key: ValueKey, payload: Arc<Payload>) {
        self.pending.write().insert(key, payload);
    }

    /// Replaces the payload of an existing version, as after a rewrap. A concurrent disk read does not cache the old one.
    pub(crate) fn replace(&self, key: ValueKey, payload: Arc<Payload>) {
        let mut pending = self.pending.write();
        pending.insert(key, payload);
        self.rewraps.fetch_add(1, Ordering::Relaxed);
        self.cache.invalidate(&key);
    }

    /// Drops the pending entries that are now in sled. One that was replaced meanwhile stays pending.
    pub fn mark_stored<'a>(&self, written: impl IntoIterator<Item = (ValueKey, &'a Arc<Payload>)>) {
        for (key, payload) in written {
            // Lock per value, so that the fold and readers do not wait for the whole loop.
            let mut pending = self.pending.write();
            if pending.get(&key).is_some_and(|current| Arc::ptr_eq(current, payload)) {
                pending.remove(&key);
            }
        }
        // A bulk load grows the table to megabytes.
        self.pending.write().shrink_to(PENDING_CAPACITY);
    }

    /// Evicts a version that failed to decrypt from the cache. The copy on disk may be newer.
    pub fn evict(&self, key: ValueKey) {
        self.cache.invalidate(&key);
    }

    /// Records that a row on disk is damaged. It may sync a file.
    pub(crate) fn note_damage(&self) {
        if let Err(error) = self.stores.note_damage() {
            tracing::warn!(%error, "the state database could not be marked as damaged");
        }
    }

    /// Removes the value of a version that was destroyed or is no longer retained.
    pub fn remove(&self, key: ValueKey) {
        // A value is either pending or cached, and invalidating the cache costs more.
        if self.pending.write().remove(&key).is_none() {
            self.cache.invalidate(&key);
        }
    }

    /// Returns a version's payload if it is in memory.
    pub fn find_in_memory(&self, key: ValueKey) -> Option<Arc<Payload>> {
        self.cache.get(&key).or_else(|| self.pending.read().get(&key).cloned())
    }

    /// Returns a version's payload, or `None` if it was destroyed meanwhile. May read the disk.
    pub fn find(&self, environment: &EnvironmentName, key: ValueKey) -> Result<Option<Arc<Payload>>, MaterializedError> {
        if let Some(payload) = self.find_in_memory(key) {
            return Ok(Some(payload));
        }
        metrics::counter!("holdfast_value_cache_misses_total").increment(1);
        let rewraps = self.rewraps.load(Ordering::Relaxed);
        let payload = self.stores.payload(environment, key)?.map(Arc::new);
        if let Some(payload) = &payload {
            // The lock excludes `replace`: a payload read before a rewrap must not be cached after it.
            let pending = self.pending.read();
            if self.rewraps.load(Ordering::Relaxed) == rewraps && !pending.contains_key(&key) {
                self.cache.insert(key, payload.clone());
            }
        }
        Ok(payload)
    }

    /// Like [`find`](Values::find), but does not fill the cache. For snapshots, which read everything once.
    pub fn find_uncached(&self, environment: &EnvironmentName, key: ValueKey) -> Result<Option<Arc<Payload>>, MaterializedError> {
        if let Some(payload) = self.find_in_memory(key) {
            return Ok(Some(payload));
        }
        Ok(self.stores.payload(environment, key)?.map(Arc::new))
    }

    /// Reads a version from disk, bypassing the cache.
    pub(crate) fn find_on_disk(&self, environment: &EnvironmentName, key: ValueKey) -> Result<Row, MaterializedError> {
        if self.pending.read().contains_key(&key) {
            return Ok(Row::Pending);
        }
        Ok(self.stores.payload(environment, key)?.map_or(Row::Missing, Row::Present))
    }

    /// Every readable value in an environment's database, in the order of its pages.
    pub(crate) fn each_on_disk(
        &self,
        environment: &EnvironmentName,
        visit: impl FnMut(ValueKey, Payload) -> std::io::Result<()>,
    ) -> std::io::Result<()> {
        self.stores.each_payload(environment, visit)
    }

    /// Memory of the cache, after the evictions that are due.
    pub(crate) fn cached_bytes(&self) -> u64 {
        self.cache.run_pending_tasks();
        self.cache.weighted_size()
    }

    /// Drops all values in memory, after the state was replaced.
    pub fn clear(&self) {
        self.pending.write().clear();
        self.cache.invalidate_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{materializer::row_of_value, stores::DatabaseId};
    use storage::Owner;
    use storage_crypto::key::Key;

    #[test]
    fn a_value_is_cached_when_it_is_read_and_not_when_it_is_written() {
        let directory = tempfile::tempdir().unwrap();
        let owner = Owner { cluster: [1; 16], node: 1 };
        let stores = Arc::new(Stores::new(directory.path().join("state"), Key::from_bytes([7; 32]), owner));
        let values = Values::new(stores.clone(), 1 << 20);
        let name = EnvironmentName::parse("production").unwrap();
        let key = (SecretId(7), 1);
        let payload = Arc::new(Payload { wrapped_key: vec![1; 100].into(), ciphertext: vec![2; 1000].into() });
        values.insert(key, payload.clone());
        stores.write(&DatabaseId::Environment(name.clone()), vec![row_of_value(key, Some(&payload))], 1).unwrap();
        values.mark_stored([(key, &payload)]);
        assert_eq!(values.cached_bytes(), 0);
        assert!(values.find(&name, key).unwrap().is_some());
        assert_eq!(values.cached_bytes(), 1100 + ENTRY_BYTES as u64);
    }
}
