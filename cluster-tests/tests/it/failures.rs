//! Kills nodes and cuts the power to their disks under load.

use cluster_tests::checks::assert_all_invariants;
use cluster_tests::disks::LoopDisk;
use cluster_tests::processes::ProcessCluster;
use cluster_tests::workload::{History, Workload};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

const WRITERS: usize = 6;
const READERS: usize = 6;

fn rounds(variable: &str, default: usize) -> usize {
    std::env::var(variable).ok().and_then(|count| count.parse().ok()).unwrap_or(default)
}

fn seed() -> u64 {
    let seed = std::env::var("HOLDFAST_TEST_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or_else(rand::random);
    println!("seed {seed} (set HOLDFAST_TEST_SEED to replay the fault timing)");
    seed
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_the_leader_under_load_loses_no_acknowledged_write_and_no_record_of_a_read() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    cluster.start_all();
    let mut leader = cluster.ready().await;
    let client = cluster.client(None).await;
    let mut history = History::default();
    for _ in 0..rounds("HOLDFAST_LEADER_KILLS", 3) {
        let workload = Workload::start(&[client.clone(), cluster.client(None).await], WRITERS, READERS, history);
        workload.wait_for_progress(20).await;
        tokio::time::sleep(Duration::from_millis(500)).await;
        cluster.kill(leader);
        tokio::time::sleep(Duration::from_millis(1500)).await;
        cluster.start(leader);
        leader = cluster.ready().await;
        history = workload.finish().await;
    }
    println!("{} acknowledged writes, {} answered reads", history.acknowledged(), history.reads.len());
    assert!(history.acknowledged() > 50 && history.reads.len() > 50, "the workload made too little progress");
    assert_all_invariants(&cluster, &history).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_leader_finishes_requests_in_flight_and_transfers_leadership() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    cluster.start_all();
    let leader = cluster.ready().await;
    let workload = Workload::start(&[cluster.client(None).await], WRITERS, READERS, History::default());
    tokio::time::sleep(Duration::from_millis(500)).await;
    cluster.signal(leader, libc::SIGTERM);
    assert_eq!(cluster.wait_for_exit(leader, Duration::from_secs(20)), Some(0), "a graceful shutdown exits with 0");
    tokio::time::sleep(Duration::from_millis(500)).await;
    cluster.start(leader);
    cluster.ready().await;
    let history = workload.finish().await;
    let lost = history.unacknowledged();
    assert_eq!(lost, 0, "every write was acknowledged after retries");
    assert_all_invariants(&cluster, &history).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_after_a_snapshot_that_ends_with_reads_rebuilds_no_database() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1).with_shipped_defaults();
    cluster.start_all();
    cluster.ready().await;
    let workload = Workload::start(&[cluster.client(None).await], 1, 1, History::default());
    tokio::time::sleep(Duration::from_millis(300)).await;
    let history = workload.finish().await;
    let client = cluster.client(None).await;
    for _ in 0..3 {
        client.cluster().status(proto::v1::StatusRequest {}).await.unwrap();
    }
    client.cluster().trigger_snapshot(proto::v1::TriggerSnapshotRequest {}).await.unwrap();
    cluster.kill(0);
    cluster.start(0);
    cluster.ready().await;
    let log = std::fs::read_to_string(cluster.log(0)).unwrap();
    assert!(!log.contains("rebuilding it"), "{log}");
    assert_all_invariants(&cluster, &history).await;
}

mod repeated {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn killing_all_nodes_at_once_loses_nothing_acknowledged() {
        let mut rng = ChaCha8Rng::seed_from_u64(seed());
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
        let mut history = History::default();
        let kills = rounds("HOLDFAST_KILLS", 20);
        for _ in 0..kills {
            cluster.start_all();
            cluster.ready().await;
            let workload = Workload::start(&[cluster.client(None).await], WRITERS, READERS, history);
            workload.wait_for_progress(WRITERS).await;
            tokio::time::sleep(Duration::from_millis(rng.random_range(0..800))).await;
            cluster.kill_all();
            history = workload.history();
            workload.abandon();
        }
        cluster.start_all();
        cluster.ready().await;
        println!(
            "{kills} kills of all nodes: {} acknowledged writes, {} answered reads",
            history.acknowledged(),
            history.reads.len()
        );
        assert!(history.acknowledged() > 50, "the workload made too little progress");
        assert_all_invariants(&cluster, &history).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn cutting_power_to_all_disks_at_once_loses_nothing_acknowledged() {
        let mut rng = ChaCha8Rng::seed_from_u64(seed());
        let directory = tempfile::tempdir().unwrap();
        let mut disks = Vec::new();
        for node in 0..3 {
            match LoopDisk::create(directory.path(), &format!("disk{node}"), 512) {
                Ok(disk) => disks.push(disk),
                Err(reason) => {
                    println!("NOT CHECKED: no loop-mounted disk here ({reason}); this test needs root and loop devices");
                    return;
                }
            }
        }
        let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
        cluster.set("storage.segment_bytes=2097152");
        // Small enough that power cuts interrupt snapshots and log purges.
        cluster.set("replication.snapshot_entries=400");
        cluster.set("replication.entries_kept=50");
        for (node, disk) in disks.iter().enumerate() {
            cluster.move_data(node, &disk.path().join("data"));
        }
        let mut history = History::default();
        let cuts = rounds("HOLDFAST_POWER_CUTS", 20);
        for _ in 0..cuts {
            cluster.start_all();
            cluster.ready().await;
            let workload = Workload::start(&[cluster.client(None).await], WRITERS, READERS, history);
            workload.wait_for_progress(WRITERS).await;
            tokio::time::sleep(Duration::from_millis(rng.random_range(0..800))).await;
            // Take the history before the first cut: an fdatasync in progress while the file system fails may still report
            // success.
            history = workload.history();
            for disk in &disks {
                disk.cut_power().unwrap();
            }
            cluster.kill_all();
            history.add_unacknowledged_writes(&workload.history());
            workload.abandon();
            for disk in &disks {
                disk.unmount().unwrap();
                disk.mount().unwrap();
            }
        }
        cluster.start_all();
        cluster.ready().await;
        println!(
            "{cuts} power cuts of all disks: {} acknowledged writes, {} answered reads",
            history.acknowledged(),
            history.reads.len()
        );
        assert!(history.acknowledged() > 50, "the workload made too little progress");
        assert_all_invariants(&cluster, &history).await;
        cluster.kill_all();
    }
}
