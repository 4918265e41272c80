//! Finding records that lie in the store. There is no index of them: each file that may hold some is fetched and read through.

use super::{Archive, Reader, Unreached};
use bytes::Bytes;
use node_domain::ids::Stamp;
use proto_record::leaf::Leaf;
use std::ops::Range;
use std::sync::Arc;
use storage::journal_index::Wanted;

/// A search that goes on where it was left.
pub struct PastSearch {
    archive: Arc<Archive>,
    reader: Reader,
    /// A record must fit one of these.
    wanted: Vec<Wanted>,
    /// What was not looked at yet.
    rest: Range<u64>,
    stamps_us: Range<u64>,
    oldest_first: bool,
}

impl PastSearch {
    /// A search among the records `range` of the store, of which only those count that have such stamps.
    pub fn new(
        archive: Arc<Archive>,
        wanted: Vec<Wanted>,
        (range, stamps_us): (Range<u64>, Range<u64>),
        oldest_first: bool,
    ) -> PastSearch {
        let reader = Reader::new(archive.clone());
        PastSearch { archive, reader, wanted, rest: range, stamps_us, oldest_first }
    }

    /// Adds newer records, which have left the disk since the search began.
    pub fn extend(&mut self, records: Range<u64>) {
        self.rest = if self.rest.is_empty() { records } else { self.rest.start..records.end };
    }

    /// The next records that fit, at most so many; perhaps none yet. `None` at the end.
    ///
    /// # Errors
    /// When some of the records that are to be looked at cannot be read.
    pub async fn next(&mut self, most: usize) -> Result<Option<Vec<(u64, Bytes)>>, Unreached> {
        if self.rest.is_empty() {
            self.reader.leave();
            return Ok(None);
        }
        let next = if self.oldest_first { self.rest.start } else { self.rest.end - 1 };
        if self.pass_over(next)? {
            return Ok(Some(Vec::new()));
        }
        let records = self.reader.around(next).await?;
        let mut found = Vec::new();
        for record in records.iter().filter(|record| self.rest.contains(&record.seq)) {
            let Ok(leaf) = Leaf::decode(&record.leaf) else {
                let (segment, why) = (self.archive.segment(next)?, format!("audit record {} cannot be decoded", record.seq));
                return Err(Unreached::Changed { segment, why });
            };
            if self.stamps_us.contains(&leaf.stamp_us) && self.wanted.iter().any(|wanted| wanted.fits(&leaf)) {
                found.push((record.seq, record.leaf.clone()));
            }
        }
        if !self.oldest_first {
            found.reverse();
        }
        let is_cut = found.len() > most;
        found.truncate(most);
        let ends = if self.oldest_first { records.last() } else { records.first() };
        let done = found.last().filter(|_| is_cut).map(|(seq, _)| *seq).or(ends.map(|record| record.seq));
        self.leave(done.unwrap_or(next));
        Ok(Some(found))
    }

    /// All up to this record is done with.
    fn leave(&mut self, record: u64) {
        if self.oldest_first {
            self.rest.start = record + 1;
        } else {
            self.rest.end = record;
        }
    }

    /// Leaves files in which nothing can count, by the time that was asked about; whether the one with this record was such.
    fn pass_over(&mut self, record: u64) -> Result<bool, Unreached> {
        let segment = self.archive.segment(record)?;
        if segment.stamp.0 < self.stamps_us.start {
            // What is before it is older still.
            if self.oldest_first {
                let last = self.archive.engine.view().state.areas().archive.last_before(Stamp(self.stamps_us.start));
                self.leave(last.max(segment.last).0);
            } else {
                self.rest = 0..0;
            }
            return Ok(true);
        }
        let before = self.archive.segment(segment.first.0.saturating_sub(1)).ok();
        let Some(before) = before.filter(|before| before.stamp.0 >= self.stamps_us.end) else { return Ok(false) };
        // What is behind that record is newer still.
        if self.oldest_first {
            self.rest = 0..0;
        } else {
            self.leave(before.last.0 + 1);
        }
        Ok(true)
    }
}
