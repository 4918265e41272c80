//! Records that fit, in their order: found by the index where it reaches, and by walking the journal elsewhere.

use super::activity::Wanted;
use super::{JournalIndex, Source};
use crate::journal::{JournalError, Landmark};
use crate::workers::side_by_side;
use bytes::Bytes;
use proto_record::leaf::Leaf;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Chapters that are looked through at once, and records that are walked, before it is looked whether anybody still waits.
const CHAPTERS_AT_ONCE: usize = 64;
const RECORDS_AT_ONCE: u64 = 4096;
/// By how many times a search may look through more chapters than the last time: the next ones may be full of hits.
const GROWTH_MAX: usize = 8;
/// Records that one thread reads in one go.
const RECORDS_IN_JOB: usize = 16;

/// A record's number and its leaf.
pub(super) type Found = (u64, Bytes);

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
    wanted: Vec<Wanted>,
    oldest_first: bool,
    /// What was not looked at yet.
    rest: Range<u64>,
    held_from: u64,
    /// What was found in the first chapters of the rest, and is not read yet.
    ahead: VecDeque<Hits>,
    /// Chapters to look through next: as many as fill a page, if they are like the last ones.
    stride: usize,
}

/// Records of one chapter that are to be read, in the order asked for.
struct Hits {
    /// The records that were looked through.
    part: Range<u64>,
    seqs: Vec<u64>,
    /// What they were found by.
    by: FoundBy,
    landmarks: Vec<Landmark>,
}

/// What the index knew of the records that it names. Other texts may have the same term, and other requests the same short number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FoundBy {
    /// Their whole deeds: each record fits.
    Deeds,
    /// Their terms: each record has those of the question.
    Terms,
    Request,
}

impl Search {
    /// A search among the records of `range`, as far as the journal holds them.
    #[must_use]
    pub fn new(index: Arc<JournalIndex>, wanted: Wanted, range: Range<u64>, oldest_first: bool) -> Search {
        Search::any_of(index, vec![wanted], range, oldest_first)
    }

    /// As [`new`](Search::new), for the records that fit any of several questions. Each record is found once.
    #[must_use]
    pub fn any_of(index: Arc<JournalIndex>, wanted: Vec<Wanted>, range: Range<u64>, oldest_first: bool) -> Search {
        index.keep_up();
        let head = index.journal.head();
        let rest = range.start.max(head.first_seq)..range.end.min(head.next_seq);
        Search { index, wanted, oldest_first, rest, held_from: head.first_seq, ahead: VecDeque::new(), stride: 1 }
    }

    /// Records before this one had left the journal before they could be searched.
    #[must_use]
    pub fn held_from(&self) -> u64 {
        self.held_from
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
    pub fn next(&mut self, most: usize) -> Result<Option<Vec<Found>>, JournalError> {
        match self.next_page(most)? {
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
    pub fn next_page(&mut self, most: usize) -> Result<Option<Page>, JournalError> {
        let unsearched = self.rest.clone();
        let found = self.advance(most);
        // The index omits removed records without an error.
        let oldest_searched = if self.oldest_first || found.is_err() { unsearched.start } else { self.rest.end };
        let first_seq = self.index.journal.first_seq();
        if unsearched.is_empty() || oldest_searched >= first_seq {
            return Ok(found?.map(Page::Found));
        }
        self.held_from = first_seq.min(unsearched.end);
        self.rest = self.held_from..unsearched.end;
        self.ahead.clear();
        Ok(Some(Page::Removed(unsearched.start..self.held_from)))
    }

    fn advance(&mut self, most: usize) -> Result<Option<Vec<Found>>, JournalError> {
        if self.ahead.is_empty() {
            let Some(chapter) = self.chapters().next() else { return Ok(None) };
            self.look_ahead(most);
            if self.ahead.is_empty() {
                return self.walk(&chapter, most).map(Some);
            }
        }
        self.take(most).map(Some)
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
    fn look_ahead(&mut self, most: usize) {
        let parts: Vec<_> = self.chapters().take(self.stride).collect();
        let looked = side_by_side(&parts, |part| self.index.hits(&self.wanted, part));
        let mut found = 0;
        for mut hits in looked.into_iter().map_while(|hits| hits) {
            if !self.oldest_first {
                hits.seqs.reverse();
            }
            found += hits.seqs.len();
            self.ahead.push_back(hits);
            // A slow reader would keep the rest in memory.
            if found >= most {
                break;
            }
        }
        let missing = if found < most { most - found } else { most };
        let enough = missing.saturating_mul(self.ahead.len()).div_ceil(found.max(1));
        self.stride = enough.clamp(1, CHAPTERS_AT_ONCE.min(self.stride * GROWTH_MAX));
    }

    /// These records are done with.
    fn leave(&mut self, done: &Range<u64>) {
        if self.oldest_first {
            self.rest.start = done.end;
        } else {
            self.rest.end = done.start;
        }
    }

    /// Reads what was found, as far as it is what the index says.
    fn take(&mut self, most: usize) -> Result<Vec<Found>, JournalError> {
        let mut read = self.read(most)?.into_iter();
        let mut found = Vec::new();
        while let Some(mut hits) = self.ahead.pop_front() {
            let records: Vec<Found> = read.by_ref().take(hits.seqs.len()).collect();
            hits.seqs.drain(..records.len());
            for (seq, leaf) in records {
                let Some(fits) = self.judge(&leaf, hits.by) else {
                    // The chapter is read once more, from here on, without the index.
                    self.index.distrust(
                        hits.part.start / self.index.chapter_records,
                        "a journal record does not match its index entry",
                    );
                    self.ahead.clear();
                    return Ok(found);
                };
                self.leave(&(seq..seq + 1));
                found.extend(fits.then_some((seq, leaf)));
            }
            if !hits.seqs.is_empty() {
                self.ahead.push_front(hits);
                break;
            }
            self.leave(&hits.part);
        }
        Ok(found)
    }

    /// The first records that were found. Each may stand in a block of its own, which has to be fetched and opened.
    fn read(&self, most: usize) -> Result<Vec<Found>, JournalError> {
        let (mut jobs, mut left) = (Vec::new(), most);
        for hits in &self.ahead {
            let seqs = &hits.seqs[..left.min(hits.seqs.len())];
            jobs.extend(seqs.chunks(RECORDS_IN_JOB).map(|seqs| (seqs, &hits.landmarks)));
            left -= seqs.len();
        }
        let read = side_by_side(&jobs, |(seqs, landmarks)| self.index.journal.pick(seqs, landmarks));
        Ok(read.into_iter().collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect())
    }

    fn fits(&self, leaf: &Leaf<'_>) -> bool {
        self.wanted.iter().any(|wanted| wanted.fits(leaf))
    }

    /// Whether a record fits; `None` where the index cannot have been right to name it.
    fn judge(&self, leaf: &Bytes, by: FoundBy) -> Option<bool> {
        let leaf = Leaf::decode(leaf).ok();
        let fits = leaf.as_ref().is_some_and(|leaf| self.fits(leaf));
        let may_be_named = fits
            || match by {
                FoundBy::Deeds => false,
                FoundBy::Terms => leaf.is_some_and(|leaf| self.wanted.iter().any(|wanted| wanted.shares_terms_with(&leaf))),
                FoundBy::Request => true,
            };
        may_be_named.then_some(fits)
    }

    /// Reads the next records of a chapter, whether they fit or not.
    fn walk(&mut self, chapter: &Range<u64>, most: usize) -> Result<Vec<Found>, JournalError> {
        let span = if self.oldest_first {
            chapter.start..chapter.end.min(chapter.start + RECORDS_AT_ONCE)
        } else {
            chapter.start.max(chapter.end.saturating_sub(RECORDS_AT_ONCE))..chapter.end
        };
        let mut found = Vec::new();
        self.index.walk(span.clone(), &self.index.landmarks_around(span.start), |seq, record, leaf| {
            if self.fits(leaf) {
                found.push((seq, record.clone()));
            }
        })?;
        if !self.oldest_first {
            found.reverse();
        }
        if found.len() > most {
            found.truncate(most);
            let last = found.last().map_or(span.start, |(seq, _)| *seq);
            self.leave(&(last..last + 1));
        } else {
            self.leave(&span);
        }
        Ok(found)
    }
}

impl JournalIndex {
    /// The records of a part of a chapter that may fit, ascending, and what leads to them; `None` where the index does not have the chapter,
    /// or would be no help.
    fn hits(&self, wanted: &[Wanted], part: &Range<u64>) -> Option<Hits> {
        if wanted.contains(&Wanted::default()) {
            return None;
        }
        let number = part.start / self.chapter_records;
        let source = self.source(number)?;
        let found = source.places_of_any(wanted);
        let landmarks = match (&source, &found) {
            (Source::Stored(chapter), Ok((places, _))) if !places.is_empty() => chapter.landmarks().to_vec(),
            _ => Vec::new(),
        };
        drop(source);
        let (mut places, by) = found.map_err(|why| self.distrust(number, &why)).ok()?;
        places.sort_unstable();
        places.dedup();
        let seqs = places.into_iter().map(|place| number * self.chapter_records + u64::from(place));
        Some(Hits { part: part.clone(), seqs: seqs.filter(|seq| part.contains(seq)).collect(), by, landmarks })
    }

    /// Visits records in their order, whatever the index knows of them.
    pub(super) fn walk(
        &self,
        span: Range<u64>,
        landmarks: &[Landmark],
        mut visit: impl FnMut(u64, &Bytes, &Leaf<'_>),
    ) -> Result<(), JournalError> {
        let mut next = span.start;
        while next < span.end {
            let Some(block) = self.journal.block_by(next, landmarks)? else { break };
            for (seq, record) in (block.first_seq..span.end).zip(&block.leaves).skip_while(|(seq, _)| *seq < next) {
                visit(seq, record, &Leaf::decode(record).map_err(|error| self.unreadable(seq, &error))?);
            }
            next = block.next_seq();
        }
        Ok(())
    }
}

impl Source<'_> {
    /// As `places`, for several questions, with the least that the index knew of any record.
    fn places_of_any(&self, wanted: &[Wanted]) -> Result<(Vec<u16>, FoundBy), String> {
        let (mut all, mut least) = (Vec::new(), FoundBy::Deeds);
        for one in wanted {
            let (places, by) = self.places(one)?;
            all.extend(places);
            least = least.max(by);
        }
        Ok((all, least))
    }

    /// Places of the records that may fit, in any order.
    fn places(&self, wanted: &Wanted) -> Result<(Vec<u16>, FoundBy), String> {
        if let Some(request) = &wanted.request {
            let places = match self {
                Source::Newest(newest) => newest.gathered.asked(request),
                Source::Gathered(gathered) => gathered.asked(request),
                Source::Stored(chapter) => chapter.asked(request)?,
            };
            return Ok((places, FoundBy::Request));
        }
        if let Source::Stored(chapter) = self
            && let Some(places) = chapter.with_terms(wanted)?
        {
            return Ok((places, FoundBy::Terms));
        }
        let mut places = Vec::new();
        self.each(wanted, |done| places.extend(done.places))?;
        Ok((places, FoundBy::Deeds))
    }
}
