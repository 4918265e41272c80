//! The background task that keeps a node's caches within their budget, shrinks idle ones, and reports their sizes.

use crate::config::{CacheBudget, Config};
use crate::data_dir::NodeStores;
use crate::engine::Values;
use std::sync::Arc;
use std::time::Duration;
use storage::{Journal, PageCache, Wal, workers};

const TICK: Duration = Duration::from_secs(1);
/// The caches of the log and the journal serve followers and the index, which read what was just written. They keep what was written in this
/// many ticks, and at least this many bytes.
const RECENT_TICKS: usize = 5;
const RECENT_BYTES_MIN: u64 = 1 << 20;

pub struct CacheTask {
    budget: CacheBudget,
    values: Arc<Values>,
    pages: Arc<PageCache>,
    wal: Wal,
    journal: Journal,
}

impl CacheTask {
    pub fn new(config: &Config, opened: &NodeStores) -> CacheTask {
        let values = opened.values.clone();
        let pages = opened.pages.clone();
        CacheTask {
            budget: config.storage.cache_budget(),
            values,
            pages,
            wal: opened.wal.clone(),
            journal: opened.journal.clone(),
        }
    }

    /// Runs until it is dropped.
    pub async fn run(self) {
        // A simulated node has no sled databases.
        if workers::are_simulated() {
            return std::future::pending().await;
        }
        let mut log = RecentWrites::default();
        let mut journal = RecentWrites::default();
        loop {
            report("log", self.wal.shrink_cache(log.bytes(self.wal.stats().bytes)) as u64, self.budget.log);
            let recent = journal.bytes(self.journal.stats().leaf_bytes);
            report("journal", self.journal.shrink_cache(recent) as u64, self.budget.journal);
            report("values", self.values.cached_bytes(), self.budget.values);
            let stats = self.pages.stats();
            report("pages", stats.bytes, self.budget.pages);
            metrics::gauge!("holdfast_open_databases").set(stats.open_databases as f64);
            metrics::counter!("holdfast_database_evictions_total").absolute(stats.evictions);

            tokio::time::sleep(TICK).await;
            let pages = self.pages.clone();
            if let Err(error) = raft::offload(move || pages.tick()).await {
                tracing::warn!(%error, "the cache budget could not be enforced");
            }
        }
    }
}

fn report(cache: &'static str, bytes: u64, limit: u64) {
    metrics::gauge!("holdfast_cache_bytes", "cache" => cache).set(bytes as f64);
    metrics::gauge!("holdfast_cache_limit_bytes", "cache" => cache).set(limit as f64);
}

/// A counter of written bytes at each of the last ticks, oldest first.
#[derive(Default)]
struct RecentWrites([u64; RECENT_TICKS]);

impl RecentWrites {
    /// Takes the counter's value at this tick, and returns how many bytes to keep.
    fn bytes(&mut self, total: u64) -> usize {
        let oldest = std::mem::replace(&mut self.0[0], total);
        self.0.rotate_left(1);
        total.saturating_sub(oldest).max(RECENT_BYTES_MIN) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_of_writes_stays_cached_for_five_ticks() {
        let mut recent = RecentWrites::default();
        assert_eq!([0, 9, 9, 9, 9, 9, 9].map(|mib: u64| recent.bytes(mib << 20) >> 20), [1, 9, 9, 9, 9, 9, 1]);
    }
}
