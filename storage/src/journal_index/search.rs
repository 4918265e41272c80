//! Records that fit, in their order: found by the index where it reaches, and by walking the journal elsewhere.

use super::deed::Wanted;
use super::{JournalIndex, Source};
use crate::journal::{JournalError, Landmark};
use bytes::Bytes;
use proto_record::leaf::Leaf;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Chapters that are looked through at once, and records that are walked, before it is looked whether anybody still waits.
const CHAPTERS_AT_ONCE: usize = 256;
const RECORDS_AT_ONCE: u64 = 4096;

/// A record's number and its leaf.
pub(super) type Found = (u64, Bytes);

/// A search that goes on where it was left.
pub struct Search {
    index: Arc<JournalIndex>,
    wanted: Wanted,
    oldest_first: bool,
    /// What was not looked at yet.
    rest: Range<u64>,
    held_from: u64,
    hits: Hits,
}

/// Records of one chapter that are to be read, in the order asked for.
#[derive(Default)]
struct Hits {
    number: u64,
    /// The records that were looked through.
    part: Range<u64>,
    seqs: VecDeque<u64>,
    /// What they were found by.
    by: FoundBy,
    landmarks: Vec<Landmark>,
}

/// What the index knew of the records that it names. Other texts may have the same term, and other requests the same short number.
#[derive(Clone, Copy, Default)]
enum FoundBy {
    /// Their whole deeds: each record fits.
    #[default]
    Deeds,
    /// Their terms: each record has those of the question.
    Terms,
    Request,
}

impl Search {
    /// A search among the records of `range`, as far as the journal holds them.
    #[must_use]
    pub fn new(index: Arc<JournalIndex>, wanted: Wanted, range: Range<u64>, oldest_first: bool) -> Search {
        index.keep_up();
        let head = index.journal.head();
        let rest = range.start.max(head.first_seq)..range.end.min(head.next_seq);
        Search { index, wanted, oldest_first, rest, held_from: head.first_seq, hits: Hits::default() }
    }

    /// The first record that the journal held when the search began: what was wanted before it is not found.
    #[must_use]
    pub fn held_from(&self) -> u64 {
        self.held_from
    }

    /// The next records that fit, at most so many; perhaps none yet. `None` at the end.
    ///
    /// # Errors
    /// When the journal does not read.
    pub fn next(&mut self, most: usize) -> Result<Option<Vec<Found>>, JournalError> {
        for _ in 0..CHAPTERS_AT_ONCE {
            if !self.hits.seqs.is_empty() {
                return self.take(most).map(Some);
            }
            if self.rest.is_empty() {
                return Ok(None);
            }
            let chapter = self.chapter();
            let Some(hits) = self.index.hits(&self.wanted, self.hits.number, &chapter) else {
                return self.walk(&chapter, most).map(Some);
            };
            self.hits = hits;
            if self.hits.seqs.is_empty() {
                self.leave(&chapter);
            } else if !self.oldest_first {
                self.hits.seqs.make_contiguous().reverse();
            }
        }
        Ok(Some(Vec::new()))
    }

    /// What is left of the chapter that comes next.
    fn chapter(&mut self) -> Range<u64> {
        let records = self.index.chapter_records;
        self.hits.number = if self.oldest_first { self.rest.start } else { self.rest.end - 1 } / records;
        let first = self.hits.number * records;
        self.rest.start.max(first)..self.rest.end.min(first + records)
    }

    /// These records are done with.
    fn leave(&mut self, done: &Range<u64>) {
        if self.oldest_first {
            self.rest.start = done.end;
        } else {
            self.rest.end = done.start;
        }
    }

    /// Reads what was found.
    fn take(&mut self, most: usize) -> Result<Vec<Found>, JournalError> {
        let seqs: Vec<u64> = self.hits.seqs.drain(..most.min(self.hits.seqs.len())).collect();
        let mut found = self.index.journal.pick(&seqs, &self.hits.landmarks)?;
        let fits = |(_, leaf): &Found| Leaf::decode(leaf).is_ok_and(|leaf| self.wanted.fits(&leaf));
        let wrong = found.iter().position(|record| match self.hits.by {
            FoundBy::Deeds => !fits(record),
            FoundBy::Terms => !fits(record) && !Leaf::decode(&record.1).is_ok_and(|leaf| self.wanted.shares_terms_with(&leaf)),
            FoundBy::Request => false,
        });
        if let Some(at) = wrong {
            self.index.distrust(self.hits.number, "a record is not what it says");
            self.hits.seqs.clear();
            found.truncate(at);
        }
        found.retain(fits);
        // The chapter may hold more behind the last hit, if the index is wrong: then it is read once more, from here on.
        match (wrong, seqs.last()) {
            (None, _) if self.hits.seqs.is_empty() => self.leave(&self.hits.part.clone()),
            (None, Some(last)) => self.leave(&(*last..*last + 1)),
            (Some(_), _) => {
                if let Some((last, _)) = found.last() {
                    self.leave(&(*last..*last + 1));
                }
            }
            _ => {}
        }
        Ok(found)
    }

    /// Reads the next records of a chapter, whether they fit or not.
    fn walk(&mut self, chapter: &Range<u64>, most: usize) -> Result<Vec<Found>, JournalError> {
        let span = if self.oldest_first {
            chapter.start..chapter.end.min(chapter.start + RECORDS_AT_ONCE)
        } else {
            chapter.start.max(chapter.end.saturating_sub(RECORDS_AT_ONCE))..chapter.end
        };
        let mut found = Vec::new();
        self.index.walk(span.clone(), |seq, record, leaf| {
            if self.wanted.fits(leaf) {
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
    fn hits(&self, wanted: &Wanted, number: u64, part: &Range<u64>) -> Option<Hits> {
        if *wanted == Wanted::default() {
            return None;
        }
        let source = self.source(number)?;
        let found = source.places(wanted);
        let landmarks = if let Source::Stored(chapter) = &source { chapter.landmarks().to_vec() } else { Vec::new() };
        drop(source);
        let (mut places, by) = found.map_err(|why| self.distrust(number, &why)).ok()?;
        places.sort_unstable();
        let seqs = places.into_iter().map(|place| number * self.chapter_records + u64::from(place));
        Some(Hits { number, part: part.clone(), seqs: seqs.filter(|seq| part.contains(seq)).collect(), by, landmarks })
    }

    /// Visits records in their order, whatever the index knows of them.
    pub(super) fn walk(&self, span: Range<u64>, mut visit: impl FnMut(u64, &Bytes, &Leaf<'_>)) -> Result<(), JournalError> {
        let mut next = span.start;
        while next < span.end {
            let Some(block) = self.journal.block(next)? else { break };
            for (seq, record) in (block.first_seq..span.end).zip(&block.leaves).skip_while(|(seq, _)| *seq < next) {
                visit(seq, record, &Leaf::decode(record).map_err(|error| self.unreadable(seq, &error))?);
            }
            next = block.next_seq();
        }
        Ok(())
    }
}

impl Source<'_> {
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
