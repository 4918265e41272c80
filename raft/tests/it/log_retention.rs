//! The log is retained while it is still needed, up to a bound.

use bytes::Bytes;
use raft::ReplicaConfig;

use crate::support::cluster::{Net, TestCluster, relaxed_config};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn held_entries_are_not_purged_even_if_a_snapshot_contains_them() {
    let cluster = TestCluster::with_nodes(Net::channel(), ReplicaConfig { entries_kept: 0, ..relaxed_config() }, 1).await;
    let first = cluster.write("a").await;
    let needed = cluster.write("b").await;
    let last = cluster.write("c").await;
    cluster.replica(1).hold_log(Some(needed));
    cluster.replica(1).trigger_snapshot().await.unwrap();
    cluster.wait_status(1, "the log to be purged before what is needed", |status| status.purged == Some(first)).await;
    cluster.replica(1).hold_log(None);
    cluster.wait_status(1, "the rest to be purged", |status| status.purged == Some(last)).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hold_is_ignored_when_the_log_exceeds_its_size_limit() {
    let config = ReplicaConfig { entries_kept: 0, log_bytes_max: 0, ..relaxed_config() };
    let cluster = TestCluster::with_nodes(Net::channel(), config, 1).await;
    cluster.replica(1).hold_log(Some(1));
    let last = cluster.write("a").await;
    cluster.replica(1).trigger_snapshot().await.unwrap();
    cluster.wait_status(1, "the log to be purged", |status| status.purged == Some(last)).await;
    cluster.finish().await;
}

/// Writes entries of a little over 10,000 bytes, and returns the index of the last.
async fn write_large(cluster: &TestCluster, leader: u64, count: u64) -> u64 {
    for _ in 0..count {
        cluster.replica(leader).propose(Bytes::from(vec![1; 10_000])).await.unwrap();
    }
    cluster.replica(leader).applied_index().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_that_are_kept_for_followers_are_limited_in_bytes() {
    let cluster =
        TestCluster::with_nodes(Net::channel(), ReplicaConfig { log_bytes_max: 16 * 35_000, ..relaxed_config() }, 1).await;
    let last = write_large(&cluster, 1, 10).await;
    cluster.replica(1).trigger_snapshot().await.unwrap();
    cluster.wait_status(1, "three entries to be left", |status| status.purged == Some(last - 3)).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hold_that_never_moves_keeps_only_the_newest_entries_that_fit() {
    let cluster = TestCluster::with_nodes(Net::channel(), ReplicaConfig { log_bytes_max: 100_000, ..relaxed_config() }, 1).await;
    cluster.replica(1).hold_log(Some(1));
    let last = write_large(&cluster, 1, 20).await;
    cluster.wait_status(1, "seven entries to be left", |status| status.purged == Some(last - 7)).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_writes_no_snapshot_for_the_kept_log_and_waits_for_its_hold() {
    let config = ReplicaConfig { snapshot_bytes: 50_000, entries_kept: 0, ..relaxed_config() };
    let mut cluster = TestCluster::with_nodes(Net::channel(), config, 1).await;
    cluster.replica(1).hold_log(Some(1));
    let last = write_large(&cluster, 1, 10).await;
    cluster.replica(1).trigger_snapshot().await.unwrap();
    cluster.write("after the snapshot").await;
    cluster.stop(1).await;
    cluster.start(1).await;
    cluster.replica(1).hold_log(Some(last));
    // Each check decides about a snapshot before it purges.
    cluster.wait_status(1, "a purge up to the hold", |status| status.purged == Some(last - 1)).await;
    assert_eq!(cluster.replica(1).status().snapshot, Some(last));
    cluster.finish().await;
}
