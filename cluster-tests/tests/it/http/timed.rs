//! How long a client waits when a node is sealed, rate-limited or without a leader, and which status it gets.

use super::*;
use cluster_tests::processes::ProcessCluster;
use cluster_tests::waiting::until;
use proto::v1;
use proto::v1::secrets_client::SecretsClient;
use std::time::{Duration, Instant};
use tonic::Code;

const SOON: Duration = Duration::from_secs(1);
/// A busy machine may take longer once, and a node that is asked too much may answer once.
const TRIES: usize = 4;

const SECRET: &str = "/api/v1/environments/production/secrets/a";
const OF_VAULT: &str = "/v1/secret/data/a";

/// Holds a node to its answers: the code of gRPC, then the status at each address.
async fn says(cluster: &ProcessCluster, node: usize, grpc: Code, http: [(&str, u16); 7]) {
    let token = format!("authorization: Bearer {}", cluster.root_token().expose());
    let client = cluster.client(Some(node)).await;
    let mut told = Vec::new();
    for _ in 0..TRIES {
        let began = Instant::now();
        let asked = v1::GetRequest { environment: "production".into(), path: "a".into(), version: 0 };
        let code = SecretsClient::new(client.service()).get(asked).await.map_or_else(|status| status.code(), |_| Code::Ok);
        told.push((code, began.elapsed()));
        if code == grpc && began.elapsed() < SOON {
            break;
        }
    }
    assert!(told.last().is_some_and(|(code, took)| *code == grpc && *took < SOON), "gRPC: {told:?}");
    for (path, wanted) in http {
        let mut told = Vec::new();
        for _ in 0..TRIES {
            let began = Instant::now();
            let answer = curl(cluster, node, path, &["--header", &token], b"").await;
            told.push((answer.code, began.elapsed()));
            if answer.code == wanted && began.elapsed() < SOON {
                break;
            }
        }
        assert!(told.last().is_some_and(|(code, took)| *code == wanted && *took < SOON), "{path}: {told:?}, not {wanted}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_followers_says_at_once_that_another_node_is_to_be_asked() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    cluster.start_all();
    let leader = cluster.ready().await;
    (0..3).filter(|node| *node != leader).for_each(|node| cluster.kill(node));
    until("the node knows that it is alone", async || curl(&cluster, leader, "/readyz", &[], b"").await.code == 503).await;
    let answers = [
        (SECRET, 503),
        (OF_VAULT, 503),
        ("/healthz", 200),
        ("/readyz", 503),
        ("/v1/sys/health", 429),
        ("/v1/sys/seal-status", 200),
        ("/metrics", 200),
    ];
    says(&cluster, leader, Code::Unavailable, answers).await;
    // It takes calls again as soon as there is a majority.
    cluster.start_all();
    cluster.ready().await;
    cluster.client(Some(leader)).await.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sealed_node_and_one_that_is_asked_too_much_say_so_at_once() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = world(directory.path()).await;
    let sealed = curl(&cluster, 0, "/api/v1/seal/seal", &[&["--header", &token][..], &JSON].concat(), b"{}").await;
    assert_eq!(sealed.code, 200, "{sealed:?}");
    until("the node is sealed", async || {
        curl(&cluster, 0, "/v1/sys/seal-status", &["--retry", "9", "--retry-all-errors"], b"").await.json()["sealed"] == true
    })
    .await;
    let answers = [
        (SECRET, 503),
        (OF_VAULT, 503),
        ("/healthz", 200),
        ("/readyz", 503),
        ("/v1/sys/health", 503),
        ("/v1/sys/seal-status", 200),
        ("/metrics", 503),
    ];
    says(&cluster, 0, Code::Unavailable, answers).await;

    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1).with_shipped_defaults();
    cluster.set("limits.requests_per_second=1");
    cluster.start_all();
    cluster.ready().await;
    until("the node is ready", async || curl(&cluster, 0, "/readyz", &[], b"").await.code == 200).await;
    let answers = [
        (SECRET, 429),
        (OF_VAULT, 429),
        ("/healthz", 200),
        ("/readyz", 200),
        ("/v1/sys/health", 200),
        ("/v1/sys/seal-status", 200),
        ("/metrics", 200),
    ];
    says(&cluster, 0, Code::ResourceExhausted, answers).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_with_half_a_request_keeps_no_node_from_being_sealed() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = world(directory.path()).await;
    let mut stranger = tokio::process::Command::new("python3");
    stranger.args(["-c", HALF_A_REQUEST]).arg(cluster.kit().join("ca.pem")).arg(cluster.client_address(0));
    let mut stranger = stranger.stdout(std::process::Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut begun = [0; 5];
    tokio::io::AsyncReadExt::read_exact(stranger.stdout.as_mut().unwrap(), &mut begun).await.unwrap();
    let sealed = curl(&cluster, 0, "/api/v1/seal/seal", &[&["--header", &token][..], &JSON].concat(), b"{}").await;
    assert_eq!(sealed.code, 200, "{sealed:?}");
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(8);
    while curl(&cluster, 0, "/api/v1/seal", &["--retry", "9", "--retry-all-errors"], b"").await.json()["phase"] != "sealed" {
        assert!(std::time::Instant::now() < deadline, "{}", cluster.log_tails());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_knows_one_node_waits_there_for_the_next_leader() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    // An election that takes longer than callers wait who know other nodes.
    cluster.set("replication.election_min_ms=1000");
    cluster.set("replication.election_max_ms=1200");
    cluster.start_all();
    let leader = cluster.ready().await;
    let token = format!("authorization: Bearer {}", cluster.root_token().expose());
    cluster.kill(leader);
    let new = [&["--request", "PUT", "--header", &token, "--header", "if-none-match: *"][..], &JSON].concat();
    let secret = "/api/v1/environments/production/secrets/a";
    let written = curl(&cluster, (leader + 1) % 3, secret, &new, br#"{"value":"a"}"#).await;
    assert_eq!((written.code, written.headers["etag"].as_str()), (200, "\"1\""), "{written:?}");
}
