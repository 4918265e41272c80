//! The index of the journal, built once more and held against what is stored.

use super::{Ended, Scrub};
use node_domain::repair::RepairPart;
use storage::journal::JournalError;
use storage::journal_index::IndexError;

/// About what the records of one chapter have, in the journal.
const CHAPTER_BYTES: u64 = 8 << 20;

impl Scrub {
    /// Every chapter of the index; whether all of it is right now. Questions are answered from the journal until a wrong one is built anew.
    pub(super) fn check_index(&self) -> Result<bool, Ended> {
        let index = &self.holdings.mending.engine.index;
        let mut is_whole = true;
        for number in index.stored() {
            self.keep_pace(CHAPTER_BYTES)?;
            match index.check(number) {
                // Records that were archived meanwhile need no check.
                Ok(true) | Err(IndexError::Journal(JournalError::NotKept { .. })) => {}
                Ok(false) => {
                    self.found(RepairPart::Database, format!("part {number} of the journal index was damaged"));
                    let built =
                        || if index.stored().contains(&number) { Ok(()) } else { Err("it has not been rebuilt yet".to_owned()) };
                    let mended = self.try_to(|| Ok(built()))?;
                    is_whole &= self.settled(RepairPart::Database, mended);
                }
                Err(IndexError::Database(error)) => self.skip("the journal index", &error),
                // The journal is mended first; then the index can be held against it.
                Err(IndexError::Journal(error)) => {
                    self.unless_stopping()?;
                    // A chapter that was archived meanwhile needs no check.
                    if index.stored().contains(&number) {
                        self.skip("the records of the journal index", &error);
                    }
                }
            }
        }
        Ok(is_whole)
    }
}
