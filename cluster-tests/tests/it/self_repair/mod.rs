//! Corruption on one node's disk. The node repairs what it can fetch from its peers, stays out of the cluster otherwise,
//! and never returns a wrong value.

mod bit_flips;
mod databases;
mod divergence;
mod files;
mod scrub;
mod values;

use cluster_tests::checks::{assert_nodes_agree, assert_secret_values, verify_journal};
use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::until;
use proto::v1;
use proto_client::Client;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const ENVIRONMENT: &str = "development";
/// How long a repair may take on a busy machine.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(60);

/// Starts three nodes with small segments and a short log, so that every kind of file contains data.
async fn start_cluster(directory: &Path) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(directory, 3);
    cluster.set("storage.segment_bytes=1048576");
    cluster.set("replication.entries_kept=20");
    cluster.start_all();
    cluster.ready().await;
    cluster
}

fn value(number: usize) -> String {
    format!("value {number} {}", "x".repeat(number * 37 % 900))
}

async fn put_all(client: &Client, numbers: std::ops::Range<usize>) {
    for number in numbers {
        let put = v1::PutRequest {
            environment: ENVIRONMENT.into(),
            path: format!("app/{number}"),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value(number).into_bytes().into())) }),
            ..Default::default()
        };
        client.secrets().put(put).await.expect("the cluster accepts a write");
    }
}

async fn get(client: &Client, number: usize) -> String {
    let get = v1::GetRequest { environment: ENVIRONMENT.into(), path: format!("app/{number}"), version: 0 };
    match client.secrets().get(get).await.expect("the read succeeds").value.and_then(|value| value.kind) {
        Some(v1::value::Kind::Bytes(bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
        other => panic!("{other:?}"),
    }
}

/// Asserts that every secret has the value that `put_all` wrote.
async fn assert_values(client: &Client, numbers: std::ops::Range<usize>) {
    // Single reads handle a damaged value in a different code path than batch reads.
    for number in numbers.clone().step_by(25) {
        assert_eq!(get(client, number).await, value(number), "app/{number}");
    }
    assert_secret_values(client, ENVIRONMENT, numbers.map(|number| (format!("app/{number}"), value(number).into_bytes()))).await;
}

/// Takes a snapshot on every node, so that the logs are purged and the values exist only in the databases.
async fn snapshot_all(cluster: &ProcessCluster) {
    for node in 0..cluster.len() {
        let snapshot = cluster.client(Some(node)).await.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await;
        assert!(snapshot.expect("a node takes a snapshot").index > 0);
    }
}

/// The files with this extension in the subdirectory `kind` of a node's data directory, sorted.
fn data_files(cluster: &ProcessCluster, node: usize, kind: &str, extension: &str) -> Vec<PathBuf> {
    let directory = cluster.home(node).join("data").join(kind);
    let mut files: Vec<PathBuf> = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|found| found == extension));
    files.sort();
    files
}

/// Flips one bit at each of the byte offsets.
fn flip_bits(file: &Path, offsets: impl IntoIterator<Item = usize>) {
    let mut bytes = std::fs::read(file).unwrap();
    for offset in offsets {
        bytes[offset] ^= 1 << (offset % 8);
    }
    std::fs::write(file, bytes).unwrap();
}

/// An offset about a third into a segment. It avoids the padding between frames, where a flipped bit damages nothing.
fn offset_in_a_frame(segment: &Path) -> usize {
    let third = used_bytes(segment) / 3;
    let frames = storage::segment::durable_ranges(segment, &std::fs::read(segment).unwrap());
    frames.iter().find(|frame| third < frame.end).map_or(third, |frame| third.max(frame.start))
}

/// The length of a preallocated file without its trailing zeros.
fn used_bytes(file: &Path) -> usize {
    let bytes = std::fs::read(file).unwrap();
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

/// The repair records in the journal (audit log), such as `repair.began node-2`, oldest first for each operation.
async fn repair_records(client: &Client) -> Vec<String> {
    let mut found = Vec::new();
    for operation in ["repair.began", "repair.done", "repair.failed"] {
        let query = v1::QueryRequest { operation: operation.into(), oldest_first: true, ..Default::default() };
        let mut records = client.audit().query(query).await.unwrap();
        while let Some(record) = futures::StreamExt::next(&mut records).await {
            let record = record.unwrap();
            assert_eq!(record.actor, "holdfast");
            found.push(format!("{} {}", record.operation, record.subject));
        }
    }
    found
}

/// Waits until the journal records that a repair of `node` began and finished.
async fn until_repaired(client: &Client, node: usize) {
    let began = format!("repair.began node-{}", node + 1);
    let done = format!("repair.done node-{}", node + 1);
    until("the journal records the finished repair", || async {
        let found = repair_records(client).await;
        found.contains(&began) && found.contains(&done)
    })
    .await;
}

/// Waits until every node has the journal from its first record, then checks that the nodes agree and each journal verifies.
async fn assert_journals_complete(cluster: &ProcessCluster) {
    let mut clients = Vec::new();
    for node in 0..cluster.len() {
        clients.push(cluster.client(Some(node)).await);
    }
    for client in &clients {
        until("the journal starts at its first record", || async {
            client.audit().head(v1::HeadRequest {}).await.is_ok_and(|head| head.first_seq == 1)
        })
        .await;
    }
    assert_nodes_agree(&clients).await;
    for client in &clients {
        verify_journal(client).await;
    }
}

async fn damage_alert_count(client: &Client) -> usize {
    let alerts = client.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
    alerts.iter().filter(|alert| alert.kind == "damage").count()
}
