//! The work behind the index: follows the journal, writes chapters, and builds those that are missing.

use super::memory_chapter::Gathered;
use super::stored_chapter::{Chapter, Head, head_key, lay_out, read_head};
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
const BLOCKS_AT_ONCE: usize = 64;
const RECORDS_AT_ONCE: u64 = 4096;
/// How often it is looked whether the journal has grown.
const LOOK: Duration = Duration::from_millis(200);
/// Looks before something is tried again that failed: a minute.
const REST: u64 = 300;
/// Looks before what was written is made durable: ten minutes. What a power cut takes is built again.
const DURABLE: u64 = 3000;

/// The thread that works on an index. It ends when this is dropped.
pub struct IndexKeeper {
    index: Arc<JournalIndex>,
    thread: Option<JoinHandle<()>>,
}

impl IndexKeeper {
    /// Starts it.
    ///
    /// # Errors
    /// When there is no thread to be had.
    pub fn start(index: Arc<JournalIndex>) -> io::Result<IndexKeeper> {
        if workers::are_simulated() {
            return Ok(IndexKeeper { index, thread: None });
        }
        let own = index.clone();
        let thread = thread::Builder::new().name("journal-index".to_owned()).spawn(move || own.keep())?;
        Ok(IndexKeeper { index, thread: Some(thread) })
    }

    /// What it keeps.
    #[must_use]
    pub fn index(&self) -> &Arc<JournalIndex> {
        &self.index
    }
}

impl Drop for IndexKeeper {
    fn drop(&mut self) {
        *self.index.ended.lock() = true;
        self.index.ending.notify_all();
        // A panic of the thread has been printed.
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// The older chapter that is being built, and what has to wait.
#[derive(Default)]
pub(super) struct Building {
    gathered: Option<(u64, Gathered)>,
    /// Counts times that there was nothing to do.
    looks: u64,
    /// Chapters that the journal did not give, and until when they are left alone.
    unread: BTreeMap<u64, u64>,
    /// Until when the database is left alone.
    resting: u64,
    /// Since when something is written that is not durable yet.
    written: Option<u64>,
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
    fn keep(&self) {
        workers::give_way(workers::BACKGROUND);
        loop {
            while self.work() {
                if *self.ended.lock() {
                    return self.close();
                }
            }
            idle::run_hook();
            let mut ended = self.ended.lock();
            if !*ended {
                self.ending.wait_for(&mut ended, LOOK);
            }
            if *ended {
                drop(ended);
                return self.close();
            }
        }
    }

    /// In a simulation there is no other thread: whoever asks does the work.
    pub(super) fn keep_up(&self) {
        if workers::are_simulated() {
            while self.work() {}
        }
    }

    /// Makes what was written durable, and lets go of the database.
    fn close(&self) {
        let database = self.shelf.lock().database.take();
        if let Some(Err(error)) = database.map(|database| database.make_durable()) {
            tracing::warn!(%error, "the journal index could not be synced to disk; lost entries will be rebuilt");
        }
    }

    /// Does a little of what there is to do; whether there is more.
    pub fn work(&self) -> bool {
        let is_behind = self.follow_some().unwrap_or_else(|error| {
            tracing::debug!(%error, "the newest records are not indexed");
            false
        });
        let mut building = self.building.lock();
        let done = if building.resting > building.looks { Ok(false) } else { self.build(&mut building) };
        let more = done.unwrap_or_else(|error| {
            self.rest(&mut building, &error);
            false
        });
        let more = more || is_behind;
        building.looks += u64::from(!more);
        more
    }

    /// Indexes some of the newest blocks. Returns whether more may be waiting.
    fn follow_some(&self) -> Result<bool, JournalError> {
        for _ in 0..BLOCKS_AT_ONCE {
            if !self.follow(&mut self.newest.lock())? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Writes a chapter that waits, or goes on with one that is missing; whether there was one.
    fn build(&self, building: &mut Building) -> Result<bool, IndexError> {
        let database = self.database()?;
        let (resets, head) = self.journal.standing();
        let waiting = self.shelf.lock().next_waiting(resets, head.first_seq);
        if let Some(gathered) = waiting {
            self.write(building, &database, &gathered, resets)?;
            return Ok(true);
        }
        let Some(number) = self.missing(building, resets) else {
            self.make_durable(building, &database)?;
            return Ok(false);
        };
        let built = self
            .adopt(&database, number, resets)
            .and_then(|is_there| if is_there { Ok(()) } else { self.gather_some(building, &database, number, resets) });
        if let Err(IndexError::Journal(error)) = built {
            tracing::warn!(%error, chapter = number, "part of the journal cannot be read and is not indexed yet");
            building.unread.insert(number, building.looks + REST);
            return Ok(true);
        }
        built.map(|()| true)
    }

    /// The newest chapter that the index lacks, besides the one that follows the journal.
    fn missing(&self, building: &Building, resets: u64) -> Option<u64> {
        let (_, head) = self.journal.standing();
        let older = self.chapters(&head).rev().skip(1);
        let shelf = self.shelf.lock();
        let is_left_alone = |number: &u64| building.unread.get(number).is_some_and(|until| *until > building.looks);
        let mut missing = older.filter(|number| shelf.find(*number, resets, &self.span(*number, &head)).is_none());
        missing.find(|number| !is_left_alone(number))
    }

    /// Takes a chapter that is in the database already, if it was built from what the journal holds.
    fn adopt(&self, database: &Arc<Database>, number: u64, resets: u64) -> Result<bool, IndexError> {
        let span = self.span(number, &self.journal.head());
        let after = {
            let shelf = self.shelf.lock();
            if shelf.distrusted.contains(&number) {
                return Ok(false);
            }
            // A link stands for all that is before it: where the next chapter belongs to the journal, this one does.
            shelf.head(number + 1).filter(|next| next.span.start == span.end).map(|next| next.links[0])
        };
        let Some(Ok((head, contents))) = database.get(&head_key(number))?.map(|row| read_head(&row)) else { return Ok(false) };
        if head.number != number || head.span != span {
            return Ok(false);
        }
        let after = after.map_or_else(|| self.journal.link_before(span.end), Ok)?;
        let fits = head.links[1] == after;
        if fits {
            self.shelf.lock().wrote(head, contents, resets);
        }
        Ok(fits)
    }

    /// Gathers more of a chapter, and writes it when it is whole.
    fn gather_some(&self, building: &mut Building, database: &Arc<Database>, number: u64, resets: u64) -> Result<(), IndexError> {
        let span = self.span(number, &self.journal.head());
        let begun = building.gathered.take().filter(|(of, begun)| {
            (*of, begun.number, begun.span.start) == (resets, number, span.start) && begun.span.end <= span.end
        });
        let fresh = || Gathered::new(number, number * self.chapter_records, span.start);
        let mut gathered = begun.map_or_else(fresh, |(_, begun)| begun);
        let until = span.end.min(gathered.span.end + RECORDS_AT_ONCE);
        while gathered.span.end < until {
            let Some(block) = self.journal.block(gathered.span.end)? else { break };
            self.gather(&mut gathered, &block, span.end)?;
        }
        if gathered.span == span {
            return self.write(building, database, &gathered, resets);
        }
        building.gathered = Some((resets, gathered));
        Ok(())
    }

    fn write(
        &self,
        building: &mut Building,
        database: &Arc<Database>,
        gathered: &Gathered,
        resets: u64,
    ) -> Result<(), IndexError> {
        let laid = self.laid(gathered)?;
        let mut rows = laid.rows;
        rows.extend(self.outdated(database, &laid.head, &rows));
        database.apply(rows, gathered.span.end)?;
        // Built from what a reset has taken away meanwhile, it is not looked for again.
        if self.journal.standing().0 == resets {
            self.shelf.lock().wrote(laid.head, laid.contents, resets);
        }
        building.written.get_or_insert(building.looks);
        Ok(())
    }

    /// A chapter with the links that stand for its records.
    pub(super) fn laid(&self, gathered: &Gathered) -> Result<super::stored_chapter::Laid, JournalError> {
        let span = &gathered.span;
        let links = [self.journal.link_before(span.start)?, self.journal.link_before(span.end)?];
        Ok(lay_out(gathered, links, self.journal.landmarks(span.start, span.end)?))
    }

    /// Takes away the rows of the same chapter that were built from other records.
    fn outdated(&self, database: &Arc<Database>, head: &Head, rows: &[RowOp]) -> Vec<RowOp> {
        let known = database.get(&head_key(head.number)).ok().flatten().and_then(|row| read_head(&row).ok());
        let Some((old, _)) = known.filter(|(old, _)| old != head) else { return Vec::new() };
        let keys = Chapter::open(database.clone(), &old).map(|old| old.keys()).unwrap_or_default();
        let kept: BTreeSet<&Vec<u8>> = rows.iter().map(|row| &row.key).collect();
        keys.into_iter().filter(|key| !kept.contains(key)).map(|key| RowOp { key, value: None }).collect()
    }

    fn make_durable(&self, building: &mut Building, database: &Database) -> Result<(), IndexError> {
        if building.written.is_some_and(|written| building.looks >= written + DURABLE) {
            building.written = None;
            database.make_durable()?;
        }
        Ok(())
    }

    /// The database; opened, and where it does not open, begun anew.
    pub(super) fn database(&self) -> Result<Arc<Database>, MaterializedError> {
        let (directory, key, owner) = {
            let shelf = self.shelf.lock();
            if let Some(database) = &shelf.database {
                return Ok(database.clone());
            }
            (shelf.directory.clone(), shelf.key.duplicate(), shelf.owner)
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
        self.shelf.lock().database = Some(database.clone());
        Ok(database)
    }

    /// What fails now may work later. A database that is lost is begun anew.
    fn rest(&self, building: &mut Building, error: &IndexError) {
        tracing::warn!(%error, "the journal index cannot be updated: queries read newer records from the journal itself");
        building.resting = building.looks + REST;
        if let IndexError::Database(MaterializedError::Unusable { path, .. } | MaterializedError::Damaged { path, .. }) = error {
            self.shelf.lock().lose();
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
        let database = self.shelf.lock().database.clone();
        if let Some(Err(error @ MaterializedError::Io { .. })) = database.map(|database| database.get(&head_key(number))) {
            return Err(error.into());
        }
        let Some(Source::Stored(stored)) = self.source(number) else { return Ok(true) };
        let span = stored.head.span.clone();
        let mut gathered = Gathered::new(number, number * self.chapter_records, span.start);
        while gathered.span.end < span.end {
            let Some(block) = self.journal.block(gathered.span.end)? else { return Ok(true) };
            self.gather(&mut gathered, &block, span.end)?;
        }
        let digest = self.laid(&gathered)?.head.digest;
        let why = match stored.digest() {
            Ok(stored) if stored == digest => return Ok(true),
            Ok(_) => "the index does not match the journal".to_owned(),
            // Its rows were removed together with its records.
            Err(_) if span.start < self.journal.first_seq() => return Ok(true),
            Err(why) => why,
        };
        self.distrust(number, &why);
        Ok(false)
    }

    /// The chapters that can be [checked](JournalIndex::check).
    #[must_use]
    pub fn stored(&self) -> Vec<u64> {
        self.shelf.lock().heads(self.journal.standing().0).map(|head| head.number).collect()
    }
}

fn remove(directory: &std::path::Path) -> Result<(), MaterializedError> {
    let removed = if directory.exists() { std::fs::remove_dir_all(directory) } else { Ok(()) };
    removed.map_err(|source| MaterializedError::Io { doing: "removing", path: directory.to_owned(), source })
}
