//! Records that fit, in their order: found by the index where it reaches, and by walking the journal elsewhere.

use super::activity::RecordFilter;
use super::{JournalIndex, Source};
use crate::journal::{JournalError, SeekPoint};
use crate::workers::parallel_map;
use bytes::Bytes;
use proto_record::leaf::Leaf;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Chapters that are looked through at once, and records that are walked, before it is looked whether anybody still waits.
const CHAPTERS_PER_STEP: usize = 64;
const RECORDS_PER_STEP: u64 = 4096;
/// By how many times a search may look through more chapters than the last time: the next ones may be full of hits.
const GROWTH_MAX: usize = 8;
/// Records that one thread reads in one go.
const RECORDS_PER_JOB: usize = 16;

/// A record's number and its leaf.
pub(super) type Match = (u64, Bytes);

/// The result of one step of a search.
pub enum Page {
    /// The next matching records, which may be none.
    Found(Vec<(u64, Bytes)>),
    /// These records were removed from the journal before they were searched. The search continues without them.
    Removed(Range<u64>),
}

/// A search that goes on where it was left.
pub struct Search {
    index: Arc<JournalIndex>,
    /// A record must fit one of these.
    filters: Vec<RecordFilter>,
    oldest_first: bool,
    /// What was not looked at yet.
    rest: Range<u64>,
    retained_from: u64,
    /// What was found in the first chapters of the rest, and is not read yet.
    pending: VecDeque<Hits>,
    /// Chapters to look through next: as many as fill a page, if they are like the last ones.
    stride: usize,
}

/// Records of one chapter that are to be read, in the order asked for.
struct Hits {
    /// The records that were looked through.
    part: Range<u64>,
    seqs: Vec<u64>,
    /// What they were found by.
    found_by: FoundBy,
    seek_points: Vec<SeekPoint>,
}

/// What the index knew of the records that it names. Other texts may have the same term, and other requests the same short number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FoundBy {
    /// Their whole deeds: each record fits.
    Activity,
    /// Their terms: each record has those of the question.
    Terms,
    Request,
}

impl Search {
    /// A search among the records of `range`, as far as the journal holds them.
    #[must_use]
    pub fn new(index: Arc<JournalIndex>, filter: RecordFilter, range: Range<u64>, oldest_first: bool) -> Search {
        Search::any_of(index, vec![filter], range, oldest_first)
    }

    /// As [`new`](Search::new), for the records that fit any of several questions. Each record is found once.
    #[must_use]
    pub fn any_of(index: Arc<JournalIndex>, filters: Vec<RecordFilter>, range: Range<u64>, oldest_first: bool) -> Search {
        index.run_if_simulated();
        let head = index.journal.head();
        let rest = range.start.max(head.first_seq)..range.end.min(head.next_seq);
        Search { index, filters, oldest_first, rest, retained_from: head.first_seq, pending: VecDeque::new(), stride: 1 }
    }

    /// Records before this one had left the journal before they could be searched.
    #[must_use]
    pub fn retained_from(&self) -> u64 {
        self.retained_from
    }

    /// The number of records that have not been searched yet.
    #[must_use]
    pub fn remaining(&self) -> u64 {
        self.rest.end.saturating_sub(self.rest.start)
    }

    /// The next records that fit, at most so many; perhaps none yet. `None` at the end.
    ///
    /// # Errors
    /// When the journal cannot be read, or records were removed from it before they were searched.
    pub fn next(&mut self, limit: usize) -> Result<Option<Vec<Match>>, JournalError> {
        match self.next_page(limit)? {
            Some(Page::Removed(records)) => {
                Err(JournalError::NotKept { seq: records.start, first_seq: self.index.journal.first_seq() })
            }
            Some(Page::Found(found)) => Ok(Some(found)),
            None => Ok(None),
        }
    }

    /// As [`next`](Search::next), for a caller who can search removed records elsewhere.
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

    /// What is left of each chapter, in the order asked for.
    fn chapters(&self) -> impl Iterator<Item = Range<u64>> + use<> {
        let (records, oldest_first, mut rest) = (self.index.chapter_records, self.oldest_first, self.rest.clone());
        std::iter::from_fn(move || {
            let next = if oldest_first { rest.clone().next() } else { rest.clone().next_back() }?;
            let first = next - next % records;
            let part = rest.start.max(first)..rest.end.min(first + records);
            rest = if oldest_first { part.end..rest.end } else { rest.start..part.start };
            Some(part)
        })
    }

    /// Looks through the next chapters, up to the first that the index does not have.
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
            // A slow reader would keep the rest in memory.
            if found >= limit {
                break;
            }
        }
        let missing = if found < limit { limit - found } else { limit };
        let enough = missing.saturating_mul(self.pending.len()).div_ceil(found.max(1));
        self.stride = enough.clamp(1, CHAPTERS_PER_STEP.min(self.stride * GROWTH_MAX));
    }

    /// These records are done with.
    fn mark_searched(&mut self, done: &Range<u64>) {
        if self.oldest_first {
            self.rest.start = done.end;
        } else {
            self.rest.end = done.start;
        }
    }

    /// Reads what was found, as far as it is what the index says.
    fn take_matches(&mut self, limit: usize) -> Result<Vec<Match>, JournalError> {
        let mut read = self.read(limit)?.into_iter();
        let mut found = Vec::new();
        while let Some(mut hits) = self.pending.pop_front() {
            let records: Vec<Match> = read.by_ref().take(hits.seqs.len()).collect();
            hits.seqs.drain(..records.len());
            for (seq, leaf) in records {
                let Some(is_match) = self.verify_hit(&leaf, hits.found_by) else {
                    // The chapter is read once more, from here on, without the index.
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

    /// The first records that were found. Each may stand in a block of its own, which has to be fetched and opened.
    fn read(&self, limit: usize) -> Result<Vec<Match>, JournalError> {
        let (mut jobs, mut left) = (Vec::new(), limit);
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

    /// Whether a record fits; `None` where the index cannot have been right to name it.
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

    /// Reads the next records of a chapter, whether they fit or not.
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
    /// The records of a part of a chapter that may fit, ascending, and what leads to them; `None` where the index does not have the chapter,
    /// or would be no help.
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

    /// Visits records in their order, whatever the index knows of them.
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
    /// As `places`, for several questions, with the least that the index knew of any record.
    fn offsets_of_any(&self, filters: &[RecordFilter]) -> Result<(Vec<u16>, FoundBy), String> {
        let (mut all, mut weakest) = (Vec::new(), FoundBy::Activity);
        for filter in filters {
            let (offsets, found_by) = self.offsets(filter)?;
            all.extend(offsets);
            weakest = weakest.max(found_by);
        }
        Ok((all, weakest))
    }

    /// Places of the records that may fit, in any order.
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
