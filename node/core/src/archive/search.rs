//! Searches archived records. They have no index, so each file that may contain a match is downloaded and scanned.

use super::{Archive, ArchiveError, Reader};
use bytes::Bytes;
use node_domain::ids::Stamp;
use proto_record::leaf::Leaf;
use std::ops::Range;
use std::sync::Arc;
use storage::journal_index::RecordFilter;

/// A resumable search of the archive.
pub struct ArchiveSearch {
    archive: Arc<Archive>,
    reader: Reader,
    /// A record must match one of these.
    filters: Vec<RecordFilter>,
    /// The records that are not scanned yet.
    remaining: Range<u64>,
    stamps_us: Range<u64>,
    oldest_first: bool,
}

impl ArchiveSearch {
    /// Starts a search of the archived records in `range` whose stamps are in `stamps_us`.
    pub fn new(
        archive: Arc<Archive>,
        filters: Vec<RecordFilter>,
        range: Range<u64>,
        stamps_us: Range<u64>,
        oldest_first: bool,
    ) -> ArchiveSearch {
        let reader = Reader::new(archive.clone());
        ArchiveSearch { archive, reader, filters, remaining: range, stamps_us, oldest_first }
    }

    /// Adds newer records, which have left the disk since the search began.
    pub fn extend(&mut self, records: Range<u64>) {
        self.remaining = if self.remaining.is_empty() { records } else { self.remaining.start..records.end };
    }

    /// Returns up to `limit` more matching records, possibly none yet. `None` at the end.
    ///
    /// # Errors
    /// If records in the range cannot be read.
    pub async fn next(&mut self, limit: usize) -> Result<Option<Vec<(u64, Bytes)>>, ArchiveError> {
        if self.remaining.is_empty() {
            self.reader.release();
            return Ok(None);
        }
        let next = if self.oldest_first { self.remaining.start } else { self.remaining.end - 1 };
        if self.skip_by_time(next)? {
            return Ok(Some(Vec::new()));
        }
        let records = self.reader.read_around(next).await?;
        let mut found = Vec::new();
        for record in records.iter().filter(|record| self.remaining.contains(&record.seq)) {
            let Ok(leaf) = Leaf::decode(&record.leaf) else {
                let segment = self.archive.segment(next)?;
                let why = format!("audit record {} cannot be decoded", record.seq);
                return Err(ArchiveError::Changed { segment: Box::new(segment), why });
            };
            if self.stamps_us.contains(&leaf.stamp_us) && self.filters.iter().any(|filter| filter.matches(&leaf)) {
                found.push((record.seq, record.leaf.clone()));
            }
        }
        if !self.oldest_first {
            found.reverse();
        }
        let is_truncated = found.len() > limit;
        found.truncate(limit);
        let last_scanned = if self.oldest_first { records.last() } else { records.first() };
        let done = found.last().filter(|_| is_truncated).map(|(seq, _)| *seq).or(last_scanned.map(|record| record.seq));
        self.advance_past(done.unwrap_or(next));
        Ok(Some(found))
    }

    /// Moves the cursor past this record, in the direction of the search.
    fn advance_past(&mut self, record: u64) {
        if self.oldest_first {
            self.remaining.start = record + 1;
        } else {
            self.remaining.end = record;
        }
    }

    /// Skips segments outside the time range. Returns whether the one with this record was skipped.
    fn skip_by_time(&mut self, record: u64) -> Result<bool, ArchiveError> {
        let segment = self.archive.segment(record)?;
        if segment.stamp.0 < self.stamps_us.start {
            // Earlier segments are older still.
            if self.oldest_first {
                let last = self.archive.engine.view().state.areas().archive.last_before(Stamp(self.stamps_us.start));
                self.advance_past(last.max(segment.last).0);
            } else {
                self.remaining = 0..0;
            }
            return Ok(true);
        }
        let before = self.archive.segment(segment.first.0.saturating_sub(1)).ok();
        let Some(before) = before.filter(|before| before.stamp.0 >= self.stamps_us.end) else { return Ok(false) };
        // Later records are newer still.
        if self.oldest_first {
            self.remaining = 0..0;
        } else {
            self.advance_past(before.last.0 + 1);
        }
        Ok(true)
    }
}
