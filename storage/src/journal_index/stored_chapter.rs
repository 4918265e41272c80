//! A chapter in the database: how it is laid out, and how a question finds the rows that it needs.
//!
//! ```text
//! h | number                                  Head and Contents
//! d | number | first | link, 8 bytes | row    deeds with the places of their records, in the order of subjects
//! t | …                                       terms, each with the rows of deeds that it stands in
//! p | …                                       terms, each with the places of its records
//! r | …                                       requests, each with the place of a record
//! ```
//! What is missing is damage: a question that finds no row never takes it for an empty one. Rows of a chapter that was built from other
//! records have other keys.

use super::activity::{Done, Subject, Wanted, request_term};
use super::activity_row::DeedRow;
use super::memory_chapter::Gathered;
use super::postings::{Postings, intersect};
use super::rows::{Texts, compress, cut, decode, decompress, encode, holding, steps, sums};
use crate::journal::Landmark;
use crate::materialized::{Database, RowOp};
use proto_record::chain::Link;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

pub(super) const HEADS: u8 = b'h';
const DEEDS: u8 = b'd';
const TERMS: u8 = b't';
const PLACES: u8 = b'p';
const REQUESTS: u8 = b'r';

/// Bytes of a row of deeds, before it is compressed.
const DEEDS_BYTES: usize = 8 * 1024;
const REQUESTS_IN_ROW: usize = 2048;

/// Which records a chapter was built from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    pub(super) number: u64,
    pub(super) span: Range<u64>,
    /// Stamps of the first and the last record.
    pub(super) stamps_us: [u64; 2],
    /// The links before the first record and after the last.
    pub(super) links: [Link; 2],
    /// BLAKE3 over all rows: whoever builds the chapter again comes to the same.
    pub(super) digest: [u8; 32],
}

/// With what the rows of each list begin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Contents {
    subjects: Texts,
    terms: Vec<u32>,
    places: Vec<u32>,
    requests: Vec<u32>,
    landmarks: Vec<Landmark>,
}

/// A chapter on its way into the database.
pub(super) struct Laid {
    pub(super) head: Head,
    pub(super) contents: Contents,
    pub(super) rows: Vec<RowOp>,
}

/// A row of requests: the steps between what stands for them, and the place of each.
type RequestRow = (Vec<u32>, Vec<u16>);

impl Contents {
    /// Each table with its number of rows, in the order of the digest.
    fn tables(&self) -> [(u8, usize); 4] {
        [
            (DEEDS, self.subjects.iter().count()),
            (TERMS, self.terms.len()),
            (PLACES, self.places.len()),
            (REQUESTS, self.requests.len()),
        ]
    }
}

impl Head {
    fn key(&self, table: u8, row: usize) -> Vec<u8> {
        let row = u16::try_from(row).expect("a chapter has fewer rows than records");
        [&[table], &self.number.to_be_bytes()[..], &self.span.start.to_be_bytes(), &self.links[1][..8], &row.to_be_bytes()]
            .concat()
    }
}

/// The key of a chapter's first row.
pub(super) fn head_key(number: u64) -> Vec<u8> {
    [&[HEADS], &number.to_be_bytes()[..]].concat()
}

/// Reads a chapter's first row.
pub(super) fn read_head(row: &[u8]) -> Result<(Head, Contents), String> {
    decode(&decompress(row)?)
}

/// Lays a chapter out that was gathered whole.
pub(super) fn lay_out(gathered: &Gathered, links: [Link; 2], landmarks: Vec<Landmark>) -> Laid {
    let all = gathered.deeds();
    let mut order: Vec<&Done<'_>> = all.iter().collect();
    order.sort_unstable_by(|one, other| one.deed.cmp(&other.deed));
    let weigh = |entry: &&Done<'_>| {
        let deed = &entry.deed;
        deed.subject.len() + deed.environment.len() + deed.actor.len() + 40 + entry.places.len()
    };
    let deeds = cut(order, DEEDS_BYTES, weigh);
    let mut rows_of = BTreeMap::<u32, Vec<u16>>::new();
    for (row, entries) in (0..).zip(&deeds) {
        let terms = entries.iter().flat_map(|entry| entry.deed.terms());
        for term in terms {
            let rows = rows_of.entry(term).or_default();
            if rows.last() != Some(&row) {
                rows.push(row);
            }
        }
    }
    let (terms, places) = (Postings::rows(rows_of), Postings::rows(gathered.places_by_term()));
    let mut requests: Vec<(u32, u16)> = gathered.requests.iter().copied().zip(gathered.first_place()..=u16::MAX).collect();
    requests.sort_unstable();
    let requests = cut(requests, REQUESTS_IN_ROW, |_| 1);

    let contents = Contents {
        subjects: deeds.iter().map(|row| row[0].deed.subject).collect(),
        terms: terms.iter().map(Postings::first).collect(),
        places: places.iter().map(Postings::first).collect(),
        requests: requests.iter().map(|row| row[0].0).collect(),
        landmarks,
    };
    let (number, span, stamps_us) = (gathered.number, gathered.span.clone(), gathered.stamps_us);
    let mut laying = Laying {
        laid: Laid { head: Head { number, span, stamps_us, links, digest: [0; 32] }, contents, rows: Vec::new() },
        hasher: blake3::Hasher::new(),
    };
    laying.add(DEEDS, deeds.iter().map(|row| encode(&DeedRow::of(row))));
    laying.add(TERMS, terms.iter().map(encode));
    laying.add(PLACES, places.iter().map(encode));
    let stepped = |row: Vec<(u32, u16)>| {
        let (terms, places): RequestRow = row.into_iter().unzip();
        encode::<RequestRow>(&(steps(&terms).collect(), places))
    };
    laying.add(REQUESTS, requests.into_iter().map(stepped));
    laying.finish()
}

struct Laying {
    laid: Laid,
    hasher: blake3::Hasher,
}

impl Laying {
    fn add(&mut self, table: u8, rows: impl Iterator<Item = Vec<u8>>) {
        for (at, row) in rows.enumerate() {
            self.hasher.update(&(row.len() as u64).to_be_bytes()).update(&row);
            self.laid.rows.push(RowOp { key: self.laid.head.key(table, at), value: Some(compress(&row)) });
        }
    }

    fn finish(mut self) -> Laid {
        self.laid.head.digest = *self.hasher.finalize().as_bytes();
        let head = compress(&encode(&(&self.laid.head, &self.laid.contents)));
        self.laid.rows.push(RowOp { key: head_key(self.laid.head.number), value: Some(head) });
        self.laid
    }
}

/// A chapter to be asked. It keeps the rows that it has read.
pub(super) struct Chapter {
    database: Arc<Database>,
    pub(super) head: Head,
    contents: Arc<Contents>,
    deeds: Read<DeedRow>,
    postings: Read<Postings>,
}

/// Rows by their table and their number.
type Read<T> = RefCell<BTreeMap<(u8, usize), Rc<T>>>;

impl Chapter {
    /// Opens a chapter. `expected` is what is known of it.
    pub(super) fn open(database: Arc<Database>, expected: &Head) -> Result<Chapter, String> {
        let row = database.get(&head_key(expected.number)).map_err(|error| error.to_string())?;
        let (head, contents) = read_head(&row.ok_or("its first row is missing")?)?;
        if head != *expected {
            return Err("its first row belongs to another part of the index".to_owned());
        }
        Ok(Chapter::known(database, head, Arc::new(contents)))
    }

    /// A chapter whose first row is at hand.
    pub(super) fn known(database: Arc<Database>, head: Head, contents: Arc<Contents>) -> Chapter {
        Chapter { database, head, contents, deeds: Read::default(), postings: Read::default() }
    }

    pub(super) fn landmarks(&self) -> &[Landmark] {
        &self.contents.landmarks
    }

    /// Visits each deed that fits.
    pub(super) fn each(&self, wanted: &Wanted, mut visit: impl FnMut(Done<'_>)) -> Result<(), String> {
        let mut rows: Vec<u16> = self.rows_by_subject(wanted).filter_map(|row| row.try_into().ok()).collect();
        for term in wanted.terms() {
            intersect(&mut rows, &self.list(TERMS, &self.contents.terms, term)?);
        }
        // All of them before the first visit: whoever counts must not count what is then read once more from the journal.
        let rows = rows.into_iter().map(|row| self.deeds(row.into())).collect::<Result<Vec<_>, _>>()?;
        rows.iter().for_each(|row| row.each(|deed| wanted.fits_deed(deed), &mut visit));
        Ok(())
    }

    /// Places of the records that have all terms of a question, ascending. `None` where its subject leads to them by reading less, or it has
    /// no terms.
    pub(super) fn with_terms(&self, wanted: &Wanted) -> Result<Option<Vec<u16>>, String> {
        let (terms, rows) = (wanted.terms(), self.rows_by_subject(wanted).len());
        let has_subject = wanted.subject.is_some();
        let Some((first, others)) = terms.split_first().filter(|_| !has_subject || rows > terms.len()) else { return Ok(None) };
        let mut places = self.list(PLACES, &self.contents.places, *first)?;
        for term in others {
            if !places.is_empty() {
                intersect(&mut places, &self.list(PLACES, &self.contents.places, *term)?);
            }
        }
        // To read a record costs about as much as to read a row.
        Ok(Some(places).filter(|places| !has_subject || places.len() <= rows))
    }

    /// Places of the records that may be of this request.
    pub(super) fn asked(&self, request: &[u8; 16]) -> Result<Vec<u16>, String> {
        let wanted = request_term(request);
        let mut places = Vec::new();
        for row in holding(&self.contents.requests, |first| *first < wanted, |first| *first > wanted) {
            let (terms, theirs): RequestRow = self.row(REQUESTS, row)?;
            places.extend(sums(&terms).zip(theirs).filter(|(term, _)| *term == wanted).map(|(_, place)| place));
        }
        Ok(places)
    }

    /// BLAKE3 over all rows as they are stored.
    pub(super) fn digest(&self) -> Result<[u8; 32], String> {
        let (mut hasher, stored) = (blake3::Hasher::new(), Chapter::open(self.database.clone(), &self.head)?);
        for (table, rows) in stored.contents.tables() {
            for row in 0..rows {
                let row = self.encoded(table, row)?;
                hasher.update(&(row.len() as u64).to_be_bytes()).update(&row);
            }
        }
        Ok(*hasher.finalize().as_bytes())
    }

    /// Keys of all its rows.
    pub(super) fn keys(&self) -> Vec<Vec<u8>> {
        let rows = self.contents.tables().into_iter().flat_map(|(table, rows)| (0..rows).map(move |row| (table, row)));
        rows.map(|(table, row)| self.head.key(table, row)).chain([head_key(self.head.number)]).collect()
    }

    fn rows_by_subject(&self, wanted: &Wanted) -> Range<usize> {
        let subjects: Vec<&str> = self.contents.subjects.iter().collect();
        match &wanted.subject {
            None => 0..subjects.len(),
            Some(Subject::Is(subject)) => holding(&subjects, |first| *first < &**subject, |first| *first > &**subject),
            Some(Subject::Begins(with)) => {
                holding(&subjects, |first| *first < &**with, |first| *first > &**with && !first.starts_with(&**with))
            }
        }
    }

    /// The posting list of a term in a table whose rows begin with `firsts`.
    fn list(&self, table: u8, firsts: &[u32], term: u32) -> Result<Vec<u16>, String> {
        let Some(row) = firsts.partition_point(|first| *first <= term).checked_sub(1) else { return Ok(Vec::new()) };
        kept(&self.postings, (table, row), || self.row(table, row))?.list(term)
    }

    fn deeds(&self, row: usize) -> Result<Rc<DeedRow>, String> {
        kept(&self.deeds, (DEEDS, row), || self.row::<DeedRow>(DEEDS, row)?.checked())
    }

    fn row<T: DeserializeOwned>(&self, table: u8, row: usize) -> Result<T, String> {
        decode(&self.encoded(table, row)?)
    }

    fn encoded(&self, table: u8, row: usize) -> Result<Vec<u8>, String> {
        let found = self.database.get(&self.head.key(table, row)).map_err(|error| error.to_string())?;
        let found = found.ok_or_else(|| format!("row {row} of table {} is missing", char::from(table)))?;
        decompress(&found)
    }
}

fn kept<T>(read: &Read<T>, row: (u8, usize), fetch: impl FnOnce() -> Result<T, String>) -> Result<Rc<T>, String> {
    if let Some(known) = read.borrow().get(&row) {
        return Ok(known.clone());
    }
    let fetched = Rc::new(fetch()?);
    read.borrow_mut().insert(row, fetched.clone());
    Ok(fetched)
}
