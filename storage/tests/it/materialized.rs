//! The sled database of materialized rows: encryption, atomic writes and detection of corruption.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use storage::materialized::BulkLoader;
use storage::{Database, DatabaseOptions, MaterializedError, RowOp};
use storage_crypto::{SeededEntropy, entropy::random};

use crate::support::{LoopFs, OWNER, key};

/// The environment variable that gives the child process its mount point.
const FULL_DISK: &str = "HOLDFAST_FULL_DISK";

fn open(dir: &Path) -> Result<Database, MaterializedError> {
    Database::open(dir, &key(), OWNER, "production", DatabaseOptions::default())
}

fn in_memory(dir: &Path) -> Database {
    let options = DatabaseOptions { in_memory: true, ..DatabaseOptions::default() };
    Database::open(dir, &key(), OWNER, "production", options).unwrap()
}

fn put(key: &str, value: &str) -> RowOp {
    RowOp { key: key.into(), value: Some(value.into()) }
}

fn remove(key: &str) -> RowOp {
    RowOp { key: key.into(), value: None }
}

#[test]
fn rows_and_their_marker_are_read_back_after_reopening() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(dir.path()).unwrap();
    assert_eq!(db.marker(), None);
    db.apply(vec![put("sdb/password", "one"), put("sapi/key", "two"), put("ggroup", "three")], 5).unwrap();
    db.apply(vec![put("sdb/password", "four"), remove("sapi/key")], 6).unwrap();
    assert_eq!(db.make_durable().unwrap(), Some(6));
    drop(db);
    let db = open(dir.path()).unwrap();
    assert_eq!(db.marker(), Some(6));
    assert_eq!(db.get(b"sdb/password").unwrap().unwrap(), b"four");
    assert_eq!(db.get(b"sapi/key").unwrap(), None);
    let mut rows: Vec<_> = db.iter().map(Result::unwrap).collect();
    rows.sort();
    assert_eq!(rows, [(b"ggroup".to_vec(), b"three".to_vec()), (b"sdb/password".to_vec(), b"four".to_vec())]);
    assert_eq!(db.iter_table(b's').count(), 1);
}

#[test]
fn a_transient_open_error_does_not_make_the_database_unusable() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(dir.path()).unwrap();
    db.apply(vec![put("sdb/password", "one")], 5).unwrap();
    // Opening a symlink loop fails. This simulates running out of file descriptors.
    let symlink_loop = dir.path().join("snap.knot");
    std::os::unix::fs::symlink(&symlink_loop, &symlink_loop).unwrap();
    let refused = db.make_durable().unwrap_err();
    assert!(matches!(refused, MaterializedError::Io { .. }), "{refused}");
    std::fs::remove_file(&symlink_loop).unwrap();
    assert_eq!(db.make_durable().unwrap(), Some(5));
}

#[test]
fn bulk_loaded_rows_read_back_and_the_database_is_incomplete_until_it_is_marked() {
    let directory = tempfile::tempdir().unwrap();
    let database = Arc::new(open(&directory.path().join("db")).unwrap());
    let keys: Vec<String> = (0..5000).map(|number| format!("row/{number}")).collect();
    let mut loader = BulkLoader::new(directory.path()).unwrap();
    keys.iter().for_each(|key| loader.push(&database, key.clone().into_bytes(), format!("value of {key}").into_bytes()).unwrap());
    loader.finish().unwrap();
    assert_eq!(database.make_durable().unwrap(), None);
    database.apply(Vec::new(), 7).unwrap();
    assert_eq!(database.make_durable().unwrap(), Some(7));
    drop(database);
    let database = open(&directory.path().join("db")).unwrap();
    assert_eq!(database.marker(), Some(7));
    for key in &keys {
        assert_eq!(database.get(key.as_bytes()).unwrap(), Some(format!("value of {key}").into_bytes()), "{key}");
    }
    assert_eq!(database.iter().count(), keys.len());
}

#[test]
fn a_process_exits_although_the_disk_of_its_database_is_full() {
    // Only root can make a small disk.
    let Some(disk) = LoopFs::create(24) else { return };
    let child = Command::new(std::env::current_exe().unwrap())
        .args(["materialized::child_closes_a_database_on_a_full_disk", "--exact", "--nocapture"])
        .env(FULL_DISK, &disk.mount)
        .stdout(Stdio::null())
        .spawn();
    let mut child = child.unwrap();
    let started = Instant::now();
    let ended = loop {
        match child.try_wait().unwrap() {
            Some(ended) => break ended,
            None if started.elapsed() > Duration::from_secs(30) => {
                child.kill().unwrap();
                child.wait().unwrap();
                panic!("the child hangs while closing its database");
            }
            None => std::thread::sleep(Duration::from_millis(10)),
        }
    };
    assert!(ended.success());
}

/// The child's part of the test above; does nothing in an ordinary run.
#[test]
fn child_closes_a_database_on_a_full_disk() {
    let Some(disk) = std::env::var_os(FULL_DISK) else { return };
    let database = open(&Path::new(&disk).join("db")).unwrap();
    let value = "x".repeat(60_000);
    let refused = (1..2000).any(|number| database.apply(vec![put(&format!("s{number}"), &value)], number).is_err());
    assert!(refused || database.make_durable().is_err(), "the disk has room");
}

#[test]
fn long_values_in_files_of_their_own_are_made_durable_too() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(dir.path()).unwrap();
    let long = "x".repeat(3 << 20);
    db.apply(vec![put("slong", &long)], 1).unwrap();
    assert_eq!(db.make_durable().unwrap(), Some(1));
    drop(db);
    assert_eq!(open(dir.path()).unwrap().get(b"slong").unwrap().unwrap(), long.as_bytes());
}

#[test]
fn nothing_readable_is_on_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(dir.path()).unwrap();
    let rows = (0..200).map(|number| put(&format!("scanary-key-{number}"), &format!("canary-value-{number}")));
    db.apply(rows.collect(), 1).unwrap();
    db.make_durable().unwrap();
    drop(db);
    let bytes = std::fs::read(dir.path().join("db")).unwrap();
    assert!(bytes.len() > 20_000);
    assert!(!bytes.windows(6).any(|window| window == b"canary"));
}

#[test]
fn another_key_name_or_node_opens_no_row() {
    let dir = tempfile::tempdir().unwrap();
    open(dir.path()).unwrap().apply(vec![put("sa", "b")], 1).unwrap();
    let mismatched = [
        Database::open(dir.path(), &key(), OWNER, "staging", DatabaseOptions::default()),
        Database::open(dir.path(), &key(), storage::Owner { node: 8, ..OWNER }, "production", DatabaseOptions::default()),
        Database::open(dir.path(), &storage_crypto::Key::from_bytes([1; 32]), OWNER, "production", DatabaseOptions::default()),
    ];
    for opened in mismatched {
        assert!(matches!(opened, Err(MaterializedError::Damaged { .. })));
    }
}

type Rows = Vec<(Vec<u8>, Vec<u8>)>;

/// The marker, all rows, and the rows of two tables.
fn contents(db: &Database) -> (Option<u64>, Rows, [Rows; 2]) {
    let mut all: Rows = db.iter().map(Result::unwrap).collect();
    all.sort();
    (db.marker(), all, b"sv".map(|table| db.iter_table(table).map(Result::unwrap).collect()))
}

#[test]
fn an_in_memory_database_matches_sled_under_random_operations() {
    let dir = tempfile::tempdir().unwrap();
    let memory = in_memory(dir.path());
    let both = [open(dir.path()).unwrap(), memory];
    let rng = SeededEntropy::new(31);
    let below = |bound: u16| u16::from_be_bytes(random(&rng)) % bound;
    for step in 0..300u64 {
        let names: Vec<String> = (0..below(12)).map(|_| format!("{}{}", ["s", "v"][usize::from(below(2))], below(60))).collect();
        let ops = names.iter().map(|name| if below(3) == 0 { remove(name) } else { put(name, &format!("{step} of {name}")) });
        let ops: Vec<RowOp> = ops.collect();
        let apply = if step % 2 == 0 { Database::apply } else { Database::apply_in_order };
        for db in &both {
            apply(db, ops.clone(), step).unwrap();
        }
        let [disk, memory] = &both;
        assert_eq!(contents(disk), contents(memory), "after step {step}");
        assert_eq!(disk.get(b"s7").unwrap(), memory.get(b"s7").unwrap(), "after step {step}");
        if step % 20 == 0 {
            assert_eq!(disk.make_durable().unwrap(), memory.make_durable().unwrap());
        }
    }
    assert!(both[1].iter().count() > 20, "there was something to compare");
}

#[test]
fn a_scan_returns_each_unchanged_row_once_despite_concurrent_writes() {
    let dir = tempfile::tempdir().unwrap();
    let memory = in_memory(dir.path());
    for db in [open(dir.path()).unwrap(), memory] {
        db.apply((0..500).map(|number| put(&format!("s{number}"), "stays")).collect(), 1).unwrap();
        let mut visited = std::collections::BTreeSet::new();
        for (count, row) in db.iter().enumerate() {
            let (key, value) = row.unwrap();
            if value == b"stays" {
                assert!(visited.insert(key), "a row was returned twice");
            }
            if count < 400 {
                db.apply(vec![put(&format!("v{count}"), "comes"), remove(&format!("v{}", count / 2))], 2).unwrap();
            }
        }
        assert_eq!(visited.len(), 500);
    }
}

#[test]
fn a_newer_format_is_named_as_such() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    {
        let db = raw(dir.path());
        db.insert([0xFE], &9u32.to_be_bytes()).unwrap();
        db.flush().unwrap();
    }
    let refusal = open(dir.path()).err().unwrap().to_string();
    assert!(refusal.ends_with("was written by a newer holdfast (format 9, this one reads up to 1)"), "{refusal}");
}

#[test]
fn a_flipped_bit_is_noticed_or_harmless_and_never_a_wrong_value() {
    let origin = tempfile::tempdir().unwrap();
    let db = open(origin.path()).unwrap();
    for number in 0..400 {
        db.apply(vec![put(&format!("s{number}"), &"value".repeat(20))], number).unwrap();
    }
    db.make_durable().unwrap();
    drop(db);
    let original = std::fs::read(origin.path().join("db")).unwrap();
    let mut noticed = 0;
    let mut harmless = 0;
    // A panic inside sled is caught; its report would only drown the others.
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| ()));
    for trial in 0..30 {
        let dir = tempfile::tempdir().unwrap();
        std::fs::copy(origin.path().join("conf"), dir.path().join("conf")).unwrap();
        let mut bytes = original.clone();
        let at = trial * 4099 % bytes.len();
        bytes[at] ^= 1 << (trial % 8);
        std::fs::write(dir.path().join("db"), bytes).unwrap();
        let rows = open(dir.path()).and_then(|db| db.iter().collect::<Result<Vec<_>, _>>());
        match rows {
            Err(_) => noticed += 1,
            Ok(rows) => {
                assert!(rows.iter().all(|(_, value)| *value == "value".repeat(20).as_bytes()));
                harmless += 1;
            }
        }
    }
    std::panic::set_hook(hook);
    println!("sled, flipped bits: {noticed} noticed, {harmless} harmless, 0 wrong values");
}

#[test]
fn opening_waits_for_the_previous_file_lock() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    let held = std::fs::File::open(dir.path().join("db")).unwrap();
    held.lock().unwrap();
    let unlocker = std::thread::spawn(move || {
        std::thread::sleep(std::time::Duration::from_millis(300));
        drop(held);
    });
    let opened = open(dir.path());
    assert!(opened.is_ok(), "{:?}", opened.err());
    unlocker.join().unwrap();
}

#[test]
fn a_database_that_sled_does_not_open_is_unusable() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    std::fs::write(dir.path().join("conf"), b"not what sled wrote").unwrap();
    let refusal = open(dir.path()).err().unwrap();
    assert!(matches!(refusal, MaterializedError::Unusable { .. }), "{refusal}");
    assert!(refusal.to_string().contains("move it aside and rebuild it from the log"), "{refusal}");
}

/// Opens sled directly. Waits for the file lock first, because sled's threads keep it briefly after the database is dropped.
fn raw(dir: &Path) -> sled::Db {
    let held = std::fs::File::open(dir.join("db")).unwrap();
    held.lock().unwrap();
    drop(held);
    sled::open(dir).unwrap()
}

/// The encrypted rows as stored on disk, without the reserved ones.
fn raw_rows(dir: &Path) -> Vec<(sled::IVec, sled::IVec)> {
    raw(dir).iter().map(Result::unwrap).filter(|(raw_key, _)| raw_key.len() > 1).collect()
}

fn write_raw(dir: &Path, raw_key: &[u8], blob: &[u8]) {
    let db = raw(dir);
    db.insert(raw_key, blob).unwrap();
    db.flush().unwrap();
}

#[test]
fn rows_swapped_in_a_stopped_database_are_found_and_never_read_as_each_other() {
    let dir = tempfile::tempdir().unwrap();
    open(dir.path()).unwrap().apply(vec![put("sa", "of a"), put("sb", "of b"), put("sc", "of c")], 1).unwrap();
    let rows = raw_rows(dir.path());
    write_raw(dir.path(), &rows[0].0, &rows[1].1);
    write_raw(dir.path(), &rows[1].0, &rows[0].1);
    let db = open(dir.path()).unwrap();
    let read: Vec<_> = ["sa", "sb", "sc"].iter().map(|key| db.get(key.as_bytes())).collect();
    let damaged = read.iter().filter(|read| matches!(read, Err(MaterializedError::Damaged { .. }))).count();
    assert_eq!(damaged, 2, "{read:?}");
    for (read, right) in read.into_iter().zip(["of a", "of b", "of c"]) {
        assert!(read.is_err() || read.unwrap().unwrap() == right.as_bytes());
    }
    assert!(db.iter().any(|row| row.is_err()), "a full scan also detects the damage");
}

#[test]
fn a_row_of_another_database_or_another_node_does_not_open() {
    let here = tempfile::tempdir().unwrap();
    let there = tempfile::tempdir().unwrap();
    open(here.path()).unwrap().apply(vec![put("sa", "here")], 1).unwrap();
    let raw_key = raw_rows(here.path())[0].0.clone();
    let others = [("staging", OWNER), ("production", storage::Owner { node: 8, ..OWNER })];
    for (name, owner) in others {
        let other = there.path().join(format!("{name}-{}", owner.node));
        let db = Database::open(&other, &key(), owner, name, DatabaseOptions::default()).unwrap();
        db.apply(vec![put("sa", "there")], 1).unwrap();
        drop(db);
        let (_, blob) = raw_rows(&other)[0].clone();
        write_raw(here.path(), &raw_key, &blob);
        let read = open(here.path()).unwrap().get(b"sa");
        assert!(matches!(read, Err(MaterializedError::Damaged { .. })), "{name}: {read:?}");
    }
}

/// sled writes in segments of this length.
const SLED_SEGMENT_BYTES: usize = 512 * 1024;

#[test]
fn corruption_that_is_missed_on_open_is_reported_on_use() {
    let dir = tempfile::tempdir().unwrap();
    let rows = |round: u32| (0..6000).map(move |number| put(&format!("s{number}"), &format!("{round} {}", "x".repeat(300))));
    let db = open(dir.path()).unwrap();
    db.apply(rows(1).collect(), 1).unwrap();
    db.make_durable().unwrap();
    drop(db);
    // After one more open, sled has a snapshot of its page table, and reads little on the next open.
    drop(open(dir.path()).unwrap());
    let file = dir.path().join("db");
    let original = std::fs::read(&file).unwrap();
    let mut refused_in_use = 0;
    for segment in (0..original.len()).step_by(SLED_SEGMENT_BYTES) {
        let damaged = tempfile::tempdir().unwrap();
        for entry in std::fs::read_dir(dir.path()).unwrap().map(Result::unwrap).filter(|entry| entry.path().is_file()) {
            std::fs::copy(entry.path(), damaged.path().join(entry.file_name())).unwrap();
        }
        let mut bytes = original.clone();
        for page in (segment..original.len().min(segment + SLED_SEGMENT_BYTES)).step_by(4096).skip(2) {
            bytes[page + 2048.min(original.len() - page - 1)] ^= 1;
        }
        std::fs::write(damaged.path().join("db"), bytes).unwrap();
        let Ok(db) = open(damaged.path()) else { continue };
        if db.marker() != Some(1) {
            continue;
        }
        if let Err(refused) = db.apply(rows(2).collect(), 2) {
            assert!(matches!(refused, MaterializedError::Unusable { .. }), "{refused}");
            refused_in_use += 1;
        }
    }
    assert!(refused_in_use > 0, "no corruption was first detected by a write");
}
