//! An index of the journal: which records are about a secret, a principal, a token, a request, and how often.
//!
//! Records are gathered by *chapters* of 65,536 that follow one another. A chapter lists its [deeds](Deed): who did what to what, by which
//! token, with which outcome. Behind each deed stand the places of its records. The newest chapter is in memory and follows the journal;
//! older ones are rows in sled, a few hundred for each chapter, sealed as all rows are.
//!
//! The journal is the truth. Whatever the index lacks is read there: chapters that are not built yet, or whose rows are lost or damaged. A
//! chapter counts only while its first and last link are those of the journal, and every row of it has to be there. What the index finds
//! is read from the journal, and must be what was asked for.

mod activity;
mod activity_row;
mod aggregate;
mod catalog;
mod indexer;
mod memory_chapter;
mod postings;
mod retention;
mod rows;
mod search;
mod stored_chapter;

pub use activity::{Deed, Subject, Wanted};
pub use aggregate::Times;
pub use indexer::{IndexError, IndexKeeper};
pub use search::{Page, Search};

use crate::journal::{Journal, JournalError, JournalHead};
use crate::segment::Owner;
use activity::Done;
use catalog::{Found, Shelf};
use indexer::Building;
use memory_chapter::Gathered;
use parking_lot::{Condvar, Mutex, MutexGuard};
use proto_record::leaf::LeafError;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use storage_crypto::Key;
use stored_chapter::Chapter;

/// Records of a chapter. Places in it are numbers of 16 bits.
pub const CHAPTER_RECORDS: u64 = 1 << 16;

/// How the index is kept.
pub struct IndexOptions {
    /// Where its database lies. Whatever else is there is removed when the database does not open.
    pub directory: PathBuf,
    /// What seals its rows.
    pub key: Key,
    /// Whose it is.
    pub owner: Owner,
    /// Records of a chapter, at most [`CHAPTER_RECORDS`]. Tests have shorter ones.
    pub chapter_records: u64,
    /// The page cache that its database shares with others.
    pub cache: Arc<crate::PageCache>,
}

/// The index of one journal.
pub struct JournalIndex {
    journal: Journal,
    chapter_records: u64,
    cache: Arc<crate::PageCache>,
    newest: Mutex<Newest>,
    shelf: Mutex<Shelf>,
    building: Mutex<Building>,
    ended: Mutex<bool>,
    ending: Condvar,
}

/// The chapter that the next record belongs to.
struct Newest {
    /// See [`Journal::standing`]: after a reset everything is gathered anew.
    resets: Option<u64>,
    gathered: Gathered,
}

/// How far the index has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// Records that the journal holds.
    pub records: u64,
    /// Those of them that are indexed; never more than `records`.
    pub indexed: u64,
    /// How often rows were found to be lost, damaged or wrong, since the node started.
    pub damages: u64,
}

/// A chapter that can be asked.
enum Source<'a> {
    Newest(MutexGuard<'a, Newest>),
    Gathered(Arc<Gathered>),
    Stored(Box<Chapter>),
}

impl JournalIndex {
    /// An index of `journal`. Nothing is opened or built before somebody [works](JournalIndex::work) on it.
    #[must_use]
    pub fn new(journal: Journal, options: IndexOptions) -> JournalIndex {
        let IndexOptions { directory, key, owner, chapter_records, cache } = options;
        JournalIndex {
            journal,
            chapter_records: chapter_records.clamp(1, CHAPTER_RECORDS),
            cache,
            newest: Mutex::new(Newest { resets: None, gathered: Gathered::new(0, 0, 0) }),
            shelf: Mutex::new(Shelf::new(directory, key, owner)),
            building: Mutex::default(),
            ended: Mutex::new(false),
            ending: Condvar::new(),
        }
    }

    /// How far it has come.
    #[must_use]
    pub fn reach(&self) -> Reach {
        let newest = {
            let newest = self.newest.lock();
            newest.resets.map(|resets| (resets, newest.gathered.span.clone()))
        };
        let (resets, head) = self.journal.standing();
        let shelf = self.shelf.lock();
        // Each chapter counts once: when following falls behind, its chapter is also built as an older one.
        let indexed_of = |number: u64| {
            let span = self.span(number, &head);
            if shelf.find(number, resets, &span).is_some() {
                return span.end - span.start;
            }
            let followed = newest.as_ref().filter(|(of, part)| *of == resets && part.start == span.start && part.end <= span.end);
            followed.map_or(0, |(_, part)| part.end - part.start)
        };
        let indexed = self.chapters(&head).map(indexed_of).sum();
        Reach { records: head.next_seq - head.first_seq, indexed, damages: shelf.damages }
    }

    /// The chapters that a journal has records of. The last one may have none yet.
    fn chapters(&self, head: &JournalHead) -> Range<u64> {
        if head.is_empty() { 0..0 } else { head.first_seq / self.chapter_records..head.next_seq / self.chapter_records + 1 }
    }

    /// The records of a chapter that the journal holds.
    fn span(&self, number: u64, head: &JournalHead) -> Range<u64> {
        let first = number * self.chapter_records;
        first.max(head.first_seq)..(first + self.chapter_records).min(head.next_seq)
    }

    /// The chapter, if the index has all of what the journal holds of it.
    fn source(&self, number: u64) -> Option<Source<'_>> {
        if number == self.journal.head().next_seq / self.chapter_records {
            let newest =
                self.followed().inspect_err(|error| tracing::debug!(%error, "the newest records are not indexed")).ok()?;
            // Unless it was filled just now.
            if newest.gathered.number == number {
                return Some(Source::Newest(newest));
            }
        }
        let (resets, head) = self.journal.standing();
        let found = self.shelf.lock().find(number, resets, &self.span(number, &head));
        match found? {
            Found::Gathered(gathered) => Some(Source::Gathered(gathered)),
            Found::Stored(database, head, Some(contents)) => {
                Some(Source::Stored(Box::new(Chapter::known(database, head, contents))))
            }
            Found::Stored(database, head, None) => {
                let opened = Chapter::open(database, &head).map_err(|why| self.distrust(number, &why)).ok()?;
                Some(Source::Stored(Box::new(opened)))
            }
        }
    }

    /// The newest chapter, brought to the head of the journal.
    fn followed(&self) -> Result<MutexGuard<'_, Newest>, JournalError> {
        let mut newest = self.newest.lock();
        while self.follow(&mut newest)? {}
        Ok(newest)
    }

    /// Gathers the records of one more block; whether there was one.
    fn follow(&self, newest: &mut Newest) -> Result<bool, JournalError> {
        let (resets, head) = self.journal.standing();
        let number = head.next_seq / self.chapter_records;
        let gathered = &newest.gathered;
        let goes_on = newest.resets == Some(resets)
            && gathered.number + 1 >= number
            && gathered.span.start == self.span(gathered.number, &head).start
            && gathered.span.end <= head.next_seq;
        if !goes_on {
            let start = self.span(number, &head).start;
            *newest = Newest { resets: Some(resets), gathered: Gathered::new(number, number * self.chapter_records, start) };
        }
        let next = newest.gathered.span.end;
        let Some(block) = (next < head.next_seq).then(|| self.journal.block(next)).transpose()?.flatten() else {
            return Ok(false);
        };
        let end = (newest.gathered.number + 1) * self.chapter_records;
        self.gather(&mut newest.gathered, &block, end)?;
        if newest.gathered.span.end == end {
            let following = Gathered::new(newest.gathered.number + 1, end, end);
            let full = std::mem::replace(&mut newest.gathered, following);
            self.shelf.lock().wait(full, resets);
        }
        Ok(true)
    }

    /// Adds the records of a block that come next in a chapter, up to its end.
    fn gather(&self, gathered: &mut Gathered, block: &crate::Block, end: u64) -> Result<(), JournalError> {
        let next = gathered.span.end;
        let leaves = (block.first_seq..end).zip(&block.leaves).skip_while(|(seq, _)| *seq < next);
        for (seq, leaf) in leaves {
            gathered.add(leaf).map_err(|error| self.unreadable(seq, &error))?;
        }
        Ok(())
    }

    /// Rows of a chapter are not what they should be: it is read from the journal until it is built anew.
    fn distrust(&self, number: u64, why: &str) {
        if number < self.journal.first_seq() / self.chapter_records {
            // Its rows were removed together with its records.
            return;
        }
        tracing::error!(chapter = number, why, "the journal index is damaged; rebuilding the damaged part");
        self.shelf.lock().distrust(number);
    }

    /// A record that cannot be read as one.
    fn unreadable(&self, seq: u64, error: &LeafError) -> JournalError {
        JournalError::Corrupt { seq, path: self.shelf.lock().directory.clone(), why: error.to_string() }
    }
}

impl Source<'_> {
    /// Visits each deed that fits, unless rows are not what they should be: then it visits none.
    fn each(&self, wanted: &Wanted, visit: impl FnMut(Done<'_>)) -> Result<(), String> {
        match self {
            Source::Newest(newest) => newest.gathered.each(wanted, visit),
            Source::Gathered(gathered) => gathered.each(wanted, visit),
            Source::Stored(chapter) => return chapter.each(wanted, visit),
        }
        Ok(())
    }
}
