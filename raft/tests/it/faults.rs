//! How a node handles failures of its state machine, its disk and its peers.

use std::{sync::atomic::Ordering, time::Duration};

use bytes::Bytes;
use futures::stream::{FuturesOrdered, StreamExt};
use raft::{ProposeError, ReadError, ReplicaConfig, Role};
use storage::disk::memory::Faults;
use storage_crypto::SeededEntropy;

use crate::support::{
    cluster::{Net, TestCluster, relaxed_config},
    machine::POISON_PAYLOAD,
    wait_for,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_cannot_apply_a_committed_entry_stops_rather_than_diverge() {
    let cluster = TestCluster::with_nodes(Net::channel(), relaxed_config(), 1).await;
    cluster.write("fits").await;
    let outcome = wait_for("an answer", cluster.replica(1).propose(Bytes::from_static(POISON_PAYLOAD))).await;
    assert!(matches!(outcome, Err(ProposeError::Unknown(_))), "{outcome:?}");

    let mut role = cluster.replica(1).watch_role();
    let stopped = wait_for("the node to stop", role.wait_for(|role| matches!(role, Role::Stopped { .. }))).await.unwrap().clone();
    let Role::Stopped { reason } = stopped else { unreachable!() };
    assert!(reason.contains("the test says so"), "{reason}");
    assert_eq!(cluster.memory(1).payloads(), ["fits"]);

    let refused = wait_for("a refusal", cluster.replica(1).propose(Bytes::from_static(b"more"))).await.unwrap_err();
    assert!(matches!(refused, ProposeError::Stopped(_)), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_that_cannot_be_written_does_not_stop_the_node() {
    let cluster = TestCluster::with_nodes(Net::channel(), ReplicaConfig { snapshot_entries: 3, ..relaxed_config() }, 1).await;
    cluster.memory(1).full.store(true, Ordering::SeqCst);
    for payload in ["a", "b", "c", "d"] {
        cluster.write(payload).await;
    }
    assert!(cluster.replica(1).trigger_snapshot().await.is_err());
    let last = cluster.write("e").await;

    cluster.memory(1).full.store(false, Ordering::SeqCst);
    assert_eq!(cluster.replica(1).trigger_snapshot().await.unwrap(), Some(last));
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_of_an_outdated_state_is_restarted() {
    let cluster = TestCluster::with_nodes(Net::channel(), relaxed_config(), 1).await;
    let last = cluster.write("a").await;
    cluster.memory(1).outdated.store(2, Ordering::SeqCst);
    assert_eq!(cluster.replica(1).trigger_snapshot().await.unwrap(), Some(last));
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_is_taken_at_the_entry_threshold() {
    let config = ReplicaConfig { snapshot_entries: 20, entries_kept: 5, ..relaxed_config() };
    let cluster = TestCluster::with_nodes(Net::channel(), config, 1).await;
    for _ in 0..30 {
        cluster.write("entry").await;
    }
    cluster.wait_status(1, "a snapshot and a purge", |status| status.snapshot > Some(15) && status.purged > Some(5)).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_is_taken_at_the_byte_threshold() {
    let config = ReplicaConfig { snapshot_bytes: 16 << 20, entries_kept: 0, ..relaxed_config() };
    let cluster = TestCluster::with_nodes(Net::channel(), config, 1).await;
    let before = cluster.replica(1).status().snapshot;
    assert_eq!(before, None);
    for _ in 0..16 {
        let proposal = cluster.replica(1).propose(Bytes::from(vec![1; 1 << 20]));
        wait_for("a large entry to commit", proposal).await.unwrap();
    }
    cluster.wait_status(1, "a snapshot", |status| status.snapshot.is_some()).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_fails_after_shutdown() {
    let cluster = TestCluster::with_nodes(Net::channel(), relaxed_config(), 1).await;
    let replica = cluster.replica(1).clone();
    wait_for("the node to stop", replica.shutdown()).await;
    assert_eq!(*replica.watch_role().borrow(), Role::Stopped { reason: "stopped".to_owned() });
    assert!(matches!(replica.propose(Bytes::new()).await, Err(ProposeError::Stopped(_))));
    assert!(replica.read_barrier().await.is_err());
    assert!(replica.trigger_snapshot().await.is_err());
    assert!(replica.add_learner(9, cluster.member(9)).await.is_err());
    wait_for("to stop twice", replica.shutdown()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sync_that_fails_stops_the_node_and_nothing_is_acknowledged_after_it() {
    let cluster = TestCluster::with_memory_disks(Net::channel(), relaxed_config(), 1).await;
    cluster.write("durable").await;
    let faults = Faults { fail_sync_from: Some(cluster.disk(1).syncs() + 1), ..Faults::default() };
    cluster.disk(1).set_faults(faults);
    let lost = wait_for("an answer", cluster.replica(1).propose(Bytes::from_static(b"lost"))).await;
    assert!(matches!(lost, Err(ProposeError::Unknown(_))), "{lost:?}");

    let mut role = cluster.replica(1).watch_role();
    wait_for("the node to stop", role.wait_for(|role| matches!(role, Role::Stopped { .. }))).await.unwrap();
    assert!(cluster.replica(1).log_failure().is_some());
    assert_eq!(cluster.memory(1).payloads(), ["durable"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_acknowledged_write_survives_when_all_nodes_lose_power_at_once() {
    let mut cluster = TestCluster::with_memory_disks(Net::channel(), relaxed_config(), 3).await;
    let mut acknowledged = Vec::new();
    let mut number = 0_u64;
    for round in 0..4 {
        let mut leader = cluster.leader().await;
        let mut waiting = FuturesOrdered::new();
        while acknowledged.len() < 40 * (round + 1) {
            while waiting.len() < 16 {
                let payload = Bytes::from(number.to_string());
                number += 1;
                let proposal = cluster.replica(leader).propose(payload.clone());
                waiting.push_back(async move { proposal.await.map(|_| payload) });
            }
            let answer = wait_for("an answer", waiting.next()).await.unwrap();
            match answer {
                Ok(payload) => acknowledged.push(payload),
                Err(_) => leader = cluster.leader().await,
            }
        }
        // Cut the power while proposals are in flight.
        for id in cluster.ids() {
            cluster.disk(id).cut_power(&SeededEntropy::new(round as u64 * 10 + id));
        }
        drop(waiting);
        for id in cluster.ids() {
            cluster.stop(id).await;
        }
        for id in 1..=3 {
            cluster.start(id).await;
        }
        cluster.write("settled").await;
        acknowledged.push(Bytes::from_static(b"settled"));
    }
    let last = cluster.write("end").await;
    for id in cluster.ids() {
        cluster.wait_applied(id, last).await;
        let payloads = cluster.memory(id).payloads();
        let mut rest = payloads.iter();
        for payload in &acknowledged {
            assert!(rest.any(|held| held == payload), "node {id} lost {payload:?}, or holds it out of order");
        }
        assert_eq!(payloads, cluster.memory(1).payloads(), "node {id} differs from node 1");
    }
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reconnection_attempts_to_a_stopped_node_are_rate_limited() {
    let mut cluster = TestCluster::with_nodes(Net::grpc(), relaxed_config(), 3).await;
    let leader = cluster.leader().await;
    let stopped_node = cluster.others(leader)[0];
    let Net::Grpc { links, .. } = &cluster.net else { unreachable!() };
    let links = links.clone();
    links.refuse_connections(stopped_node);
    cluster.stop(stopped_node).await;
    // Ignore connection attempts from before the leader noticed the failure.
    cluster.write_at(leader, "without it").await;
    let before = links.dials();
    tokio::time::sleep(Duration::from_secs(2)).await;
    let dials = links.dials() - before;
    // Ten heartbeats and five streams a second, and some for votes.
    assert!(dials < 100, "{dials} connections tried in two seconds");

    links.accept_connections(stopped_node);
    cluster.start(stopped_node).await;
    let last = cluster.write_at(leader, "with it").await;
    cluster.wait_applied(stopped_node, last).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_a_stalled_disk_steps_down_and_follows_after_it_recovers() {
    // With a lower limit than the default, a busy machine deposes the leader before its disk stalls.
    let cluster = TestCluster::with_memory_disks(Net::channel(), relaxed_config(), 3).await;
    cluster.write("before").await;
    let leader = cluster.leader().await;

    cluster.disk(leader).set_faults(Faults { hang_syncs: true, ..Faults::default() });
    let hanging = cluster.replica(leader).propose(Bytes::from_static(b"under way"));
    let mut stalled = cluster.replica(leader).watch_stalled();
    wait_for("the leader to notice", stalled.wait_for(|stalled| *stalled)).await.unwrap();
    let next = cluster.leader_among(&cluster.others(leader)).await;
    cluster.write_at(next, "after").await;

    cluster.disk(leader).set_faults(Faults::default());
    wait_for("the disk to write", stalled.wait_for(|stalled| !*stalled)).await.unwrap();
    // Either outcome is valid, because the followers may or may not have received the entry.
    drop(wait_for("the pending proposal to finish", hanging).await);
    let last = cluster.write("last").await;
    for id in cluster.ids() {
        cluster.wait_applied(id, last).await;
        assert_eq!(cluster.memory(id).payloads(), cluster.memory(next).payloads(), "node {id} differs");
    }
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followers_with_stalled_disks_do_not_form_a_quorum() {
    let config = ReplicaConfig { disk_stall: Duration::from_millis(300), ..relaxed_config() };
    let cluster = TestCluster::with_memory_disks(Net::grpc(), config, 3).await;
    let leader = cluster.leader().await;
    cluster.write_at(leader, "before").await;
    let hang = |hang_syncs| {
        cluster.others(leader).into_iter().for_each(|id| cluster.disk(id).set_faults(Faults { hang_syncs, ..Faults::default() }));
    };

    hang(true);
    drop(cluster.replica(leader).propose(Bytes::from_static(b"under way")));
    for id in cluster.others(leader) {
        wait_for("the follower to notice", cluster.replica(id).watch_stalled().wait_for(|stalled| *stalled)).await.unwrap();
    }
    let confirmed = cluster.replica(leader).read_barrier().await;
    hang(false);
    assert!(matches!(confirmed, Err(ReadError::NoQuorum(_))), "{confirmed:?}");
    cluster.write("after").await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_is_sent_once_although_the_lease_expires_while_it_is_installed() {
    let mut cluster = TestCluster::with_nodes(Net::grpc(), ReplicaConfig { entries_kept: 0, ..relaxed_config() }, 3).await;
    let leader = cluster.leader().await;
    let [behind, gone] = cluster.others(leader)[..] else { panic!("three nodes") };
    cluster.stop(behind).await;
    cluster.write_at(leader, "a").await;
    let snapshot = cluster.write_at(leader, "b").await;
    cluster.replica(leader).trigger_snapshot().await.unwrap();
    cluster.wait_status(leader, "the log to be purged", |status| status.purged == Some(snapshot)).await;
    // Only the leader can be elected, so it has to finish the transfer.
    cluster.write_at(leader, "newer than the snapshot").await;

    cluster.net.isolate(behind, &[leader, gone]);
    cluster.start(behind).await;
    let gate = cluster.memory(behind).install_gate.lock().await;
    cluster.net.heal();
    cluster.wait_status(behind, "the installation to begin", |status| status.last_log == Some(snapshot)).await;
    cluster.net.isolate(gone, &[leader, behind]);
    let expired = relaxed_config().election_max + relaxed_config().heartbeat;
    cluster
        .wait_status(leader, "the lease to expire", |status| status.quorum_acknowledged.is_some_and(|ago| ago > expired))
        .await;
    drop(gate);

    let last = cluster.write("c").await;
    cluster.wait_applied(behind, last).await;
    assert_eq!(cluster.memory(behind).received.load(Ordering::SeqCst), 1);
    cluster.finish().await;
}

mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_slow_follower_does_not_delay_commits() {
        let net = Net::channel();
        let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
        let leader = cluster.leader().await;
        let [slow, _] = cluster.others(leader)[..] else { panic!("three nodes") };
        let Net::Channel(hub) = &cluster.net else { unreachable!() };
        let delay = Duration::from_millis(200);
        hub.delay(leader, slow, delay);
        let started = tokio::time::Instant::now();
        let mut last = 0;
        for _ in 0..10 {
            last = cluster.write_at(leader, "entry").await;
        }
        assert!(started.elapsed() < 10 * delay, "{:?}", started.elapsed());
        cluster.wait_applied(slow, last).await;
        cluster.finish().await;
    }
}
