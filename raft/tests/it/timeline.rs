//! The first log of a restored cluster.

use std::{collections::BTreeSet, sync::atomic::Ordering};

use bytes::Bytes;
use raft::{Machine, timeline};

use crate::support::{
    cluster::{Net, TestCluster, relaxed_config},
    log::TestLog,
    machine::MemoryMachine,
};

/// Writes the data directory of node 1 as a restore does, with nodes 1 to 3 as members. Returns the index of its snapshot.
fn restore(cluster: &TestCluster, first: &'static str) -> u64 {
    let directory = cluster.node_dir(1);
    let memory = MemoryMachine::open(&directory.join("state"));
    let log = TestLog::open(&directory.join("wal"), 1);
    let before = timeline::last_position(&log.wal(), None).unwrap();
    let position = timeline::next_position(&before, 1, (1..=3).map(|id| (id, cluster.member(id))).collect()).unwrap();
    let index = timeline::read_position(&position).unwrap().index;
    memory.capture(index, position.clone())().unwrap();
    timeline::begin(&log.wal(), &position, Bytes::from_static(first.as_bytes())).unwrap();
    log.close();
    index
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_have_only_the_snapshot_cannot_elect_a_leader_and_drop_the_first_entry() {
    let mut cluster = TestCluster::empty(Net::grpc(), relaxed_config());
    let snapshot = restore(&cluster, "restored");
    cluster.net.isolate(1, &[2, 3]);
    for id in 1..=3 {
        cluster.start(id).await;
    }

    // Node 1 is cut off after it has sent the snapshot, and before it can send the log.
    let gates = (cluster.memory(2).install_gate.lock().await, cluster.memory(3).install_gate.lock().await);
    cluster.net.heal();
    for id in [2, 3] {
        cluster.wait_status(id, "the installation to begin", |status| status.last_log == Some(snapshot)).await;
    }
    cluster.net.isolate(1, &[2, 3]);
    drop(gates);
    for id in [2, 3] {
        cluster.wait_status(id, "the installation to end", |status| status.snapshot == Some(snapshot)).await;
        assert_eq!(cluster.memory(id).installed.load(Ordering::SeqCst), 1);
    }
    let elected = tokio::time::timeout(4 * relaxed_config().election_max, cluster.leader_among(&[2, 3])).await;

    cluster.net.heal();
    let last = cluster.write("next").await;
    cluster.assert_all_applied(last, &["restored", "next"]).await;
    assert!(elected.is_err(), "node {elected:?} was elected without the first entry");
    for id in cluster.ids() {
        assert_eq!(cluster.replica(id).voters(), BTreeSet::from([1, 2, 3]), "node {id}");
    }
    cluster.finish().await;
}
