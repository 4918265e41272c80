//! The database layout of a chapter (one partition of the index), and the lookup of the rows that a query needs.
//!
//! ```text
//! h | number                                  ChapterHead and Contents
//! d | number | first | link, 8 bytes | row    activities with the offsets of their records, sorted by subject
//! t | …                                       terms, each with the activity rows that contain it
//! p | …                                       terms, each with the offsets of its records
//! r | …                                       request hashes, each with the offset of a record
//! ```
//! A missing row is treated as corruption, never as empty. Keys include part of the final chain hash (`link`), so a chapter that
//! was built from different records has different keys.

use super::activity::{IndexEntry, RecordFilter, Subject, request_term};
use super::activity_row::ActivityRow;
use super::memory_chapter::MemoryChapter;
use super::postings::{Postings, intersect};
use super::rows::{Texts, candidate_rows, compress, decode, decompress, delta_decode, delta_encode, encode, split_rows};
use crate::journal::SeekPoint;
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
const ACTIVITIES: u8 = b'd';
const TERMS: u8 = b't';
const OFFSETS: u8 = b'p';
const REQUESTS: u8 = b'r';

/// Target size of an activity row, before compression.
const ACTIVITY_ROW_BYTES: usize = 8 * 1024;
const REQUESTS_PER_ROW: usize = 2048;

/// Which records a chapter was built from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ChapterHead {
    pub(super) number: u64,
    pub(super) span: Range<u64>,
    /// The timestamps of the first and the last record.
    pub(super) stamps_us: [u64; 2],
    /// The chain hashes before the first record and after the last.
    pub(super) links: [Link; 2],
    /// BLAKE3 over all data rows. Rebuilding the chapter gives the same digest.
    pub(super) digest: [u8; 32],
}

/// The table of contents: the first key of each row in each table (`places` is for `OFFSETS`), and the journal's seek points
/// (`landmarks`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Contents {
    subjects: Texts,
    terms: Vec<u32>,
    places: Vec<u32>,
    requests: Vec<u32>,
    landmarks: Vec<SeekPoint>,
}

/// A chapter that is ready to be written to the database.
pub(super) struct EncodedChapter {
    pub(super) head: ChapterHead,
    pub(super) contents: Contents,
    pub(super) rows: Vec<RowOp>,
}

/// A row of requests: their delta-encoded hashes, and the record offset of each.
type RequestRow = (Vec<u32>, Vec<u16>);

impl Contents {
    /// Each table with its number of rows, in the order of the digest.
    fn tables(&self) -> [(u8, usize); 4] {
        [
            (ACTIVITIES, self.subjects.iter().count()),
            (TERMS, self.terms.len()),
            (OFFSETS, self.places.len()),
            (REQUESTS, self.requests.len()),
        ]
    }
}

impl ChapterHead {
    fn key(&self, table: u8, row: usize) -> Vec<u8> {
        let row = u16::try_from(row).expect("a chapter has fewer rows than records");
        [&[table], &self.number.to_be_bytes()[..], &self.span.start.to_be_bytes(), &self.links[1][..8], &row.to_be_bytes()]
            .concat()
    }
}

/// The key of a chapter's header row.
pub(super) fn head_key(number: u64) -> Vec<u8> {
    [&[HEADS], &number.to_be_bytes()[..]].concat()
}

/// Decodes a chapter's header row.
pub(super) fn read_head(row: &[u8]) -> Result<(ChapterHead, Contents), String> {
    decode(&decompress(row)?)
}

/// Encodes a complete chapter as database rows.
pub(super) fn encode_chapter(chapter: &MemoryChapter, links: [Link; 2], seek_points: Vec<SeekPoint>) -> EncodedChapter {
    let all = chapter.activities();
    let mut sorted: Vec<&IndexEntry<'_>> = all.iter().collect();
    sorted.sort_unstable_by(|left, right| left.activity.cmp(&right.activity));
    let weigh = |entry: &&IndexEntry<'_>| {
        let activity = &entry.activity;
        activity.subject.len() + activity.environment.len() + activity.actor.len() + 40 + entry.offsets.len()
    };
    let activities = split_rows(sorted, ACTIVITY_ROW_BYTES, weigh);
    let mut rows_by_term = BTreeMap::<u32, Vec<u16>>::new();
    for (row, entries) in (0..).zip(&activities) {
        let terms = entries.iter().flat_map(|entry| entry.activity.terms());
        for term in terms {
            let rows = rows_by_term.entry(term).or_default();
            if rows.last() != Some(&row) {
                rows.push(row);
            }
        }
    }
    let terms = Postings::rows(rows_by_term);
    let offsets = Postings::rows(chapter.offsets_by_term());
    let mut requests: Vec<(u32, u16)> = chapter.requests.iter().copied().zip(chapter.first_offset()..=u16::MAX).collect();
    requests.sort_unstable();
    let requests = split_rows(requests, REQUESTS_PER_ROW, |_| 1);

    let contents = Contents {
        subjects: activities.iter().map(|row| row[0].activity.subject).collect(),
        terms: terms.iter().map(Postings::first).collect(),
        places: offsets.iter().map(Postings::first).collect(),
        requests: requests.iter().map(|row| row[0].0).collect(),
        landmarks: seek_points,
    };
    let number = chapter.number;
    let span = chapter.span.clone();
    let stamps_us = chapter.stamps_us;
    let mut encoder = Encoder {
        output: EncodedChapter {
            head: ChapterHead { number, span, stamps_us, links, digest: [0; 32] },
            contents,
            rows: Vec::new(),
        },
        hasher: blake3::Hasher::new(),
    };
    encoder.add(ACTIVITIES, activities.iter().map(|row| encode(&ActivityRow::new(row))));
    encoder.add(TERMS, terms.iter().map(encode));
    encoder.add(OFFSETS, offsets.iter().map(encode));
    let encode_requests = |row: Vec<(u32, u16)>| {
        let (terms, offsets): RequestRow = row.into_iter().unzip();
        encode::<RequestRow>(&(delta_encode(&terms).collect(), offsets))
    };
    encoder.add(REQUESTS, requests.into_iter().map(encode_requests));
    encoder.finish()
}

struct Encoder {
    output: EncodedChapter,
    hasher: blake3::Hasher,
}

impl Encoder {
    fn add(&mut self, table: u8, rows: impl Iterator<Item = Vec<u8>>) {
        for (at, row) in rows.enumerate() {
            self.hasher.update(&(row.len() as u64).to_be_bytes()).update(&row);
            self.output.rows.push(RowOp { key: self.output.head.key(table, at), value: Some(compress(&row)) });
        }
    }

    fn finish(mut self) -> EncodedChapter {
        self.output.head.digest = *self.hasher.finalize().as_bytes();
        let head = compress(&encode(&(&self.output.head, &self.output.contents)));
        self.output.rows.push(RowOp { key: head_key(self.output.head.number), value: Some(head) });
        self.output
    }
}

/// Queries a chapter in the database, and caches the rows that it reads.
pub(super) struct StoredChapter {
    database: Arc<Database>,
    pub(super) head: ChapterHead,
    contents: Arc<Contents>,
    activities: RowCache<ActivityRow>,
    postings: RowCache<Postings>,
}

/// Decoded rows, by table and row number.
type RowCache<T> = RefCell<BTreeMap<(u8, usize), Rc<T>>>;

impl StoredChapter {
    /// Reads a chapter's header, and checks that it equals `expected`.
    pub(super) fn open(database: Arc<Database>, expected: &ChapterHead) -> Result<StoredChapter, String> {
        let row = database.get(&head_key(expected.number)).map_err(|error| error.to_string())?;
        let (head, contents) = read_head(&row.ok_or("its first row is missing")?)?;
        if head != *expected {
            return Err("its first row belongs to another part of the index".to_owned());
        }
        Ok(StoredChapter::new(database, head, Arc::new(contents)))
    }

    /// Creates a reader from a header that is already loaded.
    pub(super) fn new(database: Arc<Database>, head: ChapterHead, contents: Arc<Contents>) -> StoredChapter {
        StoredChapter { database, head, contents, activities: RowCache::default(), postings: RowCache::default() }
    }

    pub(super) fn seek_points(&self) -> &[SeekPoint] {
        &self.contents.landmarks
    }

    /// Visits each matching activity.
    pub(super) fn for_each_match(&self, filter: &RecordFilter, mut visit: impl FnMut(IndexEntry<'_>)) -> Result<(), String> {
        let mut rows: Vec<u16> = self.rows_by_subject(filter).filter_map(|row| row.try_into().ok()).collect();
        for term in filter.terms() {
            intersect(&mut rows, &self.posting_list(TERMS, &self.contents.terms, term)?);
        }
        // Load all rows before the first visit, or a fallback to the journal after an error would count records twice.
        let rows = rows.into_iter().map(|row| self.activity_row(row.into())).collect::<Result<Vec<_>, _>>()?;
        rows.iter().for_each(|row| row.for_each_match(|activity| filter.matches_activity(activity), &mut visit));
        Ok(())
    }

    /// Returns the ascending offsets of the records that have all of the filter's terms. Returns `None` if it has no terms, or a
    /// lookup by subject is cheaper.
    pub(super) fn find_by_terms(&self, filter: &RecordFilter) -> Result<Option<Vec<u16>>, String> {
        let terms = filter.terms();
        let rows = self.rows_by_subject(filter).len();
        let has_subject = filter.subject.is_some();
        let Some((first, others)) = terms.split_first().filter(|_| !has_subject || rows > terms.len()) else { return Ok(None) };
        let mut offsets = self.posting_list(OFFSETS, &self.contents.places, *first)?;
        for term in others {
            if !offsets.is_empty() {
                intersect(&mut offsets, &self.posting_list(OFFSETS, &self.contents.places, *term)?);
            }
        }
        // Reading a record costs about as much as reading a row.
        Ok(Some(offsets).filter(|offsets| !has_subject || offsets.len() <= rows))
    }

    /// Returns the offsets of the records that may belong to this request.
    pub(super) fn find_by_request(&self, request: &[u8; 16]) -> Result<Vec<u16>, String> {
        let hash = request_term(request);
        let mut offsets = Vec::new();
        for row in candidate_rows(&self.contents.requests, |first| *first < hash, |first| *first > hash) {
            let (terms, row_offsets): RequestRow = self.row(REQUESTS, row)?;
            offsets.extend(delta_decode(&terms).zip(row_offsets).filter(|(term, _)| *term == hash).map(|(_, offset)| offset));
        }
        Ok(offsets)
    }

    /// BLAKE3 over all rows as they are stored.
    pub(super) fn digest(&self) -> Result<[u8; 32], String> {
        let mut hasher = blake3::Hasher::new();
        let stored = StoredChapter::open(self.database.clone(), &self.head)?;
        for (table, rows) in stored.contents.tables() {
            for row in 0..rows {
                let row = self.row_bytes(table, row)?;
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

    fn rows_by_subject(&self, filter: &RecordFilter) -> Range<usize> {
        let subjects: Vec<&str> = self.contents.subjects.iter().collect();
        match &filter.subject {
            None => 0..subjects.len(),
            Some(Subject::Exact(subject)) => candidate_rows(&subjects, |first| *first < &**subject, |first| *first > &**subject),
            Some(Subject::Prefix(prefix)) => {
                candidate_rows(&subjects, |first| *first < &**prefix, |first| *first > &**prefix && !first.starts_with(&**prefix))
            }
        }
    }

    /// Returns the posting list of a term. `firsts` has the first term of each row in `table`.
    fn posting_list(&self, table: u8, firsts: &[u32], term: u32) -> Result<Vec<u16>, String> {
        let Some(row) = firsts.partition_point(|first| *first <= term).checked_sub(1) else { return Ok(Vec::new()) };
        load_cached(&self.postings, (table, row), || self.row(table, row))?.list(term)
    }

    fn activity_row(&self, row: usize) -> Result<Rc<ActivityRow>, String> {
        load_cached(&self.activities, (ACTIVITIES, row), || self.row::<ActivityRow>(ACTIVITIES, row)?.validate())
    }

    fn row<T: DeserializeOwned>(&self, table: u8, row: usize) -> Result<T, String> {
        decode(&self.row_bytes(table, row)?)
    }

    fn row_bytes(&self, table: u8, row: usize) -> Result<Vec<u8>, String> {
        let found = self.database.get(&self.head.key(table, row)).map_err(|error| error.to_string())?;
        let found = found.ok_or_else(|| format!("row {row} of table {} is missing", char::from(table)))?;
        decompress(&found)
    }
}

fn load_cached<T>(cache: &RowCache<T>, row: (u8, usize), fetch: impl FnOnce() -> Result<T, String>) -> Result<Rc<T>, String> {
    if let Some(cached) = cache.borrow().get(&row) {
        return Ok(cached.clone());
    }
    let fetched = Rc::new(fetch()?);
    cache.borrow_mut().insert(row, fetched.clone());
    Ok(fetched)
}
