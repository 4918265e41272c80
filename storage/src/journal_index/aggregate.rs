//! Aggregate queries: how often an activity occurred, and when it last did. Indexed chapters mostly answer them without reading
//! records.

use super::activity::{Activity, IndexEntry, RecordFilter};
use super::stored_chapter::ChapterHead;
use super::{JournalIndex, Source};
use crate::journal::{JournalError, SeekPoint};
use proto_record::leaf::Leaf;
use std::ops::Range;

/// How often an activity occurred, and when it last did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Occurrences {
    /// The number of records.
    pub count: u64,
    /// The timestamp of the latest one.
    pub last_us: u64,
}

impl Occurrences {
    /// Adds the counts, and keeps the later timestamp.
    pub fn merge(&mut self, other: Occurrences) {
        self.count += other.count;
        self.last_us = self.last_us.max(other.last_us);
    }
}

impl JournalIndex {
    /// Returns the first record at or after `stamp_us`, or the next sequence number if all are older.
    ///
    /// # Errors
    /// If the journal cannot be read.
    pub fn first_since(&self, stamp_us: u64) -> Result<u64, JournalError> {
        self.retry_if_pruned(|| self.bisect(stamp_us))
    }

    /// Repeats a lookup that has failed because records were removed meanwhile.
    fn retry_if_pruned<T>(&self, lookup: impl Fn() -> Result<T, JournalError>) -> Result<T, JournalError> {
        loop {
            let first_seq = self.journal.first_seq();
            let found = lookup();
            if found.is_ok() || self.journal.first_seq() <= first_seq {
                return found;
            }
        }
    }

    fn bisect(&self, stamp_us: u64) -> Result<u64, JournalError> {
        self.run_if_simulated();
        let (resets, head) = self.journal.resets_and_head();
        let mut low = head.first_seq;
        let mut high = head.next_seq;
        let is_retained = |chapter: &&ChapterHead| chapter.span.start >= head.first_seq && chapter.span.end <= head.next_seq;
        for chapter in self.catalog.lock().heads(resets).filter(is_retained) {
            if chapter.stamps_us[1] < stamp_us {
                low = low.max(chapter.span.end);
            } else if chapter.stamps_us[0] >= stamp_us {
                high = high.min(chapter.span.start);
            }
        }
        let seek_points = if low < high { self.seek_points_near(low) } else { Vec::new() };
        while low < high {
            let middle = low + (high - low) / 2;
            let (_, leaf) = self.journal.read_leaves(&[middle], &seek_points)?.remove(0);
            let leaf = Leaf::decode(&leaf).map_err(|error| self.decode_error(middle, &error))?;
            if leaf.stamp_us < stamp_us {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    /// The seek points of the chapter that contains record `seq`; none if that chapter is not stored.
    pub(super) fn seek_points_near(&self, seq: u64) -> Vec<SeekPoint> {
        match self.source(seq / self.chapter_records) {
            Some(Source::Stored(chapter)) => chapter.seek_points().to_vec(),
            _ => Vec::new(),
        }
    }

    /// Visits each matching activity since record `from`, with its occurrences. An activity may be visited several times.
    ///
    /// # Errors
    /// If the journal cannot be read.
    pub fn count(
        &self,
        filter: &RecordFilter,
        from: u64,
        visit: impl FnMut(Activity<&str>, Occurrences),
    ) -> Result<(), JournalError> {
        self.count_within(filter, from..u64::MAX, visit)
    }

    /// As [`count`](JournalIndex::count), for exactly these records.
    ///
    /// # Errors
    /// When the journal cannot be read, or some of the records are removed from it during the count.
    pub fn count_within(
        &self,
        filter: &RecordFilter,
        records: Range<u64>,
        mut visit: impl FnMut(Activity<&str>, Occurrences),
    ) -> Result<(), JournalError> {
        let head = self.journal.head();
        for number in self.chapters(&head) {
            let span = self.span(number, &head);
            let part = span.start.max(records.start)..span.end.min(records.end);
            if part.is_empty() {
                continue;
            }
            if records.end / self.chapter_records > number {
                self.count_in_chapter(filter, number, part, &mut visit)?;
            } else {
                self.count_partial(filter, number, part, &mut visit)?;
            }
        }
        // The index omits removed records without an error.
        let seq = records.start.max(head.first_seq);
        let first_seq = self.journal.first_seq();
        if seq < first_seq.min(records.end) { Err(JournalError::NotKept { seq, first_seq }) } else { Ok(()) }
    }

    /// Counts a range that ends inside a chapter. The index can only count to the end of a chapter, so if a record after the
    /// range matches too, the journal is scanned instead.
    fn count_partial(
        &self,
        filter: &RecordFilter,
        number: u64,
        part: Range<u64>,
        visit: &mut impl FnMut(Activity<&str>, Occurrences),
    ) -> Result<(), JournalError> {
        let mut found = Vec::new();
        let mut has_later = false;
        self.count_in_chapter(filter, number, part.clone(), &mut |activity: Activity<&str>, occurrences| {
            found.push((activity.into_owned(), occurrences))
        })?;
        let later = part.end..self.span(number, &self.journal.head()).end;
        if !later.is_empty() {
            self.count_in_chapter(filter, number, later, &mut |_: Activity<&str>, _| has_later = true)?;
        }
        if has_later {
            return self.count_records(filter, part, visit);
        }
        for (activity, occurrences) in found {
            visit(
                activity.with_texts([&activity.subject, &activity.environment, &activity.actor].map(String::as_str)),
                occurrences,
            );
        }
        Ok(())
    }

    /// Returns the time of the latest match for each filter; `None` if there is none since record `from`.
    ///
    /// # Errors
    /// If the journal cannot be read.
    pub fn last(&self, filters: &[RecordFilter], from: u64) -> Result<Vec<Option<u64>>, JournalError> {
        self.retry_if_pruned(|| self.find_last(filters, from))
    }

    fn find_last(&self, filters: &[RecordFilter], from: u64) -> Result<Vec<Option<u64>>, JournalError> {
        let head = self.journal.head();
        let mut last = vec![None; filters.len()];
        let mut pending: Vec<usize> = (0..filters.len()).collect();
        for number in self.chapters(&head).rev() {
            let span = self.span(number, &head);
            let part = span.start.max(from)..span.end;
            if pending.is_empty() || span.end <= from {
                break;
            }
            self.last_in_chapter(filters, &pending, number, part, &mut last)?;
            pending.retain(|at| last[*at].is_none());
        }
        Ok(last)
    }

    fn last_in_chapter(
        &self,
        filters: &[RecordFilter],
        pending: &[usize],
        number: u64,
        part: Range<u64>,
        last: &mut [Option<u64>],
    ) -> Result<(), JournalError> {
        let first = self.offset(number, part.start);
        if let Some(source) = self.source(number) {
            let found = pending.iter().try_for_each(|at| {
                source.for_each_match(&filters[*at], |entry| {
                    last[*at] = last[*at].max(count_since(entry, first).map(|occurrences| occurrences.last_us));
                })
            });
            drop(source);
            match found {
                Ok(()) => return Ok(()),
                Err(why) => self.mark_corrupt(number, &why),
            }
        }
        self.scan(part, &[], |_, _, leaf| {
            for at in pending.iter().filter(|at| filters[**at].matches(leaf)) {
                last[*at] = Some(leaf.stamp_us);
            }
        })
    }

    fn count_in_chapter(
        &self,
        filter: &RecordFilter,
        number: u64,
        part: Range<u64>,
        visit: &mut impl FnMut(Activity<&str>, Occurrences),
    ) -> Result<(), JournalError> {
        let first = self.offset(number, part.start);
        if let Some(source) = self.source(number) {
            let counted = source.for_each_match(filter, |entry| {
                if let Some(occurrences) = count_since(entry, first) {
                    visit(entry.activity, occurrences);
                }
            });
            drop(source);
            match counted {
                Ok(()) => return Ok(()),
                // Nothing was visited, so the scan below counts no record twice.
                Err(why) => self.mark_corrupt(number, &why),
            }
        }
        self.count_records(filter, part, visit)
    }

    fn count_records(
        &self,
        filter: &RecordFilter,
        part: Range<u64>,
        visit: &mut impl FnMut(Activity<&str>, Occurrences),
    ) -> Result<(), JournalError> {
        self.scan(part, &[], |_, _, leaf| {
            if filter.matches(leaf) {
                visit(Activity::from_leaf(leaf), Occurrences { count: 1, last_us: leaf.stamp_us });
            }
        })
    }

    fn offset(&self, number: u64, seq: u64) -> u16 {
        u16::try_from(seq - number * self.chapter_records).expect("a chapter ends before its places do")
    }
}

/// Counts an entry's records from offset `first` on.
fn count_since(entry: IndexEntry<'_>, first: u16) -> Option<Occurrences> {
    let count = entry.offsets.len() - entry.offsets.partition_point(|offset| *offset < first);
    (count > 0).then_some(Occurrences { count: count as u64, last_us: entry.last_us })
}
