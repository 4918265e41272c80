//! The seal of real nodes: initializing, unsealing with shares, sealing and rekeying through the API, without losing data.

use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT};
use proto::v1;
use proto_client::{Client, ClientConfig};
use std::time::{Duration, Instant};
use tonic::Code;

/// A client of one node without a token.
pub(crate) async fn unauthenticated_client(cluster: &ProcessCluster, node: usize) -> Client {
    let text = std::fs::read_to_string(cluster.kit().join("client.toml")).unwrap();
    let address = text.split('"').filter(|part| part.starts_with("https://")).nth(node).unwrap().to_owned();
    let mut config = ClientConfig::new([address]);
    config.ca_pem = Some(std::fs::read(cluster.kit().join("ca.pem")).unwrap());
    // Deriving a key from a passphrase is slow on a busy machine.
    config.timeout = Duration::from_secs(20);
    proto_client::testing::connect_with_long_ping_timeout(config).await.unwrap()
}

pub(crate) async fn unauthenticated_clients(cluster: &ProcessCluster) -> Vec<Client> {
    let mut clients = Vec::new();
    for node in 0..cluster.len() {
        clients.push(unauthenticated_client(cluster, node).await);
    }
    clients
}

pub(crate) async fn seal_status(client: &Client) -> Option<v1::SealStatusResponse> {
    client.seal().status(v1::SealStatusRequest {}).await.ok()
}

pub(crate) async fn wait_for_phase(client: &Client, phase: &str) -> v1::SealStatusResponse {
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        let current = seal_status(client).await;
        if let Some(status) = current.as_ref().filter(|status| status.phase == phase) {
            return status.clone();
        }
        assert!(Instant::now() < deadline, "the node is {current:?}, not {phase}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

pub(crate) fn share(text: &str) -> v1::UnsealRequest {
    v1::UnsealRequest { share: text.to_owned(), ..Default::default() }
}

pub(crate) async fn unseal_error(client: &Client, request: v1::UnsealRequest) -> String {
    client.seal().unseal(request).await.unwrap_err().message
}

/// Starts three nodes and initializes them through the API. Returns the cluster, still sealed, and its shares.
async fn initialized(directory: &std::path::Path, shares: u32, threshold: u32) -> (ProcessCluster, Vec<String>) {
    let request = v1::InitRequest { shares, threshold, ..Default::default() };
    let (cluster, response) = initialized_with(directory, request).await;
    (cluster, response.shares)
}

/// Like [`initialized`], for any kind of seal. Returns the full response.
pub(crate) async fn initialized_with(
    directory: &std::path::Path,
    request: v1::InitRequest,
) -> (ProcessCluster, v1::InitResponse) {
    let mut cluster = ProcessCluster::prepare_without_keys(directory, 3);
    cluster.start_all();
    let response = init(&cluster, request).await;
    (cluster, response)
}

/// Initializes the first node of a running cluster, and has the other nodes adopt its seal file.
pub(crate) async fn init(cluster: &ProcessCluster, request: v1::InitRequest) -> v1::InitResponse {
    let clients = unauthenticated_clients(cluster).await;
    for client in &clients {
        wait_for_phase(client, "uninitialized").await;
    }
    let setup_code = cluster.setup_code();
    let request = v1::InitRequest { setup_code: setup_code.clone(), ..request };
    let response = clients[0].seal().init(request.clone()).await.unwrap();
    let again = clients[0].seal().init(request).await.unwrap_err();
    assert_eq!(again.code, Code::FailedPrecondition, "{}", again.message);
    for client in &clients[1..] {
        client
            .seal()
            .adopt(v1::AdoptRequest { seal_file: response.seal_file.clone(), setup_code: setup_code.clone() })
            .await
            .unwrap();
    }
    cluster.save_root_token(&response.root_token);
    response
}

/// Unseals every node with these shares.
pub(crate) async fn unseal_all(cluster: &ProcessCluster, shares: &[String]) {
    for client in unauthenticated_clients(cluster).await {
        wait_for_phase(&client, "sealed").await;
        for text in shares {
            client.seal().unseal(share(text)).await.unwrap();
        }
        wait_for_phase(&client, "unsealed").await;
    }
    cluster.ready().await;
}

pub(crate) async fn put(client: &Client, path: &str, value: &[u8]) {
    let request = v1::PutRequest {
        environment: "production".into(),
        path: path.into(),
        value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.to_vec().into())) }),
        ..Default::default()
    };
    client.secrets().put(request).await.unwrap();
}

pub(crate) async fn get(client: &Client, path: &str) -> Vec<u8> {
    let request = v1::GetRequest { environment: "production".into(), path: path.into(), ..Default::default() };
    match client.secrets().get(request).await.unwrap().value.unwrap().kind.unwrap() {
        v1::value::Kind::Bytes(bytes) => bytes.to_vec(),
        v1::value::Kind::Fields(_) => panic!("expected a bytes value"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_initialized_through_the_api_and_three_of_five_shares_unseal_it() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, shares) = initialized(directory.path(), 5, 3).await;
    let (_other, foreign) = initialized(tempfile::tempdir().unwrap().path(), 3, 2).await;
    assert_eq!(shares.len(), 5);
    let node = unauthenticated_client(&cluster, 0).await;
    let status = node.seal().unseal(share(&shares[0])).await.unwrap();
    assert_eq!((status.phase.as_str(), status.progress, status.threshold, status.shares), ("sealed", 1, 3, 5));
    assert!(unseal_error(&node, share(&shares[0])).await.contains("share 1 was given already"));
    assert!(unseal_error(&node, share(&foreign[0])).await.contains("of set"));
    let (start, end) = shares[1].split_at(20);
    let last = if end.starts_with('a') { "b" } else { "a" };
    assert!(unseal_error(&node, share(&format!("{start}{last}{}", &end[1..]))).await.contains("mistyped"));
    assert_eq!(seal_status(&node).await.unwrap().progress, 1, "rejected shares do not add to the progress");
    let reset = v1::UnsealRequest { reset: true, ..Default::default() };
    assert_eq!(node.seal().unseal(reset).await.unwrap().progress, 0);
    let refused = cluster.client(Some(0)).await.secrets().list(v1::ListRequest::default()).await.unwrap_err();
    assert_eq!(refused.code, Code::Unavailable);
    assert!(refused.message.contains("operator unseal"), "{}", refused.message);
    unseal_all(&cluster, &[shares[4].clone(), shares[0].clone(), shares[2].clone()]).await;
    let client = cluster.client(None).await;
    put(&client, "db/password", b"hunter2").await;
    assert_eq!(get(&client, "db/password").await, b"hunter2");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sealed_node_serves_only_the_seal_api_and_catches_up_after_unsealing() {
    let directory = tempfile::tempdir().unwrap();
    let (mut cluster, shares) = initialized(directory.path(), 3, 2).await;
    unseal_all(&cluster, &shares[..2]).await;
    put(&cluster.client(None).await, "a", b"before").await;
    let node = cluster.client(Some(1)).await;
    let anonymous = unauthenticated_client(&cluster, 1).await;
    let refused = anonymous.seal().seal(v1::SealRequest {}).await.unwrap_err();
    assert_eq!(refused.code, Code::Unauthenticated);
    node.seal().seal(v1::SealRequest {}).await.unwrap();
    let status = wait_for_phase(&anonymous, "sealed").await;
    assert!(status.root_versions.is_empty());
    let refused = node.with_timeout(Duration::from_secs(2)).secrets().list(v1::ListRequest::default()).await.unwrap_err();
    assert_eq!(refused.code, Code::Unavailable);
    let others = cluster.client(None).await;
    put(&others, "b", b"meanwhile").await;
    for text in &shares[1..] {
        anonymous.seal().unseal(share(text)).await.unwrap();
    }
    wait_for_phase(&anonymous, "unsealed").await;
    cluster.ready().await;
    assert_eq!((get(&node, "a").await, get(&node, "b").await), (b"before".to_vec(), b"meanwhile".to_vec()));
    let operations = audited_operations(&others).await;
    for wanted in ["seal.init", "seal.unseal", "seal.seal"] {
        assert!(operations.iter().any(|operation| operation == wanted), "{wanted} is not in the journal: {operations:?}");
    }
    cluster.kill_all();
    cluster.start_all();
    unseal_all(&cluster, &shares[..2]).await;
    assert_eq!(get(&cluster.client(Some(2)).await, "b").await, b"meanwhile");
}

/// A raw connection to one node, for gRPC services outside Holdfast's own API.
pub(crate) async fn channel(cluster: &ProcessCluster, node: usize) -> tonic::transport::Channel {
    endpoint(cluster, node).connect().await.unwrap()
}

/// The endpoint of one node, for connections that need other settings than the client's.
pub(crate) fn endpoint(cluster: &ProcessCluster, node: usize) -> tonic::transport::Endpoint {
    let ca = tonic::transport::Certificate::from_pem(std::fs::read(cluster.kit().join("ca.pem")).unwrap());
    let tls = tonic::transport::ClientTlsConfig::new().ca_certificate(ca);
    let address = format!("https://{}", cluster.client_address(node));
    tonic::transport::Endpoint::from_shared(address).unwrap().tls_config(tls).unwrap()
}

/// Starts a health watch, which keeps a connection to the node open.
async fn health_watch(cluster: &ProcessCluster, node: usize) -> tonic::Streaming<tonic_health::pb::HealthCheckResponse> {
    let mut health = tonic_health::pb::health_client::HealthClient::new(channel(cluster, node).await);
    let mut health_watch = health.watch(tonic_health::pb::HealthCheckRequest::default()).await.unwrap().into_inner();
    assert!(health_watch.message().await.unwrap().is_some());
    health_watch
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_health_watch_does_not_block_stopping_or_unsealing_a_node() {
    let directory = tempfile::tempdir().unwrap();
    let (mut cluster, shares) = initialized(directory.path(), 3, 2).await;
    let watch_during_stop = health_watch(&cluster, 0).await;
    cluster.signal(0, libc::SIGTERM);
    assert_eq!(cluster.wait_for_exit(0, READY_TIMEOUT), Some(0), "a sealed node stops");
    cluster.start(0);
    wait_for_phase(&unauthenticated_client(&cluster, 0).await, "sealed").await;
    let watch_during_unseal = health_watch(&cluster, 0).await;
    unseal_all(&cluster, &shares[..2]).await;
    drop((watch_during_stop, watch_during_unseal));
}

async fn audited_operations(client: &Client) -> Vec<String> {
    let mut records = client.audit().query(v1::QueryRequest { limit: 1000, ..Default::default() }).await.unwrap();
    let mut operations = Vec::new();
    while let Some(record) = futures::StreamExt::next(&mut records).await {
        operations.push(record.unwrap().operation);
    }
    operations
}

#[tokio::test(flavor = "multi_thread")]
async fn new_shares_take_effect_once_confirmed_and_a_rekey_survives_a_crash() {
    let directory = tempfile::tempdir().unwrap();
    let (mut cluster, shares) = initialized(directory.path(), 3, 2).await;
    cluster.kill_all();
    // This failpoint crashes the node after it has activated the new seal, before it sends it to the other members.
    cluster.set_env_var("HOLDFAST_FAULT", Some("rekey: resealed"));
    cluster.start_all();
    unseal_all(&cluster, &shares[..2]).await;
    let client = cluster.client(None).await.with_timeout(Duration::from_secs(8));
    put(&client, "a", b"value").await;
    let wrong = v1::RekeyRequest { current: vec![shares[0].clone()], shares: 5, threshold: 3, ..Default::default() };
    assert_eq!(client.keys().rekey(wrong).await.unwrap_err().code, Code::PermissionDenied);
    let request = v1::RekeyRequest { current: shares[..2].to_vec(), shares: 5, threshold: 3, ..Default::default() };
    let response = client.keys().rekey(request).await.unwrap();
    let unproven = v1::ConfirmRekeyRequest { id: response.id.clone(), proof: shares[..2].to_vec(), without_proof: false };
    assert_eq!(client.keys().confirm_rekey(unproven).await.unwrap_err().code, Code::InvalidArgument);
    let proven = v1::ConfirmRekeyRequest { id: response.id, proof: response.shares[..3].to_vec(), without_proof: false };
    client.keys().confirm_rekey(proven).await.unwrap_err();
    let exited = cluster.take_exited();
    assert_eq!(exited.len(), 1, "the leader exited at the failpoint");
    cluster.set_env_var("HOLDFAST_FAULT", None);
    cluster.start_all();
    let node = unauthenticated_client(&cluster, exited[0]).await;
    wait_for_phase(&node, "sealed").await;
    assert!(unseal_error(&node, share(&shares[0])).await.contains("of set"), "the node that crashed has the new seal");
    for text in &response.shares[1..4] {
        node.seal().unseal(share(text)).await.unwrap();
    }
    wait_for_phase(&node, "unsealed").await;
    cluster.ready().await;
    let deadline = Instant::now() + READY_TIMEOUT;
    for client in unauthenticated_clients(&cluster).await {
        while seal_status(&client).await.is_none_or(|status| status.generation != 2) {
            assert!(Instant::now() < deadline, "a node did not adopt the newer seal file");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
    cluster.kill_all();
    cluster.start_all();
    unseal_all(&cluster, &response.shares[..3]).await;
    assert_eq!(get(&cluster.client(None).await, "a").await, b"value");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_its_key_file_stays_sealed_reports_why_and_accepts_the_key_through_the_api() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    let file = cluster.home(1).join("seal.key");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::remove_file(&file).unwrap();
    cluster.start_all();
    let node = unauthenticated_client(&cluster, 1).await;
    let status = wait_for_phase(&node, "sealed").await;
    // `trouble` is the error message of a failed auto-unseal.
    assert!(status.kind == "key-file" && status.trouble.contains("seal.key_file"), "{status:?}");
    assert!(status.trouble.contains("log says") && !status.trouble.contains('/') && status.version.is_empty(), "{status:?}");
    assert!(std::fs::read_to_string(cluster.log(1)).unwrap().contains(&file.display().to_string()), "the log names the file");
    let key_file = |text: &str| v1::UnsealRequest { key_file: text.to_owned(), ..Default::default() };
    let wrong = unseal_error(&node, key_file(&"0".repeat(64))).await;
    assert!(wrong.contains("wrong seal key") && !wrong.contains("0000"), "{wrong}");
    node.seal().unseal(key_file(&text)).await.unwrap();
    wait_for_phase(&node, "unsealed").await;
    cluster.ready().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_write_fails_over_from_a_sealed_node() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    let sealed = (cluster.ready().await + 1) % 3;
    cluster.client(Some(sealed)).await.seal().seal(v1::SealRequest {}).await.unwrap();
    let anonymous = unauthenticated_client(&cluster, sealed).await;
    wait_for_phase(&anonymous, "sealed").await;

    let client = cluster.client_starting_at(sealed).await;
    let value = vec![7; 200 << 10];
    put(&client, "large", &value).await;
    assert!(get(&client, "large").await == value);
    assert_eq!(anonymous.seal().unseal(share(&"x".repeat(200 << 10))).await.unwrap_err().code, Code::Unauthenticated);
}

/// The node of each successful `seal.seal` record in the journal.
async fn sealed_in_journal(client: &Client) -> Vec<String> {
    let mut records = client.audit().query(v1::QueryRequest { limit: 1000, ..Default::default() }).await.unwrap();
    let mut subjects = Vec::new();
    while let Some(record) = futures::StreamExt::next(&mut records).await {
        let record = record.unwrap();
        if record.operation == "seal.seal" && record.outcome == "done" {
            subjects.push(record.subject);
        }
    }
    subjects
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_can_be_sealed_even_without_a_quorum_and_the_journal_records_it_afterwards() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, shares) = initialized(directory.path(), 3, 2).await;
    unseal_all(&cluster, &shares[..2]).await;
    let anonymous = unauthenticated_clients(&cluster).await;
    for (node, anonymous) in anonymous.iter().enumerate() {
        let refused = anonymous.seal().seal(v1::SealRequest {}).await;
        assert!(refused.is_err(), "node {node} was sealed without a token");
        let client = cluster.client(Some(node)).await.with_timeout(Duration::from_secs(10));
        client.seal().seal(v1::SealRequest {}).await.unwrap();
        wait_for_phase(anonymous, "sealed").await;
    }
    unseal_all(&cluster, &shares[1..]).await;
    let client = cluster.client(None).await;
    let deadline = Instant::now() + READY_TIMEOUT;
    for node in ["node-1", "node-2", "node-3"] {
        while !sealed_in_journal(&client).await.iter().any(|subject| subject == node) {
            assert!(Instant::now() < deadline, "the journal has no record that {node} was sealed");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unseal_shares_create_a_root_token_after_the_last_one_is_revoked() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, shares) = initialized(directory.path(), 3, 2).await;
    unseal_all(&cluster, &shares[..2]).await;
    let revoked = cluster.client(None).await;
    put(&revoked, "a", b"kept").await;
    revoked.accepting_risks(&[v1::RiskKind::Administrators]).tokens().revoke(v1::RevokeTokenRequest::default()).await.unwrap();
    let anonymous = unauthenticated_client(&cluster, 1).await;
    for wrong in [vec![shares[0].clone()], vec![shares[0].clone(), shares[0].clone()], vec!["hfs1-none".to_owned()]] {
        let request = v1::RootTokenRequest { current: wrong, ttl_ms: 60_000 };
        let refused = anonymous.seal().root_token(request).await.unwrap_err();
        assert!(matches!(refused.code, Code::PermissionDenied | Code::Unauthenticated), "{refused}");
    }
    let request = v1::RootTokenRequest { current: shares[1..].to_vec(), ttl_ms: 60_000 };
    let response = anonymous.seal().root_token(request).await.unwrap();
    let root = anonymous.with_token(&proto_client::Token::parse(response.token).unwrap()).unwrap();
    assert_eq!(get(&root, "a").await, b"kept");
    let operations = audited_operations(&root).await;
    assert_eq!(
        operations.iter().filter(|operation| *operation == "seal.root").count(),
        4,
        "expected three refusals and one success: {operations:?}"
    );
    let alerts = root.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
    assert!(alerts.iter().any(|alert| alert.severity == "critical" && alert.subject.starts_with("root token")), "{alerts:?}");
}
