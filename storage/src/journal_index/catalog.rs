//! Tracks the index's chapters (fixed ranges of journal records): those waiting to be written, and those in the database.

use super::memory_chapter::MemoryChapter;
use super::stored_chapter::{ChapterHead, Contents};
use crate::materialized::Database;
use crate::segment::Owner;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use storage_crypto::Key;

/// Maximum unwritten chapters in memory. Beyond it the oldest is dropped, and rebuilt from the journal later.
const PENDING_MAX: usize = 4;
/// Number of newest chapters with a cached table of contents, about 20 KiB each. A search needs the table of every chapter that
/// it looks up.
const CONTENTS_MAX: usize = 512;

pub(super) struct Catalog {
    pub(super) directory: PathBuf,
    pub(super) key: Key,
    pub(super) owner: Owner,
    pub(super) database: Option<Arc<Database>>,
    /// The journal's reset count for which the chapters below are valid.
    resets: u64,
    pending: BTreeMap<u64, Arc<MemoryChapter>>,
    written: BTreeMap<u64, ChapterHead>,
    /// Cached tables of contents. Invariant: the entry for a chapter in `written` is current or absent.
    contents: BTreeMap<u64, Arc<Contents>>,
    /// Chapters with corrupt rows. They are rebuilt even if their first row looks valid.
    pub(super) corrupt: BTreeSet<u64>,
    pub(super) corruptions: u64,
}

/// An indexed chapter, in memory or in the database.
pub(super) enum CatalogEntry {
    Pending(Arc<MemoryChapter>),
    Stored(Arc<Database>, ChapterHead, Option<Arc<Contents>>),
}

impl Catalog {
    pub(super) fn new(directory: PathBuf, key: Key, owner: Owner) -> Catalog {
        let (pending, written, contents, corrupt) = Default::default();
        Catalog { directory, key, owner, database: None, resets: 0, pending, written, contents, corrupt, corruptions: 0 }
    }

    /// Discards all chapters if the journal has been reset.
    fn clear_if_reset(&mut self, resets: u64) {
        if self.resets != resets {
            self.resets = resets;
            self.pending.clear();
            self.contents.clear();
            self.written.clear();
        }
    }

    /// Returns the chapter if it covers exactly `span`.
    pub(super) fn find(&self, number: u64, resets: u64, span: &Range<u64>) -> Option<CatalogEntry> {
        if self.resets != resets {
            return None;
        }
        if let Some(chapter) = self.pending.get(&number).filter(|chapter| chapter.span == *span) {
            return Some(CatalogEntry::Pending(chapter.clone()));
        }
        let head = self.written.get(&number).filter(|head| head.span == *span)?;
        Some(CatalogEntry::Stored(self.database.clone()?, head.clone(), self.contents.get(&number).cloned()))
    }

    /// The header of a written chapter.
    pub(super) fn head(&self, number: u64) -> Option<&ChapterHead> {
        self.written.get(&number)
    }

    /// Chapters that were written, oldest first.
    pub(super) fn heads(&self, resets: u64) -> impl Iterator<Item = &ChapterHead> {
        self.written.values().filter(move |_| self.resets == resets)
    }

    /// Queues a complete chapter for writing.
    pub(super) fn enqueue(&mut self, chapter: MemoryChapter, resets: u64) {
        self.clear_if_reset(resets);
        self.pending.insert(chapter.number, Arc::new(chapter));
        if self.pending.len() > PENDING_MAX {
            self.pending.pop_first();
        }
    }

    /// Returns the next chapter to write. Drops chapters that start before `first_seq`, which must be rebuilt.
    pub(super) fn next_pending(&mut self, resets: u64, first_seq: u64) -> Option<Arc<MemoryChapter>> {
        self.clear_if_reset(resets);
        self.pending.retain(|_, chapter| chapter.span.start >= first_seq);
        self.pending.first_key_value().map(|(_, chapter)| chapter.clone())
    }

    pub(super) fn mark_written(&mut self, head: ChapterHead, contents: Contents, resets: u64) {
        self.clear_if_reset(resets);
        self.pending.remove(&head.number);
        self.corrupt.remove(&head.number);
        self.contents.insert(head.number, Arc::new(contents));
        if self.contents.len() > CONTENTS_MAX {
            self.contents.pop_first();
        }
        self.written.insert(head.number, head);
    }

    /// Records that a chapter was deleted from the database.
    pub(super) fn remove(&mut self, number: u64) {
        self.written.remove(&number);
    }

    pub(super) fn mark_corrupt(&mut self, number: u64) {
        self.corruptions += 1;
        self.written.remove(&number);
        self.corrupt.insert(number);
    }

    /// Drops the database and forgets all written chapters.
    pub(super) fn drop_database(&mut self) {
        self.database = None;
        self.written.clear();
    }
}
