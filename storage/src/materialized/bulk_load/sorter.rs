//! Encrypts incoming rows, sorts them, and writes them in sled key order.

use super::Row;
use crate::keyspace::SledKey;
use crate::materialized::{Database, MaterializedError};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Size of one reusable row buffer. A single growing buffer would be copied, and freshly allocated memory is slow.
const CHUNK_BYTES: usize = 1 << 20;
const READ_BYTES: usize = 64 << 10;
/// Bytes written between syncs. One sync of gigabytes would stall the log on the same disk.
const SYNC_BYTES: usize = 128 << 20;
const WRITE_BYTES: usize = 1 << 20;

/// A database's index, and a key in that database.
type SortKey = (u32, SledKey);

/// Sorts one partition of the rows.
pub(super) struct Sorter {
    directory: PathBuf,
    buffer_bytes: usize,
    databases: Vec<Arc<Database>>,
    rows: Vec<BufferedRow>,
    /// Encrypted rows in arrival order: full chunks, then the one at index `chunk`, then empty ones for reuse.
    chunks: Vec<Vec<u8>>,
    chunk: usize,
    /// The spill file, and the end offset of each sorted run in it.
    spilled: Option<File>,
    runs: Vec<u64>,
}

/// A row's sort key and its location in `chunks`, which orders duplicate keys by arrival.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BufferedRow {
    sort_key: SortKey,
    chunk: usize,
    start: usize,
    end: usize,
}

impl Sorter {
    /// Creates a sorter that buffers up to `buffer_bytes` and spills the rest to `directory`.
    pub(super) fn new(directory: &Path, buffer_bytes: usize) -> Sorter {
        let (databases, rows, chunk, spilled, runs) = Default::default();
        Sorter { directory: directory.to_owned(), buffer_bytes, databases, rows, chunks: vec![Vec::new()], chunk, spilled, runs }
    }

    pub(super) fn push_all(&mut self, rows: Vec<Row>) -> Result<(), MaterializedError> {
        rows.iter().try_for_each(|row| self.push(row))
    }

    fn push(&mut self, row: &Row) -> Result<(), MaterializedError> {
        let Row { database, sled_key, key, value } = row;
        let existing = self.databases.iter().rposition(|existing| Arc::ptr_eq(existing, database));
        let number = existing.unwrap_or_else(|| {
            self.databases.push(database.clone());
            self.databases.len() - 1
        });
        if self.chunks[self.chunk].len() >= CHUNK_BYTES {
            self.chunk += 1;
            if self.chunk == self.chunks.len() {
                self.chunks.push(Vec::with_capacity(CHUNK_BYTES + CHUNK_BYTES / 16));
            }
        }
        let blobs = &mut self.chunks[self.chunk];
        let start = blobs.len();
        database.keyspace.seal_row_into(sled_key, key, value, &*database.entropy, blobs);
        // There are never four billion environments.
        let sort_key = (u32::try_from(number).unwrap_or(u32::MAX), *sled_key);
        self.rows.push(BufferedRow { sort_key, chunk: self.chunk, start, end: blobs.len() });
        if self.chunk * CHUNK_BYTES + blobs.len() + self.rows.len() * size_of::<BufferedRow>() >= self.buffer_bytes {
            self.spill().map_err(|source| self.io_error(source))?;
        }
        Ok(())
    }

    /// Writes all rows to their databases.
    pub(super) fn finish(mut self) -> Result<(), MaterializedError> {
        if self.spilled.is_some() {
            self.spill().map_err(|source| self.io_error(source))?;
            // Free the buffers before the merge allocates its own.
            self.chunks = Vec::new();
            return self.merge();
        }
        self.rows.sort_unstable();
        for row in std::mem::take(&mut self.rows) {
            self.databases[row.sort_key.0 as usize].insert(&row.sort_key.1, self.blob(&row))?;
        }
        Ok(())
    }

    /// Merges the sorted runs, holding only one row and one read buffer per run.
    fn merge(mut self) -> Result<(), MaterializedError> {
        let Some(file) = self.spilled.take() else { return Ok(()) };
        let starts = std::iter::once(0).chain(self.runs.iter().copied());
        let run = |(offset, end): (u64, &u64)| BufReader::with_capacity(READ_BYTES, Run { file: &file, offset, end: *end });
        let mut runs: Vec<_> = starts.zip(&self.runs).map(run).collect();
        let head = |run: &mut _, number: usize| {
            let head = read_row_header(run).map_err(|source| self.io_error(source))?;
            Ok(head.map(|(sort_key, len)| Reverse((sort_key, number, len))))
        };
        let mut next = BinaryHeap::with_capacity(runs.len());
        for (number, run) in runs.iter_mut().enumerate() {
            next.extend(head(run, number)?);
        }
        let mut blob = Vec::new();
        let mut unsynced = 0;
        while let Some(Reverse(((database, sled_key), number, len))) = next.pop() {
            let run = &mut runs[number];
            let database = &self.databases[database as usize];
            blob.resize(len, 0);
            run.read_exact(&mut blob).map_err(|source| self.io_error(source))?;
            database.insert(&sled_key, &blob)?;
            unsynced += len;
            if unsynced >= SYNC_BYTES {
                database.make_durable()?;
                unsynced = 0;
            }
            next.extend(head(run, number)?);
        }
        Ok(())
    }

    /// Writes the buffered rows to disk as one sorted run.
    fn spill(&mut self) -> io::Result<()> {
        self.rows.sort_unstable();
        let file = match self.spilled.take() {
            Some(file) => file,
            None => tempfile::tempfile_in(&self.directory)?,
        };
        let mut run = BufWriter::with_capacity(WRITE_BYTES, file);
        for row in &self.rows {
            let (number, sled_key) = row.sort_key;
            let blob = self.blob(row);
            run.write_all(&number.to_le_bytes())?;
            run.write_all(&sled_key)?;
            run.write_all(&u32::try_from(blob.len()).map_err(io::Error::other)?.to_le_bytes())?;
            run.write_all(blob)?;
        }
        let mut file = run.into_inner().map_err(io::IntoInnerError::into_error)?;
        self.runs.push(file.stream_position()?);
        self.spilled = Some(file);
        self.rows.clear();
        self.chunks.iter_mut().for_each(Vec::clear);
        self.chunk = 0;
        Ok(())
    }

    fn blob(&self, row: &BufferedRow) -> &[u8] {
        &self.chunks[row.chunk][row.start..row.end]
    }

    fn io_error(&self, source: io::Error) -> MaterializedError {
        MaterializedError::Io { action: "sorting rows in", path: self.directory.clone(), source }
    }
}

/// A reader for one sorted run in the spill file.
struct Run<'a> {
    file: &'a File,
    offset: u64,
    end: u64,
}

impl Read for Run<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.end - self.offset).unwrap_or(usize::MAX).min(bytes.len());
        let read = self.file.read_at(&mut bytes[..left], self.offset)?;
        self.offset += read as u64;
        Ok(read)
    }
}

/// Reads the sort key and length of a run's next row. The row's bytes follow.
fn read_row_header(run: &mut impl BufRead) -> io::Result<Option<(SortKey, usize)>> {
    // A run can only end at a row boundary.
    if run.fill_buf()?.is_empty() {
        return Ok(None);
    }
    let mut number = [0; 4];
    let mut sled_key = SledKey::default();
    let mut len = [0; 4];
    run.read_exact(&mut number)?;
    run.read_exact(&mut sled_key)?;
    run.read_exact(&mut len)?;
    Ok(Some(((u32::from_le_bytes(number), sled_key), u32::from_le_bytes(len) as usize)))
}
