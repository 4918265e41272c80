//! The work behind the index: follows the journal, writes chapters, and builds those that are missing.

use super::memory_chapter::MemoryChapter;
use super::stored_chapter::{ChapterHead, StoredChapter, encode_chapter, head_key, read_head};
use super::{JournalIndex, Source};
use crate::journal::JournalError;
use crate::materialized::{Database, DatabaseOptions, MaterializedError, RowOp};
use crate::{idle, workers};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Bound into every row: rows of another format do not open, and the index is built anew.
const NAME: &str = "journal index 2";
/// Blocks that are followed, and records of an older chapter that are gathered, before it is looked whether the node stops.
const BLOCKS_PER_STEP: usize = 64;
const RECORDS_PER_STEP: u64 = 4096;
/// How often it is looked whether the journal has grown.
const TICK: Duration = Duration::from_millis(200);
/// Looks before something is tried again that failed: a minute.
const RETRY_TICKS: u64 = 300;
/// Looks before what was written is made durable: ten minutes. What a power cut takes is built again.
const SYNC_TICKS: u64 = 3000;

/// The thread that works on an index. It ends when this is dropped.
pub struct Indexer {
    index: Arc<JournalIndex>,
    thread: Option<JoinHandle<()>>,
}

impl Indexer {
    /// Starts it.
    ///
    /// # Errors
    /// When there is no thread to be had.
    pub fn start(index: Arc<JournalIndex>) -> io::Result<Indexer> {
        if workers::are_simulated() {
            return Ok(Indexer { index, thread: None });
        }
        let shared = index.clone();
        let thread = thread::Builder::new().name("journal-index".to_owned()).spawn(move || shared.run())?;
        Ok(Indexer { index, thread: Some(thread) })
    }

    /// What it keeps.
    #[must_use]
    pub fn index(&self) -> &Arc<JournalIndex> {
        &self.index
    }
}

impl Drop for Indexer {
    fn drop(&mut self) {
        *self.index.stopped.lock() = true;
        self.index.stop_signal.notify_all();
        // A panic of the thread has been printed.
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// The older chapter that is being built, and what has to wait.
#[derive(Default)]
pub(super) struct BuildState {
    partial: Option<(u64, MemoryChapter)>,
    /// Counts times that there was nothing to do.
    ticks: u64,
    /// Chapters that the journal did not give, and until when they are left alone.
    retry_at: BTreeMap<u64, u64>,
    /// Until when the database is left alone.
    paused_until: u64,
    /// Since when something is written that is not durable yet.
    dirty_since: Option<u64>,
}

/// Why a chapter was not built or checked.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// The database of the index failed.
    #[error(transparent)]
    Database(#[from] MaterializedError),
    /// The journal could not be read.
    #[error(transparent)]
    Journal(#[from] JournalError),
}

impl JournalIndex {
    /// Works until the index is to end.
    fn run(&self) {
        workers::lower_priority(workers::BACKGROUND_NICE);
        loop {
            while self.step() {
                if *self.stopped.lock() {
                    return self.close();
                }
            }
            idle::run_hook();
            let mut stopped = self.stopped.lock();
            if !*stopped {
                self.stop_signal.wait_for(&mut stopped, TICK);
            }
            if *stopped {
                drop(stopped);
                return self.close();
            }
        }
    }

    /// In a simulation there is no other thread: whoever asks does the work.
    pub(super) fn run_if_simulated(&self) {
        if workers::are_simulated() {
            while self.step() {}
        }
    }

    /// Makes what was written durable, and lets go of the database.
    fn close(&self) {
        let database = self.catalog.lock().database.take();
        if let Some(Err(error)) = database.map(|database| database.make_durable()) {
            tracing::warn!(%error, "the journal index could not be synced to disk; lost entries will be rebuilt");
        }
    }

    /// Does a little of what there is to do; whether there is more.
    pub fn step(&self) -> bool {
        let is_behind = self.index_new_blocks().unwrap_or_else(|error| {
            tracing::debug!(%error, "the newest records are not indexed");
            false
        });
        let mut state = self.build_state.lock();
        let result = if state.paused_until > state.ticks { Ok(false) } else { self.build(&mut state) };
        let more = result.unwrap_or_else(|error| {
            self.back_off(&mut state, &error);
            false
        });
        let more = more || is_behind;
        state.ticks += u64::from(!more);
        more
    }

    /// Indexes some of the newest blocks. Returns whether more may be waiting.
    fn index_new_blocks(&self) -> Result<bool, JournalError> {
        for _ in 0..BLOCKS_PER_STEP {
            if !self.index_next_block(&mut self.newest.lock())? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Writes a chapter that waits, or goes on with one that is missing; whether there was one.
    fn build(&self, state: &mut BuildState) -> Result<bool, IndexError> {
        let database = self.database()?;
        let (resets, head) = self.journal.resets_and_head();
        let pending = self.catalog.lock().next_pending(resets, head.first_seq);
        if let Some(chapter) = pending {
            self.write(state, &database, &chapter, resets)?;
            return Ok(true);
        }
        let Some(number) = self.next_missing(state, resets) else {
            self.sync_if_due(state, &database)?;
            return Ok(false);
        };
        let built = self
            .adopt(&database, number, resets)
            .and_then(|is_adopted| if is_adopted { Ok(()) } else { self.continue_chapter(state, &database, number, resets) });
        if let Err(IndexError::Journal(error)) = built {
            tracing::warn!(%error, chapter = number, "part of the journal cannot be read and is not indexed yet");
            state.retry_at.insert(number, state.ticks + RETRY_TICKS);
            return Ok(true);
        }
        built.map(|()| true)
    }

    /// The newest chapter that the index lacks, besides the one that follows the journal.
    fn next_missing(&self, state: &BuildState, resets: u64) -> Option<u64> {
        let (_, head) = self.journal.resets_and_head();
        let older = self.chapters(&head).rev().skip(1);
        let catalog = self.catalog.lock();
        let is_deferred = |number: &u64| state.retry_at.get(number).is_some_and(|until| *until > state.ticks);
        let mut missing = older.filter(|number| catalog.find(*number, resets, &self.span(*number, &head)).is_none());
        missing.find(|number| !is_deferred(number))
    }

    /// Takes a chapter that is in the database already, if it was built from what the journal holds.
    fn adopt(&self, database: &Arc<Database>, number: u64, resets: u64) -> Result<bool, IndexError> {
        let span = self.span(number, &self.journal.head());
        let after = {
            let catalog = self.catalog.lock();
            if catalog.corrupt.contains(&number) {
                return Ok(false);
            }
            // A link stands for all that is before it: where the next chapter belongs to the journal, this one does.
            catalog.head(number + 1).filter(|next| next.span.start == span.end).map(|next| next.links[0])
        };
        let Some(Ok((head, contents))) = database.get(&head_key(number))?.map(|row| read_head(&row)) else { return Ok(false) };
        if head.number != number || head.span != span {
            return Ok(false);
        }
        let after = after.map_or_else(|| self.journal.chain_before(span.end), Ok)?;
        let matches = head.links[1] == after;
        if matches {
            self.catalog.lock().mark_written(head, contents, resets);
        }
        Ok(matches)
    }

    /// Gathers more of a chapter, and writes it when it is whole.
    fn continue_chapter(
        &self,
        state: &mut BuildState,
        database: &Arc<Database>,
        number: u64,
        resets: u64,
    ) -> Result<(), IndexError> {
        let span = self.span(number, &self.journal.head());
        let partial = state.partial.take().filter(|(built_at, partial)| {
            (*built_at, partial.number, partial.span.start) == (resets, number, span.start) && partial.span.end <= span.end
        });
        let fresh = || MemoryChapter::new(number, number * self.chapter_records, span.start);
        let mut chapter = partial.map_or_else(fresh, |(_, partial)| partial);
        let until = span.end.min(chapter.span.end + RECORDS_PER_STEP);
        while chapter.span.end < until {
            let Some(block) = self.journal.block(chapter.span.end)? else { break };
            self.add_block(&mut chapter, &block, span.end)?;
        }
        if chapter.span == span {
            return self.write(state, database, &chapter, resets);
        }
        state.partial = Some((resets, chapter));
        Ok(())
    }

    fn write(
        &self,
        state: &mut BuildState,
        database: &Arc<Database>,
        chapter: &MemoryChapter,
        resets: u64,
    ) -> Result<(), IndexError> {
        let encoded = self.encode(chapter)?;
        let mut rows = encoded.rows;
        rows.extend(self.stale_rows(database, &encoded.head, &rows));
        database.apply(rows, chapter.span.end)?;
        // Built from what a reset has taken away meanwhile, it is not looked for again.
        if self.journal.resets_and_head().0 == resets {
            self.catalog.lock().mark_written(encoded.head, encoded.contents, resets);
        }
        state.dirty_since.get_or_insert(state.ticks);
        Ok(())
    }

    /// A chapter with the links that stand for its records.
    pub(super) fn encode(&self, chapter: &MemoryChapter) -> Result<super::stored_chapter::EncodedChapter, JournalError> {
        let span = &chapter.span;
        let links = [self.journal.chain_before(span.start)?, self.journal.chain_before(span.end)?];
        Ok(encode_chapter(chapter, links, self.journal.seek_points(span.start, span.end)?))
    }

    /// Takes away the rows of the same chapter that were built from other records.
    fn stale_rows(&self, database: &Arc<Database>, head: &ChapterHead, rows: &[RowOp]) -> Vec<RowOp> {
        let existing = database.get(&head_key(head.number)).ok().flatten().and_then(|row| read_head(&row).ok());
        let Some((old, _)) = existing.filter(|(old, _)| old != head) else { return Vec::new() };
        let keys = StoredChapter::open(database.clone(), &old).map(|old| old.keys()).unwrap_or_default();
        let new_keys: BTreeSet<&Vec<u8>> = rows.iter().map(|row| &row.key).collect();
        keys.into_iter().filter(|key| !new_keys.contains(key)).map(|key| RowOp { key, value: None }).collect()
    }

    fn sync_if_due(&self, state: &mut BuildState, database: &Database) -> Result<(), IndexError> {
        if state.dirty_since.is_some_and(|since| state.ticks >= since + SYNC_TICKS) {
            state.dirty_since = None;
            database.make_durable()?;
        }
        Ok(())
    }

    /// The database; opened, and where it does not open, begun anew.
    pub(super) fn database(&self) -> Result<Arc<Database>, MaterializedError> {
        let (directory, key, owner) = {
            let catalog = self.catalog.lock();
            if let Some(database) = &catalog.database {
                return Ok(database.clone());
            }
            (catalog.directory.clone(), catalog.key.duplicate(), catalog.owner)
        };
        let open = || {
            let in_memory = workers::are_simulated();
            let options = DatabaseOptions { cache: self.cache.clone(), in_memory, ..DatabaseOptions::default() };
            Database::open(&directory, &key, owner, NAME, options)
        };
        let database = open().or_else(|error| {
            tracing::warn!(%error, "the journal index cannot be opened and is being rebuilt");
            remove(&directory)?;
            open()
        })?;
        let database = Arc::new(database);
        self.catalog.lock().database = Some(database.clone());
        Ok(database)
    }

    /// What fails now may work later. A database that is lost is begun anew.
    fn back_off(&self, state: &mut BuildState, error: &IndexError) {
        tracing::warn!(%error, "the journal index cannot be updated: queries read newer records from the journal itself");
        state.paused_until = state.ticks + RETRY_TICKS;
        if let IndexError::Database(MaterializedError::Unusable { path, .. } | MaterializedError::Damaged { path, .. }) = error {
            self.catalog.lock().drop_database();
            if let Err(error) = remove(path) {
                tracing::warn!(%error, "a damaged journal index could not be removed");
            }
        }
    }

    /// Builds a chapter again and holds it against what is stored; whether that is what it should be. What is not is built anew.
    ///
    /// # Errors
    /// When the journal cannot be read, or the database cannot be reopened.
    pub fn check(&self, number: u64) -> Result<bool, IndexError> {
        // A closed database does not reopen on a full disk. Its rows are not lost, and a later check reads them.
        let database = self.catalog.lock().database.clone();
        if let Some(Err(error @ MaterializedError::Io { .. })) = database.map(|database| database.get(&head_key(number))) {
            return Err(error.into());
        }
        let Some(Source::Stored(stored)) = self.source(number) else { return Ok(true) };
        let span = stored.head.span.clone();
        let mut chapter = MemoryChapter::new(number, number * self.chapter_records, span.start);
        while chapter.span.end < span.end {
            let Some(block) = self.journal.block(chapter.span.end)? else { return Ok(true) };
            self.add_block(&mut chapter, &block, span.end)?;
        }
        let digest = self.encode(&chapter)?.head.digest;
        let why = match stored.digest() {
            Ok(stored) if stored == digest => return Ok(true),
            Ok(_) => "the index does not match the journal".to_owned(),
            // Its rows were removed together with its records.
            Err(_) if span.start < self.journal.first_seq() => return Ok(true),
            Err(why) => why,
        };
        self.mark_corrupt(number, &why);
        Ok(false)
    }

    /// The chapters that can be [checked](JournalIndex::check).
    #[must_use]
    pub fn stored_chapters(&self) -> Vec<u64> {
        self.catalog.lock().heads(self.journal.resets_and_head().0).map(|head| head.number).collect()
    }
}

fn remove(directory: &std::path::Path) -> Result<(), MaterializedError> {
    let removed = if directory.exists() { std::fs::remove_dir_all(directory) } else { Ok(()) };
    removed.map_err(|source| MaterializedError::Io { action: "removing", path: directory.to_owned(), source })
}
