//! What callers without a valid token cost a node: little, whatever they do. And what they keep others from: nothing.

use crate::seal::{endpoint, init, reaches, share, standing, stranger};
use cluster_tests::processes::{ProcessCluster, READY};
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
/// How long a node may take to refuse half a message.
const PATIENCE: Duration = Duration::from_secs(30);

/// One node that runs, and its first client.
async fn world(directory: &std::path::Path) -> (ProcessCluster, Client) {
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
fn with_made_up_token(client: &Client, number: u32) -> Client {
    client.with_token(&Token::parse(format!("hf_{number:043}")).unwrap()).unwrap()
}

/// Connections on which nothing is ever said.
async fn silent(client: &Client, count: usize) -> Vec<TcpStream> {
    let address = client.each_node()[0].0.trim_start_matches("https://").to_owned();
    join_all((0..count).map(|_| TcpStream::connect(&address))).await.into_iter().filter_map(Result::ok).collect()
}

/// Sends a call that announces a message of so many bytes, begins it, and never goes on. What comes back, and after how long.
async fn half_a_message(client: &Client, announced: u32) -> (Status, Duration) {
    let began = Instant::now();
    let mut start = vec![0];
    start.extend(announced.to_be_bytes());
    start.extend([0x0a, 3]);
    let frames = stream::once(async { Ok::<_, Status>(Frame::data(Bytes::from(start))) }).chain(stream::pending());
    let request = http::Request::post("/holdfast.v1.Secrets/Put").header("content-type", "application/grpc");
    let mut service = client.service();
    std::future::poll_fn(|context| service.poll_ready(context)).await.unwrap();
    let answering = service.call(request.body(Body::new(StreamBody::new(frames))).unwrap());
    let answer = tokio::time::timeout(PATIENCE, answering).await.expect("half a message is refused").unwrap();
    (Status::from_header_map(answer.headers()).expect("a refusal has headers alone"), began.elapsed())
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_strangers_take_no_memory_and_no_more_than_ten_seconds() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = world(directory.path()).await;
    let stranger = with_made_up_token(&client, 0);
    // What so many refusals at once take, whatever was sent, the node keeps for the next.
    join_all((0..100).map(|_| async { stranger.secrets().get(get("a")).await.unwrap_err() })).await;
    half_a_message(&stranger, 8 << 20).await;
    let before = cluster.resident_bytes(0);
    let large = join_all((0..100).map(|_| half_a_message(&stranger, 8 << 20)));
    let ((ended, took), large) = tokio::join!(half_a_message(&stranger, 1000), large);
    assert_eq!(ended.code(), Code::DeadlineExceeded, "{ended}");
    assert!(took < Duration::from_secs(15), "{took:?}");
    for (refused, _) in large {
        assert_eq!(refused.code(), Code::Unauthenticated, "{refused}");
        assert!(refused.message().contains("64 KiB"), "{refused}");
    }
    let grown = cluster.resident_bytes(0).saturating_sub(before);
    assert!(grown < 16 * MIB, "{grown} bytes more, of 800 MiB that were sent");
    // A caller with a token sends what it likes.
    put(&client, "large", 1 << 20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_of_many_parts_takes_a_valid_token_and_the_first_call_with_one_may_be_large() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = world(directory.path()).await;
    let transaction = v1::TransactRequest { environment: "production".into(), items: vec![v1::TransactItem::default(); 30_000] };
    let refused = with_made_up_token(&client, 0).secrets().transact(transaction.clone()).await.unwrap_err();
    assert!(refused.code == Code::Unauthenticated && refused.message.contains("KiB and 256 values"), "{}", refused.message);
    let refused = client.secrets().transact(transaction).await.unwrap_err();
    assert_ne!(refused.code, Code::Unauthenticated, "{}", refused.message);
    put(&cluster.client(None).await, "large", 1 << 20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn who_takes_no_answers_loses_the_connection_once_others_need_the_room() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, _client) = world(directory.path()).await;
    // There is room for nothing on the way back.
    let mut node = endpoint(&cluster, 0).initial_stream_window_size(0).connect().await.unwrap();
    let mut answers = Vec::new();
    for _ in 0..20 {
        std::future::poll_fn(|context| node.poll_ready(context)).await.unwrap();
        let request = http::Request::get("/api/openapi.json").body(Body::empty()).unwrap();
        let Ok(answer) = node.call(request).await else { break };
        answers.push(answer.into_body());
    }
    let first = tokio::time::timeout(Duration::from_secs(10), answers[0].frame()).await;
    assert!(matches!(first, Ok(Some(Err(_)))), "{first:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn half_messages_from_one_address_give_way_to_others() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = world(directory.path()).await;
    // Each with a connection of its own: together they begin more than one address may have under way.
    let strangers = [with_made_up_token(&client, 0), with_made_up_token(&cluster.client(None).await, 1)];
    let halves = join_all((0..1200).map(|number| half_a_message(&strangers[number % 2], 1000))).await;
    let (displaced, late): (Vec<_>, Vec<_>) =
        halves.iter().partition(|(refused, _)| refused.message().contains("was dropped: try"));
    assert!(displaced.len() >= 150, "{} gave way, others were told {:?}", displaced.len(), late[0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_takes_long_to_try_is_not_tried_for_a_stranger() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = world(directory.path()).await;
    let schema = format!("{{\"allOf\":[{}]}}", vec![r#"{"pattern":"\\p{L}{50}aa"}"#; 50].join(","));
    let rule = v1::ValueRule { name: "slow".into(), json_schema: schema, ..Default::default() };
    let request = || v1::PutValueRuleRequest { rule: Some(rule.clone()) };
    let before = cluster.processor_time(0);
    let stranger = with_made_up_token(&client, 0);
    for refused in join_all((0..10).map(|_| async { stranger.value_rules().put(request()).await.unwrap_err() })).await {
        assert_eq!(refused.code, Code::Unauthenticated, "{}", refused.message);
    }
    let worked = cluster.processor_time(0) - before;
    // To try it once takes half a second and more.
    assert!(worked < Duration::from_secs(1), "ten refusals took {worked:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_passwords_is_hashed_at_low_priority_and_a_single_one_is_not() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = world(directory.path()).await;
    let is_hashed_at_low_priority = async |attempt: u32| {
        let before = cluster.processor_time_of(0, "strangers");
        let user = format!("nobody-{attempt}");
        let password = "whatever it is".into();
        let login = v1::LoginPasswordRequest { user, password, code: String::new() };
        let refused = with_made_up_token(&client, 0).login().password(login).await.unwrap_err();
        assert_eq!(refused.code, Code::Unauthenticated, "{}", refused.message);
        // Handshakes take a millisecond or two of this.
        cluster.processor_time_of(0, "strangers").saturating_sub(before) >= Duration::from_millis(50)
    };
    assert!(!is_hashed_at_low_priority(0).await);
    assert!(stream::iter(1..40).any(&is_hashed_at_low_priority).await, "40 guesses in a row had normal priority");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_refused_calls_leave_about_a_hundred_records_and_keep_nobody_out() {
    let directory = tempfile::tempdir().unwrap();
    let (_cluster, client) = world(directory.path()).await;
    put(&client, "a", 8).await;
    let machine = v1::CreateMachineRequest {
        name: "ci".into(),
        grants: Some(v1::Grants { policies: vec!["ci".into()], ttl_ms: 60_000, ..Default::default() }),
        ..Default::default()
    };
    let policy = v1::Policy { name: "ci".into(), ..Default::default() };
    client.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let machine = client.machines().create(machine).await.unwrap();
    let asked = v1::IssueSecretIdRequest { name: "ci".into(), ..Default::default() };
    let secret_id = client.machines().issue_secret_id(asked).await.unwrap().secret_id;
    let before = client.cluster().status(v1::StatusRequest {}).await.unwrap().seq;

    let stranger = with_made_up_token(&client, 0);
    let mut refused = Vec::new();
    for _ in 0..500 {
        refused.push(stranger.secrets().get(get("a")).await.unwrap_err());
        let put = v1::PutRequest { environment: "production".into(), path: "a".into(), ..Default::default() };
        refused.push(stranger.secrets().put(put).await.unwrap_err());
    }
    let after = client.cluster().status(v1::StatusRequest {}).await.unwrap().seq;
    assert!((60..=120).contains(&(after - before)), "{} records", after - before);
    assert_eq!(refused[0].code, Code::Unauthenticated, "{}", refused[0].message);
    let later = refused.iter().filter(|refused| refused.code == Code::ResourceExhausted);
    assert!(later.clone().count() > 850);
    assert!(later.clone().all(|refused| refused.message.contains("from 127.0.0.1: try again in ")), "{:?}", refused[999]);

    // All of this came from the same address as what follows.
    assert!(client.secrets().get(get("a")).await.is_ok());
    let login = v1::LoginMachineRequest { role_id: machine.role_id, secret_id };
    let logins = join_all((0..200).map(|_| async { stranger.login().machine(login.clone()).await })).await;
    let logins: Vec<_> = logins.into_iter().map(|login| login.expect("a login that is right succeeds").token).collect();
    let newcomer = client.with_token(&Token::parse(logins[0].clone()).unwrap()).unwrap();
    assert!(newcomer.tokens().lookup_self(v1::LookupSelfRequest {}).await.is_ok());
    let ended = join_all((1..=300).map(|number| {
        let one = with_made_up_token(&client, number);
        async move { one.secrets().get(get("a")).await.unwrap_err() }
    }));
    for refused in ended.await {
        assert_eq!(refused.code, Code::Unauthenticated, "each is told that its token has ended: {}", refused.message);
    }

    // The record that counts the others bears the name of the newest of them.
    let told = v1::QueryRequest { outcome: "refused".into(), ..Default::default() };
    let deadline = Instant::now() + READY;
    loop {
        let records: Vec<_> = client.audit().query(told.clone()).await.unwrap().collect().await;
        if records.iter().flatten().any(|record| record.reason.contains("have no records of their own")) {
            break;
        }
        assert!(Instant::now() < deadline, "no record says how many there were");
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_calls_do_not_hide_that_a_wrapping_was_opened_before() {
    let directory = tempfile::tempdir().unwrap();
    let (_cluster, client) = world(directory.path()).await;
    let wrap = v1::WrapRequest { contents: "a password".into(), ttl_ms: 600_000, ..Default::default() };
    let shown = v1::UnwrapRequest { token: client.wrapping().wrap(wrap).await.unwrap().token };
    let thief = with_made_up_token(&client, 0);
    thief.wrapping().unwrap(shown.clone()).await.unwrap();
    let guess = v1::UnwrapRequest { token: "a guess".into() };
    let mut codes = Vec::new();
    for _ in 0..80 {
        codes.push(thief.wrapping().unwrap(guess.clone()).await.unwrap_err().code);
    }
    assert!(codes.contains(&Code::ResourceExhausted), "{codes:?}");

    let before = client.cluster().status(v1::StatusRequest {}).await.unwrap().seq;
    for _ in 0..40 {
        let late = client.wrapping().unwrap(shown.clone()).await.unwrap_err();
        assert!(late.code == Code::PermissionDenied && late.message.contains("intercepted"), "{late:?}");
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
    let made = init(&cluster, v1::InitRequest { shares: 2, threshold: 2, ..Default::default() }).await;
    let operator = stranger(&cluster, 0).await;
    reaches(&operator, "sealed").await;
    drop(operator);
    // Each asks once and stays.
    let others = join_all((0..600).map(|_| async {
        let other = stranger(&cluster, 0).await.with_timeout(Duration::from_secs(5));
        standing(&other).await;
        other
    }));
    let _others = others.await;
    for text in &made.shares {
        stranger(&cluster, 0).await.seal().unseal(share(text)).await.unwrap();
    }
    reaches(&stranger(&cluster, 0).await, "unsealed").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crowd_behind_one_address_comes_in_at_once_and_strangers_make_room() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = world(directory.path()).await;
    put(&client, "a", 8).await;
    let mut held = silent(&client, 700).await;
    // Long before its handshake is late.
    let closed = tokio::time::timeout(Duration::from_secs(2), held[0].read(&mut [0])).await;
    assert!(matches!(closed, Ok(Ok(0) | Err(_))), "the oldest has given way");
    let crowd = join_all((0..1000).map(|_| async {
        let one = cluster.client(None).await;
        one.secrets().get(get("a")).await.map(|_| one)
    }));
    let crowd: Vec<Client> = crowd.await.into_iter().map(|one| one.expect("each has a token")).collect();
    // None of them was closed for another.
    let again = join_all(crowd.iter().map(|one| async { one.secrets().get(get("a")).await })).await;
    assert!(again.iter().all(Result::is_ok));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_gets_in_while_strangers_shake_hands_on_a_thread_of_their_own() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, client) = world(directory.path()).await;
    put(&client, "a", 8).await;
    let from = |last: u8| endpoint(&cluster, 0).local_address(Some([127, 0, 0, last].into()));
    let strangers = (0..10).map(|_| {
        let stranger = from(2);
        tokio::spawn(async move {
            for _ in 0..30 {
                stranger.connect().await.unwrap();
            }
        })
    });
    let strangers: Vec<_> = strangers.collect();
    // Somebody with a token who was never here before.
    let newcomer = from(3).connect().await.unwrap();
    let mut asked = tonic::Request::new(get("a"));
    asked.metadata_mut().insert("authorization", format!("Bearer {}", cluster.root_token().expose()).parse().unwrap());
    v1::secrets_client::SecretsClient::new(newcomer).get(asked).await.unwrap();
    assert!(join_all(strangers).await.iter().all(Result::is_ok), "each stranger gets in, too");
    let worked = cluster.processor_time_of(0, "strangers");
    assert!(worked >= Duration::from_millis(30), "300 handshakes took {worked:?} of their own thread");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_low_limit_of_open_files_is_raised_and_connections_keep_within_it() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1).with_shipped_defaults();
    cluster.set_open_files(100, 400);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    let _held = silent(&client, 500).await;
    let before = cluster.processor_time(0);
    tokio::time::sleep(Duration::from_secs(2)).await;
    let worked = cluster.processor_time(0) - before;
    assert!(worked < Duration::from_secs(1), "a node that lets nobody in any more rests: {worked:?} in 2 s");
    for number in 0..20 {
        put(&client, &format!("files/{number}"), 700_000).await;
    }
    assert!(cluster.client(None).await.secrets().get(get("files/0")).await.is_ok(), "a newcomer gets in, too");
    assert!(cluster.ended().is_empty());
    let log = std::fs::read_to_string(cluster.log(0)).unwrap();
    assert!(log.contains("175 connections are let in at a time"), "{log}");
}
