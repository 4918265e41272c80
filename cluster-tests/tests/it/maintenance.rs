//! Maintenance of a running cluster. Clients must not notice restarts, drains or a disk that hangs.

use crate::command_line::CliFixture;
use cluster_tests::checks::assert_all_invariants;
use cluster_tests::disks::LoopDisk;
use cluster_tests::processes::ProcessCluster;
use cluster_tests::workload::{ENVIRONMENT, History, Workload};
use proto::v1;
use proto_client::Client;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::{Duration, Instant};

const WRITERS: usize = 6;
const READERS: usize = 6;

/// Asserts that every request succeeded, possibly after retries.
pub(crate) fn assert_no_request_failed(history: &History) {
    let unanswered = history.unacknowledged();
    assert_eq!(unanswered, 0, "every write was acknowledged after retries");
    assert_eq!(history.unanswered_reads, Vec::<String>::new(), "every read was answered after retries");
}

/// Waits until this many more writes of the workload are acknowledged.
pub(crate) async fn wait_for_writes(workload: &Workload, writes: usize) {
    let before = workload.acknowledged();
    let deadline = Instant::now() + Duration::from_secs(60);
    while workload.acknowledged() < before + writes {
        assert!(Instant::now() < deadline, "the workload makes no progress");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn put(client: &Client, path: &str) -> Result<u64, proto_client::ClientError> {
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes("v".into())) });
    let put = v1::PutRequest { environment: ENVIRONMENT.into(), path: path.into(), value, ..Default::default() };
    client.secrets().put(put).await.map(|done| done.version)
}

#[tokio::test(flavor = "multi_thread")]
async fn no_request_fails_during_a_rolling_restart() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    cluster.ready().await;
    let mut clients = Vec::new();
    for first in 0..cluster.len() {
        clients.push(cluster.client_starting_at(first).await);
    }
    let workload = Workload::start(&clients, WRITERS, READERS, History::default());
    wait_for_writes(&workload, 50).await;
    for node in 0..cluster.len() {
        cluster.signal(node, libc::SIGTERM);
        assert_eq!(cluster.wait_for_exit(node, Duration::from_secs(20)), Some(0), "a graceful shutdown exits with 0");
        cluster.start(node);
        cluster.ready().await;
        wait_for_writes(&workload, 50).await;
    }
    let history = workload.finish().await;
    println!("{} acknowledged writes, {} answered reads", history.acknowledged(), history.reads.len());
    assert_no_request_failed(&history);
    assert_all_invariants(&cluster, &history).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drained_leader_transfers_leadership_and_rejects_requests_until_it_is_resumed() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    let leader = cluster.ready().await;
    let node_id = leader as u64 + 1;
    let workload = Workload::start(&[cluster.client_starting_at(leader).await], WRITERS, READERS, History::default());
    wait_for_writes(&workload, 20).await;

    let client = cluster.client(None).await;
    // `even_so` is the API's name for force.
    let drained = client.cluster().drain(v1::MemberRequest { node_id, even_so: false }).await.unwrap();
    assert_ne!(drained.leader_id, node_id, "a drained leader transfers leadership");
    let drained_node = cluster.client(Some(leader)).await.with_timeout(Duration::from_millis(500));
    let refused = put(&drained_node, "drain/refused").await.unwrap_err();
    assert_eq!(refused.code, tonic::Code::Unavailable);
    assert!(refused.message.contains("accepts no requests"), "{refused}");
    let status = drained_node.with_timeout(Duration::from_secs(5)).cluster().status(v1::StatusRequest {}).await.unwrap();
    assert!(status.draining, "a drained node still reports its status");
    wait_for_writes(&workload, 20).await;

    client.cluster().resume(v1::MemberRequest { node_id, even_so: false }).await.unwrap();
    put(&drained_node.with_timeout(Duration::from_secs(5)), "drain/taken").await.unwrap();
    let history = workload.finish().await;
    assert_no_request_failed(&history);
    assert_all_invariants(&cluster, &history).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_continues_after_its_node_is_drained_and_resumed() {
    let cli = CliFixture::start(1).await;
    let client = cli.cluster.client(None).await;
    let mut watch = cli.command(&["watch", "watched", "-e", ENVIRONMENT, "--after-seq", "1", "-o", "json"]);
    let mut watch = watch.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let mut next_changed_path =
        || lines.next().map(|line| serde_json::from_str::<serde_json::Value>(&line.unwrap()).unwrap()["path"].clone());
    put(&client, "watched/before").await.unwrap();
    assert_eq!(next_changed_path(), Some("watched/before".into()));
    cli.stdout_of(&["cluster", "drain", "1"]);
    cli.stdout_of(&["cluster", "resume", "1"]);
    put(&client, "watched/after").await.unwrap();
    assert_eq!(next_changed_path(), Some("watched/after".into()));
    watch.kill().and_then(|()| watch.wait()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn draining_an_unknown_node_fails_with_not_found() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let refused = cluster.client(None).await.cluster().drain(v1::MemberRequest { node_id: 9, even_so: false }).await.unwrap_err();
    assert_eq!(refused.code, tonic::Code::NotFound);
    assert!(refused.message.contains("node 9 is not a member"), "{refused}");
}

mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_leader_with_a_hung_disk_is_replaced_and_rejoins_when_the_disk_recovers() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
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
        for (node, disk) in disks.iter().enumerate() {
            cluster.move_data(node, &disk.path().join("data"));
        }
        cluster.start_all();
        let leader = cluster.ready().await;
        let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
        let workload = Workload::start(&[cluster.client_starting_at(others[0]).await], WRITERS, READERS, History::default());
        wait_for_writes(&workload, 20).await;

        let frozen = disks[leader].freeze().unwrap();
        let frozen_at = Instant::now();
        let observer = cluster.client(Some(others[0])).await;
        // Until the hang is detected, the followers commit what the leader sends them: a quorum does not need the leader's disk.
        while observer.cluster().status(v1::StatusRequest {}).await.is_ok_and(|status| status.leader_id == leader as u64 + 1) {
            assert!(frozen_at.elapsed() < Duration::from_secs(20), "the node is still the leader although its disk hangs");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        println!("another node became the leader after {:?}", frozen_at.elapsed());
        wait_for_writes(&workload, 10 * WRITERS).await;
        drop(frozen);
        cluster.ready().await;
        let history = workload.finish().await;
        assert_no_request_failed(&history);
        assert_all_invariants(&cluster, &history).await;
        cluster.kill_all();
    }
}
