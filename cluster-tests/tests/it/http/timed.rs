//! How long a client waits when a node is sealed, rate-limited or without a leader, and which status it gets.

use super::*;
use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::until;
use proto::v1;
use proto::v1::secrets_client::SecretsClient;
use std::time::{Duration, Instant};
use tonic::Code;

const RESPONSE_TIME_MAX: Duration = Duration::from_secs(1);
/// Requests are retried, because a busy machine may be slow once, and a rate-limited node may still admit a request.
const ATTEMPTS_MAX: usize = 4;

const REST_PATH: &str = "/api/v1/environments/production/secrets/a";
const VAULT_PATH: &str = "/v1/secret/data/a";

/// Asserts that a node responds within `RESPONSE_TIME_MAX`: to gRPC with the code `grpc`, and on each HTTP path with its status.
async fn assert_fast_responses(cluster: &ProcessCluster, node: usize, grpc: Code, http: [(&str, u16); 7]) {
    let token = format!("authorization: Bearer {}", cluster.root_token().expose());
    let client = cluster.client(Some(node)).await;
    let mut attempts = Vec::new();
    for _ in 0..ATTEMPTS_MAX {
        let started = Instant::now();
        let request = v1::GetRequest { environment: "production".into(), path: "a".into(), version: 0 };
        let code = SecretsClient::new(client.service()).get(request).await.map_or_else(|status| status.code(), |_| Code::Ok);
        attempts.push((code, started.elapsed()));
        if code == grpc && started.elapsed() < RESPONSE_TIME_MAX {
            break;
        }
    }
    assert!(attempts.last().is_some_and(|(code, took)| *code == grpc && *took < RESPONSE_TIME_MAX), "gRPC: {attempts:?}");
    for (path, expected) in http {
        let mut attempts = Vec::new();
        for _ in 0..ATTEMPTS_MAX {
            let started = Instant::now();
            let response = curl(cluster, node, path, &["--header", &token], b"").await;
            attempts.push((response.code, started.elapsed()));
            if response.code == expected && started.elapsed() < RESPONSE_TIME_MAX {
                break;
            }
        }
        assert!(
            attempts.last().is_some_and(|(code, took)| *code == expected && *took < RESPONSE_TIME_MAX),
            "{path}: {attempts:?}, not {expected}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_a_quorum_fails_fast_with_unavailable() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    cluster.start_all();
    let leader = cluster.ready().await;
    (0..3).filter(|node| *node != leader).for_each(|node| cluster.kill(node));
    until("the node detects that it has lost its quorum", async || curl(&cluster, leader, "/readyz", &[], b"").await.code == 503)
        .await;
    let statuses = [
        (REST_PATH, 503),
        (VAULT_PATH, 503),
        ("/healthz", 200),
        ("/readyz", 503),
        ("/v1/sys/health", 429),
        ("/v1/sys/seal-status", 200),
        ("/metrics", 200),
    ];
    assert_fast_responses(&cluster, leader, Code::Unavailable, statuses).await;
    // The node accepts requests again as soon as it has a quorum.
    cluster.start_all();
    cluster.ready().await;
    cluster.client(Some(leader)).await.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_and_rate_limited_nodes_fail_fast() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = start_node(directory.path()).await;
    let sealed = curl(&cluster, 0, "/api/v1/seal/seal", &[&["--header", &token][..], &JSON].concat(), b"{}").await;
    assert_eq!(sealed.code, 200, "{sealed:?}");
    until("the node is sealed", async || {
        curl(&cluster, 0, "/v1/sys/seal-status", &["--retry", "9", "--retry-all-errors"], b"").await.json()["sealed"] == true
    })
    .await;
    let statuses = [
        (REST_PATH, 503),
        (VAULT_PATH, 503),
        ("/healthz", 200),
        ("/readyz", 503),
        ("/v1/sys/health", 503),
        ("/v1/sys/seal-status", 200),
        ("/metrics", 503),
    ];
    assert_fast_responses(&cluster, 0, Code::Unavailable, statuses).await;

    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1).with_shipped_defaults();
    cluster.set("limits.requests_per_second=1");
    cluster.start_all();
    cluster.ready().await;
    until("the node is ready", async || curl(&cluster, 0, "/readyz", &[], b"").await.code == 200).await;
    let statuses = [
        (REST_PATH, 429),
        (VAULT_PATH, 429),
        ("/healthz", 200),
        ("/readyz", 200),
        ("/v1/sys/health", 200),
        ("/v1/sys/seal-status", 200),
        ("/metrics", 200),
    ];
    assert_fast_responses(&cluster, 0, Code::ResourceExhausted, statuses).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incomplete_unauthenticated_request_does_not_block_sealing() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = start_node(directory.path()).await;
    let mut slow_client = tokio::process::Command::new("python3");
    slow_client.args(["-c", INCOMPLETE_REQUEST_SCRIPT]).arg(cluster.kit().join("ca.pem")).arg(cluster.client_address(0));
    let mut slow_client = slow_client.stdout(std::process::Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut ready_signal = [0; 5];
    tokio::io::AsyncReadExt::read_exact(slow_client.stdout.as_mut().unwrap(), &mut ready_signal).await.unwrap();
    let sealed = curl(&cluster, 0, "/api/v1/seal/seal", &[&["--header", &token][..], &JSON].concat(), b"{}").await;
    assert_eq!(sealed.code, 200, "{sealed:?}");
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(8);
    while curl(&cluster, 0, "/api/v1/seal", &["--retry", "9", "--retry-all-errors"], b"").await.json()["phase"] != "sealed" {
        assert!(std::time::Instant::now() < deadline, "{}", cluster.log_tails());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_holds_an_http_request_until_the_next_leader_is_elected() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    // Make the election last longer than the node would hold a request from a client that can fail over to other nodes.
    cluster.set("replication.election_min_ms=1000");
    cluster.set("replication.election_max_ms=1200");
    cluster.start_all();
    let leader = cluster.ready().await;
    let token = format!("authorization: Bearer {}", cluster.root_token().expose());
    cluster.kill(leader);
    let create = [&["--request", "PUT", "--header", &token, "--header", "if-none-match: *"][..], &JSON].concat();
    let secret = "/api/v1/environments/production/secrets/a";
    let written = curl(&cluster, (leader + 1) % 3, secret, &create, br#"{"value":"a"}"#).await;
    assert_eq!((written.code, written.headers["etag"].as_str()), (200, "\"1\""), "{written:?}");
}
