//! Deletes the index rows of records that were permanently removed from the journal.

use super::JournalIndex;
use super::stored_chapter::{StoredChapter, head_key, read_head};
use crate::materialized::{MaterializedError, RowOp};

impl JournalIndex {
    /// Deletes the chapters that end before record `seq`. Use it only for permanently removed records: those that a reset
    /// discarded may return.
    ///
    /// # Errors
    /// If the database fails. The next call deletes the rest.
    pub fn prune_before(&self, seq: u64) -> Result<(), MaterializedError> {
        // Excludes other writers.
        let _guard = self.build_state.lock();
        let database = self.database()?;
        let first = seq / self.chapter_records;
        let exists = |number: &u64| database.get(&head_key(*number)).is_ok_and(|row| row.is_some());
        let expired: Vec<u64> = (0..first).rev().take_while(exists).collect();
        // Oldest first, so that after a crash the backward scan above still finds the rest.
        for number in expired.into_iter().rev() {
            let head = database.get(&head_key(number))?.and_then(|row| read_head(&row).ok());
            let chapter = head.and_then(|(head, _)| StoredChapter::open(database.clone(), &head).ok());
            let keys = chapter.map_or_else(|| vec![head_key(number)], |chapter| chapter.keys());
            self.catalog.lock().remove(number);
            database.apply(keys.into_iter().map(|key| RowOp { key, value: None }).collect(), seq)?;
        }
        Ok(())
    }
}
