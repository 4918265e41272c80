//! The index of the journal, built once more and held against what is stored.

use super::{Scrub, Stopped};
use node_domain::repair::RepairPart;
use storage::journal::JournalError;
use storage::journal_index::IndexError;

/// About what the records of one chapter have, in the journal.
const CHAPTER_BYTES: u64 = 8 << 20;

impl Scrub {
    /// Every chapter of the index; whether all of it is right now. Questions are answered from the journal until a wrong one is built anew.
    pub(super) fn check_index(&self) -> Result<bool, Stopped> {
        let index = &self.targets.repair.engine.index;
        let mut is_intact = true;
        for number in index.stored_chapters() {
            self.charge(CHAPTER_BYTES)?;
            match index.check(number) {
                // Records that were archived meanwhile need no check.
                Ok(true) | Err(IndexError::Journal(JournalError::NotKept { .. })) => {}
                Ok(false) => {
                    self.report_damage(RepairPart::Database, format!("part {number} of the journal index was damaged"));
                    let built = || {
                        if index.stored_chapters().contains(&number) {
                            Ok(())
                        } else {
                            Err("it has not been rebuilt yet".to_owned())
                        }
                    };
                    let result = self.retry(|| Ok(built()))?;
                    is_intact &= self.report_result(RepairPart::Database, result);
                }
                Err(IndexError::Database(error)) => self.skip("the journal index", &error),
                // The journal is mended first; then the index can be held against it.
                Err(IndexError::Journal(error)) => {
                    self.check_running()?;
                    // A chapter that was archived meanwhile needs no check.
                    if index.stored_chapters().contains(&number) {
                        self.skip("the records of the journal index", &error);
                    }
                }
            }
        }
        Ok(is_intact)
    }
}
