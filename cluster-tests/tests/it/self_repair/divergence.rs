//! State divergence: the majority of the voters decides which state is correct, and the diverged node fetches it from them.

use super::*;
use proto::v1::secrets_client::SecretsClient;

/// Starts three nodes that compare their states every two seconds. One has an injected fault that makes its state diverge
/// on every write under `apart/`. Also returns the index of that node.
async fn cluster_with_a_faulty_node(directory: &Path) -> (ProcessCluster, usize) {
    let mut cluster = ProcessCluster::prepare(directory, 3);
    cluster.set("scrub.state_check_ms=2000");
    cluster.start_all();
    let faulty = (cluster.ready().await + 1) % 3;
    put_all(&cluster.client(None).await, 0..30).await;
    cluster.kill(faulty);
    // This failpoint makes the node's state diverge from the others' when it applies log entries.
    cluster.set_env_var("HOLDFAST_FAULT", Some("fold: come apart"));
    cluster.start(faulty);
    cluster.set_env_var("HOLDFAST_FAULT", None);
    cluster.ready().await;
    (cluster, faulty)
}

async fn put_diverging(client: &Client, number: usize) {
    let value = v1::Value { kind: Some(v1::value::Kind::Bytes("another".into())) };
    let path = format!("apart/{number}");
    let put = v1::PutRequest { environment: ENVIRONMENT.into(), path, value: Some(value), ..Default::default() };
    client.secrets().put(put).await.expect("the cluster accepts a write");
}

/// How many `repair.<phase>` records the journal has for `node`.
async fn repair_count(client: &Client, phase: &str, node: usize) -> usize {
    let expected = format!("repair.{phase} node-{}", node + 1);
    repair_records(client).await.into_iter().filter(|repair| *repair == expected).count()
}

async fn clients(cluster: &ProcessCluster) -> Vec<Client> {
    let mut clients = Vec::new();
    for node in 0..cluster.len() {
        clients.push(cluster.client(Some(node)).await);
    }
    clients
}

fn divergence_marker(cluster: &ProcessCluster, node: usize) -> PathBuf {
    cluster.home(node).join("data/came-apart.json")
}

/// Reads from `node` until its state is repaired, and returns how many reads found it unavailable. No read may return a wrong value.
async fn refusals_until_repaired(cluster: &ProcessCluster, client: &Client, node: usize) -> usize {
    let node_client = cluster.client(Some(node)).await;
    let mut refused = 0;
    let read_continuously = async {
        for number in (0..30).cycle() {
            let get = v1::GetRequest { environment: ENVIRONMENT.into(), path: format!("app/{number}"), version: 0 };
            // The generated client has no retries, which could hide a refusal, and no timeout, which could pass for one.
            let response = match SecretsClient::new(node_client.service()).get(get).await {
                Ok(response) => response.into_inner(),
                Err(status) => {
                    refused += usize::from(status.code() == tonic::Code::Unavailable);
                    tokio::time::sleep(Duration::from_millis(5)).await;
                    continue;
                }
            };
            let Some(v1::value::Kind::Bytes(bytes)) = response.value.and_then(|value| value.kind) else { panic!("app/{number}") };
            assert_eq!(String::from_utf8_lossy(&bytes), value(number), "app/{number}");
        }
    };
    tokio::select! {
        () = read_continuously => unreachable!("the reads never end"),
        () = until_repaired(client, node) => {}
    }
    refused
}

#[tokio::test(flavor = "multi_thread")]
async fn a_diverged_node_stops_serving_and_recovers_the_state_from_its_peers() {
    let directory = tempfile::tempdir().unwrap();
    let (mut cluster, faulty) = cluster_with_a_faulty_node(directory.path()).await;
    let client = cluster.client_starting_at((faulty + 1) % 3).await;
    put_diverging(&client, 1).await;
    let refused = refusals_until_repaired(&cluster, &client, faulty).await;
    println!("{refused} reads were refused during the repair");
    assert!(refused > 0, "the diverged node never stopped serving reads");
    assert!(cluster.take_exited().is_empty(), "the node recovers without exiting");
    let logged = std::fs::read_to_string(cluster.log(faulty)).unwrap();
    assert!(logged.contains("this node's copy has diverged"), "{logged}");
    assert!(!divergence_marker(&cluster, faulty).exists());
    cluster.ready().await;
    assert_nodes_agree(&clients(&cluster).await).await;
    assert_values(&cluster.client(Some(faulty)).await, 0..30).await;
    assert_journals_complete(&cluster).await;
    assert_eq!((repair_count(&client, "began", faulty).await, damage_alert_count(&client).await), (1, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_diverged_leader_is_outvoted() {
    let directory = tempfile::tempdir().unwrap();
    let (mut cluster, faulty) = cluster_with_a_faulty_node(directory.path()).await;
    let client = cluster.client_starting_at((faulty + 1) % 3).await;
    // `even_so` is the API's name for force.
    let transfer = v1::MemberRequest { node_id: faulty as u64 + 1, even_so: false };
    until("the faulty node is the leader", || async {
        let _ = client.cluster().transfer_leader(transfer).await;
        cluster.ready().await == faulty
    })
    .await;
    put_diverging(&client, 1).await;
    until_repaired(&client, faulty).await;
    assert!(cluster.take_exited().is_empty());
    cluster.ready().await;
    assert_nodes_agree(&clients(&cluster).await).await;
    for other in (0..3).filter(|node| *node != faulty) {
        assert_eq!(repair_count(&client, "began", other).await, 0, "node {} is healthy and must not start a repair", other + 1);
    }
    assert_values(&cluster.client(Some(faulty)).await, 0..30).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_diverges_repeatedly_exits_and_refuses_to_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (mut cluster, faulty) = cluster_with_a_faulty_node(directory.path()).await;
    let client = cluster.client_starting_at((faulty + 1) % 3).await;
    let deadline = Instant::now() + REPAIR_TIMEOUT * 2;
    let mut number = 0;
    // Keep writing, so that the node has diverged again at every state check.
    while !cluster.take_exited().contains(&faulty) {
        assert!(Instant::now() < deadline, "the node has not given up: {}", cluster.log_tails());
        // During its last attempt the node records the failure in the journal. Pause the writes until it has done so.
        let is_last_attempt = std::fs::read_to_string(cluster.log(faulty)).unwrap().contains("the repair does not succeed");
        if !is_last_attempt || repair_count(&client, "failed", faulty).await > 0 {
            put_diverging(&client, number).await;
            number += 1;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(divergence_marker(&cluster, faulty).exists());
    cluster.start(faulty);
    assert_ne!(cluster.wait_for_exit(faulty, REPAIR_TIMEOUT), Some(0), "a restart must fail too");
    let logged = std::fs::read_to_string(cluster.log(faulty)).unwrap();
    assert!(logged.contains("diverged again"), "{logged}");
    assert!(repair_count(&client, "failed", faulty).await > 0);
    let alerts = client.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
    let subject = format!("node-{} state not repaired", faulty + 1);
    assert!(alerts.iter().any(|alert| alert.severity == "critical" && alert.subject == subject), "{alerts:?}");
    assert_values(&client, 0..30).await;
}
