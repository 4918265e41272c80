//! Which chapters there are: those that wait to be written, and those in the database.

use super::memory_chapter::Gathered;
use super::stored_chapter::{Contents, Head};
use crate::materialized::Database;
use crate::segment::Owner;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use storage_crypto::Key;

/// Chapters that may wait in memory. When the disk takes none, the oldest is let go of, and built from the journal later.
const WAITING_MAX: usize = 4;
/// The newest chapters whose contents stay in memory, at some 20 KiB each. A search needs those of each chapter that it looks through.
const CONTENTS_MAX: usize = 512;

pub(super) struct Shelf {
    pub(super) directory: PathBuf,
    pub(super) key: Key,
    pub(super) owner: Owner,
    pub(super) database: Option<Arc<Database>>,
    /// How often the journal had been started anew when all below was found to be about it.
    resets: u64,
    waiting: BTreeMap<u64, Arc<Gathered>>,
    written: BTreeMap<u64, Head>,
    /// Invariant: where a chapter is among the `written`, these are its contents or there are none.
    contents: BTreeMap<u64, Arc<Contents>>,
    /// Chapters whose rows were found to be wrong: they are built again, whatever their first row says.
    pub(super) distrusted: BTreeSet<u64>,
    pub(super) damages: u64,
}

/// A chapter that the index has.
pub(super) enum Found {
    Gathered(Arc<Gathered>),
    Stored(Arc<Database>, Head, Option<Arc<Contents>>),
}

impl Shelf {
    pub(super) fn new(directory: PathBuf, key: Key, owner: Owner) -> Shelf {
        let (waiting, written, contents, distrusted) = Default::default();
        Shelf { directory, key, owner, database: None, resets: 0, waiting, written, contents, distrusted, damages: 0 }
    }

    /// What is known of another journal than today's counts no more.
    fn turn_to(&mut self, resets: u64) {
        if self.resets != resets {
            self.resets = resets;
            self.waiting.clear();
            self.contents.clear();
            self.written.clear();
        }
    }

    /// The chapter, if it has exactly these records.
    pub(super) fn find(&self, number: u64, resets: u64, span: &Range<u64>) -> Option<Found> {
        if self.resets != resets {
            return None;
        }
        if let Some(gathered) = self.waiting.get(&number).filter(|gathered| gathered.span == *span) {
            return Some(Found::Gathered(gathered.clone()));
        }
        let head = self.written.get(&number).filter(|head| head.span == *span)?;
        Some(Found::Stored(self.database.clone()?, head.clone(), self.contents.get(&number).cloned()))
    }

    /// What is known of a chapter that was written.
    pub(super) fn head(&self, number: u64) -> Option<&Head> {
        self.written.get(&number)
    }

    /// Chapters that were written, oldest first.
    pub(super) fn heads(&self, resets: u64) -> impl Iterator<Item = &Head> {
        self.written.values().filter(move |_| self.resets == resets)
    }

    /// A chapter was gathered whole.
    pub(super) fn wait(&mut self, gathered: Gathered, resets: u64) {
        self.turn_to(resets);
        self.waiting.insert(gathered.number, Arc::new(gathered));
        if self.waiting.len() > WAITING_MAX {
            self.waiting.pop_first();
        }
    }

    /// The chapter that is to be written first. One that has lost records before `first_seq` must be built again instead.
    pub(super) fn next_waiting(&mut self, resets: u64, first_seq: u64) -> Option<Arc<Gathered>> {
        self.turn_to(resets);
        self.waiting.retain(|_, gathered| gathered.span.start >= first_seq);
        self.waiting.first_key_value().map(|(_, gathered)| gathered.clone())
    }

    /// A chapter is in the database.
    pub(super) fn wrote(&mut self, head: Head, contents: Contents, resets: u64) {
        self.turn_to(resets);
        self.waiting.remove(&head.number);
        self.distrusted.remove(&head.number);
        self.contents.insert(head.number, Arc::new(contents));
        if self.contents.len() > CONTENTS_MAX {
            self.contents.pop_first();
        }
        self.written.insert(head.number, head);
    }

    /// A chapter is in the database no more.
    pub(super) fn forget(&mut self, number: u64) {
        self.written.remove(&number);
    }

    /// Rows of a chapter are not what they should be.
    pub(super) fn distrust(&mut self, number: u64) {
        self.damages += 1;
        self.written.remove(&number);
        self.distrusted.insert(number);
    }

    /// The database is lost, with all that was written.
    pub(super) fn lose(&mut self) {
        self.database = None;
        self.written.clear();
    }
}
