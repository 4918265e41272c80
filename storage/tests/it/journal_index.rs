//! The index of the journal finds what a walk through all records finds, whatever has become of its rows or of the journal.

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

const CHAPTER: u64 = 64;
const SUBJECTS: [&str; 9] = ["db", "db/", "db/password", "db/user", "dbx", "app/key", "app/key/old", "", "zoë"];
/// The last two have the same CRC-32, and so the same term.
const ACTORS: [&str; 4] = ["ana", "ci/build", "plumless", "buckeroo"];

/// Numbers by chance, the same ones for a seed.
struct Chance(SeededEntropy);

impl Chance {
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

    fn wanted(&self) -> RecordFilter {
        let is_asked = || self.below(4) == 0;
        RecordFilter {
            subject: is_asked().then(|| {
                let subject = self.one_of(&SUBJECTS).to_owned();
                if self.below(2) == 0 { Subject::Exact(subject) } else { Subject::Prefix(subject) }
            }),
            environment: is_asked().then(|| self.one_of(&["production", "nowhere", ""]).to_owned()),
            secret: is_asked().then(|| self.below(6)),
            operation: is_asked().then(|| 10 + self.below(4) as u16),
            outcome: is_asked().then(|| self.outcome()),
            actor: is_asked().then(|| self.one_of(&["ana", "plumless", "zoe"]).to_owned()),
            accessor: is_asked().then(|| [self.below(5) as u8; 12]),
            request: (self.below(8) == 0).then(|| [self.below(250) as u8; 16]),
        }
    }
}

struct World {
    chance: Chance,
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
        chapter_records: CHAPTER,
        cache: Arc::default(),
    };
    Arc::new(JournalIndex::new(journal.clone(), options))
}

impl World {
    fn new(seed: u64) -> World {
        let directory = tempfile::tempdir().unwrap();
        let journal = journal(&MemoryDisk::new());
        let index = index(&journal, directory.path());
        World { chance: Chance(SeededEntropy::new(seed)), directory, journal, index, leaves: BTreeMap::new() }
    }

    /// Appends records in blocks of several.
    fn append(&mut self, records: u64) {
        let until = self.journal.head().next_seq.max(1) + records;
        while self.journal.head().next_seq.max(1) < until {
            let head = self.journal.head();
            let first = head.next_seq.max(1);
            let next = (first + 1 + self.chance.below(9)).min(until);
            let leaves: Vec<Bytes> = (first..next).map(|seq| self.chance.leaf(seq)).collect();
            self.leaves.extend((first..).zip(leaves.iter().cloned()));
            self.journal.append(Block::new(first, head.chain, leaves)).unwrap();
        }
    }

    fn work(&self) {
        while self.index.step() {}
    }

    /// The index as a node that starts again has it.
    fn restart(&mut self) {
        // The database is let go of before it is opened again.
        self.index = Arc::new(JournalIndex::new(
            self.journal.clone(),
            IndexOptions {
                directory: "/nowhere".into(),
                key: key(),
                owner: OWNER,
                chapter_records: CHAPTER,
                cache: Arc::default(),
            },
        ));
        self.index = index(&self.journal, self.directory.path());
    }

    fn expected(&self, wanted: &RecordFilter, range: &std::ops::Range<u64>, oldest_first: bool) -> Vec<u64> {
        let fits = |leaf: &Bytes| wanted.matches(&Leaf::decode(leaf).unwrap());
        let found = self.leaves.range(range.clone()).filter(|(_, leaf)| fits(leaf)).map(|(seq, _)| *seq);
        if oldest_first { found.collect() } else { found.rev().collect() }
    }

    /// Asks something by chance, and compares the answers.
    fn ask(&self) {
        let wanted = self.chance.wanted();
        let head = self.journal.head();
        let start = self.chance.below(head.next_seq + 10);
        let range = start..start + self.chance.below(head.next_seq + 10);
        let oldest_first = self.chance.below(2) == 0;
        let mut search = Search::new(self.index.clone(), wanted.clone(), range.clone(), oldest_first);
        let mut found = Vec::new();
        while let Some(records) = search.next(1 + self.chance.below(30) as usize).unwrap() {
            for (seq, leaf) in records {
                assert_eq!(leaf, self.leaves[&seq], "record {seq}");
                found.push(seq);
            }
        }
        assert_eq!(found, self.expected(&wanted, &range, oldest_first), "{wanted:?} in {range:?}");
        let wanted = RecordFilter { request: None, ..wanted };
        self.count(&wanted, start);
        let mut within = Occurrences::default();
        self.index.count_within(&wanted, range.clone(), |_, times| within.merge(times)).unwrap();
        let expected = self.expected(&wanted, &range, true);
        let last_us = expected.iter().map(|seq| Leaf::decode(&self.leaves[seq]).unwrap().stamp_us).max().unwrap_or(0);
        assert_eq!(within, Occurrences { count: expected.len() as u64, last_us }, "{wanted:?} in {range:?}");
    }

    fn count(&self, wanted: &RecordFilter, from: u64) {
        let mut counted = BTreeMap::<Activity<String>, Occurrences>::new();
        self.index.count(wanted, from, |deed, times| counted.entry(deed.into_owned()).or_default().merge(times)).unwrap();
        let mut expected = BTreeMap::<Activity<String>, Occurrences>::new();
        for seq in self.expected(wanted, &(from..u64::MAX), true) {
            let leaf = Leaf::decode(&self.leaves[&seq]).unwrap();
            expected
                .entry(Activity::from_leaf(&leaf).into_owned())
                .or_default()
                .merge(Occurrences { count: 1, last_us: leaf.stamp_us });
        }
        assert_eq!(counted, expected, "{wanted:?} from {from}");
        let last =
            self.index.last(&[wanted.clone(), RecordFilter { secret: Some(99), ..RecordFilter::default() }], from).unwrap();
        assert_eq!(last, [expected.values().map(|times| times.last_us).max(), None], "{wanted:?} from {from}");
    }

    fn unindexed(&self) -> u64 {
        let reach = self.index.progress();
        reach.records - reach.indexed
    }

    fn ask_often(&self) {
        (0..40).for_each(|_| self.ask());
    }

    /// Changes rows behind the back of the index.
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
fn questions_are_answered_as_by_a_walk_while_the_index_grows() {
    for seed in 1..=6 {
        let mut world = World::new(seed);
        for _ in 0..12 {
            world.append(world.chance.below(70));
            for _ in 0..world.chance.below(4) {
                world.index.step();
            }
            (0..8).for_each(|_| world.ask());
        }
        world.work();
        world.ask_often();
        assert_eq!((world.unindexed(), world.index.progress().corruptions), (0, 0));
    }
}

#[test]
fn no_record_is_counted_twice_when_the_index_falls_behind_the_journal() {
    for seed in 1..=4 {
        let mut world = World::new(seed);
        // Longer than what one piece of work follows.
        let options = IndexOptions {
            directory: world.directory.path().join("index"),
            key: key(),
            owner: OWNER,
            chapter_records: 600,
            cache: Arc::default(),
        };
        world.index = Arc::new(JournalIndex::new(world.journal.clone(), options));
        for _ in 0..8 {
            world.append(1 + world.chance.below(700));
            for _ in 0..world.chance.below(3) {
                world.index.step();
                let reach = world.index.progress();
                assert!(reach.indexed <= reach.records, "seed {seed}: {reach:?}");
            }
        }
        (0..10).for_each(|_| world.work());
        assert_eq!(world.unindexed(), 0);
    }
}

#[test]
fn records_that_are_gone_do_not_count_as_indexed() {
    let mut world = World::new(21);
    for _ in 0..CHAPTER / 8 - 1 {
        world.append(8);
        world.journal.sync_blocking().unwrap();
    }
    world.work();
    while world.journal.remove_oldest_before(CHAPTER - 8).unwrap() {}
    assert!(world.journal.first_seq() > 1);
    let reach = world.index.progress();
    assert!(reach.indexed <= reach.records, "{reach:?}");
    world.work();
    assert_eq!(world.unindexed(), 0);
}

#[test]
fn a_journal_of_an_earlier_release_is_indexed_while_it_is_asked_and_after_a_start_in_the_middle() {
    let mut world = World::new(20);
    world.append(10 * CHAPTER + 5);
    world.ask_often();
    for _ in 0..5 {
        world.index.step();
    }
    assert_eq!(world.unindexed(), 5 * CHAPTER - 1, "the oldest chapters come last, and record 0 never was");
    world.restart();
    world.ask_often();
    world.work();
    assert_eq!(world.unindexed(), 0);
    world.ask_often();
    assert!(world.index.stored_chapters().into_iter().all(|number| world.index.check(number).unwrap()));
}

#[test]
fn no_row_that_is_lost_or_wrong_hides_a_record() {
    for kind in 0..3 {
        let mut world = World::new(30 + kind);
        world.append(6 * CHAPTER);
        world.work();
        world.change_rows(|at, key, value| match kind {
            // Any row may be lost in a power cut,
            0 => (at % 3 == 1).then_some(RowOp { key, value: None }),
            // or only those that say which chapters there are,
            1 => (key[0] == b'h' && at % 2 == 0).then_some(RowOp { key, value: None }),
            // or not be what they were.
            _ => (key[0] != b'h').then(|| RowOp { key, value: Some(value[..value.len() / 2].to_vec()) }),
        });
        world.ask_often();
        world.work();
        world.ask_often();
        world.index.stored_chapters().into_iter().for_each(|number| drop(world.index.check(number)));
        world.work();
        assert_eq!(world.unindexed(), 0, "kind {kind}");
        assert!(world.index.stored_chapters().into_iter().all(|number| world.index.check(number).unwrap()), "kind {kind}");
    }
}

#[test]
fn an_index_that_is_not_what_the_journal_says_is_built_anew_when_it_is_checked() {
    let mut world = World::new(40);
    world.append(4 * CHAPTER);
    world.work();
    // Requests of one chapter are those of another.
    let rows = std::cell::RefCell::new(Vec::new());
    world.change_rows(|_, key, value| {
        if key[0] == b'r' {
            rows.borrow_mut().push(value);
        }
        None
    });
    let wrong = rows.borrow()[1].clone();
    let is_first = std::cell::Cell::new(true);
    world.change_rows(|_, key, _| (key[0] == b'r' && is_first.replace(false)).then(|| RowOp { key, value: Some(wrong.clone()) }));
    world.work();
    let sound = world.index.stored_chapters().into_iter().filter(|number| world.index.check(*number).unwrap()).count();
    assert_eq!((sound, world.index.progress().corruptions), (3, 1));
    world.work();
    assert!(world.index.stored_chapters().into_iter().all(|number| world.index.check(number).unwrap()));
    world.ask_often();
}

#[test]
fn the_index_follows_a_journal_that_goes_another_way() {
    let mut world = World::new(50);
    world.append(5 * CHAPTER + 10);
    world.work();
    let next = 3 * CHAPTER + 7;
    world.journal.reset(next, [9; 32]).unwrap();
    world.leaves.clear();
    world.ask_often();
    world.append(3 * CHAPTER);
    world.ask_often();
    world.work();
    world.ask_often();
    assert_eq!(world.unindexed(), 0);
}

#[test]
fn the_index_follows_a_journal_that_gets_its_older_records_back() {
    let mut world = World::new(51);
    world.append(5 * CHAPTER + 10);
    world.work();
    let head = world.journal.head();
    world.journal.reset(head.next_seq, head.chain).unwrap();
    world.append(2 * CHAPTER);
    let all = world.leaves.clone();
    while world.journal.first_seq() > 1 {
        let first = world.journal.first_seq();
        world.leaves = all.range(first..).map(|(seq, leaf)| (*seq, leaf.clone())).collect();
        (0..8).for_each(|_| world.ask());
        world.index.step();
        assert!(world.journal.restore_quarantined(50).unwrap() > 0);
    }
    world.leaves = all;
    world.ask_often();
    world.work();
    world.ask_often();
    assert_eq!(world.unindexed(), 0);
}

#[test]
fn rows_of_records_that_are_gone_for_good_go_with_them() {
    let mut world = World::new(55);
    world.append(30 * CHAPTER);
    world.work();
    // Segments are known once they are written.
    world.journal.sync_blocking().unwrap();
    while world.journal.remove_oldest_before(20 * CHAPTER).unwrap() {}
    let first = world.journal.first_seq();
    assert!(first > 2 * CHAPTER, "{first}");
    world.leaves = world.leaves.split_off(&first);
    world.index.prune_before(first).unwrap();
    world.ask_often();
    world.work();
    world.ask_often();
    assert_eq!(world.unindexed(), 0);
    let chapters = std::cell::RefCell::new(Vec::new());
    world.change_rows(|_, key, _| {
        if key[0] == b'h' {
            chapters.borrow_mut().push(u64::from_be_bytes(key[1..].try_into().unwrap()));
        }
        None
    });
    assert_eq!(chapters.borrow().iter().min(), Some(&(first / CHAPTER)));
}

#[test]
fn a_moment_is_found_in_the_journal() {
    let mut world = World::new(60);
    world.append(5 * CHAPTER);
    for _ in 0..2 {
        for (stamp_us, first) in [(0, 1), (1007, 1), (1008, 2), (100_007, 100), (100_008, 101), (u64::MAX, 5 * CHAPTER + 1)] {
            assert_eq!(world.index.first_since(stamp_us).unwrap(), first, "{stamp_us}");
        }
        world.work();
    }
}

#[test]
fn an_index_that_does_not_open_is_begun_anew() {
    let mut world = World::new(70);
    world.append(3 * CHAPTER);
    std::fs::create_dir_all(world.directory.path().join("index")).unwrap();
    for name in ["db", "conf"] {
        std::fs::write(world.directory.path().join("index").join(name), b"no database").unwrap();
    }
    world.work();
    world.ask_often();
    assert_eq!(world.unindexed(), 0);
}

#[test]
fn an_index_in_the_format_of_an_earlier_release_is_removed_and_built_anew() {
    let mut world = World::new(80);
    world.append(3 * CHAPTER);
    let path = world.directory.path().join("index");
    let earlier = Database::open(&path, &key(), OWNER, "journal index 1", DatabaseOptions::default()).unwrap();
    earlier.apply(vec![RowOp { key: b"h-earlier".to_vec(), value: Some(vec![1; 100]) }], 1).unwrap();
    earlier.make_durable().unwrap();
    drop(earlier);
    world.work();
    world.ask_often();
    assert_eq!((world.unindexed(), world.index.progress().corruptions), (0, 0));
    // Every row opens: none of the earlier format is left.
    world.change_rows(|_, _, _| None);
}

#[test]
fn the_index_does_not_pause_while_it_is_behind_the_journal() {
    let mut world = World::new(1);
    let directory = world.directory.path().join("index");
    let options = IndexOptions { directory, key: key(), owner: OWNER, chapter_records: 1000, cache: Arc::default() };
    world.index = Arc::new(JournalIndex::new(world.journal.clone(), options));
    for _ in 0..200 {
        world.append(1);
        // Keeps each record in a block of its own.
        world.journal.sync_blocking().unwrap();
    }
    world.work();
    assert_eq!(world.index.progress().indexed, 200);
}

#[test]
fn a_closed_index_that_cannot_be_reopened_now_is_neither_damaged_nor_checked() {
    let mut world = World::new(1);
    let cache = Arc::new(PageCache::new(0));
    let path = world.directory.path().join("index");
    let options =
        IndexOptions { directory: path.clone(), key: key(), owner: OWNER, chapter_records: CHAPTER, cache: cache.clone() };
    world.index = Arc::new(JournalIndex::new(world.journal.clone(), options));
    world.append(2 * CHAPTER);
    world.work();
    cache.tick();
    assert_eq!(cache.stats().open_databases, 0);
    // Like a full disk, this is an I/O error that is neither a missing file nor a disk failure.
    std::fs::rename(&path, path.with_extension("aside")).unwrap();
    std::fs::write(&path, []).unwrap();
    assert!(matches!(world.index.check(world.index.stored_chapters()[0]), Err(storage::journal_index::IndexError::Database(_))));
    assert_eq!(world.index.progress().corruptions, 0);
}
