//! Guards the paths to root access: a node's initial keys, a KMS seal, passphrases and the first root token. Also checks what
//! unauthenticated clients can learn.

use crate::seal::{
    get, init, initialized_with, put, seal_status, unauthenticated_client, unauthenticated_clients, unseal_all, wait_for_phase,
};
use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::until;
use node::boot::Platform;
use node::config::Config;
use node::kit::{self, NodePlan};
use node::kms::KeyServices;
use node::run::serve;
use node::seal::unseal::export_seal_key;
use node_kms::memory::MemoryKms;
use node_kms::{AwsSettings, Kms, KmsFuture};
use proto::v1;
use proto_client::{Client, Token};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use storage_crypto::entropy::OsEntropy;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tonic::Code;

/// The seal file of another cluster.
fn foreign_seal(directory: &Path) -> Vec<u8> {
    kit::create(&directory.join("foreign"), &NodePlan::local(1, 7000)).unwrap();
    std::fs::read(directory.join("foreign/node1/seal.json")).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninitialized_node_accepts_keys_only_with_its_setup_code() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 3);
    let code_of = |node: usize| cluster.home(node).join("data/setup-code");
    let codes = [code_of(0), code_of(1), code_of(2)];
    // Kits of an earlier release have no setup code.
    std::fs::remove_file(&codes[2]).unwrap();
    cluster.start_all();
    let nodes = unauthenticated_clients(&cluster).await;
    for node in &nodes {
        wait_for_phase(node, "uninitialized").await;
    }
    let early =
        nodes[0].with_timeout(Duration::from_secs(1)).environments().list(v1::ListEnvironmentsRequest {}).await.unwrap_err();
    assert!(early.message.contains("holdfast operator init"), "{early}");
    for setup_code in ["", "0123456789abcdef0123456789abcdef"] {
        let request = v1::InitRequest { shares: 1, threshold: 1, setup_code: setup_code.into(), ..Default::default() };
        let refused = nodes[0].seal().init(request).await.unwrap_err();
        assert!(refused.code == Code::PermissionDenied && refused.message.contains("setup-code"), "{refused}");
        let foreign = v1::AdoptRequest {
            seal_file: foreign_seal(&directory.path().join(format!("of {setup_code}"))).into(),
            setup_code: setup_code.into(),
        };
        assert_eq!(nodes[1].seal().adopt(foreign).await.unwrap_err().code, Code::PermissionDenied);
    }
    assert_eq!(seal_status(&nodes[0]).await.unwrap().phase, "uninitialized");
    let log = std::fs::read_to_string(cluster.log(2)).unwrap();
    assert!(
        log.contains(
            "this node is not initialized and has no setup code, so anyone who reaches it first can initialize it; a new kit \
         includes a setup code"
        ),
        "{log}"
    );

    let initialized = init(&cluster, v1::InitRequest { shares: 3, threshold: 2, ..Default::default() }).await;
    assert!(codes.iter().all(|code| !code.exists()), "a setup code is deleted after its first successful use");
    unseal_all(&cluster, &initialized.shares[..2]).await;
}

/// Connects to the same in-memory KMS regardless of the settings.
struct FixedKms(Arc<MemoryKms>);

impl KeyServices for FixedKms {
    fn connect<'a>(&'a self, _settings: &'a AwsSettings) -> KmsFuture<'a, Arc<dyn Kms>> {
        Box::pin(async move { Ok(self.0.clone() as Arc<dyn Kms>) })
    }
}

/// A client whose token has the capability `keys` everywhere, and no other.
async fn key_admin_client(root: &Client) -> Client {
    let rule = v1::Rule { environment: "*".into(), path: "*".into(), capabilities: vec!["keys".into()], ..Default::default() };
    let policy = v1::Policy { name: "keys".into(), rules: vec![rule], ..Default::default() };
    root.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let request = v1::CreateTokenRequest { principal: "ana".into(), policies: vec!["keys".into()], ..Default::default() };
    let token = root.tokens().create(request).await.unwrap().token;
    root.with_token(&Token::parse(token).unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_capability_cannot_be_escalated_to_root_under_a_kms_seal() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    let config = Config::load(&cluster.home(0).join("holdfast.toml"), std::iter::empty(), &[]).unwrap();
    let service = Arc::new(FixedKms(Arc::new(MemoryKms::new("the key", Arc::new(OsEntropy)))));
    let platform = Platform { kms: service, ..Platform::real() };
    let scenario = async {
        init(&cluster, v1::InitRequest { kms: "aws:alias/holdfast".into(), ..Default::default() }).await;
        let node = unauthenticated_client(&cluster, 0).await;
        wait_for_phase(&node, "unsealed").await;
        let root = cluster.client(None).await;
        until("the cluster is bootstrapped", async || root.cluster().status(v1::StatusRequest {}).await.is_ok()).await;
        put(&root, "a", b"value").await;
        let ana = key_admin_client(&root).await;
        let shares = || v1::RekeyRequest { shares: 1, threshold: 1, ..Default::default() };
        for refused in [
            ana.keys().rekey(shares()).await.err(),
            ana.keys().rekey(v1::RekeyRequest { kms: "aws:alias/of-ana".into(), ..Default::default() }).await.err(),
            ana.keys().seal_file(v1::SealFileRequest {}).await.err(),
        ] {
            let refused = refused.expect("this request would give root access");
            assert!(refused.code == Code::PermissionDenied && refused.message.contains("policy root"), "{refused}");
        }
        ana.keys().rotate_root(v1::RotateRootRequest {}).await.expect("the capability still allows key rotation");
        assert!(!root.keys().seal_file(v1::SealFileRequest {}).await.unwrap().seal_file.is_empty());
        assert_eq!(root.keys().rekey(shares()).await.unwrap().shares.len(), 1);

        // Without a root token, a new one can be created by presenting the seal key that the KMS decrypts.
        root.accepting_risks(&[v1::RiskKind::Administrators]).tokens().revoke(v1::RevokeTokenRequest::default()).await.unwrap();
        let root_token_request = |text: String| v1::RootTokenRequest { current: vec![text], ttl_ms: 60_000 };
        assert!(node.seal().root_token(root_token_request("0".repeat(64))).await.is_err());
        let seal_key = export_seal_key(&config, &platform).await.unwrap();
        let created = node.seal().root_token(root_token_request(seal_key.to_string())).await.unwrap();
        let root = node.with_token(&Token::parse(created.token).unwrap()).unwrap();
        assert_eq!(get(&root, "a").await, b"value");
    };
    tokio::select! {
        exit = serve(config.clone(), platform.clone(), std::future::pending(), |_| {}) => panic!("{exit:?}"),
        () = scenario => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_capability_does_not_allow_guessing_the_seal_passphrase() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    cluster.start_all();
    let passphrase = "correct horse battery staple";
    init(&cluster, v1::InitRequest { passphrase: passphrase.into(), ..Default::default() }).await;
    let node = unauthenticated_client(&cluster, 0).await;
    node.seal().unseal(v1::UnsealRequest { passphrase: passphrase.into(), ..Default::default() }).await.unwrap();
    cluster.ready().await;
    let root = cluster.client(None).await;
    let key_admin = key_admin_client(&root).await;
    let refused = key_admin.keys().seal_file(v1::SealFileRequest {}).await.unwrap_err();
    assert_eq!(refused.code, Code::PermissionDenied, "{refused}");

    // The caller is rate-limited like an unauthenticated client, and each evaluated guess is recorded as refused.
    let rekey = || async {
        let request = v1::RekeyRequest { current: vec!["wrong".into()], shares: 1, threshold: 1, ..Default::default() };
        key_admin.keys().rekey(request).await.unwrap_err()
    };
    let guesses = futures::future::join_all((0..20).map(|_| rekey())).await;
    let rate_limited = guesses.iter().filter(|refused| refused.code == Code::ResourceExhausted).count();
    assert!(rate_limited > 0, "{guesses:?}");
    let query = v1::QueryRequest { operation: "seal.rekey".into(), outcome: "refused".into(), ..Default::default() };
    let recorded = futures::StreamExt::collect::<Vec<_>>(root.audit().query(query).await.unwrap()).await.len();
    assert_eq!(recorded, guesses.len() - rate_limited);
    tokio::time::sleep(std::time::Duration::from_secs(8)).await;

    // Concurrent guesses use no more memory than a single one: 64 MiB.
    let guess = |_| async {
        let wrong = v1::RootTokenRequest { current: vec!["wrong".into()], ttl_ms: 1 };
        node.seal().root_token(wrong).await.unwrap_err()
    };
    let refused = guess(0).await;
    assert_eq!(refused.code, Code::Unauthenticated, "{refused}");
    let before = cluster.peak_memory_bytes(0);
    let refused = futures::future::join_all((0..8).map(guess)).await;
    assert!(refused.iter().any(|refused| refused.code == Code::Unauthenticated), "{refused:?}");
    let grown = cluster.peak_memory_bytes(0).saturating_sub(before);
    assert!(grown < 64 << 20, "{} MiB more for eight guesses", grown >> 20);
}

async fn http_get(address: &str, path: &str) -> String {
    let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
    stream.write_all(format!("GET {path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n").as_bytes()).await.unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn health_shows_the_version_and_details_only_to_authenticated_clients() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    let health = cluster_tests::ports::plans(1).remove(0).client;
    cluster.set(&format!("listen.health={health}"));
    cluster.start_all();
    cluster.ready().await;
    // Replace the client key with one that does not match its certificate, so that health has a problem to report.
    std::fs::copy(cluster.home(0).join("tls/peer.key"), cluster.home(0).join("tls/client.key")).unwrap();
    let node = unauthenticated_client(&cluster, 0).await;
    let root = cluster.client(None).await;
    let version_and_message = async |client: &Client| {
        let health = client.cluster().health(v1::HealthRequest {}).await.unwrap();
        let certificates = health.indicators.iter().find(|indicator| indicator.name == "certificates");
        // `says` is the health indicator's message.
        (health.version.clone(), certificates.map(|indicator| indicator.says.clone()).unwrap_or_default())
    };
    until("health reports on the certificates", async || !version_and_message(&root).await.1.is_empty()).await;
    let (version, message) = version_and_message(&root).await;
    assert!(version == env!("CARGO_PKG_VERSION") && message.contains("tls.client_key"), "{version} {message}");
    let (version, message) = version_and_message(&node).await;
    assert!(version.is_empty() && message.contains("see this node's log") && !message.contains("tls."), "{version} {message}");
    let page = http_get(&health, "/health").await;
    assert!(page.contains("\"version\":\"\"") && page.contains(&message) && !page.contains(env!("CARGO_PKG_VERSION")), "{page}");
    assert!(http_get(&health, "/health/ready").await.starts_with("HTTP/1.1 200"));
    assert!(http_get(&health, "/metrics").await.contains("\nholdfast_"), "Prometheus scrapes the metrics on this port");
    assert_eq!(seal_status(&node).await.unwrap().version, "");
    assert_eq!(seal_status(&root).await.unwrap().version, env!("CARGO_PKG_VERSION"));
}

#[tokio::test(flavor = "multi_thread")]
async fn health_reports_the_first_root_token_once_there_is_a_user_until_it_is_revoked() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, initialized) =
        initialized_with(directory.path(), v1::InitRequest { shares: 2, threshold: 2, ..Default::default() }).await;
    unseal_all(&cluster, &initialized.shares).await;
    let node = unauthenticated_client(&cluster, 0).await;
    let root = cluster.client(None).await;
    let status = async || {
        let indicators = node.cluster().health(v1::HealthRequest {}).await.unwrap().indicators;
        indicators.into_iter().find(|indicator| indicator.name == "root-token").unwrap().status
    };
    assert_eq!(status().await, "pass");
    let user = v1::CreateUserRequest {
        name: "ana".into(),
        password: "correct horse battery staple".into(),
        grants: Some(v1::Grants { policies: vec!["root".into()], ttl_ms: 60_000, ..Default::default() }),
        ..Default::default()
    };
    root.users().create(user).await.unwrap();
    until("health warns of the root token", async || status().await == "warn").await;
    root.tokens().revoke(v1::RevokeTokenRequest::default()).await.unwrap();
    until("the warning clears after the token is revoked", async || status().await == "pass").await;
}
