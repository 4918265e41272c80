//! Finds matching journal records in order: through the index where it covers them, otherwise by scanning the journal.
//!
//! The index is divided into chapters, which each cover a fixed range of sequence numbers.

use super::activity::RecordFilter;
use super::{JournalIndex, Source};
use crate::journal::{JournalError, SeekPoint};
use crate::workers::parallel_map;
use bytes::Bytes;
use proto_record::leaf::Leaf;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Maximum chapters looked up and records scanned in one step. The caller can cancel between steps.
const CHAPTERS_PER_STEP: usize = 64;
const RECORDS_PER_STEP: u64 = 4096;
/// Maximum factor by which the stride grows per step, because the next chapters may be full of hits.
const GROWTH_MAX: usize = 8;
/// Records per parallel read job.
const RECORDS_PER_JOB: usize = 16;

/// A record's sequence number and its encoded bytes (the leaf).
pub(super) type Match = (u64, Bytes);

/// The result of one step of a search.
pub enum Page {
    /// The next matching records, which may be none.
    Found(Vec<(u64, Bytes)>),
    /// These records were removed from the journal before they were searched. The search continues without them.
    Removed(Range<u64>),
}

/// A resumable search.
pub struct Search {
    index: Arc<JournalIndex>,
    /// A record must match at least one of these.
    filters: Vec<RecordFilter>,
    oldest_first: bool,
    /// The records that have not been searched yet.
    rest: Range<u64>,
    retained_from: u64,
    /// Hits in the first chapters of `rest` that have not been read yet.
    pending: VecDeque<Hits>,
    /// Number of chapters to look up next: enough to fill a page at the last hit rate.
    stride: usize,
}

/// The records to read from one chapter, in the requested order.
struct Hits {
    /// The range that was looked up.
    part: Range<u64>,
    seqs: Vec<u64>,
    found_by: FoundBy,
    seek_points: Vec<SeekPoint>,
}

/// How the index found a record, most precise first. Terms and shortened request ids can collide.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FoundBy {
    /// By its complete indexed activity, so the record must match.
    Activity,
    /// By its terms, so the record must have the filter's terms.
    Terms,
    Request,
}

impl Search {
    /// Starts a search over the records in `range` that the journal still retains.
    #[must_use]
    pub fn new(index: Arc<JournalIndex>, filter: RecordFilter, range: Range<u64>, oldest_first: bool) -> Search {
        Search::any_of(index, vec![filter], range, oldest_first)
    }

    /// Like [`new`](Search::new), for records that match any of several filters. Each record is returned once.
    #[must_use]
    pub fn any_of(index: Arc<JournalIndex>, filters: Vec<RecordFilter>, range: Range<u64>, oldest_first: bool) -> Search {
        index.run_if_simulated();
        let head = index.journal.head();
        let rest = range.start.max(head.first_seq)..range.end.min(head.next_seq);
        Search { index, filters, oldest_first, rest, retained_from: head.first_seq, pending: VecDeque::new(), stride: 1 }
    }

    /// Records before this one were removed from the journal before they could be searched.
    #[must_use]
    pub fn retained_from(&self) -> u64 {
        self.retained_from
    }

    /// The number of records that have not been searched yet.
    #[must_use]
    pub fn remaining(&self) -> u64 {
        self.rest.end.saturating_sub(self.rest.start)
    }

    /// Returns up to `limit` more matches, possibly none yet. Returns `None` at the end.
    ///
    /// # Errors
    /// If the journal cannot be read, or records were removed from it before they were searched.
    pub fn next(&mut self, limit: usize) -> Result<Option<Vec<Match>>, JournalError> {
        match self.next_page(limit)? {
            Some(Page::Removed(records)) => {
                Err(JournalError::NotKept { seq: records.start, first_seq: self.index.journal.first_seq() })
            }
            Some(Page::Found(found)) => Ok(Some(found)),
            None => Ok(None),
        }
    }

    /// Like [`next`](Search::next), for a caller that has another source for removed records.
    ///
    /// # Errors
    /// When the journal cannot be read.
    pub fn next_page(&mut self, limit: usize) -> Result<Option<Page>, JournalError> {
        let unsearched = self.rest.clone();
        let found = self.advance(limit);
        // The index omits removed records without an error.
        let oldest_searched = if self.oldest_first || found.is_err() { unsearched.start } else { self.rest.end };
        let first_seq = self.index.journal.first_seq();
        if unsearched.is_empty() || oldest_searched >= first_seq {
            return Ok(found?.map(Page::Found));
        }
        self.retained_from = first_seq.min(unsearched.end);
        self.rest = self.retained_from..unsearched.end;
        self.pending.clear();
        Ok(Some(Page::Removed(unsearched.start..self.retained_from)))
    }

    fn advance(&mut self, limit: usize) -> Result<Option<Vec<Match>>, JournalError> {
        if self.pending.is_empty() {
            let Some(chapter) = self.chapters().next() else { return Ok(None) };
            self.look_ahead(limit);
            if self.pending.is_empty() {
                return self.scan(&chapter, limit).map(Some);
            }
        }
        self.take_matches(limit).map(Some)
    }

    /// The unsearched range of each chapter, in the requested order.
    fn chapters(&self) -> impl Iterator<Item = Range<u64>> + use<> {
        let records = self.index.chapter_records;
        let oldest_first = self.oldest_first;
        let mut rest = self.rest.clone();
        std::iter::from_fn(move || {
            let next = if oldest_first { rest.clone().next() } else { rest.clone().next_back() }?;
            let first = next - next % records;
            let part = rest.start.max(first)..rest.end.min(first + records);
            rest = if oldest_first { part.end..rest.end } else { rest.start..part.start };
            Some(part)
        })
    }

    /// Looks up the next chapters, stopping at the first that is not indexed.
    fn look_ahead(&mut self, limit: usize) {
        let parts: Vec<_> = self.chapters().take(self.stride).collect();
        let lookups = parallel_map(&parts, |part| self.index.hits(&self.filters, part));
        let mut found = 0;
        for mut hits in lookups.into_iter().map_while(|hits| hits) {
            if !self.oldest_first {
                hits.seqs.reverse();
            }
            found += hits.seqs.len();
            self.pending.push_back(hits);
            // Discard the remaining lookups, so that a slow client does not keep them in memory. They are repeated later.
            if found >= limit {
                break;
            }
        }
        let missing = if found < limit { limit - found } else { limit };
        let enough = missing.saturating_mul(self.pending.len()).div_ceil(found.max(1));
        self.stride = enough.clamp(1, CHAPTERS_PER_STEP.min(self.stride * GROWTH_MAX));
    }

    fn mark_searched(&mut self, done: &Range<u64>) {
        if self.oldest_first {
            self.rest.start = done.end;
        } else {
            self.rest.end = done.start;
        }
    }

    /// Reads pending hits and returns the matches. Stops at a record that contradicts the index.
    fn take_matches(&mut self, limit: usize) -> Result<Vec<Match>, JournalError> {
        let mut read = self.read(limit)?.into_iter();
        let mut found = Vec::new();
        while let Some(mut hits) = self.pending.pop_front() {
            let records: Vec<Match> = read.by_ref().take(hits.seqs.len()).collect();
            hits.seqs.drain(..records.len());
            for (seq, leaf) in records {
                let Some(is_match) = self.verify_hit(&leaf, hits.found_by) else {
                    // The rest of the chapter will be scanned without the index.
                    self.index.mark_corrupt(
                        hits.part.start / self.index.chapter_records,
                        "a journal record does not match its index entry",
                    );
                    self.pending.clear();
                    return Ok(found);
                };
                self.mark_searched(&(seq..seq + 1));
                found.extend(is_match.then_some((seq, leaf)));
            }
            if !hits.seqs.is_empty() {
                self.pending.push_front(hits);
                break;
            }
            self.mark_searched(&hits.part);
        }
        Ok(found)
    }

    /// Reads the first `limit` hits in parallel, since each may be in a different block that must be read and decrypted.
    fn read(&self, limit: usize) -> Result<Vec<Match>, JournalError> {
        let mut jobs = Vec::new();
        let mut left = limit;
        for hits in &self.pending {
            let seqs = &hits.seqs[..left.min(hits.seqs.len())];
            jobs.extend(seqs.chunks(RECORDS_PER_JOB).map(|seqs| (seqs, &hits.seek_points)));
            left -= seqs.len();
        }
        let read = parallel_map(&jobs, |(seqs, seek_points)| self.index.journal.read_leaves(seqs, seek_points));
        Ok(read.into_iter().collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect())
    }

    fn matches(&self, leaf: &Leaf<'_>) -> bool {
        self.filters.iter().any(|filter| filter.matches(leaf))
    }

    /// Returns whether a hit matches, or `None` if a correct index could not have returned it.
    fn verify_hit(&self, leaf: &Bytes, found_by: FoundBy) -> Option<bool> {
        let leaf = Leaf::decode(leaf).ok();
        let is_match = leaf.as_ref().is_some_and(|leaf| self.matches(leaf));
        let is_plausible = is_match
            || match found_by {
                FoundBy::Activity => false,
                FoundBy::Terms => leaf.is_some_and(|leaf| self.filters.iter().any(|filter| filter.shares_terms_with(&leaf))),
                FoundBy::Request => true,
            };
        is_plausible.then_some(is_match)
    }

    /// Scans the next records of a chapter and returns the matches.
    fn scan(&mut self, chapter: &Range<u64>, limit: usize) -> Result<Vec<Match>, JournalError> {
        let span = if self.oldest_first {
            chapter.start..chapter.end.min(chapter.start + RECORDS_PER_STEP)
        } else {
            chapter.start.max(chapter.end.saturating_sub(RECORDS_PER_STEP))..chapter.end
        };
        let mut found = Vec::new();
        self.index.scan(span.clone(), &self.index.seek_points_near(span.start), |seq, record, leaf| {
            if self.matches(leaf) {
                found.push((seq, record.clone()));
            }
        })?;
        if !self.oldest_first {
            found.reverse();
        }
        if found.len() > limit {
            found.truncate(limit);
            let last = found.last().map_or(span.start, |(seq, _)| *seq);
            self.mark_searched(&(last..last + 1));
        } else {
            self.mark_searched(&span);
        }
        Ok(found)
    }
}

impl JournalIndex {
    /// Returns the candidate records in `part` of a chapter, ascending, with hints for locating them. Returns `None` if the
    /// chapter is not indexed or is corrupt, or if a filter matches everything.
    fn hits(&self, filters: &[RecordFilter], part: &Range<u64>) -> Option<Hits> {
        if filters.contains(&RecordFilter::default()) {
            return None;
        }
        let number = part.start / self.chapter_records;
        let source = self.source(number)?;
        let found = source.offsets_of_any(filters);
        let seek_points = match (&source, &found) {
            (Source::Stored(chapter), Ok((offsets, _))) if !offsets.is_empty() => chapter.seek_points().to_vec(),
            _ => Vec::new(),
        };
        drop(source);
        let (mut offsets, found_by) = found.map_err(|why| self.mark_corrupt(number, &why)).ok()?;
        offsets.sort_unstable();
        offsets.dedup();
        let seqs = offsets.into_iter().map(|offset| number * self.chapter_records + u64::from(offset));
        Some(Hits { part: part.clone(), seqs: seqs.filter(|seq| part.contains(seq)).collect(), found_by, seek_points })
    }

    /// Visits every record in `span` in order, indexed or not.
    pub(super) fn scan(
        &self,
        span: Range<u64>,
        seek_points: &[SeekPoint],
        mut visit: impl FnMut(u64, &Bytes, &Leaf<'_>),
    ) -> Result<(), JournalError> {
        let mut next = span.start;
        while next < span.end {
            let Some(block) = self.journal.seek_block(next, seek_points)? else { break };
            for (seq, record) in (block.first_seq..span.end).zip(&block.leaves).skip_while(|(seq, _)| *seq < next) {
                visit(seq, record, &Leaf::decode(record).map_err(|error| self.decode_error(seq, &error))?);
            }
            next = block.next_seq();
        }
        Ok(())
    }
}

impl Source<'_> {
    /// Like `offsets`, for several filters. Also returns the least precise lookup that was used.
    fn offsets_of_any(&self, filters: &[RecordFilter]) -> Result<(Vec<u16>, FoundBy), String> {
        let mut all = Vec::new();
        let mut weakest = FoundBy::Activity;
        for filter in filters {
            let (offsets, found_by) = self.offsets(filter)?;
            all.extend(offsets);
            weakest = weakest.max(found_by);
        }
        Ok((all, weakest))
    }

    /// Returns the offsets of the candidate records within the chapter, in any order.
    fn offsets(&self, filter: &RecordFilter) -> Result<(Vec<u16>, FoundBy), String> {
        if let Some(request) = &filter.request {
            let offsets = match self {
                Source::Newest(newest) => newest.chapter.find_by_request(request),
                Source::Pending(chapter) => chapter.find_by_request(request),
                Source::Stored(chapter) => chapter.find_by_request(request)?,
            };
            return Ok((offsets, FoundBy::Request));
        }
        if let Source::Stored(chapter) = self
            && let Some(offsets) = chapter.find_by_terms(filter)?
        {
            return Ok((offsets, FoundBy::Terms));
        }
        let mut offsets = Vec::new();
        self.for_each_match(filter, |entry| offsets.extend(entry.offsets))?;
        Ok((offsets, FoundBy::Activity))
    }
}
