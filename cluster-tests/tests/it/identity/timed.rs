//! Clock skew: tokens expire by the log's timestamps, regardless of a follower's clock.

use super::{as_token, get, put};
use cluster_tests::processes::LONG_ELECTION_TIMEOUTS;
use cluster_tests::wait::until;
use futures::TryStreamExt;
use node::boot::{Node, Platform};
use node::clock::{Clock, SystemClock};
use node::config::Config;
use node::kit;
use node_domain::ids::ClockTime;
use proto::v1;
use proto_client::{Client, ClientConfig, Token};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};
use tonic::Code;

const HOUR_US: i64 = 3_600_000_000;

/// The system clock plus an adjustable offset in microseconds.
#[derive(Clone, Default)]
struct SkewedClock(Arc<AtomicI64>);

impl Clock for SkewedClock {
    fn now(&self) -> ClockTime {
        ClockTime(SystemClock.now().0.saturating_add_signed(self.0.load(Ordering::Relaxed)))
    }
}

/// Starts three nodes with adjustable clocks. Returns the nodes, their clocks and a client for each node.
async fn start_with_clocks(directory: &Path) -> (Vec<Node>, Vec<SkewedClock>, Vec<Client>) {
    let plans = cluster_tests::ports::plans(3);
    let kit = directory.join("kit");
    kit::create(&kit, &plans).unwrap();
    let mut nodes = Vec::new();
    let mut clocks = Vec::new();
    let mut clients = Vec::new();
    for plan in &plans {
        let file = kit::node_directory(&kit, plan.id).join("holdfast.toml");
        let config = Config::load(&file, std::iter::empty(), &LONG_ELECTION_TIMEOUTS.map(str::to_owned)).unwrap();
        let clock = SkewedClock::default();
        let platform = Platform { clock: Arc::new(clock.clone()), ..Platform::real() };
        nodes.push(Node::boot(config, platform).await.unwrap());
        clocks.push(clock);
    }
    for plan in &plans {
        let root = std::fs::read_to_string(kit.join("root-token")).unwrap();
        let config = ClientConfig {
            ca_pem: Some(std::fs::read(kit.join("ca.pem")).unwrap()),
            token: Some(Token::parse(root).unwrap()),
            ..ClientConfig::new([format!("https://{}", plan.client)])
        };
        clients.push(Client::connect(config).await.unwrap());
    }
    until("a leader is elected", async || nodes.iter().all(Node::is_ready)).await;
    (nodes, clocks, clients)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_skewed_clock_does_not_shift_the_logs_time_and_is_replaced() {
    let directory = tempfile::tempdir().unwrap();
    let (nodes, clocks, clients) = start_with_clocks(directory.path()).await;
    let leader = nodes[0].replica().leader().unwrap().id;
    clocks[leader as usize - 1].0.store(48 * HOUR_US, Ordering::Relaxed);
    clients[0].secrets().put(put("app/one")).await.unwrap();
    until("another node leads", async || nodes[0].replica().leader().is_some_and(|now| now.id != leader)).await;
    clients[0].secrets().put(put("app/two")).await.unwrap();
    let newest = v1::QueryRequest { limit: 1, ..Default::default() };
    let newest: Vec<_> = clients[0].audit().query(newest).await.unwrap().try_collect().await.unwrap();
    let skew_ms = newest[0].stamp_ms.abs_diff(SystemClock.now().as_ms());
    assert!(skew_ms < 60_000, "the log's time is {skew_ms} ms off");
    for node in nodes {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_expires_on_time_even_when_a_followers_clock_is_an_hour_off() {
    let directory = tempfile::tempdir().unwrap();
    let (nodes, clocks, clients) = start_with_clocks(directory.path()).await;
    let leader = nodes[0].replica().leader().unwrap().id;
    let followers = (1..).zip(&clocks).filter(|(id, _)| *id != leader).map(|(_, clock)| clock);
    for (clock, offset) in followers.zip([HOUR_US, -HOUR_US]) {
        clock.0.store(offset, Ordering::Relaxed);
    }
    clients[0].secrets().put(put("app/one")).await.unwrap();
    let ttl = Duration::from_secs(4);
    let mut tokens = Vec::new();
    for client in &clients {
        let create = v1::CreateTokenRequest {
            principal: "ana".into(),
            policies: vec!["root".into()],
            ttl_ms: ttl.as_millis() as u64,
            ..Default::default()
        };
        let started = Instant::now();
        let created = client.tokens().create(create).await.unwrap();
        let mut accepted = 0;
        // The token must be valid on every node until it expires, and on none afterwards.
        for other in &clients {
            accepted += usize::from(as_token(other, &created.token).secrets().get(get("app/one")).await.is_ok());
        }
        assert!(started.elapsed() < ttl, "inconclusive: the three reads took longer than the token's TTL");
        assert_eq!(accepted, 3, "the token is valid on every node before it expires");
        tokens.push(created.token);
    }
    tokio::time::sleep(ttl + Duration::from_millis(500)).await;
    for (token, other) in tokens.iter().flat_map(|token| clients.iter().map(move |other| (token, other))) {
        let read = as_token(other, token).secrets().get(get("app/one")).await;
        assert_eq!(read.unwrap_err().code, Code::Unauthenticated);
    }
    assert_eq!(nodes[0].replica().leader().unwrap().id, leader, "the node with the correct clock is still the leader");
    for node in nodes {
        node.shutdown().await;
    }
}
