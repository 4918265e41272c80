//! Damage to each kind of file of a stopped node: the journal, snapshots, the Raft log, and the whole disk.

use super::*;
use cluster_tests::processes::add_learner_request;

/// Writes 120 values and takes two snapshots on every node, so that no node's log still starts at the first entry.
async fn put_with_snapshots(cluster: &ProcessCluster, client: &Client) {
    put_all(client, 0..60).await;
    snapshot_all(cluster).await;
    put_all(client, 60..120).await;
    snapshot_all(cluster).await;
}

fn damage_every_snapshot(cluster: &ProcessCluster, node: usize) {
    for file in data_files(cluster, node, "snapshots", "snapshot") {
        let middle = std::fs::metadata(&file).unwrap().len() as usize / 2;
        flip_bits(&file, [middle]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_journal_is_fetched_from_the_other_nodes() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_all(&client, 0..120).await;
    snapshot_all(&cluster).await;
    let victim = (cluster.ready().await + 1) % 3;
    cluster.kill(victim);
    let journal = data_files(&cluster, victim, "journal", "seg");
    for file in journal.iter().filter(|file| used_bytes(file) > 0) {
        flip_bits(file, [offset_in_a_frame(file)]);
    }
    cluster.start(victim);
    cluster.ready().await;
    until_repaired(&client, victim).await;
    assert_journals_complete(&cluster).await;
    assert_eq!(damage_alert_count(&client).await, 1);
    let victim_client = cluster.client(Some(victim)).await;
    assert_values(&victim_client, 0..120).await;
    assert!(victim_client.cluster().status(v1::StatusRequest {}).await.unwrap().damages.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_an_intact_snapshot_fetches_the_state_from_a_peer() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_with_snapshots(&cluster, &client).await;
    let victim = (cluster.ready().await + 1) % 3;
    cluster.kill(victim);
    put_all(&client, 120..130).await;
    damage_every_snapshot(&cluster, victim);
    cluster.start(victim);
    cluster.ready().await;
    until_repaired(&client, victim).await;
    let victim_client = cluster.client(Some(victim)).await;
    assert_values(&victim_client, 0..130).await;
    assert_journals_complete(&cluster).await;
    assert!(!data_files(&cluster, victim, "snapshots", "snapshot").is_empty());
    // The repaired node also restarts from its own disk.
    cluster.kill(victim);
    cluster.start(victim);
    cluster.ready().await;
    assert_values(&cluster.client(Some(victim)).await, 0..130).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_snapshot_is_used_if_the_log_continues_from_it() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    put_all(&client, 0..20).await;
    snapshot_all(&cluster).await;
    put_all(&client, 20..40).await;
    snapshot_all(&cluster).await;
    put_all(&client, 40..50).await;
    cluster.kill(0);
    let snapshots = data_files(&cluster, 0, "snapshots", "snapshot");
    assert_eq!(snapshots.len(), 2);
    flip_bits(&snapshots[1], [200]);
    cluster.start(0);
    cluster.ready().await;
    until_repaired(&client, 0).await;
    assert_values(&client, 0..50).await;
    assert_journals_complete(&cluster).await;
    assert_eq!(data_files(&cluster, 0, "snapshots", "damaged").len(), 1, "the damaged snapshot is kept for diagnosis");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_damaged_or_lost_log_refuses_to_start_and_the_others_continue() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_all(&client, 0..40).await;
    let victim = (cluster.ready().await + 1) % 3;
    cluster.kill(victim);
    let log = data_files(&cluster, victim, "wal", "seg");
    let original: Vec<Vec<u8>> = log.iter().map(|file| std::fs::read(file).unwrap()).collect();
    let first = &log[0];
    let end = used_bytes(&log[0]);
    flip_bits(first, [end / 3]);
    cluster.start(victim);
    assert_ne!(cluster.wait_for_exit(victim, REPAIR_TIMEOUT), Some(0));
    put_all(&client, 40..50).await;
    for file in &log {
        std::fs::remove_file(file).unwrap();
    }
    cluster.start(victim);
    assert_ne!(cluster.wait_for_exit(victim, REPAIR_TIMEOUT), Some(0));
    let logged = std::fs::read_to_string(cluster.log(victim)).unwrap();
    assert!(logged.contains("is damaged at offset"), "{logged}");
    assert!(logged.contains("its log is lost, so it must not rejoin under the same node id"), "{logged}");
    assert_values(&client, 0..50).await;
    // The failed starts changed nothing: with its original log restored, the node rejoins.
    for (file, bytes) in log.iter().zip(original) {
        std::fs::write(file, bytes).unwrap();
    }
    cluster.start(victim);
    cluster.ready().await;
    assert_values(&cluster.client(Some(victim)).await, 0..50).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_destroyed_disk_is_replaced_by_a_new_node_that_fetches_all_data() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_all(&client, 0..60).await;
    snapshot_all(&cluster).await;
    put_all(&client, 60..80).await;
    let victim = (cluster.ready().await + 1) % 3;
    cluster.kill(victim);
    std::fs::remove_dir_all(cluster.home(victim).join("data")).unwrap();
    put_all(&client, 80..100).await;
    let plan = cluster.add_node();
    client.cluster().add_learner(add_learner_request(&plan)).await.unwrap();
    let joined = cluster.client(Some(3)).await;
    let replace = v1::ReplaceRequest { node_id: victim as u64 + 1, by_node_id: plan.id };
    until("the new node is a voter", || async { client.cluster().replace(replace).await.is_ok() }).await;
    let members = client.cluster().status(v1::StatusRequest {}).await.unwrap().members;
    assert!(members.len() == 3 && members.iter().all(|member| member.voter && member.node_id != replace.node_id), "{members:?}");
    until("the new node holds the journal from its first record", || async {
        joined.audit().head(v1::HeadRequest {}).await.is_ok_and(|head| head.first_seq == 1)
    })
    .await;
    verify_journal(&joined).await;
    assert_values(&joined, 0..100).await;
}

mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_node_that_waits_for_its_peers_during_startup_stops_on_sigterm() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = start_cluster(directory.path()).await;
        let client = cluster.client(None).await;
        put_with_snapshots(&cluster, &client).await;
        put_all(&client, 120..130).await;
        cluster.kill_all();
        damage_every_snapshot(&cluster, 0);
        cluster.start(0);
        let log = cluster.log(0);
        until("the damage is found", || async {
            std::fs::read_to_string(&log).unwrap().contains("damage was found; it is being repaired")
        })
        .await;
        let signalled_at = Instant::now();
        cluster.signal(0, libc::SIGTERM);
        assert_eq!(cluster.wait_for_exit(0, REPAIR_TIMEOUT), Some(0));
        assert!(signalled_at.elapsed() < Duration::from_secs(10), "it stopped after {:?}", signalled_at.elapsed());
        // Once its peers are running, the node starts and has lost nothing.
        cluster.start_all();
        cluster.ready().await;
        assert_values(&cluster.client(Some(0)).await, 0..130).await;
        assert_journals_complete(&cluster).await;
    }
}
