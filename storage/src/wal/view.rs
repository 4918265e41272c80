//! The log as callers see it: a cache of the newest entries, and an index of the frames on disk.
//!
//! The view changes when a request is submitted, and the frame index when it has been written. An entry is evicted from the cache
//! only after the frame index reflects its request and all earlier ones.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use bytes::Bytes;

use super::records::Record;
use crate::{disk::DiskFile, segment::appender::Position};

/// Consecutive entries in one frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) first: u64,
    pub(crate) count: u64,
    pub(crate) position: Position,
}

impl Run {
    pub(crate) fn end(&self) -> u64 {
        self.first + self.count
    }
}

struct CachedEntry {
    payload: Bytes,
    /// The sequence number of the request that appended the entry.
    op: u64,
}

/// A segment in use.
#[derive(Clone)]
pub(crate) struct LiveSegment {
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) bytes: u64,
}

/// The state of the log in memory.
pub(crate) struct View {
    pub(crate) vote: Option<Bytes>,
    pub(crate) committed: Option<Bytes>,
    pub(crate) purged: Option<(u64, Bytes)>,
    pub(crate) segments: BTreeMap<u64, LiveSegment>,
    /// The range of indexes in the log. `None` until the first entry or purge sets its start.
    entries: Option<std::ops::Range<u64>>,
    /// Invariant: holds the newest entries without a hole; the last entry is always among them.
    cache: VecDeque<CachedEntry>,
    cache_bytes: usize,
    cache_bytes_max: usize,
    /// Requests up to this one are reflected in `runs`.
    written_op: u64,
    runs: VecDeque<Run>,
}

impl View {
    pub(crate) fn new(cache_bytes_max: usize) -> View {
        View {
            vote: None,
            committed: None,
            purged: None,
            segments: BTreeMap::new(),
            entries: None,
            cache: VecDeque::new(),
            cache_bytes: 0,
            cache_bytes_max,
            written_op: 0,
            runs: VecDeque::new(),
        }
    }

    pub(crate) fn first_index(&self) -> Option<u64> {
        self.entries.as_ref().filter(|entries| !entries.is_empty()).map(|entries| entries.start)
    }

    /// The index that the next entry must have, or `None` if any is accepted.
    pub(crate) fn next_index(&self) -> Option<u64> {
        self.entries.as_ref().map(|entries| entries.end)
    }

    /// The lowest index that may be read.
    pub(crate) fn start(&self) -> Option<u64> {
        self.entries.as_ref().map(|entries| entries.start)
    }

    pub(crate) fn last(&self) -> Option<(u64, Bytes)> {
        let index = self.entries.as_ref().filter(|entries| !entries.is_empty())?.end - 1;
        let last = self.cache.back().expect("the last entry is always in the cache");
        Some((index, last.payload.clone()))
    }

    /// The index of the oldest entry in the cache; the next index where the cache is empty.
    pub(crate) fn cache_start(&self) -> u64 {
        self.next_index().unwrap_or(0) - self.cache.len() as u64
    }

    pub(crate) fn cached(&self, index: u64) -> Option<&Bytes> {
        let at = usize::try_from(index.checked_sub(self.cache_start())?).ok()?;
        self.cache.get(at).map(|cached| &cached.payload)
    }

    /// Applies a record of request `op` at submission. The record must have been validated.
    pub(crate) fn apply(&mut self, record: &Record, op: u64) {
        match record {
            Record::Entry(index, payload) => {
                let entries = self.entries.get_or_insert(*index..*index);
                assert_eq!(entries.end, *index, "an appended entry follows the last one");
                entries.end += 1;
                self.cache_bytes += payload.len();
                self.cache.push_back(CachedEntry { payload: payload.clone(), op });
            }
            Record::Vote(vote) => self.vote = Some(vote.clone()),
            Record::Committed(committed) => self.committed = Some(committed.clone()),
            Record::Truncate(from) => {
                let Some(entries) = &mut self.entries else { return };
                let removed = entries.end.saturating_sub(*from);
                entries.end -= removed;
                entries.start = entries.start.min(entries.end);
                for _ in 0..removed {
                    let Some(cached) = self.cache.pop_back() else { break };
                    self.cache_bytes -= cached.payload.len();
                }
            }
            Record::Purge(through, meta) => {
                self.purged = Some((*through, meta.clone()));
                let after = through + 1;
                let entries = self.entries.get_or_insert(after..after);
                let removed = after.saturating_sub(entries.start);
                entries.start += removed;
                if entries.end < after {
                    entries.end = after;
                    self.cache.clear();
                    self.cache_bytes = 0;
                }
                let kept = usize::try_from(entries.end - entries.start).unwrap_or(usize::MAX);
                while self.cache.len() > kept {
                    self.evict();
                }
            }
        }
    }

    /// Puts the last entry back into the cache after a truncation has emptied it.
    pub(crate) fn restore_last(&mut self, payload: Bytes) {
        debug_assert!(self.cache.is_empty(), "only an empty cache misses the last entry");
        self.cache_bytes += payload.len();
        self.cache.push_back(CachedEntry { payload, op: self.written_op });
    }

    /// The index of the last entry, if it is missing from the cache.
    pub(crate) fn uncached_last(&self) -> Option<u64> {
        let entries = self.entries.as_ref().filter(|entries| !entries.is_empty() && self.cache.is_empty())?;
        Some(entries.end - 1)
    }

    /// Updates the frame index for a record that has been written.
    pub(crate) fn index_record(&mut self, record: &WrittenRecord, position: Position) {
        match record {
            WrittenRecord::Entry(index) => match self.runs.back_mut() {
                Some(run) if run.position == position && run.end() == *index => run.count += 1,
                _ => self.runs.push_back(Run { first: *index, count: 1, position }),
            },
            WrittenRecord::Truncate(from) => {
                while self.runs.pop_back_if(|run| run.first >= *from).is_some() {}
                if let Some(run) = self.runs.back_mut() {
                    run.count = run.count.min(from - run.first);
                }
            }
            WrittenRecord::Purge(through) => {
                while self.runs.pop_front_if(|run| run.end() <= through + 1).is_some() {}
                if let Some(run) = self.runs.front_mut() {
                    let removed = (through + 1).saturating_sub(run.first);
                    run.first += removed;
                    run.count -= removed;
                }
            }
            WrittenRecord::Other => {}
        }
    }

    /// Records that the frame index reflects all requests through `op`, and evicts entries beyond the cache limit.
    pub(crate) fn mark_written(&mut self, op: u64) {
        self.written_op = op;
        self.shrink_cache(self.cache_bytes_max);
    }

    /// Evicts written entries until at most `keep_bytes` are cached, but never the last entry. Returns the bytes that remain.
    pub(crate) fn shrink_cache(&mut self, keep_bytes: usize) -> usize {
        while self.cache_bytes > keep_bytes
            && self.cache.len() > 1
            && self.cache.front().is_some_and(|cached| cached.op <= self.written_op)
        {
            self.evict();
        }
        self.cache_bytes
    }

    fn evict(&mut self) {
        if let Some(cached) = self.cache.pop_front() {
            self.cache_bytes -= cached.payload.len();
        }
    }

    /// The frames that hold entries of `from..to`, oldest first.
    pub(crate) fn runs(&self, from: u64, to: u64) -> impl Iterator<Item = &Run> {
        let start = self.runs.partition_point(|run| run.end() <= from);
        self.runs.range(start..).take_while(move |run| run.first < to)
    }

    /// See [`super::Wal::bytes_after`].
    pub(crate) fn bytes_after(&self, index: u64) -> u64 {
        self.runs(index.saturating_add(1), u64::MAX).next().map_or(0, |run| self.bytes_from(run.position))
    }

    /// See [`super::Wal::purge_index_for`].
    pub(crate) fn purge_index_for(&self, bytes: u64) -> Option<u64> {
        let beyond = self.runs.partition_point(|run| self.bytes_from(run.position) > bytes);
        Some(self.runs[beyond.checked_sub(1)?].end() - 1)
    }

    fn bytes_from(&self, first: Position) -> u64 {
        let last = self.runs.back().map_or(first, |run| run.position);
        let closed: u64 = self.segments.range(first.segment..last.segment).map(|(_, segment)| segment.bytes).sum();
        (closed + last.offset + u64::from(last.bytes)).saturating_sub(first.offset)
    }

    /// Drops the segments that no longer hold entries, except the tail, and returns their ids.
    pub(crate) fn release_segments(&mut self, tail_id: u64) -> Vec<u64> {
        let oldest = self.runs.front().map_or(tail_id, |run| run.position.segment.min(tail_id));
        let kept = self.segments.split_off(&oldest);
        std::mem::replace(&mut self.segments, kept).into_keys().collect()
    }
}

/// The part of a record that the frame index needs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WrittenRecord {
    Entry(u64),
    Truncate(u64),
    Purge(u64),
    Other,
}

impl From<&Record> for WrittenRecord {
    fn from(record: &Record) -> Self {
        match record {
            Record::Entry(index, _) => WrittenRecord::Entry(*index),
            Record::Truncate(from) => WrittenRecord::Truncate(*from),
            Record::Purge(through, _) => WrittenRecord::Purge(*through),
            Record::Vote(_) | Record::Committed(_) => WrittenRecord::Other,
        }
    }
}
