//! A value whose row is damaged is answered all the same.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_row_is_answered_from_another_node_and_put_back() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_all(&client, 0..40).await;
    snapshot_all(&cluster).await;
    let victim = (cluster.ready().await + 1) % 3;
    cluster.kill(victim);
    cluster.set_variable("HOLDFAST_FAULT", Some("stores: every row is damaged"));
    cluster.start(victim);
    cluster.set_variable("HOLDFAST_FAULT", None);
    cluster.ready().await;
    let back = cluster.client(Some(victim)).await;
    every_value_is_right(&back, 0..40).await;
    until_repaired(&client, victim).await;
    assert_eq!(damage_alerts(&client).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_row_that_nobody_else_has_is_refused_in_words() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set("replication.entries_kept=5");
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    put_all(&client, 0..3).await;
    snapshot_all(&cluster).await;
    cluster.kill(0);
    cluster.set_variable("HOLDFAST_FAULT", Some("stores: every row is damaged"));
    cluster.start(0);
    cluster.ready().await;
    let get = v1::GetRequest { environment: ENVIRONMENT.into(), path: "app/1".into(), version: 0 };
    let refusal = client.secrets().get(get).await.unwrap_err();
    assert!(refusal.message.contains("this node's copy is damaged, and no other member provided a good one"), "{refusal:?}");
    until("the journal says that it failed", || async { repairs(&client).await.contains(&"repair.failed node-1".to_owned()) })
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
    cluster.set_variable("HOLDFAST_FAULT", Some("stores: no database reopens"));
    cluster.start(0);
    cluster.ready().await;
    let client = cluster.client(None).await;
    let stream = client.secrets().get_stream(64).await.unwrap();
    let cases = [("app/0", tonic::Code::Unavailable), ("app/none", tonic::Code::NotFound)].repeat(8);
    let get = |path: &str| v1::GetRequest { environment: ENVIRONMENT.into(), path: path.into(), version: 0 };
    let answers = futures::future::join_all(cases.iter().map(|case| stream.read(get(case.0)))).await;
    for (answer, (path, code)) in answers.into_iter().zip(cases) {
        assert_eq!(answer.unwrap_err().code, code, "{path}");
    }
}
