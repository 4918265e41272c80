//! Keeps archived records on the disk while they are counted.

use std::time::Duration;
use tokio::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};

/// How long a removal waits for pins. New pins wait behind it, so that overlapping counts do not postpone it forever.
const REMOVAL_WAIT: Duration = Duration::from_secs(2);

/// Excludes the removal of journal segments during work that needs a fixed first record.
#[derive(Default)]
pub struct JournalPins(RwLock<()>);

impl JournalPins {
    /// No segment is removed until the guard is dropped. Do not hold it while waiting for a client or the backup store.
    pub async fn pin(&self) -> RwLockReadGuard<'_, ()> {
        self.0.read().await
    }

    /// Permits the removal of a segment. `None` if the journal stays pinned.
    pub(crate) async fn lock_for_removal(&self) -> Option<RwLockWriteGuard<'_, ()>> {
        tokio::time::timeout(REMOVAL_WAIT, self.0.write()).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_removal_gives_way_to_a_long_count_and_does_not_deadlock_a_nested_one() {
        let pins = JournalPins::default();
        let outer = pins.pin().await;
        let (removal, nested) = tokio::join!(pins.lock_for_removal(), pins.pin());
        assert!(removal.is_none());
        drop((outer, nested));
        assert!(pins.lock_for_removal().await.is_some());
    }
}
