//! The background indexer: tails the journal, writes full chapters (partitions of the index), and builds missing ones.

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

/// Bound to every row's encryption, so that rows of another format fail to decrypt and the index is rebuilt.
const NAME: &str = "journal index 2";
/// New blocks, and records of an older chapter, that are indexed between two checks for shutdown.
const BLOCKS_PER_STEP: usize = 64;
const RECORDS_PER_STEP: u64 = 4096;
/// How often the idle indexer polls the journal for new records.
const TICK: Duration = Duration::from_millis(200);
/// The delay before a retry after a failure: one minute.
const RETRY_TICKS: u64 = 300;
/// The delay before written chapters are synced: ten minutes. Those lost in a power cut are rebuilt.
const SYNC_TICKS: u64 = 3000;

/// Owns the thread that maintains an index, and stops it when dropped.
pub struct Indexer {
    index: Arc<JournalIndex>,
    thread: Option<JoinHandle<()>>,
}

impl Indexer {
    /// Starts the thread, except in a simulation.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub fn start(index: Arc<JournalIndex>) -> io::Result<Indexer> {
        if workers::are_simulated() {
            return Ok(Indexer { index, thread: None });
        }
        let shared = index.clone();
        let thread = thread::Builder::new().name("journal-index".to_owned()).spawn(move || shared.run())?;
        Ok(Indexer { index, thread: Some(thread) })
    }

    /// The index that it maintains.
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

/// The indexer's timers, and the older chapter that it is building, with the journal's reset count.
#[derive(Default)]
pub(super) struct BuildState {
    partial: Option<(u64, MemoryChapter)>,
    /// The number of idle steps so far, which serves as the clock.
    ticks: u64,
    /// Chapters that could not be read from the journal, each with the tick of its next retry.
    retry_at: BTreeMap<u64, u64>,
    /// The tick at which building resumes after a failure.
    paused_until: u64,
    /// The tick of the oldest write that has not been synced.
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
    /// The thread's main loop, which runs until the index is stopped.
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

    /// A simulation has no indexer thread, so queries do the pending work themselves.
    pub(super) fn run_if_simulated(&self) {
        if workers::are_simulated() {
            while self.step() {}
        }
    }

    /// Syncs and releases the database.
    fn close(&self) {
        let database = self.catalog.lock().database.take();
        if let Some(Err(error)) = database.map(|database| database.make_durable()) {
            tracing::warn!(%error, "the journal index could not be synced to disk; lost entries will be rebuilt");
        }
    }

    /// Does a bounded amount of indexing. Returns whether there may be more.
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

    /// Writes a pending chapter, or continues building a missing one. Returns false if there is neither.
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

    /// The newest missing chapter, other than the one that tails the journal and those that wait for a retry.
    fn next_missing(&self, state: &BuildState, resets: u64) -> Option<u64> {
        let (_, head) = self.journal.resets_and_head();
        let older = self.chapters(&head).rev().skip(1);
        let catalog = self.catalog.lock();
        let is_deferred = |number: &u64| state.retry_at.get(number).is_some_and(|until| *until > state.ticks);
        let mut missing = older.filter(|number| catalog.find(*number, resets, &self.span(*number, &head)).is_none());
        missing.find(|number| !is_deferred(number))
    }

    /// Adopts a chapter that is already in the database, if it was built from the journal's current records.
    fn adopt(&self, database: &Arc<Database>, number: u64, resets: u64) -> Result<bool, IndexError> {
        let span = self.span(number, &self.journal.head());
        let after = {
            let catalog = self.catalog.lock();
            if catalog.corrupt.contains(&number) {
                return Ok(false);
            }
            // A chain hash commits to all earlier records, so the next chapter's first hash can replace a journal read.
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

    /// Indexes more records of a chapter, and writes it once it is complete.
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
        // After a concurrent reset, the chapter describes discarded records and is not registered.
        if self.journal.resets_and_head().0 == resets {
            self.catalog.lock().mark_written(encoded.head, encoded.contents, resets);
        }
        state.dirty_since.get_or_insert(state.ticks);
        Ok(())
    }

    /// Encodes a chapter, with its chain hashes and seek points from the journal.
    pub(super) fn encode(&self, chapter: &MemoryChapter) -> Result<super::stored_chapter::EncodedChapter, JournalError> {
        let span = &chapter.span;
        let links = [self.journal.chain_before(span.start)?, self.journal.chain_before(span.end)?];
        Ok(encode_chapter(chapter, links, self.journal.seek_points(span.start, span.end)?))
    }

    /// Returns deletions for the rows of an earlier build of this chapter from different records.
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

    /// Returns the database, opening it on first use. If that fails, it is deleted and recreated.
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

    /// Pauses building after a failure. An unusable or corrupt database is deleted, to be rebuilt.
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

    /// Rebuilds a chapter in memory and compares it with the stored one. On a mismatch it schedules a rebuild and returns false.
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
