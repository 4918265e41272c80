//! Measures and prints throughput and failover times. The asserted bounds are loose enough for any machine.
//!
//! `HOLDFAST_FIGURES=20 cargo test -p raft --release --test it performance -- --nocapture --test-threads 1` measures twenty times as long.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt};
use raft::{ProposeError, Replica, ReplicaConfig};

use crate::support::cluster::{Net, TestCluster, relaxed_config};

const PAYLOAD_BYTES: usize = 256;
/// No outage may last longer, on the busiest machine.
const OUTAGE_MAX: Duration = Duration::from_secs(10);

/// The factor by which to lengthen the measurements.
fn duration_factor() -> u32 {
    std::env::var("HOLDFAST_FIGURES").ok().and_then(|length| length.parse().ok()).unwrap_or(1)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn throughput_and_latency_by_proposals_in_flight() {
    for (name, net) in [("channels", Net::channel()), ("grpc", Net::grpc())] {
        // Relaxed timeouts keep the leader from losing its quorum when parallel tests starve it of CPU time.
        let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
        let leader = cluster.leader().await;
        cluster.write_at(leader, "the first connects").await;
        for in_flight in [1, 16, 128, 512] {
            let (rate, p50, p99) = load(cluster.replica(leader), in_flight, Duration::from_millis(200) * duration_factor()).await;
            assert!(rate > 1.0, "{name}: {rate} proposals a second");
            println!("{name}: {in_flight} in flight: {rate:.0}/s, p50 {p50:?}, p99 {p99:?}");
        }
        cluster.finish().await;
    }
}

/// Keeps `in_flight` proposals pending for `time`. Returns the rate per second, and the p50 and p99 latencies.
async fn load(replica: &Replica, in_flight: usize, time: Duration) -> (f64, Duration, Duration) {
    let payload = Bytes::from(vec![1; PAYLOAD_BYTES]);
    let timed = || {
        let started = Instant::now();
        let proposal = replica.propose(payload.clone());
        async move { proposal.await.map(|_| started.elapsed()) }
    };
    let mut waiting: FuturesUnordered<_> = (0..in_flight).map(|_| timed()).collect();
    let started = Instant::now();
    let mut latencies = Vec::new();
    while started.elapsed() < time {
        latencies.push(waiting.next().await.unwrap().unwrap());
        waiting.push(timed());
    }
    latencies.sort();
    let at = |part: usize| latencies[latencies.len() * part / 100];
    (latencies.len() as f64 / started.elapsed().as_secs_f64(), at(50), at(99))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn time_without_a_leader() {
    let mut cluster = TestCluster::with_nodes(Net::grpc(), ReplicaConfig::default(), 3).await;
    let mut outages = Vec::new();
    for _ in 0..duration_factor() {
        let leader = cluster.leader().await;
        let others = cluster.others(leader);
        cluster.net.isolate(leader, &others);
        outages.push(next_write(&cluster, &others).await);
        cluster.net.heal();
        let last = cluster.write("settled").await;
        cluster.wait_applied(leader, last).await;
    }
    outages.sort();
    assert!(outages.iter().all(|outage| *outage < OUTAGE_MAX), "{outages:?}");
    println!("isolated leader: p50 {:?}, max {:?}", outages[outages.len() / 2], outages.last().unwrap());

    let mut transfers = Vec::new();
    for _ in 0..duration_factor() {
        let leader = cluster.leader().await;
        let to = cluster.others(leader)[0];
        let started = Instant::now();
        cluster.replica(leader).transfer_leader(to).await.unwrap();
        next_write(&cluster, &[to]).await;
        transfers.push(started.elapsed());
    }
    transfers.sort();
    assert!(transfers.iter().all(|outage| *outage < OUTAGE_MAX), "{transfers:?}");
    println!("handed over: p50 {:?}, max {:?}", transfers[transfers.len() / 2], transfers.last().unwrap());

    let leader = cluster.leader().await;
    let started = Instant::now();
    let others = cluster.others(leader);
    cluster.stop(leader).await;
    let stopped = started.elapsed();
    next_write(&cluster, &others).await;
    println!("stopped leader: stopping {stopped:?}, next write {:?} after the start of it", started.elapsed());
    cluster.finish().await;
}

/// How long until one of `ids` acknowledges a write.
async fn next_write(cluster: &TestCluster, ids: &[u64]) -> Duration {
    let started = Instant::now();
    loop {
        for id in ids {
            match cluster.replica(*id).propose(Bytes::from_static(b"next")).await {
                Ok(_) => return started.elapsed(),
                Err(ProposeError::NotLeader { .. } | ProposeError::NoQuorum) => {}
                Err(other) => panic!("{other}"),
            }
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}
