//! Questions that are answered without reading records: how often something was done, and when last.

use super::activity::{Deed, Done, Wanted};
use super::stored_chapter::Head;
use super::{JournalIndex, Source};
use crate::journal::{JournalError, Landmark};
use proto_record::leaf::Leaf;
use std::ops::Range;

/// How often something was done, and when last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// How often.
    pub count: u64,
    /// Stamp of the last time.
    pub last_us: u64,
}

impl Times {
    /// Both together.
    pub fn add(&mut self, more: Times) {
        self.count += more.count;
        self.last_us = self.last_us.max(more.last_us);
    }
}

impl JournalIndex {
    /// The first record that is not older than a stamp; the next there will be, where all are.
    ///
    /// # Errors
    /// When the journal does not read.
    pub fn first_since(&self, stamp_us: u64) -> Result<u64, JournalError> {
        self.on_remaining_records(|| self.bisect(stamp_us))
    }

    /// Repeats a lookup that has failed because records were removed meanwhile.
    fn on_remaining_records<T>(&self, lookup: impl Fn() -> Result<T, JournalError>) -> Result<T, JournalError> {
        loop {
            let first_seq = self.journal.first_seq();
            let found = lookup();
            if found.is_ok() || self.journal.first_seq() <= first_seq {
                return found;
            }
        }
    }

    fn bisect(&self, stamp_us: u64) -> Result<u64, JournalError> {
        self.keep_up();
        let (resets, head) = self.journal.standing();
        let (mut low, mut high) = (head.first_seq, head.next_seq);
        let is_held = |known: &&Head| known.span.start >= head.first_seq && known.span.end <= head.next_seq;
        for known in self.shelf.lock().heads(resets).filter(is_held) {
            if known.stamps_us[1] < stamp_us {
                low = low.max(known.span.end);
            } else if known.stamps_us[0] >= stamp_us {
                high = high.min(known.span.start);
            }
        }
        let landmarks = if low < high { self.landmarks_around(low) } else { Vec::new() };
        while low < high {
            let middle = low + (high - low) / 2;
            let (_, leaf) = self.journal.pick(&[middle], &landmarks)?.remove(0);
            let leaf = Leaf::decode(&leaf).map_err(|error| self.unreadable(middle, &error))?;
            if leaf.stamp_us < stamp_us {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    /// The landmarks of the chapter that holds record `seq`; none if that chapter is not stored.
    pub(super) fn landmarks_around(&self, seq: u64) -> Vec<Landmark> {
        match self.source(seq / self.chapter_records) {
            Some(Source::Stored(chapter)) => chapter.landmarks().to_vec(),
            _ => Vec::new(),
        }
    }

    /// Visits what was done since a record: each deed that fits, with how often and when last. A deed may come several times.
    ///
    /// # Errors
    /// When the journal does not read.
    pub fn count(&self, wanted: &Wanted, from: u64, visit: impl FnMut(Deed<&str>, Times)) -> Result<(), JournalError> {
        self.count_within(wanted, from..u64::MAX, visit)
    }

    /// As [`count`](JournalIndex::count), for exactly these records.
    ///
    /// # Errors
    /// When the journal cannot be read, or some of the records are removed from it during the count.
    pub fn count_within(
        &self,
        wanted: &Wanted,
        records: Range<u64>,
        mut visit: impl FnMut(Deed<&str>, Times),
    ) -> Result<(), JournalError> {
        let head = self.journal.head();
        for number in self.chapters(&head) {
            let span = self.span(number, &head);
            let part = span.start.max(records.start)..span.end.min(records.end);
            if part.is_empty() {
                continue;
            }
            if records.end / self.chapter_records > number {
                self.count_in(wanted, number, part, &mut visit)?;
            } else {
                self.count_start_of(wanted, number, part, &mut visit)?;
            }
        }
        // The index omits removed records without an error.
        let (seq, first_seq) = (records.start.max(head.first_seq), self.journal.first_seq());
        if seq < first_seq.min(records.end) { Err(JournalError::NotKept { seq, first_seq }) } else { Ok(()) }
    }

    /// The index counts to the end of a chapter. If a later record matches too, the records themselves are read.
    fn count_start_of(
        &self,
        wanted: &Wanted,
        number: u64,
        part: Range<u64>,
        visit: &mut impl FnMut(Deed<&str>, Times),
    ) -> Result<(), JournalError> {
        let (mut found, mut has_later) = (Vec::new(), false);
        self.count_in(wanted, number, part.clone(), &mut |deed: Deed<&str>, times| found.push((deed.owned(), times)))?;
        let later = part.end..self.span(number, &self.journal.head()).end;
        if !later.is_empty() {
            self.count_in(wanted, number, later, &mut |_: Deed<&str>, _| has_later = true)?;
        }
        if has_later {
            return self.count_records(wanted, part, visit);
        }
        for (deed, times) in found {
            visit(deed.with([&deed.subject, &deed.environment, &deed.actor].map(String::as_str)), times);
        }
        Ok(())
    }

    /// When something that fits was done last, for each of several; `None` where it was not since a record.
    ///
    /// # Errors
    /// When the journal does not read.
    pub fn last(&self, wanted: &[Wanted], from: u64) -> Result<Vec<Option<u64>>, JournalError> {
        self.on_remaining_records(|| self.find_last(wanted, from))
    }

    fn find_last(&self, wanted: &[Wanted], from: u64) -> Result<Vec<Option<u64>>, JournalError> {
        let head = self.journal.head();
        let mut last = vec![None; wanted.len()];
        let mut sought: Vec<usize> = (0..wanted.len()).collect();
        for number in self.chapters(&head).rev() {
            let span = self.span(number, &head);
            let part = span.start.max(from)..span.end;
            if sought.is_empty() || span.end <= from {
                break;
            }
            self.last_in(wanted, &sought, number, part, &mut last)?;
            sought.retain(|at| last[*at].is_none());
        }
        Ok(last)
    }

    fn last_in(
        &self,
        wanted: &[Wanted],
        sought: &[usize],
        number: u64,
        part: Range<u64>,
        last: &mut [Option<u64>],
    ) -> Result<(), JournalError> {
        let first = self.place(number, part.start);
        if let Some(source) = self.source(number) {
            let found = sought.iter().try_for_each(|at| {
                source.each(&wanted[*at], |done| {
                    last[*at] = last[*at].max(times_since(done, first).map(|times| times.last_us));
                })
            });
            drop(source);
            match found {
                Ok(()) => return Ok(()),
                Err(why) => self.distrust(number, &why),
            }
        }
        self.walk(part, &[], |_, _, leaf| {
            for at in sought.iter().filter(|at| wanted[**at].fits(leaf)) {
                last[*at] = Some(leaf.stamp_us);
            }
        })
    }

    fn count_in(
        &self,
        wanted: &Wanted,
        number: u64,
        part: Range<u64>,
        visit: &mut impl FnMut(Deed<&str>, Times),
    ) -> Result<(), JournalError> {
        let first = self.place(number, part.start);
        if let Some(source) = self.source(number) {
            let counted = source.each(wanted, |done| {
                if let Some(times) = times_since(done, first) {
                    visit(done.deed, times);
                }
            });
            drop(source);
            match counted {
                Ok(()) => return Ok(()),
                // Nothing was counted of it.
                Err(why) => self.distrust(number, &why),
            }
        }
        self.count_records(wanted, part, visit)
    }

    fn count_records(
        &self,
        wanted: &Wanted,
        part: Range<u64>,
        visit: &mut impl FnMut(Deed<&str>, Times),
    ) -> Result<(), JournalError> {
        self.walk(part, &[], |_, _, leaf| {
            if wanted.fits(leaf) {
                visit(Deed::of(leaf), Times { count: 1, last_us: leaf.stamp_us });
            }
        })
    }

    fn place(&self, number: u64, seq: u64) -> u16 {
        u16::try_from(seq - number * self.chapter_records).expect("a chapter ends before its places do")
    }
}

/// How often a deed was done from a place on.
fn times_since(done: Done<'_>, first: u16) -> Option<Times> {
    let count = done.places.len() - done.places.partition_point(|place| *place < first);
    (count > 0).then_some(Times { count: count as u64, last_us: done.last_us })
}
