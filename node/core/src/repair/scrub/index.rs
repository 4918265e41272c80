//! Scrubs the journal index by recomputing it and comparing it with the stored one.

use super::{Scrub, Stopped};
use node_domain::repair::RepairPart;
use storage::journal::JournalError;
use storage::journal_index::IndexError;

/// The approximate journal size of one chapter, which is a fixed range of records that is indexed together.
const CHAPTER_BYTES: u64 = 8 << 20;

impl Scrub {
    /// Checks every chapter, and returns whether the index is correct now. Queries read the journal until a wrong chapter is
    /// rebuilt.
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
                // The journal must be repaired before the index can be compared with it.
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
