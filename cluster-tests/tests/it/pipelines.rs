//! Many concurrent pipeline runs on three real nodes, while the leader is killed.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster_tests::checks::assert_nodes_agree;
use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::until;
use futures::TryStreamExt;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use proto::v1;
use proto_client::{Client, Token};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tonic::Code;

const RUNS: usize = 200;
const SECRETS: [&str; 2] = ["app/a", "app/b"];

fn key_set(key: &rcgen::KeyPair) -> String {
    let (x, y) = key.public_key_raw()[1..].split_at(32);
    json!({ "keys": [{ "kty": "EC", "crv": "P-256", "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y) }] })
        .to_string()
}

fn begin(key: &rcgen::KeyPair, number: usize) -> v1::BeginPipelineRunRequest {
    let claims = json!({
        "iss": "https://token.actions.githubusercontent.com",
        "aud": "holdfast",
        "sub": "repo:acme/shop:ref:refs/heads/main",
        "exp": jsonwebtoken::get_current_timestamp() + 600,
        "repository_id": "4711",
        "run_id": number.to_string(),
    });
    let jwt =
        jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &EncodingKey::from_ec_der(&key.serialize_der())).unwrap();
    v1::BeginPipelineRunRequest { name: "shop".into(), jwt, retry_key: uuid::Uuid::new_v4().to_string(), heartbeat_ms: 0 }
}

/// The outcome of a run. Every tenth runner disappears without ending its run.
fn outcome(number: usize) -> &'static str {
    ["abandoned", "failed", "cancelled"].get(number % 10).unwrap_or(&"succeeded")
}

async fn job(client: &Client, request: v1::BeginPipelineRunRequest, number: usize, begun: &AtomicUsize) {
    let opened = client.pipelines().begin(request).await.unwrap();
    begun.fetch_add(1, Ordering::Relaxed);
    let run = client.with_token(&Token::parse(opened.token).unwrap()).unwrap();
    let items = SECRETS.map(|path| v1::GetManyItem { path: path.into(), version: 0 }).to_vec();
    run.secrets().get_many(v1::GetManyRequest { environment: "production".into(), items }).await.unwrap();
    let ended = match outcome(number) {
        // As if its TTL had passed.
        "abandoned" => {
            let accessor = opened.run.unwrap().accessor;
            run.tokens().revoke(v1::RevokeTokenRequest { accessor }).await.map(drop)
        }
        outcome => {
            let request = v1::EndPipelineRunRequest { id: opened.run.unwrap().id, outcome: outcome.into(), no_hold: false };
            run.pipelines().end(request).await.map(drop)
        }
    };
    // If a response is lost, the retry uses a token that is already revoked.
    assert!(ended.as_ref().err().is_none_or(|error| error.code == Code::Unauthenticated), "{ended:?}");
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn each_of_200_concurrent_runs_ends_once_and_is_fully_audited_when_the_leader_is_killed() {
        let directory = tempfile::tempdir().unwrap();
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3);
        cluster.start_all();
        let leader = cluster.ready().await;
        let root = cluster.client_starting_at(leader).await.with_timeout(Duration::from_secs(120));
        for path in SECRETS {
            let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes("value".into())) });
            root.secrets()
                .put(v1::PutRequest { environment: "production".into(), path: path.into(), value, ..Default::default() })
                .await
                .unwrap();
        }
        let pipeline = v1::PutPipelineRequest {
            name: "shop".into(),
            environment: "production".into(),
            issuer: "github".into(),
            jwks: key_set(&key),
            repository_id: "4711".into(),
            bound_claims: [("ref".to_owned(), "*".to_owned())].into(),
            read_folders: vec!["app".into()],
            hold_ms: 1000,
            ..Default::default()
        };
        root.pipelines().put(pipeline).await.unwrap();

        let requests: Vec<_> = (0..RUNS).map(|number| begin(&key, number)).collect();
        let begun = AtomicUsize::new(0);
        let jobs = futures::future::join_all(
            requests.iter().enumerate().map(|(number, request)| job(&root, request.clone(), number, &begun)),
        );
        let kill = async {
            while begun.load(Ordering::Relaxed) < RUNS / 10 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            cluster.signal(leader, libc::SIGKILL);
            println!("killed the leader when {} runs were open", begun.load(Ordering::Relaxed));
        };
        tokio::join!(jobs, kill);
        cluster.kill(leader);
        cluster.start(leader);

        let list = async |open_only| {
            root.pipelines()
                .list_runs(v1::ListPipelineRunsRequest { open_only, limit: 1000, ..Default::default() })
                .await
                .unwrap()
                .runs
        };
        until("every run has ended", async || list(true).await.is_empty()).await;
        let runs = list(false).await;
        assert_eq!((runs.len(), runs.iter().map(|run| &run.ci_run).collect::<BTreeSet<_>>().len()), (RUNS, RUNS));
        let query = v1::QueryRequest { operation: "pipeline.expired".into(), outcome: "done".into(), ..Default::default() };
        let expired: Vec<v1::AuditRecord> = root.audit().query(query).await.unwrap().try_collect().await.unwrap();
        for run in &runs {
            assert_eq!(run.outcome, outcome(run.ci_run.parse().unwrap()));
            let query = v1::QueryRequest { accessor: run.accessor.clone(), outcome: "done".into(), ..Default::default() };
            let records: Vec<v1::AuditRecord> = root.audit().query(query).await.unwrap().try_collect().await.unwrap();
            let records_of = |operation: &'static str| records.iter().filter(move |record| record.operation == operation);
            assert_eq!(records_of("secret.read").map(|record| record.subject.as_str()).collect::<BTreeSet<_>>(), SECRETS.into());
            // A retry is recorded too, without a detail.
            let ends = records_of("pipeline.end").filter(|record| record.detail.contains("outcome")).count();
            let expiries = expired.iter().filter(|record| record.subject == format!("pipeline-runs/{}", run.id)).count();
            let expected =
                (usize::from(run.outcome != "abandoned"), usize::from(["abandoned", "failed"].contains(&run.outcome.as_str())));
            assert_eq!((ends, expiries), expected, "{run:?}: {records:?}");
        }
        let replayed = v1::BeginPipelineRunRequest { retry_key: String::new(), ..requests[7].clone() };
        assert!(root.pipelines().begin(replayed).await.unwrap_err().message.contains("has already opened run"));
        cluster.ready().await;
        assert_nodes_agree(&futures::future::join_all((0..3).map(|node| cluster.client(Some(node)))).await).await;
    }
}
