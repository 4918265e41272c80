//! The journal index returns the same results as a full scan, even after its rows or the journal have been changed or damaged.

mod removal;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proto_record::leaf::{Leaf, Outcome};
use storage::journal_index::{Activity, IndexOptions, JournalIndex, Occurrences, RecordFilter, Search, Subject};
use storage::materialized::{Database, DatabaseOptions, RowOp};
use storage::{Block, Journal, JournalOptions, MemoryDisk, PageCache};
use storage_crypto::{SeededEntropy, entropy::random};

use crate::support::{OWNER, key};

const CHAPTER_RECORDS: u64 = 64;
const SUBJECTS: [&str; 9] = ["db", "db/", "db/password", "db/user", "dbx", "app/key", "app/key/old", "", "zoë"];
/// The last two have the same CRC-32, and so the same term.
const ACTORS: [&str; 4] = ["ana", "ci/build", "plumless", "buckeroo"];

/// Generates random records and filters from a seed.
struct Generator(SeededEntropy);

impl Generator {
    fn below(&self, end: u64) -> u64 {
        u64::from_be_bytes(random(&self.0)) % end
    }

    fn one_of<'a>(&self, texts: &[&'a str]) -> &'a str {
        texts[self.below(texts.len() as u64) as usize]
    }

    fn outcome(&self) -> Outcome {
        Outcome::from_number(self.below(4) as u16).unwrap()
    }

    fn leaf(&self, seq: u64) -> Bytes {
        // Long subjects give even a short chapter several rows.
        let subject = self.one_of(&SUBJECTS).to_owned() + &"x".repeat(if self.below(4) == 0 { 4000 } else { 0 });
        let leaf = Leaf {
            cluster: [1; 16],
            epoch: 1,
            seq,
            stamp_us: seq * 1000 + 7,
            operation: 10 + self.below(3) as u16,
            outcome: self.outcome(),
            version: self.below(3),
            secret: self.below(5),
            policies: 1,
            accessor: [self.below(4) as u8; 12],
            request: [self.below(200) as u8; 16],
            actor: self.one_of(&ACTORS),
            source: "1/127.0.0.1",
            environment: self.one_of(&["production", "staging", ""]),
            subject: &subject,
            reason: "",
            detail: b"detail",
        };
        leaf.encode().into()
    }

    fn filter(&self) -> RecordFilter {
        let is_set = || self.below(4) == 0;
        RecordFilter {
            subject: is_set().then(|| {
                let subject = self.one_of(&SUBJECTS).to_owned();
                if self.below(2) == 0 { Subject::Exact(subject) } else { Subject::Prefix(subject) }
            }),
            environment: is_set().then(|| self.one_of(&["production", "nowhere", ""]).to_owned()),
            secret: is_set().then(|| self.below(6)),
            operation: is_set().then(|| 10 + self.below(4) as u16),
            outcome: is_set().then(|| self.outcome()),
            actor: is_set().then(|| self.one_of(&["ana", "plumless", "zoe"]).to_owned()),
            accessor: is_set().then(|| [self.below(5) as u8; 12]),
            request: (self.below(8) == 0).then(|| [self.below(250) as u8; 16]),
        }
    }
}

struct Fixture {
    generator: Generator,
    directory: tempfile::TempDir,
    journal: Journal,
    index: Arc<JournalIndex>,
    leaves: BTreeMap<u64, Bytes>,
}

fn journal(disk: &MemoryDisk) -> Journal {
    let entropy = Arc::new(SeededEntropy::new(1));
    let options = JournalOptions {
        segment_bytes: 8192,
        cache_bytes: 2000,
        batch_delay: Duration::ZERO,
        entropy,
        ..JournalOptions::default()
    };
    Journal::open(Arc::new(disk.boot()), Path::new("/journal"), key(), OWNER, options).unwrap().0
}

fn index(journal: &Journal, directory: &Path) -> Arc<JournalIndex> {
    let options = IndexOptions {
        directory: directory.join("index"),
        key: key(),
        owner: OWNER,
        chapter_records: CHAPTER_RECORDS,
        cache: Arc::default(),
    };
    Arc::new(JournalIndex::new(journal.clone(), options))
}

impl Fixture {
    fn new(seed: u64) -> Fixture {
        let directory = tempfile::tempdir().unwrap();
        let journal = journal(&MemoryDisk::new());
        let index = index(&journal, directory.path());
        Fixture { generator: Generator(SeededEntropy::new(seed)), directory, journal, index, leaves: BTreeMap::new() }
    }

    /// Appends records in blocks of several.
    fn append(&mut self, records: u64) {
        let until = self.journal.head().next_seq.max(1) + records;
        while self.journal.head().next_seq.max(1) < until {
            let head = self.journal.head();
            let first = head.next_seq.max(1);
            let next = (first + 1 + self.generator.below(9)).min(until);
            let leaves: Vec<Bytes> = (first..next).map(|seq| self.generator.leaf(seq)).collect();
            self.leaves.extend((first..).zip(leaves.iter().cloned()));
            self.journal.append(Block::new(first, head.chain, leaves)).unwrap();
        }
    }

    fn catch_up(&self) {
        while self.index.step() {}
    }

    /// Reopens the index, as after a restart.
    fn restart(&mut self) {
        // Drop the old index first, to close its database.
        self.index = Arc::new(JournalIndex::new(
            self.journal.clone(),
            IndexOptions {
                directory: "/nowhere".into(),
                key: key(),
                owner: OWNER,
                chapter_records: CHAPTER_RECORDS,
                cache: Arc::default(),
            },
        ));
        self.index = index(&self.journal, self.directory.path());
    }

    fn expected(&self, filter: &RecordFilter, range: &std::ops::Range<u64>, oldest_first: bool) -> Vec<u64> {
        let is_match = |leaf: &Bytes| filter.matches(&Leaf::decode(leaf).unwrap());
        let found = self.leaves.range(range.clone()).filter(|(_, leaf)| is_match(leaf)).map(|(seq, _)| *seq);
        if oldest_first { found.collect() } else { found.rev().collect() }
    }

    /// Runs a random query and compares the result with a full scan.
    fn check_random_query(&self) {
        let filter = self.generator.filter();
        let head = self.journal.head();
        let start = self.generator.below(head.next_seq + 10);
        let range = start..start + self.generator.below(head.next_seq + 10);
        let oldest_first = self.generator.below(2) == 0;
        let mut search = Search::new(self.index.clone(), filter.clone(), range.clone(), oldest_first);
        let mut found = Vec::new();
        while let Some(records) = search.next(1 + self.generator.below(30) as usize).unwrap() {
            for (seq, leaf) in records {
                assert_eq!(leaf, self.leaves[&seq], "record {seq}");
                found.push(seq);
            }
        }
        assert_eq!(found, self.expected(&filter, &range, oldest_first), "{filter:?} in {range:?}");
        let filter = RecordFilter { request: None, ..filter };
        self.count(&filter, start);
        let mut within = Occurrences::default();
        self.index.count_within(&filter, range.clone(), |_, times| within.merge(times)).unwrap();
        let expected = self.expected(&filter, &range, true);
        let last_us = expected.iter().map(|seq| Leaf::decode(&self.leaves[seq]).unwrap().stamp_us).max().unwrap_or(0);
        assert_eq!(within, Occurrences { count: expected.len() as u64, last_us }, "{filter:?} in {range:?}");
    }

    fn count(&self, filter: &RecordFilter, from: u64) {
        let mut counted = BTreeMap::<Activity<String>, Occurrences>::new();
        self.index.count(filter, from, |activity, times| counted.entry(activity.into_owned()).or_default().merge(times)).unwrap();
        let mut expected = BTreeMap::<Activity<String>, Occurrences>::new();
        for seq in self.expected(filter, &(from..u64::MAX), true) {
            let leaf = Leaf::decode(&self.leaves[&seq]).unwrap();
            expected
                .entry(Activity::from_leaf(&leaf).into_owned())
                .or_default()
                .merge(Occurrences { count: 1, last_us: leaf.stamp_us });
        }
        assert_eq!(counted, expected, "{filter:?} from {from}");
        let last =
            self.index.last(&[filter.clone(), RecordFilter { secret: Some(99), ..RecordFilter::default() }], from).unwrap();
        assert_eq!(last, [expected.values().map(|times| times.last_us).max(), None], "{filter:?} from {from}");
    }

    fn unindexed(&self) -> u64 {
        let progress = self.index.progress();
        progress.records - progress.indexed
    }

    fn check_random_queries(&self) {
        (0..40).for_each(|_| self.check_random_query());
    }

    /// Modifies the index's database directly.
    fn change_rows(&mut self, change: impl Fn(usize, Vec<u8>, Vec<u8>) -> Option<RowOp>) {
        self.restart();
        let path = self.directory.path().join("index");
        let database = Database::open(&path, &key(), OWNER, "journal index 2", DatabaseOptions::default()).unwrap();
        let rows = database.iter().collect::<Result<BTreeMap<_, _>, _>>().unwrap();
        let changes = rows.into_iter().enumerate().filter_map(|(at, (key, value))| change(at, key, value)).collect();
        database.apply(changes, 1).unwrap();
    }
}

#[test]
fn queries_match_a_full_scan_while_the_index_grows() {
    for seed in 1..=6 {
        let mut fixture = Fixture::new(seed);
        for _ in 0..12 {
            fixture.append(fixture.generator.below(70));
            for _ in 0..fixture.generator.below(4) {
                fixture.index.step();
            }
            (0..8).for_each(|_| fixture.check_random_query());
        }
        fixture.catch_up();
        fixture.check_random_queries();
        assert_eq!((fixture.unindexed(), fixture.index.progress().corruptions), (0, 0));
    }
}

#[test]
fn no_record_is_counted_twice_when_the_index_falls_behind_the_journal() {
    for seed in 1..=4 {
        let mut fixture = Fixture::new(seed);
        // A chapter is longer than what one indexing step processes.
        let options = IndexOptions {
            directory: fixture.directory.path().join("index"),
            key: key(),
            owner: OWNER,
            chapter_records: 600,
            cache: Arc::default(),
        };
        fixture.index = Arc::new(JournalIndex::new(fixture.journal.clone(), options));
        for _ in 0..8 {
            fixture.append(1 + fixture.generator.below(700));
            for _ in 0..fixture.generator.below(3) {
                fixture.index.step();
                let progress = fixture.index.progress();
                assert!(progress.indexed <= progress.records, "seed {seed}: {progress:?}");
            }
        }
        (0..10).for_each(|_| fixture.catch_up());
        assert_eq!(fixture.unindexed(), 0);
    }
}

#[test]
fn records_that_are_gone_do_not_count_as_indexed() {
    let mut fixture = Fixture::new(21);
    for _ in 0..CHAPTER_RECORDS / 8 - 1 {
        fixture.append(8);
        fixture.journal.sync_blocking().unwrap();
    }
    fixture.catch_up();
    while fixture.journal.remove_oldest_before(CHAPTER_RECORDS - 8).unwrap() {}
    assert!(fixture.journal.first_seq() > 1);
    let progress = fixture.index.progress();
    assert!(progress.indexed <= progress.records, "{progress:?}");
    fixture.catch_up();
    assert_eq!(fixture.unindexed(), 0);
}

#[test]
fn an_existing_journal_is_indexed_during_queries_and_across_a_restart() {
    let mut fixture = Fixture::new(20);
    fixture.append(10 * CHAPTER_RECORDS + 5);
    fixture.check_random_queries();
    for _ in 0..5 {
        fixture.index.step();
    }
    assert_eq!(fixture.unindexed(), 5 * CHAPTER_RECORDS - 1, "the oldest chapters are indexed last, and there is no record 0");
    fixture.restart();
    fixture.check_random_queries();
    fixture.catch_up();
    assert_eq!(fixture.unindexed(), 0);
    fixture.check_random_queries();
    assert!(fixture.index.stored_chapters().into_iter().all(|number| fixture.index.check(number).unwrap()));
}

#[test]
fn no_row_that_is_lost_or_wrong_hides_a_record() {
    for kind in 0..3 {
        let mut fixture = Fixture::new(30 + kind);
        fixture.append(6 * CHAPTER_RECORDS);
        fixture.catch_up();
        fixture.change_rows(|at, key, value| match kind {
            // Any row may be lost in a power cut,
            0 => (at % 3 == 1).then_some(RowOp { key, value: None }),
            // or only those that say which chapters there are,
            1 => (key[0] == b'h' && at % 2 == 0).then_some(RowOp { key, value: None }),
            // or not be what they were.
            _ => (key[0] != b'h').then(|| RowOp { key, value: Some(value[..value.len() / 2].to_vec()) }),
        });
        fixture.check_random_queries();
        fixture.catch_up();
        fixture.check_random_queries();
        fixture.index.stored_chapters().into_iter().for_each(|number| drop(fixture.index.check(number)));
        fixture.catch_up();
        assert_eq!(fixture.unindexed(), 0, "kind {kind}");
        assert!(fixture.index.stored_chapters().into_iter().all(|number| fixture.index.check(number).unwrap()), "kind {kind}");
    }
}

#[test]
fn a_check_rebuilds_an_index_that_disagrees_with_the_journal() {
    let mut fixture = Fixture::new(40);
    fixture.append(4 * CHAPTER_RECORDS);
    fixture.catch_up();
    // Overwrite one chapter's request row with that of another.
    let rows = std::cell::RefCell::new(Vec::new());
    fixture.change_rows(|_, key, value| {
        if key[0] == b'r' {
            rows.borrow_mut().push(value);
        }
        None
    });
    let wrong = rows.borrow()[1].clone();
    let is_first = std::cell::Cell::new(true);
    fixture
        .change_rows(|_, key, _| (key[0] == b'r' && is_first.replace(false)).then(|| RowOp { key, value: Some(wrong.clone()) }));
    fixture.catch_up();
    let intact = fixture.index.stored_chapters().into_iter().filter(|number| fixture.index.check(*number).unwrap()).count();
    assert_eq!((intact, fixture.index.progress().corruptions), (3, 1));
    fixture.catch_up();
    assert!(fixture.index.stored_chapters().into_iter().all(|number| fixture.index.check(number).unwrap()));
    fixture.check_random_queries();
}

#[test]
fn the_index_follows_a_journal_that_is_reset_to_another_chain() {
    let mut fixture = Fixture::new(50);
    fixture.append(5 * CHAPTER_RECORDS + 10);
    fixture.catch_up();
    let next = 3 * CHAPTER_RECORDS + 7;
    fixture.journal.reset(next, [9; 32]).unwrap();
    fixture.leaves.clear();
    fixture.check_random_queries();
    fixture.append(3 * CHAPTER_RECORDS);
    fixture.check_random_queries();
    fixture.catch_up();
    fixture.check_random_queries();
    assert_eq!(fixture.unindexed(), 0);
}

#[test]
fn the_index_follows_a_journal_that_gets_its_older_records_back() {
    let mut fixture = Fixture::new(51);
    fixture.append(5 * CHAPTER_RECORDS + 10);
    fixture.catch_up();
    let head = fixture.journal.head();
    fixture.journal.reset(head.next_seq, head.chain).unwrap();
    fixture.append(2 * CHAPTER_RECORDS);
    let all = fixture.leaves.clone();
    while fixture.journal.first_seq() > 1 {
        let first = fixture.journal.first_seq();
        fixture.leaves = all.range(first..).map(|(seq, leaf)| (*seq, leaf.clone())).collect();
        (0..8).for_each(|_| fixture.check_random_query());
        fixture.index.step();
        assert!(fixture.journal.restore_quarantined(50).unwrap() > 0);
    }
    fixture.leaves = all;
    fixture.check_random_queries();
    fixture.catch_up();
    fixture.check_random_queries();
    assert_eq!(fixture.unindexed(), 0);
}

#[test]
fn pruning_removes_the_rows_of_removed_records() {
    let mut fixture = Fixture::new(55);
    fixture.append(30 * CHAPTER_RECORDS);
    fixture.catch_up();
    // Segments are known once they are written.
    fixture.journal.sync_blocking().unwrap();
    while fixture.journal.remove_oldest_before(20 * CHAPTER_RECORDS).unwrap() {}
    let first = fixture.journal.first_seq();
    assert!(first > 2 * CHAPTER_RECORDS, "{first}");
    fixture.leaves = fixture.leaves.split_off(&first);
    fixture.index.prune_before(first).unwrap();
    fixture.check_random_queries();
    fixture.catch_up();
    fixture.check_random_queries();
    assert_eq!(fixture.unindexed(), 0);
    let chapters = std::cell::RefCell::new(Vec::new());
    fixture.change_rows(|_, key, _| {
        if key[0] == b'h' {
            chapters.borrow_mut().push(u64::from_be_bytes(key[1..].try_into().unwrap()));
        }
        None
    });
    assert_eq!(chapters.borrow().iter().min(), Some(&(first / CHAPTER_RECORDS)));
}

#[test]
fn the_first_record_since_a_timestamp_is_found() {
    let mut fixture = Fixture::new(60);
    fixture.append(5 * CHAPTER_RECORDS);
    for _ in 0..2 {
        for (stamp_us, first) in
            [(0, 1), (1007, 1), (1008, 2), (100_007, 100), (100_008, 101), (u64::MAX, 5 * CHAPTER_RECORDS + 1)]
        {
            assert_eq!(fixture.index.first_since(stamp_us).unwrap(), first, "{stamp_us}");
        }
        fixture.catch_up();
    }
}

#[test]
fn an_index_that_cannot_be_opened_is_rebuilt() {
    let mut fixture = Fixture::new(70);
    fixture.append(3 * CHAPTER_RECORDS);
    std::fs::create_dir_all(fixture.directory.path().join("index")).unwrap();
    for name in ["db", "conf"] {
        std::fs::write(fixture.directory.path().join("index").join(name), b"no database").unwrap();
    }
    fixture.catch_up();
    fixture.check_random_queries();
    assert_eq!(fixture.unindexed(), 0);
}

#[test]
fn an_index_in_the_format_of_an_earlier_release_is_removed_and_built_anew() {
    let mut fixture = Fixture::new(80);
    fixture.append(3 * CHAPTER_RECORDS);
    let path = fixture.directory.path().join("index");
    let earlier = Database::open(&path, &key(), OWNER, "journal index 1", DatabaseOptions::default()).unwrap();
    earlier.apply(vec![RowOp { key: b"h-earlier".to_vec(), value: Some(vec![1; 100]) }], 1).unwrap();
    earlier.make_durable().unwrap();
    drop(earlier);
    fixture.catch_up();
    fixture.check_random_queries();
    assert_eq!((fixture.unindexed(), fixture.index.progress().corruptions), (0, 0));
    // Every row opens: none of the earlier format is left.
    fixture.change_rows(|_, _, _| None);
}

#[test]
fn the_index_does_not_pause_while_it_is_behind_the_journal() {
    let mut fixture = Fixture::new(1);
    let directory = fixture.directory.path().join("index");
    let options = IndexOptions { directory, key: key(), owner: OWNER, chapter_records: 1000, cache: Arc::default() };
    fixture.index = Arc::new(JournalIndex::new(fixture.journal.clone(), options));
    for _ in 0..200 {
        fixture.append(1);
        // Keeps each record in a block of its own.
        fixture.journal.sync_blocking().unwrap();
    }
    fixture.catch_up();
    assert_eq!(fixture.index.progress().indexed, 200);
}

#[test]
fn a_closed_index_that_cannot_be_reopened_now_is_neither_damaged_nor_checked() {
    let mut fixture = Fixture::new(1);
    let cache = Arc::new(PageCache::new(0));
    let path = fixture.directory.path().join("index");
    let options = IndexOptions {
        directory: path.clone(),
        key: key(),
        owner: OWNER,
        chapter_records: CHAPTER_RECORDS,
        cache: cache.clone(),
    };
    fixture.index = Arc::new(JournalIndex::new(fixture.journal.clone(), options));
    fixture.append(2 * CHAPTER_RECORDS);
    fixture.catch_up();
    cache.tick();
    assert_eq!(cache.stats().open_databases, 0);
    // Like a full disk, this is an I/O error that is neither a missing file nor a disk failure.
    std::fs::rename(&path, path.with_extension("aside")).unwrap();
    std::fs::write(&path, []).unwrap();
    assert!(matches!(
        fixture.index.check(fixture.index.stored_chapters()[0]),
        Err(storage::journal_index::IndexError::Database(_))
    ));
    assert_eq!(fixture.index.progress().corruptions, 0);
}
