//! Damage to data that no client reads, on a running node. The background scrub finds it, repairs it and reports it.

use super::*;
use std::fs::File;
use std::os::unix::fs::FileExt;

/// Starts three nodes that scrub their data continuously.
async fn scrubbed_cluster(directory: &Path) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(directory, 3);
    for setting in ["storage.segment_bytes=1048576", "replication.entries_kept=20", "scrub.pause_ms=300"] {
        cluster.set(setting);
    }
    cluster.set("scrub.bytes_per_second=67108864");
    cluster.start_all();
    cluster.ready().await;
    cluster
}

/// Flips one bit of a file that a running node has open.
fn flip_bit_in_place(file: &Path, offset: usize) {
    let file = File::options().read(true).write(true).open(file).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, offset as u64).unwrap();
    file.write_all_at(&[byte[0] ^ 1 << (offset % 8)], offset as u64).unwrap();
}

/// How many repairs of `node` have begun, and how many are done.
async fn begun_and_done(client: &Client, node: usize) -> (usize, usize) {
    let found = repair_records(client).await;
    let count = |word: &str| found.iter().filter(|repair| **repair == format!("repair.{word} node-{}", node + 1)).count();
    (count("began"), count("done"))
}

/// Waits until exactly `times` repairs of `node` have begun and are done.
async fn until_done(client: &Client, node: usize, times: usize) {
    until(&format!("{times} repairs are done"), || async { begun_and_done(client, node).await == (times, times) }).await;
}

async fn indicator(client: &Client, name: &str) -> v1::Indicator {
    let report = client.cluster().health(v1::HealthRequest {}).await.unwrap();
    report.indicators.into_iter().find(|indicator| indicator.name == name).unwrap()
}

async fn put_large_values(client: &Client, count: usize) {
    for number in 0..count {
        let bytes: Vec<u8> = (0..20_000_usize).map(|offset| (offset * 31 + number) as u8).collect();
        let put = v1::PutRequest {
            environment: ENVIRONMENT.into(),
            path: format!("big/{number}"),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(bytes.into())) }),
            ..Default::default()
        };
        client.secrets().put(put).await.expect("the cluster accepts a write");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scrub_repairs_files_damaged_on_a_running_node_before_they_are_needed() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = scrubbed_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_all(&client, 0..120).await;
    snapshot_all(&cluster).await;
    let victim = (cluster.ready().await + 1) % 3;
    let victim_client = cluster.client(Some(victim)).await;

    // Damage the active journal segment, and then again once it has become an older segment.
    let segment = data_files(&cluster, victim, "journal", "seg").into_iter().find(|file| used_bytes(file) > 0).unwrap();
    for times in 1..=2 {
        flip_bit_in_place(&segment, offset_in_a_frame(&segment));
        until_done(&client, victim, times).await;
    }
    let snapshot = data_files(&cluster, victim, "snapshots", "snapshot").pop().unwrap();
    flip_bit_in_place(&snapshot, std::fs::metadata(&snapshot).unwrap().len() as usize / 2);
    until_done(&client, victim, 3).await;
    until("the damaged snapshot is set aside and a good one exists", || async {
        data_files(&cluster, victim, "snapshots", "damaged").len() == 1
            && !data_files(&cluster, victim, "snapshots", "snapshot").is_empty()
    })
    .await;

    // Damage an older segment of the Raft log.
    put_large_values(&client, 120).await;
    let log = data_files(&cluster, victim, "wal", "seg");
    let written: Vec<&PathBuf> = log.iter().filter(|file| used_bytes(file) > 0).collect();
    assert!(written.len() > 1, "{log:?}");
    flip_bit_in_place(written[0], offset_in_a_frame(written[0]));
    until_done(&client, victim, 4).await;
    until("the damaged segment is removed", || async { !written[0].exists() }).await;

    assert!(damage_alert_count(&client).await >= 1);
    until("the damage indicator passes", || async { indicator(&victim_client, "damage").await.status == "pass" }).await;
    let head = victim_client.audit().head(v1::HeadRequest {}).await.unwrap();
    until("the journal is verified up to its head", || async {
        indicator(&victim_client, "verified").await.value.is_some_and(|verified_seq| verified_seq >= head.seq as f64)
    })
    .await;
    // `says` is the health indicator's message.
    assert!(indicator(&victim_client, "verified").await.says.contains("damage was found 4 times"));
    // The repairs are durable: the node restarts from its disk and finds no more damage.
    cluster.kill(victim);
    cluster.start(victim);
    cluster.ready().await;
    assert_values(&victim_client, 0..120).await;
    assert_journals_complete(&cluster).await;
    assert_eq!(begun_and_done(&client, victim).await, (4, 4));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scrub_compares_unread_rows_with_the_state_and_rewrites_damaged_ones() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = scrubbed_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_all(&client, 0..40).await;
    snapshot_all(&cluster).await;
    let victim = (cluster.ready().await + 1) % 3;
    cluster.kill(victim);
    // This failpoint makes each database row read as corrupt until this process has rewritten it.
    cluster.set_env_var("HOLDFAST_FAULT", Some("stores: rows at rest are damaged"));
    cluster.start(victim);
    cluster.ready().await;
    until_repaired(&client, victim).await;
    let victim_client = cluster.client(Some(victim)).await;
    until("a complete pass finds no more damage", || async {
        indicator(&victim_client, "verified").await.says.contains("damage was found 40 times")
            && indicator(&victim_client, "damage").await.status == "pass"
    })
    .await;
    assert_values(&victim_client, 0..40).await;
    assert_eq!(damage_alert_count(&client).await, 1);
    assert!(!repair_records(&client).await.contains(&format!("repair.failed node-{}", victim + 1)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pass_that_could_not_read_the_journal_is_not_complete() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set("scrub.pause_ms=300");
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    put_all(&client, 0..10).await;
    snapshot_all(&cluster).await;
    assert_eq!(indicator(&client, "verified").await.status, "pass");
    // No other member has a copy of it.
    let segment = data_files(&cluster, 0, "journal", "seg").into_iter().find(|file| used_bytes(file) > 0).unwrap();
    flip_bit_in_place(&segment, 0);
    until("the scrub reports what it could not read", || async {
        indicator(&client, "verified").await.says.contains("could not read a journal segment")
    })
    .await;
}
