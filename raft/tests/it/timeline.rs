//! The first log of a restored cluster.

use std::{collections::BTreeSet, sync::atomic::Ordering};

use bytes::Bytes;
use raft::{Machine, timeline};

use crate::support::{
    cluster::{Net, World, patient},
    log::TestLog,
    machine::Memory,
};

/// Writes the data directory of node 1 as a restore does, with nodes 1 to 3 as members. Returns the index of its snapshot.
fn restore(world: &World, first: &'static str) -> u64 {
    let directory = world.node_dir(1);
    let memory = Memory::open(&directory.join("state"));
    let log = TestLog::open(&directory.join("wal"), 1);
    let before = timeline::last_position(&log.wal(), None).unwrap();
    let position = timeline::next_position(&before, 1, (1..=3).map(|id| (id, world.member(id))).collect()).unwrap();
    let index = timeline::read_position(&position).unwrap().index;
    memory.capture(index, position.clone())().unwrap();
    timeline::begin(&log.wal(), &position, Bytes::from_static(first.as_bytes())).unwrap();
    log.close();
    index
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_have_only_the_snapshot_cannot_elect_a_leader_and_drop_the_first_entry() {
    let mut world = World::empty(Net::grpc(), patient());
    let snapshot = restore(&world, "restored");
    world.net.isolate(1, &[2, 3]);
    for id in 1..=3 {
        world.start(id).await;
    }

    // Node 1 is cut off after it has sent the snapshot, and before it can send the log.
    let gates = (world.memory(2).install_gate.lock().await, world.memory(3).install_gate.lock().await);
    world.net.heal();
    for id in [2, 3] {
        world.status(id, "the installation to begin", |status| status.last_log == Some(snapshot)).await;
    }
    world.net.isolate(1, &[2, 3]);
    drop(gates);
    for id in [2, 3] {
        world.status(id, "the installation to end", |status| status.snapshot == Some(snapshot)).await;
        assert_eq!(world.memory(id).installed.load(Ordering::SeqCst), 1);
    }
    let elected = tokio::time::timeout(4 * patient().election_max, world.leader_among(&[2, 3])).await;

    world.net.heal();
    let last = world.write("next").await;
    world.all_hold(last, &["restored", "next"]).await;
    assert!(elected.is_err(), "node {elected:?} was elected without the first entry");
    for id in world.ids() {
        assert_eq!(world.replica(id).voters(), BTreeSet::from([1, 2, 3]), "node {id}");
    }
    world.finish().await;
}
