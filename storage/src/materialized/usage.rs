//! An estimate of the pages that one sled database has in memory, which sled does not report.
//!
//! The constants describe sled 0.34.7 (`lru.rs`, `node.rs`). Its cache has 256 shards. A shard queues 64 accesses before it evicts anything,
//! and always keeps one page. Whatever its capacity, it can so hold 16,384 pages: 200 MiB with rows of 1 KiB. Looking a row up again fills the
//! queue without loading a page, so repeated lookups make sled evict in time.

const SHARDS: u64 = 256;
const QUEUE_LENGTH: u64 = 64;
/// A page splits in two at 17 rows.
const ROWS_PER_PAGE: u64 = 12;
/// Memory of a row besides its value: its key and two buffer headers.
const ROW_OVERHEAD_BYTES: u64 = 96;

/// How a row was reached.
#[derive(Clone, Copy)]
pub(super) enum Access {
    /// By its key, as one of this many rows that are visited in key order.
    Keyed { rows: usize },
    /// Together with all other rows of its page.
    Scan,
}

#[derive(Clone, Copy)]
pub(super) struct Usage {
    capacity_bytes: u64,
    /// Upper bound of the size of all rows.
    stored_bytes: u64,
    /// Size of the pages that were visited since the database was opened. `None` while it is closed.
    visited_bytes: Option<u64>,
    /// Number and total size of the rows that were accessed since then.
    rows: u64,
    row_bytes: u64,
    unused_ticks: u64,
}

impl Usage {
    /// Starts tracking a newly opened database with files of `stored_bytes` in total.
    pub(super) fn new(capacity_bytes: u64, stored_bytes: u64) -> Usage {
        Usage { capacity_bytes, stored_bytes, visited_bytes: Some(0), rows: 0, row_bytes: 0, unused_ticks: u64::MAX }
    }

    pub(super) fn record_close(&mut self) {
        self.visited_bytes = None;
    }

    pub(super) fn record_reopen(&mut self) {
        *self = Usage { visited_bytes: Some(0), rows: 0, row_bytes: 0, ..*self };
    }

    pub(super) fn tick(&mut self) {
        self.unused_ticks = self.unused_ticks.saturating_add(1);
    }

    pub(super) fn unused_ticks(&self) -> u64 {
        self.unused_ticks
    }

    /// A row was added, replaced or removed. The arguments are the lengths of its value.
    pub(super) fn record_resize(&mut self, before: Option<usize>, after: Option<usize>) {
        self.stored_bytes = (self.stored_bytes + after.map_or(0, row_bytes)).saturating_sub(before.map_or(0, row_bytes));
    }

    /// Records an access to a row with a value of this length, or to a missing one. Returns how often the caller must look it up again, so
    /// that sled's queues, which are half full on average, hold no more than its capacity.
    pub(super) fn record_access(&mut self, length: Option<usize>, access: Access) -> u64 {
        self.rows += u64::from(length.is_some());
        self.row_bytes += length.map_or(0, row_bytes);
        let row_size = length.map_or(0, row_bytes);
        let loaded = match access {
            Access::Scan => row_size,
            Access::Keyed { rows } => {
                self.unused_ticks = 0;
                self.page_bytes().min(self.stored_bytes / rows.max(1) as u64).max(row_size)
            }
        };
        let before = self.visited_bytes.unwrap_or(0);
        let after = before + loaded;
        self.visited_bytes = Some(after);
        if after.min(self.stored_bytes) <= self.capacity_bytes {
            return 0;
        }
        let bytes_per_access = (self.capacity_bytes / (SHARDS * QUEUE_LENGTH / 2)).max(1);
        (after / bytes_per_access - before / bytes_per_access).min(QUEUE_LENGTH)
    }

    /// The estimated memory of the cached pages, or `None` while the database is closed.
    pub(super) fn cached_bytes(&self) -> Option<u64> {
        let kept = self.capacity_bytes.max(SHARDS * self.page_bytes());
        let queued = self.capacity_bytes;
        Some(self.visited_bytes?.min(self.stored_bytes).min(kept + queued))
    }

    fn page_bytes(&self) -> u64 {
        self.row_bytes / self.rows.max(1) * ROWS_PER_PAGE
    }
}

fn row_bytes(length: usize) -> u64 {
    length as u64 + ROW_OVERHEAD_BYTES
}
