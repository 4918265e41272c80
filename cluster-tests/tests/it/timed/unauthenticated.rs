//! Unauthenticated clients can use only a bounded share of a node's resources, and cannot lock other callers out.

use crate::seal::{endpoint, init, seal_status, share, unauthenticated_client, wait_for_phase};
use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT};
use futures::future::join_all;
use futures::{StreamExt, stream};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use proto::v1;
use proto_client::{Client, Token};
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tonic::body::Body;
use tonic::codegen::{Bytes, Service, http};
use tonic::{Code, Status};

const MIB: u64 = 1 << 20;
/// How long a node may take to reject an incomplete message.
const REJECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts one node, and returns it with a root client.
async fn start_node(directory: &std::path::Path) -> (ProcessCluster, Client) {
    let mut cluster = ProcessCluster::prepare(directory, 1).with_shipped_defaults();
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    (cluster, client)
}

fn get(path: &str) -> v1::GetRequest {
    v1::GetRequest { environment: "production".into(), path: path.into(), version: 0 }
}

async fn put(client: &Client, path: &str, bytes: usize) {
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(vec![b'x'; bytes].into())) });
    let put = v1::PutRequest { environment: "production".into(), path: path.into(), value, ..Default::default() };
    client.secrets().put(put).await.unwrap();
}

/// A client whose token is not valid.
fn with_invalid_token(client: &Client, number: u32) -> Client {
    client.with_token(&Token::parse(format!("hf_{number:043}")).unwrap()).unwrap()
}

/// Opens TCP connections that never send anything.
async fn open_idle_connections(client: &Client, count: usize) -> Vec<TcpStream> {
    let address = client.each_node()[0].0.trim_start_matches("https://").to_owned();
    join_all((0..count).map(|_| TcpStream::connect(&address))).await.into_iter().filter_map(Result::ok).collect()
}

/// Announces a message of `announced` bytes, sends its first bytes, and stalls. Returns the status and how long it took.
async fn send_incomplete_message(client: &Client, announced: u32) -> (Status, Duration) {
    let started_at = Instant::now();
    let mut start = vec![0];
    start.extend(announced.to_be_bytes());
    start.extend([0x0a, 3]);
    let frames = stream::once(async { Ok::<_, Status>(Frame::data(Bytes::from(start))) }).chain(stream::pending());
    let request = http::Request::post("/holdfast.v1.Secrets/Put").header("content-type", "application/grpc");
    let mut service = client.service();
    std::future::poll_fn(|context| service.poll_ready(context)).await.unwrap();
    let pending = service.call(request.body(Body::new(StreamBody::new(frames))).unwrap());
    let response = tokio::time::timeout(REJECTION_TIMEOUT, pending).await.expect("an incomplete message is rejected").unwrap();
    (Status::from_header_map(response.headers()).expect("a rejection has its status in the headers"), started_at.elapsed())
}

#[tokio::test(flavor = "multi_thread")]
async fn unauthenticated_messages_use_little_memory_and_time_out_after_ten_seconds() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = start_node(directory.path()).await;
    let unauthenticated = with_invalid_token(&client, 0);
    // Warm up: the node keeps the memory that it needs for this many concurrent rejections, regardless of message size.
    join_all((0..100).map(|_| async { unauthenticated.secrets().get(get("a")).await.unwrap_err() })).await;
    send_incomplete_message(&unauthenticated, 8 << 20).await;
    let before = cluster.resident_bytes(0);
    let large = join_all((0..100).map(|_| send_incomplete_message(&unauthenticated, 8 << 20)));
    let ((status, elapsed), large) = tokio::join!(send_incomplete_message(&unauthenticated, 1000), large);
    assert_eq!(status.code(), Code::DeadlineExceeded, "{status}");
    assert!(elapsed < Duration::from_secs(15), "{elapsed:?}");
    for (refused, _) in large {
        assert_eq!(refused.code(), Code::Unauthenticated, "{refused}");
        assert!(refused.message().contains("64 KiB"), "{refused}");
    }
    let grown = cluster.resident_bytes(0).saturating_sub(before);
    assert!(grown < 16 * MIB, "memory grew by {grown} bytes after 800 MiB were announced");
    // The size limit does not apply to an authenticated caller.
    put(&client, "large", 1 << 20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_with_many_items_needs_a_valid_token_and_a_first_authenticated_call_may_be_large() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = start_node(directory.path()).await;
    let transaction = v1::TransactRequest { environment: "production".into(), items: vec![v1::TransactItem::default(); 30_000] };
    let refused = with_invalid_token(&client, 0).secrets().transact(transaction.clone()).await.unwrap_err();
    assert!(refused.code == Code::Unauthenticated && refused.message.contains("KiB and 256 values"), "{}", refused.message);
    let refused = client.secrets().transact(transaction).await.unwrap_err();
    assert_ne!(refused.code, Code::Unauthenticated, "{}", refused.message);
    put(&cluster.client(None).await, "large", 1 << 20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_reads_no_responses_is_disconnected_when_the_buffer_space_is_needed() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, _client) = start_node(directory.path()).await;
    // With a flow-control window of zero, the node cannot send any response body.
    let mut node = endpoint(&cluster, 0).initial_stream_window_size(0).connect().await.unwrap();
    let mut responses = Vec::new();
    for _ in 0..20 {
        std::future::poll_fn(|context| node.poll_ready(context)).await.unwrap();
        let request = http::Request::get("/api/openapi.json").body(Body::empty()).unwrap();
        let Ok(response) = node.call(request).await else { break };
        responses.push(response.into_body());
    }
    let first = tokio::time::timeout(Duration::from_secs(10), responses[0].frame()).await;
    assert!(matches!(first, Ok(Some(Err(_)))), "{first:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn excess_incomplete_messages_from_one_address_are_evicted() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = start_node(directory.path()).await;
    // Each client has its own connection. Together they exceed the limit of messages in flight from one address.
    let clients = [with_invalid_token(&client, 0), with_invalid_token(&cluster.client(None).await, 1)];
    let results = join_all((0..1200).map(|number| send_incomplete_message(&clients[number % 2], 1000))).await;
    let (evicted, timed_out): (Vec<_>, Vec<_>) =
        results.iter().partition(|(refused, _)| refused.message().contains("was dropped: try"));
    assert!(evicted.len() >= 150, "{} were evicted, and the others got {:?}", evicted.len(), timed_out[0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expensive_value_rule_is_not_compiled_for_an_unauthenticated_client() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = start_node(directory.path()).await;
    let schema = format!("{{\"allOf\":[{}]}}", vec![r#"{"pattern":"\\p{L}{50}aa"}"#; 50].join(","));
    let rule = v1::ValueRule { name: "slow".into(), json_schema: schema, ..Default::default() };
    let request = || v1::PutValueRuleRequest { rule: Some(rule.clone()) };
    let before = cluster.cpu_time(0);
    let unauthenticated = with_invalid_token(&client, 0);
    for refused in join_all((0..10).map(|_| async { unauthenticated.value_rules().put(request()).await.unwrap_err() })).await {
        assert_eq!(refused.code, Code::Unauthenticated, "{}", refused.message);
    }
    let cpu_time = cluster.cpu_time(0) - before;
    // Compiling the rule once takes at least half a second.
    assert!(cpu_time < Duration::from_secs(1), "ten refusals took {cpu_time:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_passwords_is_hashed_at_low_priority_and_a_single_one_is_not() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = start_node(directory.path()).await;
    let is_hashed_at_low_priority = async |attempt: u32| {
        let before = cluster.thread_cpu_time(0, "strangers");
        let user = format!("nobody-{attempt}");
        let password = "whatever it is".into();
        let login = v1::LoginPasswordRequest { user, password, code: String::new() };
        let refused = with_invalid_token(&client, 0).login().password(login).await.unwrap_err();
        assert_eq!(refused.code, Code::Unauthenticated, "{}", refused.message);
        // TLS handshakes run on the same low-priority threads, but take only a millisecond or two.
        cluster.thread_cpu_time(0, "strangers").saturating_sub(before) >= Duration::from_millis(50)
    };
    assert!(!is_hashed_at_low_priority(0).await);
    assert!(stream::iter(1..40).any(&is_hashed_at_low_priority).await, "40 guesses in a row had normal priority");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_rejected_calls_leave_about_a_hundred_records_and_lock_nobody_out() {
    let directory = tempfile::tempdir().unwrap();
    let (_cluster, client) = start_node(directory.path()).await;
    put(&client, "a", 8).await;
    let machine = v1::CreateMachineRequest {
        name: "ci".into(),
        grants: Some(v1::Grants { policies: vec!["ci".into()], ttl_ms: 60_000, ..Default::default() }),
        ..Default::default()
    };
    let policy = v1::Policy { name: "ci".into(), ..Default::default() };
    client.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let machine = client.machines().create(machine).await.unwrap();
    let issue = v1::IssueSecretIdRequest { name: "ci".into(), ..Default::default() };
    let secret_id = client.machines().issue_secret_id(issue).await.unwrap().secret_id;
    let before = client.cluster().status(v1::StatusRequest {}).await.unwrap().seq;

    let unauthenticated = with_invalid_token(&client, 0);
    let mut refused = Vec::new();
    for _ in 0..500 {
        refused.push(unauthenticated.secrets().get(get("a")).await.unwrap_err());
        let put = v1::PutRequest { environment: "production".into(), path: "a".into(), ..Default::default() };
        refused.push(unauthenticated.secrets().put(put).await.unwrap_err());
    }
    let after = client.cluster().status(v1::StatusRequest {}).await.unwrap().seq;
    assert!((60..=120).contains(&(after - before)), "{} records", after - before);
    assert_eq!(refused[0].code, Code::Unauthenticated, "{}", refused[0].message);
    let throttled = refused.iter().filter(|refused| refused.code == Code::ResourceExhausted);
    assert!(throttled.clone().count() > 850);
    assert!(throttled.clone().all(|refused| refused.message.contains("from 127.0.0.1: try again in ")), "{:?}", refused[999]);

    // The calls below come from the same address as the rejected ones, and must not be throttled.
    assert!(client.secrets().get(get("a")).await.is_ok());
    let login = v1::LoginMachineRequest { role_id: machine.role_id, secret_id };
    let logins = join_all((0..200).map(|_| async { unauthenticated.login().machine(login.clone()).await })).await;
    let logins: Vec<_> = logins.into_iter().map(|login| login.expect("a valid login succeeds").token).collect();
    let new_client = client.with_token(&Token::parse(logins[0].clone()).unwrap()).unwrap();
    assert!(new_client.tokens().lookup_self(v1::LookupSelfRequest {}).await.is_ok());
    let rejections = join_all((1..=300).map(|number| {
        let caller = with_invalid_token(&client, number);
        async move { caller.secrets().get(get("a")).await.unwrap_err() }
    }));
    for refused in rejections.await {
        assert_eq!(refused.code, Code::Unauthenticated, "each new invalid token is rejected, not throttled: {}", refused.message);
    }

    // A summary record counts the unrecorded calls. It has the operation name of the newest one.
    let query = v1::QueryRequest { outcome: "refused".into(), ..Default::default() };
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        let records: Vec<_> = client.audit().query(query.clone()).await.unwrap().collect().await;
        if records.iter().flatten().any(|record| record.reason.contains("have no records of their own")) {
            break;
        }
        assert!(Instant::now() < deadline, "no summary record was written");
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_calls_do_not_hide_that_a_wrapping_token_was_already_used() {
    let directory = tempfile::tempdir().unwrap();
    let (_cluster, client) = start_node(directory.path()).await;
    let wrap = v1::WrapRequest { contents: "a password".into(), ttl_ms: 600_000, ..Default::default() };
    let unwrap = v1::UnwrapRequest { token: client.wrapping().wrap(wrap).await.unwrap().token };
    let thief = with_invalid_token(&client, 0);
    thief.wrapping().unwrap(unwrap.clone()).await.unwrap();
    let guess = v1::UnwrapRequest { token: "a guess".into() };
    let mut codes = Vec::new();
    for _ in 0..80 {
        codes.push(thief.wrapping().unwrap(guess.clone()).await.unwrap_err().code);
    }
    assert!(codes.contains(&Code::ResourceExhausted), "{codes:?}");

    let before = client.cluster().status(v1::StatusRequest {}).await.unwrap().seq;
    for _ in 0..40 {
        let error = client.wrapping().unwrap(unwrap.clone()).await.unwrap_err();
        assert!(error.code == Code::PermissionDenied && error.message.contains("intercepted"), "{error:?}");
    }
    let after = client.cluster().status(v1::StatusRequest {}).await.unwrap().seq;
    assert!(after - before < 20, "{} records", after - before);
    let alerts = client.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
    assert!(alerts.iter().any(|alert| alert.kind == "unwrap-twice"), "{alerts:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sealed_node_can_be_unsealed_however_many_connections_others_hold() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 1).with_shipped_defaults();
    cluster.start_all();
    let initialized = init(&cluster, v1::InitRequest { shares: 2, threshold: 2, ..Default::default() }).await;
    let operator = unauthenticated_client(&cluster, 0).await;
    wait_for_phase(&operator, "sealed").await;
    drop(operator);
    // Each client sends one request and keeps its connection open.
    let others = join_all((0..600).map(|_| async {
        let other = unauthenticated_client(&cluster, 0).await.with_timeout(Duration::from_secs(5));
        seal_status(&other).await;
        other
    }));
    let _others = others.await;
    for text in &initialized.shares {
        unauthenticated_client(&cluster, 0).await.seal().unseal(share(text)).await.unwrap();
    }
    wait_for_phase(&unauthenticated_client(&cluster, 0).await, "unsealed").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_clients_behind_one_address_connect_at_once_and_idle_unauthenticated_ones_are_evicted() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = start_node(directory.path()).await;
    put(&client, "a", 8).await;
    let mut held = open_idle_connections(&client, 700).await;
    // The oldest connection is closed long before its handshake would time out.
    let closed = tokio::time::timeout(Duration::from_secs(2), held[0].read(&mut [0])).await;
    assert!(matches!(closed, Ok(Ok(0) | Err(_))), "the oldest idle connection was evicted");
    let clients = join_all((0..1000).map(|_| async {
        let caller = cluster.client(None).await;
        caller.secrets().get(get("a")).await.map(|_| caller)
    }));
    let clients: Vec<Client> =
        clients.await.into_iter().map(|caller| caller.expect("every authenticated client is served")).collect();
    // No authenticated connection was evicted for another.
    let again = join_all(clients.iter().map(|caller| async { caller.secrets().get(get("a")).await })).await;
    assert!(again.iter().all(Result::is_ok));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_client_connects_while_unauthenticated_handshakes_run_on_a_separate_thread() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = start_node(directory.path()).await;
    put(&client, "a", 8).await;
    let from = |last: u8| endpoint(&cluster, 0).local_address(Some([127, 0, 0, last].into()));
    let handshakes = (0..10).map(|_| {
        let source = from(2);
        tokio::spawn(async move {
            for _ in 0..30 {
                source.connect().await.unwrap();
            }
        })
    });
    let handshakes: Vec<_> = handshakes.collect();
    // An authenticated client connects from an address that the node has not seen before.
    let new_client = from(3).connect().await.unwrap();
    let mut request = tonic::Request::new(get("a"));
    request.metadata_mut().insert("authorization", format!("Bearer {}", cluster.root_token().expose()).parse().unwrap());
    v1::secrets_client::SecretsClient::new(new_client).get(request).await.unwrap();
    assert!(join_all(handshakes).await.iter().all(Result::is_ok), "every unauthenticated client connects too");
    let cpu_time = cluster.thread_cpu_time(0, "strangers");
    assert!(cpu_time >= Duration::from_millis(30), "300 handshakes took {cpu_time:?} of CPU time on their own thread");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_low_open_file_limit_is_raised_and_connections_stay_within_it() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1).with_shipped_defaults();
    cluster.set_open_file_limits(100, 400);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    let _held = open_idle_connections(&client, 500).await;
    let before = cluster.cpu_time(0);
    tokio::time::sleep(Duration::from_secs(2)).await;
    let cpu_time = cluster.cpu_time(0) - before;
    assert!(cpu_time < Duration::from_secs(1), "a node at its connection limit must not spin: {cpu_time:?} of CPU time in 2 s");
    for number in 0..20 {
        put(&client, &format!("files/{number}"), 700_000).await;
    }
    assert!(cluster.client(None).await.secrets().get(get("files/0")).await.is_ok(), "a new client can connect too");
    assert!(cluster.take_exited().is_empty());
    let log = std::fs::read_to_string(cluster.log(0)).unwrap();
    assert!(log.contains("175 connections are let in at a time"), "{log}");
}
