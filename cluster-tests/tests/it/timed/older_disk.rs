//! A follower restarts from an older copy of its disk, while the leader to which it acknowledged newer entries still leads.

use cluster_tests::checks::{assert_nodes_agree, verify_journal};
use cluster_tests::processes::{LONG_ELECTION_TIMEOUTS, ProcessCluster, READY_TIMEOUT, copy_directory};
use proto::v1;
use proto_client::Client;
use std::time::{Duration, Instant};

async fn put_range(client: &Client, from: u32, to: u32) {
    for number in from..to {
        let request = v1::PutRequest {
            environment: "production".into(),
            path: format!("app/{number}"),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(number.to_string().into_bytes().into())) }),
            ..Default::default()
        };
        client.secrets().put(request).await.unwrap();
    }
}

/// Waits for an alert about a node's disk.
async fn wait_for_node_alert(client: &Client) -> v1::Alert {
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        let alerts = client.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
        if let Some(alert) = alerts.into_iter().find(|alert| alert.kind == "node") {
            return alert;
        }
        assert!(Instant::now() < deadline, "no alert was raised");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_with_a_rolled_back_disk_exits_permanently_and_the_others_continue() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    // Only the leader's memory of earlier acknowledgements reveals the rollback, so the leader must not change.
    LONG_ELECTION_TIMEOUTS.iter().for_each(|setting| cluster.set(setting));
    cluster.start_all();
    let leader = cluster.ready().await;
    let node = (leader + 1) % cluster.len();
    let client = cluster.client(None).await;
    put_range(&client, 0, 20).await;
    let data = cluster.home(node).join("data");
    let older = directory.path().join("older");
    let newer = directory.path().join("newer");
    cluster.kill(node);
    copy_directory(&data, &older);
    cluster.start(node);
    assert_eq!(cluster.ready().await, leader, "the leader never changed");
    put_range(&client, 20, 70).await;

    cluster.kill(node);
    copy_directory(&data, &newer);
    std::fs::remove_dir_all(&data).unwrap();
    copy_directory(&older, &data);
    cluster.start(node);
    assert_eq!(cluster.wait_for_exit(node, READY_TIMEOUT), Some(1), "the node exits by itself");
    let log = std::fs::read_to_string(cluster.log(node)).unwrap();
    assert!(log.contains("its disk is an older one") && log.contains("under a new node id"), "{log}");
    cluster.start(node);
    assert_eq!(cluster.wait_for_exit(node, READY_TIMEOUT), Some(1), "the node refuses to restart");
    let log = std::fs::read_to_string(cluster.log(node)).unwrap();
    assert!(log.contains("lost-log says"), "{log}");

    put_range(&client, 70, 90).await;
    let alert = wait_for_node_alert(&client).await;
    assert!(
        alert.severity == "critical" && alert.text.contains(&format!("the log of node {} ends before", node + 1)),
        "{alert:?}"
    );
    assert_eq!(cluster.ready().await, leader, "the leader has not changed");
    assert!(cluster.take_exited().is_empty());
    for other in 0..cluster.len() {
        let log = std::fs::read_to_string(cluster.log(other)).unwrap();
        assert!(!log.contains("panicked"), "node {}: {log}", other + 1);
    }

    // With its up-to-date disk restored, the node rejoins.
    std::fs::remove_dir_all(&data).unwrap();
    copy_directory(&newer, &data);
    cluster.start(node);
    cluster.ready().await;
    put_range(&client, 90, 95).await;
    let mut clients = Vec::new();
    for node in 0..cluster.len() {
        clients.push(cluster.client(Some(node)).await);
    }
    assert_nodes_agree(&clients).await;
    for client in &clients {
        verify_journal(client).await;
    }
}
