//! Prevents the archiver from removing journal segments from disk while a query counts their records.
//!
//! Archived segments can leave the disk at any time. A count keeps them with `Engine::journal_pins`. A search may wait for its
//! client, so it holds no pin, and continues in the archive after `Page::Removed`.

use std::time::Duration;
use tokio::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};

/// Excludes the removal of journal segments during work that needs a fixed first record.
#[derive(Default)]
pub struct JournalPins(RwLock<()>);

impl JournalPins {
    /// No segment is removed until the guard is dropped. It may be held across `.await`, but not to wait for a client or a store.
    pub async fn pin(&self) -> RwLockReadGuard<'_, ()> {
        self.0.read().await
    }

    /// Permits the removal of a segment. `None` if the journal stays pinned for `wait`. New pins queue behind this call.
    pub(crate) async fn lock_for_removal(&self, wait: Duration) -> Option<RwLockWriteGuard<'_, ()>> {
        tokio::time::timeout(wait, self.0.write()).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_removal_gives_way_to_a_long_count_and_does_not_deadlock_a_nested_one() {
        let pins = JournalPins::default();
        let wait = Duration::from_secs(1);
        let outer = pins.pin().await;
        let (removal, nested) = tokio::join!(pins.lock_for_removal(wait), pins.pin());
        assert!(removal.is_none());
        drop((outer, nested));
        assert!(pins.lock_for_removal(wait).await.is_some());
    }
}
