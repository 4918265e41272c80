//! A restarted node recovers its state.

use raft::ReplicaConfig;

use crate::support::cluster::{Net, TestCluster, relaxed_config};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_restarts_from_its_log_alone() {
    let mut cluster = TestCluster::with_nodes(Net::channel(), relaxed_config(), 1).await;
    cluster.write("a").await;
    cluster.write("b").await;
    cluster.stop(1).await;

    cluster.start(1).await;
    let last = cluster.write("c").await;
    cluster.assert_all_applied(last, &["a", "b", "c"]).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_restarts_from_a_snapshot_and_the_log_after_it() {
    let mut cluster = TestCluster::with_nodes(Net::channel(), ReplicaConfig { entries_kept: 0, ..relaxed_config() }, 1).await;
    cluster.write("a").await;
    let snapshot = cluster.write("b").await;
    assert_eq!(cluster.replica(1).trigger_snapshot().await.unwrap(), Some(snapshot));
    cluster.wait_status(1, "the log to be purged", |status| status.purged == Some(snapshot)).await;
    cluster.write("c").await;
    cluster.stop(1).await;

    cluster.start(1).await;
    assert_eq!(cluster.replica(1).status().snapshot, Some(snapshot));
    assert_eq!(cluster.replica(1).members().len(), 1);
    let last = cluster.write("d").await;
    cluster.assert_all_applied(last, &["a", "b", "c", "d"]).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_accepts_writes_after_all_nodes_restart() {
    let mut cluster = TestCluster::with_nodes(Net::grpc(), relaxed_config(), 3).await;
    cluster.write("a").await;
    let leader = cluster.leader().await;
    cluster.replica(leader).trigger_snapshot().await.unwrap();
    cluster.write("b").await;
    for id in cluster.ids() {
        cluster.stop(id).await;
    }
    for id in 1..=3 {
        cluster.start(id).await;
    }
    let last = cluster.write("c").await;
    cluster.assert_all_applied(last, &["a", "b", "c"]).await;
    cluster.finish().await;
}
