//! The log is retained while it is still needed, up to a bound.

use bytes::Bytes;
use raft::ReplicaConfig;

use crate::support::cluster::{Net, World, patient};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn held_entries_are_not_purged_even_if_a_snapshot_contains_them() {
    let world = World::cluster(Net::channel(), ReplicaConfig { entries_kept: 0, ..patient() }, 1).await;
    let first = world.write("a").await;
    let needed = world.write("b").await;
    let last = world.write("c").await;
    world.replica(1).hold_log(Some(needed));
    world.replica(1).trigger_snapshot().await.unwrap();
    world.status(1, "the log to be purged before what is needed", |status| status.purged == Some(first)).await;
    world.replica(1).hold_log(None);
    world.status(1, "the rest to be purged", |status| status.purged == Some(last)).await;
    world.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn beyond_the_bound_nobody_is_waited_for() {
    let config = ReplicaConfig { entries_kept: 0, log_bytes_max: 0, ..patient() };
    let world = World::cluster(Net::channel(), config, 1).await;
    world.replica(1).hold_log(Some(1));
    let last = world.write("a").await;
    world.replica(1).trigger_snapshot().await.unwrap();
    world.status(1, "the log to be purged", |status| status.purged == Some(last)).await;
    world.finish().await;
}

/// Writes entries of a little over 10,000 bytes, and returns the index of the last.
async fn write_large(world: &World, leader: u64, count: u64) -> u64 {
    for _ in 0..count {
        world.replica(leader).propose(Bytes::from(vec![1; 10_000])).await.unwrap();
    }
    world.replica(leader).applied_index().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_that_are_kept_for_followers_are_limited_in_bytes() {
    let world = World::cluster(Net::channel(), ReplicaConfig { log_bytes_max: 16 * 35_000, ..patient() }, 1).await;
    let last = write_large(&world, 1, 10).await;
    world.replica(1).trigger_snapshot().await.unwrap();
    world.status(1, "three entries to be left", |status| status.purged == Some(last - 3)).await;
    world.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hold_that_never_moves_keeps_only_the_newest_entries_that_fit() {
    let world = World::cluster(Net::channel(), ReplicaConfig { log_bytes_max: 100_000, ..patient() }, 1).await;
    world.replica(1).hold_log(Some(1));
    let last = write_large(&world, 1, 20).await;
    world.status(1, "seven entries to be left", |status| status.purged == Some(last - 7)).await;
    world.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_writes_no_snapshot_for_the_kept_log_and_waits_for_its_hold() {
    let config = ReplicaConfig { snapshot_bytes: 50_000, entries_kept: 0, ..patient() };
    let mut world = World::cluster(Net::channel(), config, 1).await;
    world.replica(1).hold_log(Some(1));
    let last = write_large(&world, 1, 10).await;
    world.replica(1).trigger_snapshot().await.unwrap();
    world.write("after the snapshot").await;
    world.stop(1).await;
    world.start(1).await;
    world.replica(1).hold_log(Some(last));
    // Each check decides about a snapshot before it purges.
    world.status(1, "a purge up to the hold", |status| status.purged == Some(last - 1)).await;
    assert_eq!(world.replica(1).status().snapshot, Some(last));
    world.finish().await;
}
