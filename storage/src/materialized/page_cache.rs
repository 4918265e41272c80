//! One memory budget for the pages of all sled databases of a node.
//!
//! sled has a cache per database, which never shrinks below 256 pages. So the budget is enforced by closing databases. A closed database
//! reopens on its next use.
//!
//! The cache estimates the pages of each database. A closed database is durable.
//!
//! Dividing sled's `cache_capacity` among the databases bounds nothing. Each of a cache's 256 shards keeps one page, so a
//! database of 3,000 rows is never evicted. A shard also queues 64 accesses before it evicts, so a large database can hold 16,384
//! pages beyond its capacity.
//!
//! Closing solves the first problem. For the second it would stall readers too often, so an access that may have loaded a page is
//! repeated in proportion to the page's size. That fills the queue, and sled evicts.
//!
//! # Cost
//!
//! `usage.rs` depends on internals of sled 0.34.7, which is pinned. Snapshots and the scrub reopen every closed database, at
//! several syncs each.
//!
//! # Rejected alternatives
//!
//! - One database for all environments: each environment must have its own directory and key.
//! - Values in append-only files: it needs a new format, compaction, and a way to erase destroyed values.
//! - A patched sled: we would maintain a fork of a lock-free cache.

use std::cmp::Reverse;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::handle::{Handle, collect_garbage};

/// Memory of an open database without pages: its write buffer of 512 KiB and the queues of its cache.
const OVERHEAD_BYTES: u64 = 768 << 10;
/// A database is idle after this many ticks in which no row was looked up or written. Scans do not count.
const IDLE_TICKS: u64 = 10;

/// The budget, and the databases that share it.
pub struct PageCache {
    budget_bytes: u64,
    databases: Mutex<Vec<Weak<Handle>>>,
    evictions: AtomicU64,
}

/// Usage statistics of a [`PageCache`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PageCacheStats {
    /// Estimated memory that is charged to the budget.
    pub bytes: u64,
    /// Databases that are open.
    pub open_databases: usize,
    /// How often a database was closed to stay within the budget.
    pub evictions: u64,
}

struct OpenDatabase {
    handle: Arc<Handle>,
    bytes: u64,
    /// `None` while it is in use.
    idle_ticks: Option<u64>,
}

impl Default for PageCache {
    fn default() -> PageCache {
        PageCache::new(32 << 20)
    }
}

impl PageCache {
    /// An empty cache.
    #[must_use]
    pub fn new(budget_bytes: u64) -> PageCache {
        PageCache { budget_bytes, databases: Mutex::default(), evictions: AtomicU64::new(0) }
    }

    /// Enforces the budget. Call it once per second. It blocks while databases are synced and closed.
    pub fn tick(&self) {
        self.handles().iter().for_each(|handle| handle.usage().tick());
        self.evict();
        collect_garbage();
    }

    /// Returns the current statistics.
    #[must_use]
    pub fn stats(&self) -> PageCacheStats {
        let open = self.open_databases();
        let bytes = open.iter().map(|database| database.bytes).sum();
        PageCacheStats { bytes, open_databases: open.len(), evictions: self.evictions.load(Relaxed) }
    }

    /// The sled cache capacity of each database. A busy database uses about twice its capacity, so four busy ones fit the budget.
    pub(super) fn capacity_bytes(&self) -> u64 {
        (self.budget_bytes / 8).max(64 << 10)
    }

    pub(super) fn register(&self, handle: &Arc<Handle>) {
        let mut databases = self.databases.lock();
        databases.retain(|database| database.strong_count() > 0);
        databases.push(Arc::downgrade(handle));
    }

    /// Closes databases until all fit into the budget, and the idle ones into half of it.
    pub(super) fn evict(&self) {
        let half = self.budget_bytes / 2;
        let mut open = self.open_databases();
        let mut total: u64 = open.iter().map(|database| database.bytes).sum();
        let mut idle: u64 = open.iter().filter(|database| database.idle_ticks.is_some()).map(|database| database.bytes).sum();
        // Eviction order: databases that use over half the budget, then the longest idle, then the largest.
        open.sort_by_key(|database| Reverse((database.bytes > half, database.idle_ticks, database.bytes)));
        for OpenDatabase { handle, bytes, idle_ticks } in open {
            let idle_bytes = idle_ticks.map_or(0, |_| bytes);
            if total <= self.budget_bytes && (idle <= half || idle_bytes == 0) {
                continue;
            }
            // A database that cannot be closed now is retried at the next tick. No other database is closed instead.
            self.evictions.fetch_add(u64::from(handle.evict()), Relaxed);
            total -= bytes;
            idle -= idle_bytes;
        }
    }

    fn open_databases(&self) -> Vec<OpenDatabase> {
        let describe = |handle: Arc<Handle>| {
            let usage = *handle.usage();
            let idle_ticks = Some(usage.unused_ticks()).filter(|ticks| *ticks >= IDLE_TICKS);
            // The overhead of a database in use is not charged: with many of them, each request would have to reopen one.
            let bytes = usage.cached_bytes()? + idle_ticks.map_or(0, |_| OVERHEAD_BYTES);
            Some(OpenDatabase { handle, bytes, idle_ticks })
        };
        self.handles().into_iter().filter_map(describe).collect()
    }

    fn handles(&self) -> Vec<Arc<Handle>> {
        self.databases.lock().iter().filter_map(Weak::upgrade).collect()
    }
}
