//! Reads of a value whose database row is damaged or unavailable.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_row_is_fetched_from_another_node_and_repaired() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_all(&client, 0..40).await;
    snapshot_all(&cluster).await;
    let victim = (cluster.ready().await + 1) % 3;
    cluster.kill(victim);
    // This failpoint makes every database row read as corrupt.
    cluster.set_env_var("HOLDFAST_FAULT", Some("stores: every row is damaged"));
    cluster.start(victim);
    cluster.set_env_var("HOLDFAST_FAULT", None);
    cluster.ready().await;
    let victim_client = cluster.client(Some(victim)).await;
    assert_values(&victim_client, 0..40).await;
    until_repaired(&client, victim).await;
    assert_eq!(damage_alert_count(&client).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_row_without_a_good_replica_fails_with_a_clear_error() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set("replication.entries_kept=5");
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    put_all(&client, 0..3).await;
    snapshot_all(&cluster).await;
    cluster.kill(0);
    cluster.set_env_var("HOLDFAST_FAULT", Some("stores: every row is damaged"));
    cluster.start(0);
    cluster.ready().await;
    let get = v1::GetRequest { environment: ENVIRONMENT.into(), path: "app/1".into(), version: 0 };
    let refusal = client.secrets().get(get).await.unwrap_err();
    assert!(refusal.message.contains("this node's copy is damaged, and no other member provided a good one"), "{refusal:?}");
    until("the journal records the failed repair", || async {
        repair_records(&client).await.contains(&"repair.failed node-1".to_owned())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_fails_only_those_reads_of_a_stream_that_need_the_disk() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set("replication.entries_kept=5");
    cluster.start_all();
    cluster.ready().await;
    put_all(&cluster.client(None).await, 0..1).await;
    snapshot_all(&cluster).await;
    cluster.kill(0);
    // This failpoint makes opening a database for a read fail, as on a full disk.
    cluster.set_env_var("HOLDFAST_FAULT", Some("stores: no database reopens"));
    cluster.start(0);
    cluster.ready().await;
    let client = cluster.client(None).await;
    let stream = client.secrets().get_stream(64).await.unwrap();
    let cases = [("app/0", tonic::Code::Unavailable), ("app/none", tonic::Code::NotFound)].repeat(8);
    let get = |path: &str| v1::GetRequest { environment: ENVIRONMENT.into(), path: path.into(), version: 0 };
    let responses = futures::future::join_all(cases.iter().map(|case| stream.read(get(case.0)))).await;
    for (response, (path, code)) in responses.into_iter().zip(cases) {
        assert_eq!(response.unwrap_err().code, code, "{path}");
    }
}
