//! Log store behaviour that openraft's test suite does not cover.

use std::{io, path::Path, sync::Arc};

use bytes::Bytes;
use futures::StreamExt;
use openraft::{
    EntryPayload, RaftLogReader,
    alias::EntryOf,
    storage::{IOFlushed, RaftLogStorage},
    testing::{blank_ent, log_id},
    type_config::TypeConfigExt,
};
use raft::{Payload, TypeConfig, log_store::LogStore};
use storage::disk::memory::{Faults, MemoryDisk};
use tempfile::TempDir;

use crate::support::{log::TestLog, wait_for};

fn proposed(index: u64, bytes: usize) -> EntryOf<TypeConfig> {
    EntryOf::<TypeConfig> {
        log_id: log_id::<TypeConfig>(1, 1, index),
        payload: EntryPayload::Normal(Payload(Bytes::from(vec![index as u8; bytes]))),
    }
}

async fn append(log: &mut LogStore, entries: Vec<EntryOf<TypeConfig>>) -> io::Result<()> {
    let (sender, flushed) = TypeConfig::oneshot();
    log.append(entries, IOFlushed::signal(sender)).await?;
    wait_for("the append to be answered", flushed).await.map_err(io::Error::other)?
}

#[tokio::test]
async fn an_append_to_a_log_that_was_closed_reports_an_error_rather_than_nothing() {
    let dir = TempDir::new().unwrap();
    let log = TestLog::open(dir.path(), 1);
    let mut store = LogStore::new(log.wal());
    append(&mut store, vec![blank_ent::<TypeConfig>(1, 1, 0)]).await.unwrap();
    log.close();
    assert!(append(&mut store, vec![blank_ent::<TypeConfig>(1, 1, 1)]).await.is_err());
    assert!(store.purge(log_id::<TypeConfig>(1, 1, 0)).await.is_err());
}

#[tokio::test]
async fn one_read_for_replication_is_bounded_in_bytes_and_never_empty() {
    let dir = TempDir::new().unwrap();
    let log = TestLog::open(dir.path(), 1);
    let mut store = LogStore::new(log.wal());
    append(&mut store, (0..8).map(|index| proposed(index, 1 << 20)).collect()).await.unwrap();

    let bounded = store.limited_get_log_entries(0, 8).await.unwrap().len();
    assert!((1..8).contains(&bounded), "{bounded}");
    append(&mut store, vec![proposed(8, 4 << 20)]).await.unwrap();
    assert_eq!(store.limited_get_log_entries(8, 9).await.unwrap().len(), 1);
    assert_eq!(store.try_get_log_entries(0..9).await.unwrap().len(), 9);
}

#[tokio::test]
async fn entries_stream_in_order_however_many_pieces_they_are_read_in() {
    let dir = TempDir::new().unwrap();
    let log = TestLog::open(dir.path(), 1);
    let mut store = LogStore::new(log.wal());
    append(&mut store, (0..12).map(|index| proposed(index, 1 << 20)).collect()).await.unwrap();
    let streamed: Vec<_> = store.entries_stream(3..11).await.map(|entry| entry.unwrap().log_id.index).collect().await;
    assert_eq!(streamed, (3..11).collect::<Vec<_>>());
}

/// openraft assumes that an entry is readable once it was submitted, and may apply it before it learns that the append failed. If the
/// read just ended early, openraft would count the missing entries as applied.
#[tokio::test]
async fn a_read_of_entries_that_a_failed_log_refused_is_an_error() {
    let disk = MemoryDisk::new();
    let log = TestLog::open_on(Arc::new(disk.clone()), Path::new("/wal"), 1);
    let mut store = LogStore::new(log.wal());
    append(&mut store, vec![proposed(0, 1)]).await.unwrap();
    assert_eq!(store.try_get_log_entries(0..5).await.unwrap().len(), 1, "a healthy log returns what it has");
    disk.set_faults(Faults { fail_sync_from: Some(disk.syncs() + 1), ..Faults::default() });
    for index in 1..3 {
        append(&mut store, vec![proposed(index, 1)]).await.unwrap_err();
    }
    assert!(store.entries_stream(0..3).await.any(|entry| std::future::ready(entry.is_err())).await);
    assert!(store.try_get_log_entries(0..3).await.is_err());
    assert!(store.limited_get_log_entries(0, 3).await.is_err());
    assert_eq!(store.try_get_log_entries(0..1).await.unwrap().len(), 1);
}
