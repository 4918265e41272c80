//! A search index of the journal: finds and counts records by secret, principal, token or request.
//!
//! The index is partitioned into *chapters* of 65,536 consecutive records. A chapter lists each distinct [`Activity`] (actor,
//! token, operation, subject and outcome) with the offsets of its records. The newest chapter is in memory and tails the journal.
//! Each older one is a few hundred encrypted rows in sled.
//!
//! The journal is the source of truth, and is scanned for chapters that are not built yet, lost or corrupt. A chapter is valid
//! only while its chain hashes match the journal's and all its rows exist. Search hits are read from the journal and checked
//! against the filter.
//!
//! # Design
//!
//! Queries such as who read a secret, what a principal has seen, or when a token was last used must be interactive over ten
//! million records, on nodes that record 13,000 reads per second.
//!
//! Each activity also has the time of its last record. Programs repeat the same activities, so a chapter has far fewer activities
//! than records, and one list serves both searches and counts by any of these fields. Activities are sorted by subject, which
//! supports folder queries. Request ids have their own list.
//!
//! A *term* is a short hash of one of the other fields. Each term has two posting lists: its activities, for counts, and its
//! records' positions, for searches. A search by several fields intersects the positions and reads no activity.
//!
//! - **Indexing is off the request path.** A low-priority thread follows the audit log. A query indexes what that thread has not
//!   reached, or reads it from the audit log.
//! - **Corruption is detected.** A missing row is corruption, never an empty result. The scrub rebuilds each chapter and compares
//!   digests. Queries bypass an invalid chapter until it is rebuilt.
//! - **Frames are short.** Reading one record decrypts its whole frame, so the audit log joins batches only up to 8 KiB. Older
//!   audit logs can have frames of up to 1 MiB, where searches for scattered records are slower.
//! - **Chapters store block offsets,** so that a record in the middle of an old segment is found without reading the whole
//!   segment.
//! - **Directories are cached.** A chapter's first row has the offsets of its lists. Those of the newest 512 chapters stay in
//!   memory.
//! - **Searches are parallel,** across chapters and records. All searches on a node share seven low-priority threads.
//!
//! **Permissions.** `audit` in the system scope allows every query. The readers of *one* secret are checked against its path, so
//! `production:db/*:audit` lets a team review its own secrets without seeing the rest of the log.
//!
//! # Rejected alternatives
//!
//! - A row per record and key: sled takes about 20 µs for each of the eight keys, which in total costs as much as the read
//!   itself.
//! - Compressed bitmaps per key (`roaring`) support searches but not counts. Delta-encoded positions are as small here, and need
//!   no dependency.
//! - A custom file format. sled can lose rows in a power cut, but they are detected and rebuilt, and encryption, hashed keys and
//!   deletion already exist for it.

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

pub use activity::{Activity, RecordFilter, Subject};
pub use aggregate::Occurrences;
pub use indexer::{IndexError, Indexer};
pub use search::{Page, Search};

use crate::journal::{Journal, JournalError, JournalHead};
use crate::segment::Owner;
use activity::IndexEntry;
use catalog::{Catalog, CatalogEntry};
use indexer::BuildState;
use memory_chapter::MemoryChapter;
use parking_lot::{Condvar, Mutex, MutexGuard};
use proto_record::leaf::LeafError;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use storage_crypto::Key;
use stored_chapter::StoredChapter;

/// Records per chapter, so that an offset within one has 16 bits.
pub const CHAPTER_RECORDS: u64 = 1 << 16;

/// Options for creating an index.
pub struct IndexOptions {
    /// The database directory. If the database cannot be opened, the whole directory is deleted.
    pub directory: PathBuf,
    /// The key that encrypts the rows.
    pub key: Key,
    /// The cluster and node that the rows are bound to.
    pub owner: Owner,
    /// Records per chapter, at most [`CHAPTER_RECORDS`]. Tests use fewer.
    pub chapter_records: u64,
    /// The page cache that its database shares with others.
    pub cache: Arc<crate::PageCache>,
}

/// The index of one journal.
pub struct JournalIndex {
    journal: Journal,
    chapter_records: u64,
    cache: Arc<crate::PageCache>,
    newest: Mutex<NewestChapter>,
    catalog: Mutex<Catalog>,
    build_state: Mutex<BuildState>,
    stopped: Mutex<bool>,
    stop_signal: Condvar,
}

/// The chapter that the next record belongs to.
struct NewestChapter {
    /// The journal's reset count when the chapter was started. After another reset it is rebuilt.
    resets: Option<u64>,
    chapter: MemoryChapter,
}

/// How much of the journal is indexed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IndexProgress {
    /// Records that the journal holds.
    pub records: u64,
    /// The number of indexed records; never more than `records`.
    pub indexed: u64,
    /// How often rows were found to be lost, damaged or wrong, since the node started.
    pub corruptions: u64,
}

/// A chapter that can be queried.
enum Source<'a> {
    Newest(MutexGuard<'a, NewestChapter>),
    Pending(Arc<MemoryChapter>),
    Stored(Box<StoredChapter>),
}

impl JournalIndex {
    /// Creates an index of `journal`. Nothing is opened or built until [`step`](JournalIndex::step) is called.
    #[must_use]
    pub fn new(journal: Journal, options: IndexOptions) -> JournalIndex {
        let IndexOptions { directory, key, owner, chapter_records, cache } = options;
        JournalIndex {
            journal,
            chapter_records: chapter_records.clamp(1, CHAPTER_RECORDS),
            cache,
            newest: Mutex::new(NewestChapter { resets: None, chapter: MemoryChapter::new(0, 0, 0) }),
            catalog: Mutex::new(Catalog::new(directory, key, owner)),
            build_state: Mutex::default(),
            stopped: Mutex::new(false),
            stop_signal: Condvar::new(),
        }
    }

    /// Returns how much of the journal is indexed.
    #[must_use]
    pub fn progress(&self) -> IndexProgress {
        let newest = {
            let newest = self.newest.lock();
            newest.resets.map(|resets| (resets, newest.chapter.span.clone()))
        };
        let (resets, head) = self.journal.resets_and_head();
        let catalog = self.catalog.lock();
        // Count each chapter once: if tailing falls behind, its chapter is also built as an older one.
        let indexed_in = |number: u64| {
            let span = self.span(number, &head);
            if catalog.find(number, resets, &span).is_some() {
                return span.end - span.start;
            }
            let in_memory = newest
                .as_ref()
                .filter(|(built_at, part)| *built_at == resets && part.start == span.start && part.end <= span.end);
            in_memory.map_or(0, |(_, part)| part.end - part.start)
        };
        let indexed = self.chapters(&head).map(indexed_in).sum();
        IndexProgress { records: head.next_seq - head.first_seq, indexed, corruptions: catalog.corruptions }
    }

    /// The numbers of the chapters that cover the journal. The last one may still be empty.
    fn chapters(&self, head: &JournalHead) -> Range<u64> {
        if head.is_empty() { 0..0 } else { head.first_seq / self.chapter_records..head.next_seq / self.chapter_records + 1 }
    }

    /// The records of a chapter that the journal holds.
    fn span(&self, number: u64, head: &JournalHead) -> Range<u64> {
        let first = number * self.chapter_records;
        first.max(head.first_seq)..(first + self.chapter_records).min(head.next_seq)
    }

    /// Returns the chapter if it is completely indexed.
    fn source(&self, number: u64) -> Option<Source<'_>> {
        if number == self.journal.head().next_seq / self.chapter_records {
            let newest =
                self.catch_up().inspect_err(|error| tracing::debug!(%error, "the newest records are not indexed")).ok()?;
            // Catching up may have filled the chapter and started the next.
            if newest.chapter.number == number {
                return Some(Source::Newest(newest));
            }
        }
        let (resets, head) = self.journal.resets_and_head();
        let found = self.catalog.lock().find(number, resets, &self.span(number, &head));
        match found? {
            CatalogEntry::Pending(chapter) => Some(Source::Pending(chapter)),
            CatalogEntry::Stored(database, head, Some(contents)) => {
                Some(Source::Stored(Box::new(StoredChapter::new(database, head, contents))))
            }
            CatalogEntry::Stored(database, head, None) => {
                let opened = StoredChapter::open(database, &head).map_err(|why| self.mark_corrupt(number, &why)).ok()?;
                Some(Source::Stored(Box::new(opened)))
            }
        }
    }

    /// Indexes up to the journal's head, and returns the newest chapter.
    fn catch_up(&self) -> Result<MutexGuard<'_, NewestChapter>, JournalError> {
        let mut newest = self.newest.lock();
        while self.index_next_block(&mut newest)? {}
        Ok(newest)
    }

    /// Indexes the next block. Returns false if there is none.
    fn index_next_block(&self, newest: &mut NewestChapter) -> Result<bool, JournalError> {
        let (resets, head) = self.journal.resets_and_head();
        let number = head.next_seq / self.chapter_records;
        let chapter = &newest.chapter;
        let is_current = newest.resets == Some(resets)
            && chapter.number + 1 >= number
            && chapter.span.start == self.span(chapter.number, &head).start
            && chapter.span.end <= head.next_seq;
        if !is_current {
            let start = self.span(number, &head).start;
            *newest =
                NewestChapter { resets: Some(resets), chapter: MemoryChapter::new(number, number * self.chapter_records, start) };
        }
        let next = newest.chapter.span.end;
        let Some(block) = (next < head.next_seq).then(|| self.journal.block(next)).transpose()?.flatten() else {
            return Ok(false);
        };
        let end = (newest.chapter.number + 1) * self.chapter_records;
        self.add_block(&mut newest.chapter, &block, end)?;
        if newest.chapter.span.end == end {
            let next_chapter = MemoryChapter::new(newest.chapter.number + 1, end, end);
            let full = std::mem::replace(&mut newest.chapter, next_chapter);
            self.catalog.lock().enqueue(full, resets);
        }
        Ok(true)
    }

    /// Adds the block's records that the chapter lacks, stopping before record `end`.
    fn add_block(&self, chapter: &mut MemoryChapter, block: &crate::Block, end: u64) -> Result<(), JournalError> {
        let next = chapter.span.end;
        let leaves = (block.first_seq..end).zip(&block.leaves).skip_while(|(seq, _)| *seq < next);
        for (seq, leaf) in leaves {
            chapter.add(leaf).map_err(|error| self.decode_error(seq, &error))?;
        }
        Ok(())
    }

    /// Marks a chapter as corrupt. Queries scan the journal for it until it is rebuilt.
    fn mark_corrupt(&self, number: u64, why: &str) {
        if number < self.journal.first_seq() / self.chapter_records {
            // Its rows were removed together with its records.
            return;
        }
        tracing::error!(chapter = number, why, "the journal index is damaged; rebuilding the damaged part");
        self.catalog.lock().mark_corrupt(number);
    }

    /// Builds the error for a record that cannot be decoded.
    fn decode_error(&self, seq: u64, error: &LeafError) -> JournalError {
        JournalError::Corrupt { seq, path: self.catalog.lock().directory.clone(), why: error.to_string() }
    }
}

impl Source<'_> {
    /// Visits each matching activity. If a row is corrupt, it fails without visiting any.
    fn for_each_match(&self, filter: &RecordFilter, visit: impl FnMut(IndexEntry<'_>)) -> Result<(), String> {
        match self {
            Source::Newest(newest) => newest.chapter.for_each_match(filter, visit),
            Source::Pending(chapter) => chapter.for_each_match(filter, visit),
            Source::Stored(chapter) => return chapter.for_each_match(filter, visit),
        }
        Ok(())
    }
}
