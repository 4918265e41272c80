//! Requests that are too frequent, too large or invalid are rejected cheaply, and do not affect other callers.

use cluster_tests::processes::{LONG_ELECTION_TIMEOUTS, ProcessCluster, binary};
use futures::StreamExt;
use proto::v1;
use proto_client::{Client, Token};
use std::process::{Command, Stdio};
use tonic::Code;

struct Fixture {
    cluster: ProcessCluster,
    root: Client,
    _directory: tempfile::TempDir,
}

async fn start(nodes: u64, settings: &[&str]) -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), nodes).with_shipped_defaults();
    settings.iter().for_each(|setting| cluster.set(setting));
    cluster.start_all();
    cluster.ready().await;
    let root = cluster.client(None).await;
    Fixture { cluster, root, _directory: directory }
}

impl Fixture {
    /// A client that may read, list and promote under `app/` in development, and nothing else.
    async fn reader(&self) -> Client {
        let capabilities = vec!["read".to_owned(), "list".to_owned(), "promote".to_owned()];
        let rule = v1::Rule { environment: "development".into(), path: "app/*".into(), capabilities, ..Default::default() };
        let policy = v1::Policy { name: "reader".into(), rules: vec![rule], ..Default::default() };
        self.root.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
        let request = v1::CreateTokenRequest { principal: "eve".into(), policies: vec!["reader".into()], ..Default::default() };
        let token = self.root.tokens().create(request).await.unwrap().token;
        self.root.with_token(&Token::parse(token).unwrap()).unwrap()
    }

    async fn records(&self, query: v1::QueryRequest) -> Vec<v1::AuditRecord> {
        let found = self.root.audit().query(query).await.unwrap();
        found.map(|record| record.unwrap()).collect().await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn large_rejected_requests_leave_short_journal_records_and_cause_no_election() {
    // Use long election timeouts, so that a busy machine cannot cause an election and only the requests could.
    let fixture = start(3, &LONG_ELECTION_TIMEOUTS).await;
    let eve = fixture.reader().await;
    let before = fixture.root.cluster().status(v1::StatusRequest {}).await.unwrap();
    let regex = format!("planted({}", "[ab]".repeat(4000));
    let rule = v1::ValueRule { name: "r".into(), regex, ..Default::default() };
    let jwks = format!("{{\"keys\": \"planted{}\"}}", "x".repeat(3 << 20));
    let keys = Some(v1::issuer::Keys::Jwks(jwks));
    let issuer = v1::Issuer { name: "i".into(), url: "u".into(), audience: "a".into(), keys, ..Default::default() };
    let rules = (0..100).map(|_| async {
        // Root sends these, because the regex is compiled only for callers who may write rules.
        let refused = fixture.root.value_rules().put(v1::PutValueRuleRequest { rule: Some(rule.clone()) }).await.unwrap_err();
        assert_eq!(refused.code, Code::InvalidArgument, "{refused}");
    });
    let issuers = (0..8).map(|_| async {
        let refused = eve.issuers().put(issuer.clone()).await.unwrap_err();
        assert_eq!(refused.code, Code::InvalidArgument, "{refused}");
    });
    tokio::join!(futures::future::join_all(rules), futures::future::join_all(issuers));
    let after = fixture.root.cluster().status(v1::StatusRequest {}).await.unwrap();
    assert_eq!((before.term, before.leader_id), (after.term, after.leader_id), "the leader has changed");
    for operation in ["rule.put", "issuer.put"] {
        let query = v1::QueryRequest { operation: operation.into(), limit: 1000, ..Default::default() };
        let records = fixture.records(query).await;
        assert!(records.len() >= 8, "{operation}: {}", records.len());
        for record in records {
            assert!(record.reason.len() < 300 && !record.reason.contains("planted"), "{}", record.reason);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_with_too_many_list_items_is_rejected_before_any_work() {
    let fixture = start(1, &[]).await;
    let eve = fixture.reader().await;
    let plan = |count| {
        let from = "development".into();
        let to = "staging".into();
        let items = Vec::new();
        v1::PlanPromotionRequest { from, to, items, prefixes: vec![String::new(); count] }
    };
    let search =
        |count| v1::SearchRequest { environment: "development".into(), tags: vec!["x".into(); count], ..Default::default() };
    let refused = eve.promotions().plan(plan(1000)).await.unwrap_err();
    assert!(refused.message.contains("at most 64 prefixes"), "{refused}");
    let refused = eve.secrets().search(search(1000)).await.unwrap_err();
    assert!(refused.message.contains("at most 64 tags"), "{refused}");
    // Longer lists are refused before the message is parsed.
    for refused in
        [eve.promotions().plan(plan(3000)).await.unwrap_err(), eve.secrets().search(search(100_000)).await.unwrap_err()]
    {
        assert!(refused.message.replace(',', "").contains("1024"), "{refused}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn throttled_calls_leave_no_catch_up_records_and_a_batch_is_charged_per_read() {
    let fixture = start(3, &["limits.requests_per_second=1", "limits.burst=40"]).await;
    let unauthenticated =
        fixture.cluster.client(Some(0)).await.with_token(&Token::parse(format!("hf_{}", "0".repeat(64))).unwrap()).unwrap();
    let put = v1::PutRequest {
        environment: "development".into(),
        path: "app/a".into(),
        value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes("x".into())) }),
        ..Default::default()
    };
    let responses =
        futures::future::join_all((0..200).map(|_| async { unauthenticated.secrets().raw().put(put.clone()).await })).await;
    let throttled =
        responses.iter().filter(|response| response.as_ref().is_err_and(|error| error.code() == Code::ResourceExhausted));
    assert!(throttled.count() > 100, "most calls are throttled");
    let query = v1::QueryRequest { operation: "door.catch-up".into(), limit: 1000, ..Default::default() };
    let catch_ups = fixture.records(query).await.len();
    assert!(catch_ups < 60, "{catch_ups} catch-up records");
    // A batch read is charged against the rate limit once for each item.
    let eve = fixture.reader().await;
    let eve = eve.each_node().remove(0).1;
    let item = v1::GetManyItem { path: "app/a".into(), version: 0 };
    let many = v1::GetManyRequest { environment: "development".into(), items: vec![item; 256] };
    eve.secrets().raw().get_many(many.clone()).await.unwrap();
    assert_eq!(eve.secrets().raw().get_many(many).await.unwrap_err().code(), Code::ResourceExhausted);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_passed_instead_of_its_accessor_is_never_recorded() {
    let fixture = start(1, &[]).await;
    let pasted = format!("hf_{}", "0123456789abcdef".repeat(4));
    for arguments in [["token", "revoke", &pasted], ["token", "get", &pasted]] {
        let mut command = Command::new(binary("holdfast"));
        command.args(arguments).env("HOLDFAST_CONFIG", fixture.cluster.kit().join("client.toml")).stdin(Stdio::null());
        let output = command.output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{stderr}");
        assert!(stderr.contains("accessor") && !stderr.contains("0123456789"), "{stderr}");
    }
    // The server gives the same error to a client that does not check the argument itself.
    let accessor = || pasted.clone();
    let refused = fixture.root.tokens().revoke(v1::RevokeTokenRequest { accessor: accessor() }).await.unwrap_err();
    assert_eq!(refused.code, Code::InvalidArgument, "{refused}");
    fixture.root.tokens().lookup(v1::LookupTokenRequest { accessor: accessor() }).await.unwrap_err();
    let secret_id = v1::RevokeSecretIdRequest { name: "ci".into(), accessor: accessor() };
    fixture.root.machines().revoke_secret_id(secret_id).await.unwrap_err();
    let get = v1::GetRequest { environment: "development".into(), path: accessor(), version: 0 };
    fixture.root.secrets().get(get).await.unwrap_err();
    let records = fixture.records(v1::QueryRequest { limit: 1000, ..Default::default() }).await;
    assert!(records.iter().any(|record| record.operation == "machine.revoke-secret-id"), "the rejected calls are recorded");
    assert!(!format!("{records:?}").contains("0123456789"), "the journal contains a token");
}
