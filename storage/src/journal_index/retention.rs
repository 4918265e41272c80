//! Rows of records that the journal has let go of for good.

use super::JournalIndex;
use super::stored_chapter::{StoredChapter, head_key, read_head};
use crate::materialized::{MaterializedError, RowOp};

impl JournalIndex {
    /// Removes the chapters that end before record `seq`. Only for records that never come back: those of a journal that was started anew may.
    ///
    /// # Errors
    /// When the database fails. What is left is removed the next time.
    pub fn prune_before(&self, seq: u64) -> Result<(), MaterializedError> {
        // Nobody else writes meanwhile.
        let _guard = self.build_state.lock();
        let database = self.database()?;
        let first = seq / self.chapter_records;
        let exists = |number: &u64| database.get(&head_key(*number)).is_ok_and(|row| row.is_some());
        let expired: Vec<u64> = (0..first).rev().take_while(exists).collect();
        // The oldest first: the newest leads to whatever a crash leaves.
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
