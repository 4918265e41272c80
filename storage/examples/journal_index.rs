//! What the index of the journal costs, and how fast it answers.
//!
//! ```sh
//! cargo run --release -p storage --example journal_index -- 10000000 [DIRECTORY]
//! ```
//! Makes a journal of so many records in a new directory below `DIRECTORY` (default: the system's), indexes it as a running node does, and asks.
//! Exits with 1 when the first page of an answer takes longer than it may.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

use bytes::Bytes;
use proto_record::leaf::{Leaf, Outcome};
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};
use storage::journal_index::{CHAPTER_RECORDS, IndexOptions, JournalIndex, RecordFilter, Search, Subject};
use storage::{Block, Journal, JournalOptions, Owner, RealDisk};
use storage_crypto::{Key, SeededEntropy, entropy::random};

const OWNER: Owner = Owner { cluster: [1; 16], node: 1 };
/// Records of one batch of a busy node.
const BATCH: u64 = 130;
/// Records of a page.
const PAGE: usize = 1000;
/// Maximum time until the first page of an answer is there.
const FIRST_PAGE: Duration = Duration::from_millis(100);

fn stamp_us(seq: u64) -> u64 {
    1_800_000_000_000_000 + seq * 77
}

/// What a record is about, by its number: a few programs read a few secrets again and again, others read many seldom.
fn leaf(seq: u64, chance: &SeededEntropy) -> Bytes {
    let [sample, more]: [u64; 2] = [u64::from_be_bytes(random(chance)), u64::from_be_bytes(random(chance))];
    let (actor, secret) =
        if sample % 10 < 7 { (sample / 10 % 60, more % 80) } else { (100 + sample / 10 % 900, 1000 + more % 20_000) };
    let is_refused = sample % 997 == 0;
    let leaf = Leaf {
        cluster: OWNER.cluster,
        epoch: 1,
        seq,
        stamp_us: stamp_us(seq),
        operation: if sample % 50 == 0 { 10 } else { 12 },
        outcome: if is_refused { Outcome::Denied } else { Outcome::Done },
        version: 1 + more % 3,
        secret: if is_refused { 0 } else { secret + 1 },
        policies: 40,
        accessor: std::array::from_fn(|at| (actor as u8).wrapping_mul(at as u8 + 1)),
        request: random(chance),
        actor: &format!("service-{actor}"),
        source: "2/10.20.30.40",
        environment: if secret % 3 == 0 { "staging" } else { "production" },
        subject: &format!("team-{}/service/{secret}/password", secret % 40),
        reason: if is_refused { "no rule allows it" } else { "" },
        detail: &[7; 40],
    };
    leaf.encode().into()
}

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let records: u64 = arguments.next().map_or(1_000_000, |count| count.parse().unwrap());
    let place = arguments.next().map_or_else(tempfile::tempdir, tempfile::tempdir_in).unwrap();
    let key = Key::from_bytes([5; 32]);
    let chance = SeededEntropy::new(1);
    let open =
        || Journal::open(Arc::new(RealDisk), &place.path().join("journal"), key.duplicate(), OWNER, JournalOptions::default());
    let options = || IndexOptions {
        directory: place.path().join("index"),
        key: key.duplicate(),
        owner: OWNER,
        chapter_records: CHAPTER_RECORDS,
        cache: Arc::default(),
    };
    let (journal, _) = open().unwrap();
    let index = Arc::new(JournalIndex::new(journal.clone(), options()));
    let mut following = Duration::ZERO;
    let mut asked = [0; 16];
    while journal.head().next_seq <= records {
        let head = journal.head();
        let first = head.next_seq.max(1);
        let leaves: Vec<Bytes> = (first..first + BATCH).map(|seq| leaf(seq, &chance)).collect();
        if first <= records / 3 {
            asked = Leaf::decode(&leaves[0]).unwrap().request;
        }
        journal.append(Block::new(first, head.chain, leaves)).unwrap();
        let began = cpu();
        index.step();
        following += cpu() - began;
    }
    let began = cpu();
    while index.step() {}
    following += cpu() - began;
    journal.sync_blocking().unwrap();
    println!("followed {records} records: {:.2} us of CPU each", following.as_secs_f64() * 1e6 / records as f64);
    let mut slowest = ask("while it was followed", &index, &journal, asked);
    drop(index);
    journal.close();
    println!("journal {} MB, index {} MB", megabytes(&place.path().join("journal")), megabytes(&place.path().join("index")));

    let (journal, _) = open().unwrap();
    let index = Arc::new(JournalIndex::new(journal.clone(), options()));
    let began = Instant::now();
    while index.step() {}
    println!("taken up again after a start in {:.0} ms", began.elapsed().as_secs_f64() * 1e3);
    slowest = slowest.max(ask("after a start", &index, &journal, asked));
    drop(index);
    std::fs::remove_dir_all(place.path().join("index")).unwrap();
    let index = Arc::new(JournalIndex::new(journal.clone(), options()));
    let began = Instant::now();
    let began_cpu = cpu();
    while index.step() {}
    let took = began.elapsed().as_secs_f64();
    let used = (cpu() - began_cpu).as_secs_f64();
    println!("built from the journal in {took:.1} s, {:.2} us of CPU a record", used * 1e6 / records as f64);
    println!("the slowest first page took {:.1} ms, and may take {} ms", slowest.as_secs_f64() * 1e3, FIRST_PAGE.as_millis());
    if slowest <= FIRST_PAGE { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Asks by each key, and returns how long the slowest first page took.
fn ask(when: &str, index: &Arc<JournalIndex>, journal: &Journal, request: [u8; 16]) -> Duration {
    println!("{when}:");
    let path = |text: &str| Some(Subject::Exact(text.to_owned()));
    let wanted = RecordFilter::default;
    let questions = [
        ("a busy secret", RecordFilter { subject: path("team-1/service/41/password"), ..wanted() }),
        ("a secret that is seldom read", RecordFilter { subject: path("team-0/service/9000/password"), ..wanted() }),
        ("a secret by its id", RecordFilter { secret: Some(9001), ..wanted() }),
        ("a folder", RecordFilter { subject: Some(Subject::Prefix("team-7/service/15".to_owned())), ..wanted() }),
        ("a principal that asks seldom", RecordFilter { actor: Some("service-777".to_owned()), ..wanted() }),
        ("an operation", RecordFilter { operation: Some(10), ..wanted() }),
        ("an operation that never was", RecordFilter { operation: Some(99), ..wanted() }),
        ("refusals", RecordFilter { outcome: Some(Outcome::Denied), ..wanted() }),
        (
            "refusals of a principal",
            RecordFilter { outcome: Some(Outcome::Denied), actor: Some("service-3".to_owned()), ..wanted() },
        ),
        ("a token", RecordFilter { accessor: Some(std::array::from_fn(|at| 9u8.wrapping_mul(at as u8 + 1))), ..wanted() }),
        ("a request", RecordFilter { request: Some(request), ..wanted() }),
    ];
    let next = journal.head().next_seq;
    let mut slowest = Duration::ZERO;
    for (what, wanted) in questions {
        let mut pages = Vec::new();
        for oldest_first in [false, true] {
            let began = Instant::now();
            let found = first_page(Search::new(index.clone(), wanted.clone(), 0..next, oldest_first));
            let took = began.elapsed();
            let order = if oldest_first { "oldest" } else { "newest" };
            println!("  {:7.1} ms  {found} records of {what}, {order} first", took.as_secs_f64() * 1e3);
            slowest = slowest.max(took);
            pages.push(found);
        }
        let began = Instant::now();
        let mut count = 0;
        if wanted.request.is_some() {
            count = 1;
        } else {
            index.count(&wanted, 0, |_, times| count += times.count).unwrap();
            println!("  {:7.1} ms  counted all {count}", began.elapsed().as_secs_f64() * 1e3);
        }
        assert_eq!(pages, [PAGE.min(count as usize); 2], "a page of {what} holds what was counted");
    }
    let began = Instant::now();
    let first = index.first_since(stamp_us(next / 3)).unwrap();
    let found = first_page(Search::new(index.clone(), RecordFilter::default(), first..next, true));
    println!("  {:7.1} ms  {found} records since a time", began.elapsed().as_secs_f64() * 1e3);
    assert_eq!(first, next / 3);
    slowest.max(began.elapsed())
}

/// Reads the first page, and returns how many records it has.
fn first_page(mut search: Search) -> usize {
    let mut found = 0;
    while found < PAGE
        && let Some(records) = search.next(PAGE - found).unwrap()
    {
        found += records.len();
    }
    found
}

/// What this thread has used.
fn cpu() -> Duration {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    Duration::from_nanos(text.split_whitespace().next().unwrap().parse().unwrap())
}

fn megabytes(directory: &Path) -> u64 {
    let size = |entry: std::io::Result<std::fs::DirEntry>| {
        let entry = entry.unwrap();
        if entry.path().is_dir() { megabytes(&entry.path()) << 20 } else { entry.metadata().unwrap().len() }
    };
    std::fs::read_dir(directory).unwrap().map(size).sum::<u64>() >> 20
}
