//! A chapter (one partition of the index) in memory: its activities, each with the offsets of its records.

use super::activity::{Activity, IndexEntry, RecordFilter, request_term};
use bytes::Bytes;
use proto_record::leaf::{Leaf, LeafError};
use std::collections::hash_map::{Entry as Slot, RandomState};
use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::ops::Range;

/// A map whose keys are hashes already, so that a fast seeded hash is enough.
type HashKeyMap<V> = HashMap<u32, V, foldhash::fast::RandomState>;

/// An activity and its records. Every write is a distinct activity, so entries with one record are common, and do not allocate.
struct Entry {
    /// Its strings are ranges of `MemoryChapter::texts`.
    activity: Activity<[u32; 2]>,
    /// The timestamp of its last record.
    last_us: u64,
    /// The offsets of its records from the start of the chapter, ascending.
    offsets: SmallList,
}

impl Entry {
    fn resolve<'a>(&'a self, texts: &'a str) -> IndexEntry<'a> {
        let ranges = [self.activity.subject, self.activity.environment, self.activity.actor];
        let activity = self.activity.with_texts(ranges.map(|[start, end]| &texts[start as usize..end as usize]));
        IndexEntry { activity, last_us: self.last_us, offsets: self.offsets.as_slice() }
    }
}

/// A list that allocates only for its second number.
#[derive(Default)]
enum SmallList {
    #[default]
    Empty,
    One(u16),
    Many(Vec<u16>),
}

impl SmallList {
    fn push(&mut self, number: u16) {
        match self {
            SmallList::Empty => *self = SmallList::One(number),
            SmallList::One(first) => *self = SmallList::Many(vec![*first, number]),
            SmallList::Many(all) => all.push(number),
        }
    }

    fn as_slice(&self) -> &[u16] {
        match self {
            SmallList::Empty => &[],
            SmallList::One(only) => std::slice::from_ref(only),
            SmallList::Many(all) => all,
        }
    }
}

/// The index of the records that have been added to a chapter so far.
pub(super) struct MemoryChapter {
    pub(super) number: u64,
    /// The sequence number at offset 0.
    base: u64,
    /// The records added so far.
    pub(super) span: Range<u64>,
    /// The timestamps of the first and the last of them.
    pub(super) stamps_us: [u64; 2],
    entries: Vec<Entry>,
    /// The texts of all entries.
    texts: String,
    /// The hashed request id of each record, in order.
    pub(super) requests: Vec<u32>,
    /// Entries by the hash of their activity, with linear probing on collisions.
    slots: HashKeyMap<u16>,
    /// Entries by the terms of their activity.
    terms: HashKeyMap<SmallList>,
    hasher: RandomState,
}

impl MemoryChapter {
    /// Creates an empty chapter with offsets relative to record `base`. The first record added must be `start`.
    pub(super) fn new(number: u64, base: u64, start: u64) -> MemoryChapter {
        MemoryChapter {
            number,
            base,
            span: start..start,
            stamps_us: [0; 2],
            entries: Vec::new(),
            texts: String::new(),
            requests: Vec::new(),
            slots: HashMap::default(),
            terms: HashMap::default(),
            hasher: RandomState::new(),
        }
    }

    /// The offset of the first record added.
    pub(super) fn first_offset(&self) -> u16 {
        self.offset(self.span.start)
    }

    fn offset(&self, seq: u64) -> u16 {
        u16::try_from(seq - self.base).expect("a chapter ends before its places do")
    }

    /// Adds the record that comes next.
    pub(super) fn add(&mut self, leaf: &Bytes) -> Result<(), LeafError> {
        let leaf = Leaf::decode(leaf)?;
        let offset = self.offset(self.span.end);
        let at = self.entry(&Activity::from_leaf(&leaf));
        let entry = &mut self.entries[usize::from(at)];
        entry.last_us = leaf.stamp_us;
        entry.offsets.push(offset);
        if self.requests.is_empty() {
            self.stamps_us[0] = leaf.stamp_us;
        }
        self.stamps_us[1] = leaf.stamp_us;
        self.requests.push(request_term(&leaf.request));
        self.span.end += 1;
        Ok(())
    }

    /// Returns the index of an activity's entry, which is created if necessary.
    fn entry(&mut self, activity: &Activity<&str>) -> u16 {
        let mut hash = self.hasher.hash_one(activity) as u32;
        loop {
            match self.slots.entry(hash) {
                Slot::Occupied(slot) if self.entries[usize::from(*slot.get())].resolve(&self.texts).activity == *activity => {
                    return *slot.get();
                }
                Slot::Occupied(_) => hash = hash.wrapping_add(1),
                Slot::Vacant(slot) => {
                    let at = *slot.insert(u16::try_from(self.entries.len()).expect("a chapter has no more deeds than places"));
                    let ranges =
                        [activity.subject, activity.environment, activity.actor].map(|text| append(&mut self.texts, text));
                    self.entries.push(Entry { activity: activity.with_texts(ranges), last_us: 0, offsets: SmallList::Empty });
                    activity.terms().into_iter().for_each(|term| self.terms.entry(term).or_default().push(at));
                    return at;
                }
            }
        }
    }

    /// Returns the offsets of the records that may belong to this request.
    pub(super) fn find_by_request(&self, request: &[u8; 16]) -> Vec<u16> {
        let hash = request_term(request);
        let offsets = (self.first_offset()..=u16::MAX).zip(&self.requests);
        offsets.filter(|(_, term)| **term == hash).map(|(offset, _)| offset).collect()
    }

    /// The ascending record offsets for each term.
    pub(super) fn offsets_by_term(&self) -> BTreeMap<u32, Vec<u16>> {
        let offsets = |entries: &[u16]| {
            let mut offsets: Vec<u16> =
                entries.iter().flat_map(|at| self.entries[usize::from(*at)].offsets.as_slice()).copied().collect();
            offsets.sort_unstable();
            // Two fields of an activity may hash to the same term.
            offsets.dedup();
            offsets
        };
        self.terms.iter().map(|(term, entries)| (*term, offsets(entries.as_slice()))).collect()
    }

    /// All activities, in the order of their first records.
    pub(super) fn activities(&self) -> Vec<IndexEntry<'_>> {
        self.entries.iter().map(|entry| entry.resolve(&self.texts)).collect()
    }

    /// Visits each matching activity.
    pub(super) fn for_each_match(&self, filter: &RecordFilter, mut visit: impl FnMut(IndexEntry<'_>)) {
        let mut visit_match = |entry: &Entry| {
            let resolved = entry.resolve(&self.texts);
            if filter.matches_activity(&resolved.activity) {
                visit(resolved);
            }
        };
        let with_term = |term: u32| self.terms.get(&term).map_or(&[][..], SmallList::as_slice);
        match filter.terms().into_iter().map(with_term).min_by_key(|entries| entries.len()) {
            Some(entries) => entries.iter().for_each(|at| visit_match(&self.entries[usize::from(*at)])),
            None => self.entries.iter().for_each(visit_match),
        }
    }
}

/// Returns where the text starts and ends.
fn append(texts: &mut String, text: &str) -> [u32; 2] {
    let start = texts.len();
    texts.push_str(text);
    [start, texts.len()].map(|offset| u32::try_from(offset).expect("the names and subject of a record are far below 64 KiB"))
}
