//! Which chapters there are: those that wait to be written, and those in the database.

use super::memory_chapter::MemoryChapter;
use super::stored_chapter::{ChapterHead, Contents};
use crate::materialized::Database;
use crate::segment::Owner;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use storage_crypto::Key;

/// Chapters that may wait in memory. When the disk takes none, the oldest is let go of, and built from the journal later.
const PENDING_MAX: usize = 4;
/// The newest chapters whose contents stay in memory, at some 20 KiB each. A search needs those of each chapter that it looks through.
const CONTENTS_MAX: usize = 512;

pub(super) struct Catalog {
    pub(super) directory: PathBuf,
    pub(super) key: Key,
    pub(super) owner: Owner,
    pub(super) database: Option<Arc<Database>>,
    /// How often the journal had been started anew when all below was found to be about it.
    resets: u64,
    pending: BTreeMap<u64, Arc<MemoryChapter>>,
    written: BTreeMap<u64, ChapterHead>,
    /// Invariant: where a chapter is among the `written`, these are its contents or there are none.
    contents: BTreeMap<u64, Arc<Contents>>,
    /// Chapters whose rows were found to be wrong: they are built again, whatever their first row says.
    pub(super) corrupt: BTreeSet<u64>,
    pub(super) corruptions: u64,
}

/// A chapter that the index has.
pub(super) enum CatalogEntry {
    Pending(Arc<MemoryChapter>),
    Stored(Arc<Database>, ChapterHead, Option<Arc<Contents>>),
}

impl Catalog {
    pub(super) fn new(directory: PathBuf, key: Key, owner: Owner) -> Catalog {
        let (pending, written, contents, corrupt) = Default::default();
        Catalog { directory, key, owner, database: None, resets: 0, pending, written, contents, corrupt, corruptions: 0 }
    }

    /// What is known of another journal than today's counts no more.
    fn clear_if_reset(&mut self, resets: u64) {
        if self.resets != resets {
            self.resets = resets;
            self.pending.clear();
            self.contents.clear();
            self.written.clear();
        }
    }

    /// The chapter, if it has exactly these records.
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

    /// What is known of a chapter that was written.
    pub(super) fn head(&self, number: u64) -> Option<&ChapterHead> {
        self.written.get(&number)
    }

    /// Chapters that were written, oldest first.
    pub(super) fn heads(&self, resets: u64) -> impl Iterator<Item = &ChapterHead> {
        self.written.values().filter(move |_| self.resets == resets)
    }

    /// A chapter was gathered whole.
    pub(super) fn enqueue(&mut self, chapter: MemoryChapter, resets: u64) {
        self.clear_if_reset(resets);
        self.pending.insert(chapter.number, Arc::new(chapter));
        if self.pending.len() > PENDING_MAX {
            self.pending.pop_first();
        }
    }

    /// The chapter that is to be written first. One that has lost records before `first_seq` must be built again instead.
    pub(super) fn next_pending(&mut self, resets: u64, first_seq: u64) -> Option<Arc<MemoryChapter>> {
        self.clear_if_reset(resets);
        self.pending.retain(|_, chapter| chapter.span.start >= first_seq);
        self.pending.first_key_value().map(|(_, chapter)| chapter.clone())
    }

    /// A chapter is in the database.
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

    /// A chapter is in the database no more.
    pub(super) fn remove(&mut self, number: u64) {
        self.written.remove(&number);
    }

    /// Rows of a chapter are not what they should be.
    pub(super) fn mark_corrupt(&mut self, number: u64) {
        self.corruptions += 1;
        self.written.remove(&number);
        self.corrupt.insert(number);
    }

    /// The database is lost, with all that was written.
    pub(super) fn drop_database(&mut self) {
        self.database = None;
        self.written.clear();
    }
}
