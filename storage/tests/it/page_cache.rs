//! Databases that share a memory budget are closed and reopened without their users noticing.

use std::path::Path;
use std::sync::Arc;

use storage::{Database, DatabaseOptions, MaterializedError, PageCache, RowOp};

use crate::support::{OWNER, key};

fn row(number: u32) -> RowOp {
    RowOp { key: format!("v{number}").into(), value: Some(number.to_be_bytes().repeat(256)) }
}

/// A database with `rows` rows of 1 KiB, at marker 1.
fn filled(dir: &Path, cache: &Arc<PageCache>, rows: u32) -> Database {
    let options = DatabaseOptions { cache: cache.clone(), ..DatabaseOptions::default() };
    let database = Database::open(dir, &key(), OWNER, "production", options).unwrap();
    database.apply_in_order((0..rows).map(row).collect(), 1).unwrap();
    database
}

#[test]
fn databases_are_closed_until_they_fit_and_keep_their_rows() {
    let dir = tempfile::tempdir().unwrap();
    let cache = Arc::new(PageCache::new(64 << 10));
    let databases = ["a", "b", "c", "d"].map(|name| filled(&dir.path().join(name), &cache, 20));
    cache.tick();
    assert!(cache.stats().bytes <= 64 << 10);
    assert_eq!((cache.stats().open_databases, cache.stats().evictions), (2, 2));
    for database in &databases {
        database.apply(Vec::new(), 1).unwrap();
        assert_eq!(database.make_durable().unwrap(), Some(1));
    }
    assert_eq!((cache.stats().open_databases, cache.stats().evictions), (2, 2), "a flush without changes reopens nothing");
    for database in &databases {
        assert_eq!(database.get(&row(7).key).unwrap(), row(7).value);
    }
}

#[test]
fn an_idle_database_is_closed_and_one_in_use_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let cache = Arc::new(PageCache::new(1 << 20));
    let [busy, _idle] = ["busy", "idle"].map(|name| filled(&dir.path().join(name), &cache, 1));
    for _ in 0..30 {
        busy.get(&row(0).key).unwrap();
        cache.tick();
    }
    assert_eq!((cache.stats().open_databases, cache.stats().evictions), (1, 1));
}

#[test]
fn a_scan_returns_each_row_once_although_the_database_is_closed_during_it() {
    let dir = tempfile::tempdir().unwrap();
    let cache = Arc::new(PageCache::new(0));
    let database = filled(dir.path(), &cache, 500);
    let mut found: Vec<_> = database.iter_table(b'v').inspect(|_| cache.tick()).map(|row| row.unwrap().1).collect();
    found.sort();
    assert!(found.into_iter().eq((0..500).filter_map(|number| row(number).value)));
    assert!(cache.stats().evictions > 1);
}

#[test]
fn writes_that_race_with_evictions_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    let cache = Arc::new(PageCache::new(0));
    let database = filled(dir.path(), &cache, 1);
    for round in 0..8 {
        std::thread::scope(|scope| {
            scope.spawn(|| cache.tick());
            for number in round * 5..round * 5 + 5 {
                database.apply_in_order(vec![row(number)], number.into()).unwrap();
            }
        });
    }
    cache.tick();
    assert_eq!(cache.stats().open_databases, 0);
    assert_eq!((database.iter().map(Result::unwrap).count(), database.make_durable().unwrap()), (40, Some(39)));
}

#[test]
fn a_database_that_was_emptied_removed_or_replaced_while_closed_is_unusable() {
    let dir = tempfile::tempdir().unwrap();
    let cache = Arc::new(PageCache::new(0));
    let path = dir.path().join("production");
    let database = filled(&path, &cache, 1);
    let is_unusable = || matches!(database.get(&row(0).key), Err(MaterializedError::Unusable { .. }));
    cache.tick();
    std::fs::write(path.join("db"), []).unwrap();
    assert!(is_unusable());
    std::fs::remove_dir_all(&path).unwrap();
    assert!(is_unusable() && !path.exists());
    let successor = filled(&path, &cache, 1);
    assert!(is_unusable());
    assert_eq!(successor.get(&row(0).key).unwrap(), row(0).value);
}
