//! A chapter in memory: its deeds, each with the places of its records.

use super::activity::{Deed, Done, Wanted, request_term};
use bytes::Bytes;
use proto_record::leaf::{Leaf, LeafError};
use std::collections::hash_map::{Entry as Slot, RandomState};
use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::ops::Range;

/// A deed and when it was done. Each write is a new deed, so an entry with one record needs no allocation of its own.
struct Entry {
    /// Its texts are ranges of `Gathered::texts`.
    deed: Deed<[u32; 2]>,
    /// The stamp of its last record.
    last_us: u64,
    /// Its records, counted from the first that the chapter can have, ascending.
    places: Numbers,
}

impl Entry {
    fn resolve<'a>(&'a self, texts: &'a str) -> Done<'a> {
        let ranges = [self.deed.subject, self.deed.environment, self.deed.actor];
        let deed = self.deed.with(ranges.map(|[start, end]| &texts[start as usize..end as usize]));
        Done { deed, last_us: self.last_us, places: self.places.as_slice() }
    }
}

/// A list that allocates only for its second number.
#[derive(Default)]
enum Numbers {
    #[default]
    Empty,
    One(u16),
    Many(Vec<u16>),
}

impl Numbers {
    fn push(&mut self, number: u16) {
        match self {
            Numbers::Empty => *self = Numbers::One(number),
            Numbers::One(first) => *self = Numbers::Many(vec![*first, number]),
            Numbers::Many(all) => all.push(number),
        }
    }

    fn as_slice(&self) -> &[u16] {
        match self {
            Numbers::Empty => &[],
            Numbers::One(only) => std::slice::from_ref(only),
            Numbers::Many(all) => all,
        }
    }
}

/// The records of a chapter as far as they were gathered.
pub(super) struct Gathered {
    pub(super) number: u64,
    /// The first record that the chapter can have.
    base: u64,
    /// The records that were gathered.
    pub(super) span: Range<u64>,
    /// Stamps of the first and the last of them.
    pub(super) stamps_us: [u64; 2],
    entries: Vec<Entry>,
    /// The texts of all entries.
    texts: String,
    /// Of each record in turn, what stands for its request.
    pub(super) requests: Vec<u32>,
    /// Entries by the hash of their deed, or the next free number after it.
    slots: HashMap<u32, u16>,
    /// Entries by the terms of their deed.
    terms: HashMap<u32, Numbers>,
    hasher: RandomState,
}

impl Gathered {
    /// A chapter that begins with record `base`, and of which the records from `start` on will be gathered.
    pub(super) fn new(number: u64, base: u64, start: u64) -> Gathered {
        Gathered {
            number,
            base,
            span: start..start,
            stamps_us: [0; 2],
            entries: Vec::new(),
            texts: String::new(),
            requests: Vec::new(),
            slots: HashMap::new(),
            terms: HashMap::new(),
            hasher: RandomState::new(),
        }
    }

    /// Where the first record stands that was gathered.
    pub(super) fn first_place(&self) -> u16 {
        self.place(self.span.start)
    }

    fn place(&self, seq: u64) -> u16 {
        u16::try_from(seq - self.base).expect("a chapter ends before its places do")
    }

    /// Adds the record that comes next.
    pub(super) fn add(&mut self, leaf: &Bytes) -> Result<(), LeafError> {
        let leaf = Leaf::decode(leaf)?;
        let place = self.place(self.span.end);
        let at = self.entry(&Deed::of(&leaf));
        let entry = &mut self.entries[usize::from(at)];
        entry.last_us = leaf.stamp_us;
        entry.places.push(place);
        if self.requests.is_empty() {
            self.stamps_us[0] = leaf.stamp_us;
        }
        self.stamps_us[1] = leaf.stamp_us;
        self.requests.push(request_term(&leaf.request));
        self.span.end += 1;
        Ok(())
    }

    /// The entry of a deed, a new one where it was not done before.
    fn entry(&mut self, deed: &Deed<&str>) -> u16 {
        let mut hash = self.hasher.hash_one(deed) as u32;
        loop {
            match self.slots.entry(hash) {
                Slot::Occupied(slot) if self.entries[usize::from(*slot.get())].resolve(&self.texts).deed == *deed => {
                    return *slot.get();
                }
                Slot::Occupied(_) => hash = hash.wrapping_add(1),
                Slot::Vacant(slot) => {
                    let at = *slot.insert(u16::try_from(self.entries.len()).expect("a chapter has no more deeds than places"));
                    let ranges = [deed.subject, deed.environment, deed.actor].map(|text| append(&mut self.texts, text));
                    self.entries.push(Entry { deed: deed.with(ranges), last_us: 0, places: Numbers::Empty });
                    deed.terms().into_iter().for_each(|term| self.terms.entry(term).or_default().push(at));
                    return at;
                }
            }
        }
    }

    /// Places of the records that may be of this request.
    pub(super) fn asked(&self, request: &[u8; 16]) -> Vec<u16> {
        let wanted = request_term(request);
        let places = (self.first_place()..=u16::MAX).zip(&self.requests);
        places.filter(|(_, term)| **term == wanted).map(|(place, _)| place).collect()
    }

    /// The places of the records with each term, ascending.
    pub(super) fn places_by_term(&self) -> BTreeMap<u32, Vec<u16>> {
        let places = |entries: &[u16]| {
            let mut places: Vec<u16> =
                entries.iter().flat_map(|at| self.entries[usize::from(*at)].places.as_slice()).copied().collect();
            places.sort_unstable();
            // Two fields of a deed may have the same term.
            places.dedup();
            places
        };
        self.terms.iter().map(|(term, entries)| (*term, places(entries.as_slice()))).collect()
    }

    /// All deeds, in the order of their first records.
    pub(super) fn deeds(&self) -> Vec<Done<'_>> {
        self.entries.iter().map(|entry| entry.resolve(&self.texts)).collect()
    }

    /// Visits each deed that fits.
    pub(super) fn each(&self, wanted: &Wanted, mut visit: impl FnMut(Done<'_>)) {
        let mut fitting = |entry: &Entry| {
            let done = entry.resolve(&self.texts);
            if wanted.fits_deed(&done.deed) {
                visit(done);
            }
        };
        let with_term = |term: u32| self.terms.get(&term).map_or(&[][..], Numbers::as_slice);
        match wanted.terms().into_iter().map(with_term).min_by_key(|entries| entries.len()) {
            Some(entries) => entries.iter().for_each(|at| fitting(&self.entries[usize::from(*at)])),
            None => self.entries.iter().for_each(fitting),
        }
    }
}

/// Returns where the text starts and ends.
fn append(texts: &mut String, text: &str) -> [u32; 2] {
    let start = texts.len();
    texts.push_str(text);
    [start, texts.len()].map(|offset| u32::try_from(offset).expect("the names and subject of a record are far below 64 KiB"))
}
