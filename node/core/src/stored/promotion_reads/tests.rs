//! Counts the readers in a journal whose promotions are recorded as release 0.5.0 did.

use super::{PromotionReadCache, subtract};
use node_domain::operation::Operation;
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::journal_index::{Activity, CHAPTER_RECORDS, IndexOptions, JournalIndex, Occurrences, RecordFilter};
use storage::{Block, Journal, JournalOptions, Owner, RealDisk};
use storage_crypto::Key;

const OWNER: Owner = Owner { cluster: [1; 16], node: 1 };
const PATH: &str = "app/db";
const SECRET: u64 = 7;
/// The stored numbers of the kinds of difference.
const CHANGED: u32 = 1;
const SAME: u32 = 2;

struct Record {
    operation: Operation,
    subject: &'static str,
    secret: u64,
    detail: Vec<u8>,
}

fn on_secret(operation: Operation) -> Record {
    Record { operation, subject: PATH, secret: SECRET, detail: Vec::new() }
}

fn read() -> Record {
    on_secret(Operation::SecretRead)
}

fn planned(kind: u32) -> [Record; 2] {
    let no_names = Vec::<String>::new;
    let item = ((PATH, 1_u64), PATH, 1_u64, kind, (4_u32, 4_u32), [no_names(), no_names(), no_names()]);
    let event = ((0_u32, 0_u32), 1_u64, ("staging", "production"), vec![item], "ana", 0_u64, no_names(), 0_u32);
    let detail = codec::encode(Kind::Event, &event);
    [Record { operation: Operation::PromotionPlan, subject: "promotion", secret: 0, detail }, read()]
}

fn applied() -> [Record; 3] {
    let write = || on_secret(Operation::PromotionApply);
    [read(), Record { secret: SECRET + 1, ..write() }, Record { subject: "promotion", secret: 0, ..write() }]
}

struct Fixture {
    journal: Journal,
    cache: PromotionReadCache,
    _directory: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Fixture {
        let directory = tempfile::tempdir().unwrap();
        let key = Key::from_bytes([5; 32]);
        let path = directory.path().join("journal");
        let (journal, _) = Journal::open(Arc::new(RealDisk), &path, key.duplicate(), OWNER, JournalOptions::default()).unwrap();
        let options = IndexOptions {
            directory: directory.path().join("index"),
            key,
            owner: OWNER,
            chapter_records: CHAPTER_RECORDS,
            cache: Arc::default(),
        };
        let cache = PromotionReadCache::new(journal.clone(), Arc::new(JournalIndex::new(journal.clone(), options)));
        Fixture { journal, cache, _directory: directory }
    }

    /// Appends the records of one request. Each is stamped with its own number.
    fn append(&self, actor: &str, records: &[Record]) {
        let head = self.journal.head();
        let first = head.next_seq.max(1);
        let mut leaves = Vec::<bytes::Bytes>::new();
        for (record, seq) in records.iter().zip(first..) {
            let leaf = Leaf {
                cluster: OWNER.cluster,
                epoch: 1,
                seq,
                stamp_us: seq,
                operation: record.operation as u16,
                outcome: Outcome::Done,
                version: 1,
                secret: record.secret,
                policies: 1,
                accessor: [1; 12],
                request: u128::from(first).to_le_bytes(),
                actor,
                source: "1/127.0.0.1",
                environment: "production",
                subject: record.subject,
                reason: "",
                detail: &record.detail,
            };
            leaves.push(leaf.encode().into());
        }
        self.journal.append(Block::new(first, head.chain, leaves)).unwrap();
        self.journal.sync_blocking().unwrap();
    }

    /// Describes each reader from the record `from` on.
    fn readers(&self, from: u64) -> Vec<String> {
        let filter = RecordFilter { secret: Some(SECRET), ..crate::journal_index::reads() };
        let key_of = |entry: &Activity<&str>| entry.actor.to_owned();
        let mut counts = BTreeMap::<String, Occurrences>::new();
        let index = &self.cache.index;
        index
            .count_within(&filter, from..u64::MAX, |entry, tally| counts.entry(key_of(&entry)).or_default().merge(tally))
            .unwrap();
        subtract(&self.cache, &filter, from..u64::MAX, &key_of, &mut counts).unwrap();
        counts.iter().map(|(actor, tally)| format!("{actor}: {}, last at {}", tally.count, tally.last_us)).collect()
    }
}

#[test]
fn an_old_promotion_makes_a_reader_only_if_it_confirmed_the_value() {
    let fixture = Fixture::new();
    fixture.append("ana", &[read()]);
    fixture.append("ana", &planned(CHANGED));
    fixture.append("bob", &planned(SAME));
    fixture.append("cleo", &planned(CHANGED));
    fixture.append("dan", &applied());
    assert_eq!(fixture.readers(1), ["ana: 1, last at 1", "bob: 1, last at 5"]);
}

#[test]
fn the_cache_follows_new_records_and_earlier_periods_until_the_first_comparison() {
    let fixture = Fixture::new();
    fixture.append("ana", &planned(CHANGED));
    fixture.append("bob", &planned(CHANGED));
    assert!(fixture.readers(3).is_empty());
    assert_eq!(fixture.cache.searched_records(), Some(3..5));
    assert!(fixture.readers(1).is_empty());
    fixture.append("cleo", &applied());
    assert!(fixture.readers(1).is_empty());
    assert_eq!(fixture.cache.searched_records(), Some(1..8));
    fixture.append("ana", &[on_secret(Operation::SecretCompare)]);
    fixture.append("ana", &[read()]);
    assert_eq!(fixture.readers(1), ["ana: 1, last at 9"]);
    assert_eq!(fixture.cache.searched_records(), Some(1..u64::MAX));
}
