//! Ways to every right: the first keys of a node, a seal that a service keeps, passphrases, the first root token. And what strangers learn.

use crate::seal::{get, init, initialized_with, put, reaches, standing, stranger, strangers, unseal_all};
use cluster_tests::processes::ProcessCluster;
use cluster_tests::waiting::until;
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
async fn a_node_without_keys_takes_them_from_nobody_who_does_not_show_its_setup_code() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 3);
    let code_of = |node: usize| cluster.home(node).join("data/setup-code");
    let codes = [code_of(0), code_of(1), code_of(2)];
    // As an earlier release laid it out.
    std::fs::remove_file(&codes[2]).unwrap();
    cluster.start_all();
    let nodes = strangers(&cluster).await;
    for node in &nodes {
        reaches(node, "uninitialized").await;
    }
    let early =
        nodes[0].with_timeout(Duration::from_secs(1)).environments().list(v1::ListEnvironmentsRequest {}).await.unwrap_err();
    assert!(early.message.contains("holdfast operator init"), "{early}");
    for setup_code in ["", "0123456789abcdef0123456789abcdef"] {
        let wish = v1::InitRequest { shares: 1, threshold: 1, setup_code: setup_code.into(), ..Default::default() };
        let refused = nodes[0].seal().init(wish).await.unwrap_err();
        assert!(refused.code == Code::PermissionDenied && refused.message.contains("setup-code"), "{refused}");
        let foreign = v1::AdoptRequest {
            seal_file: foreign_seal(&directory.path().join(format!("of {setup_code}"))).into(),
            setup_code: setup_code.into(),
        };
        assert_eq!(nodes[1].seal().adopt(foreign).await.unwrap_err().code, Code::PermissionDenied);
    }
    assert_eq!(standing(&nodes[0]).await.unwrap().phase, "uninitialized");
    let log = std::fs::read_to_string(cluster.log(2)).unwrap();
    assert!(
        log.contains(
            "this node is not initialized and has no setup code, so anyone who reaches it first can initialize it; a new kit \
         includes a setup code"
        ),
        "{log}"
    );

    let made = init(&cluster, v1::InitRequest { shares: 3, threshold: 2, ..Default::default() }).await;
    assert!(codes.iter().all(|code| !code.exists()), "a code is used up with the first success");
    unseal_all(&cluster, &made.shares[..2]).await;
}

/// One service, whatever the settings name.
struct One(Arc<MemoryKms>);

impl KeyServices for One {
    fn connect<'a>(&'a self, _settings: &'a AwsSettings) -> KmsFuture<'a, Arc<dyn Kms>> {
        Box::pin(async move { Ok(self.0.clone() as Arc<dyn Kms>) })
    }
}

/// A client whose token has the capability `keys` everywhere, and no other.
async fn keeper_of_keys(root: &Client) -> Client {
    let rule = v1::Rule { environment: "*".into(), path: "*".into(), capabilities: vec!["keys".into()], ..Default::default() };
    let policy = v1::Policy { name: "keys".into(), rules: vec![rule], ..Default::default() };
    root.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let wish = v1::CreateTokenRequest { principal: "ana".into(), policies: vec!["keys".into()], ..Default::default() };
    let token = root.tokens().create(wish).await.unwrap().token;
    root.with_token(&Token::parse(token).unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_capability_keys_does_not_lead_to_root_where_a_service_keeps_the_seal() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    let config = Config::load(&cluster.home(0).join("holdfast.toml"), std::iter::empty(), &[]).unwrap();
    let service = Arc::new(One(Arc::new(MemoryKms::new("the key", Arc::new(OsEntropy)))));
    let ambient = Platform { kms: service, ..Platform::real() };
    let walk = async {
        init(&cluster, v1::InitRequest { kms: "aws:alias/holdfast".into(), ..Default::default() }).await;
        let node = stranger(&cluster, 0).await;
        reaches(&node, "unsealed").await;
        let root = cluster.client(None).await;
        until("the cluster is founded", async || root.cluster().status(v1::StatusRequest {}).await.is_ok()).await;
        put(&root, "a", b"value").await;
        let ana = keeper_of_keys(&root).await;
        let shares = || v1::RekeyRequest { shares: 1, threshold: 1, ..Default::default() };
        for refused in [
            ana.keys().rekey(shares()).await.err(),
            ana.keys().rekey(v1::RekeyRequest { kms: "aws:alias/of-ana".into(), ..Default::default() }).await.err(),
            ana.keys().seal_file(v1::SealFileRequest {}).await.err(),
        ] {
            let refused = refused.expect("this leads to root");
            assert!(refused.code == Code::PermissionDenied && refused.message.contains("policy root"), "{refused}");
        }
        ana.keys().rotate_root(v1::RotateRootRequest {}).await.expect("other keys are hers to change");
        assert!(!root.keys().seal_file(v1::SealFileRequest {}).await.unwrap().seal_file.is_empty());
        assert_eq!(root.keys().rekey(shares()).await.unwrap().shares.len(), 1);

        // Without a root token, a new one is made by showing what the key service opens.
        root.tokens().revoke(v1::RevokeTokenRequest::default()).await.unwrap();
        let asked = |text: String| v1::RootTokenRequest { current: vec![text], ttl_ms: 60_000 };
        assert!(node.seal().root_token(asked("0".repeat(64))).await.is_err());
        let shown = export_seal_key(&config, &ambient).await.unwrap();
        let made = node.seal().root_token(asked(shown.to_string())).await.unwrap();
        let root = node.with_token(&Token::parse(made.token).unwrap()).unwrap();
        assert_eq!(get(&root, "a").await, b"value");
    };
    tokio::select! {
        ended = serve(config.clone(), ambient.clone(), std::future::pending(), |_| {}) => panic!("{ended:?}"),
        () = walk => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_may_change_keys_does_not_get_a_seal_whose_passphrase_he_could_guess() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    cluster.start_all();
    let passphrase = "correct horse battery staple";
    init(&cluster, v1::InitRequest { passphrase: passphrase.into(), ..Default::default() }).await;
    let node = stranger(&cluster, 0).await;
    node.seal().unseal(v1::UnsealRequest { passphrase: passphrase.into(), ..Default::default() }).await.unwrap();
    cluster.ready().await;
    let root = cluster.client(None).await;
    let keeper = keeper_of_keys(&root).await;
    let refused = keeper.keys().seal_file(v1::SealFileRequest {}).await.unwrap_err();
    assert_eq!(refused.code, Code::PermissionDenied, "{refused}");

    // He guesses no faster than strangers may, and each guess is a refusal in the journal.
    let rekey = || async {
        let request = v1::RekeyRequest { current: vec!["wrong".into()], shares: 1, threshold: 1, ..Default::default() };
        keeper.keys().rekey(request).await.unwrap_err()
    };
    let guesses = futures::future::join_all((0..20).map(|_| rekey())).await;
    let measured = guesses.iter().filter(|refused| refused.code == Code::ResourceExhausted).count();
    assert!(measured > 0, "{guesses:?}");
    let query = v1::QueryRequest { operation: "seal.rekey".into(), outcome: "refused".into(), ..Default::default() };
    let recorded = futures::StreamExt::collect::<Vec<_>>(root.audit().query(query).await.unwrap()).await.len();
    assert_eq!(recorded, guesses.len() - measured);
    tokio::time::sleep(std::time::Duration::from_secs(8)).await;

    // Many guesses at once take the memory of one: 64 MiB.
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

async fn over_http(address: &str, path: &str) -> String {
    let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
    stream.write_all(format!("GET {path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n").as_bytes()).await.unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_learn_neither_version_nor_paths_and_callers_with_a_token_do() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    let health = cluster_tests::ports::plans(1).remove(0).client;
    cluster.set(&format!("listen.health={health}"));
    cluster.start_all();
    cluster.ready().await;
    // A private key that no setting names, in a file of its own.
    std::fs::copy(cluster.home(0).join("tls/peer.key"), cluster.home(0).join("tls/client.key")).unwrap();
    let node = stranger(&cluster, 0).await;
    let root = cluster.client(None).await;
    let says = async |client: &Client| {
        let health = client.cluster().health(v1::HealthRequest {}).await.unwrap();
        let certificates = health.indicators.iter().find(|indicator| indicator.name == "certificates");
        (health.version.clone(), certificates.map(|indicator| indicator.says.clone()).unwrap_or_default())
    };
    until("health knows of the certificates", async || !says(&root).await.1.is_empty()).await;
    let (version, told) = says(&root).await;
    assert!(version == env!("CARGO_PKG_VERSION") && told.contains("tls.client_key"), "{version} {told}");
    let (version, told) = says(&node).await;
    assert!(version.is_empty() && told.contains("see this node's log") && !told.contains("tls."), "{version} {told}");
    let page = over_http(&health, "/health").await;
    assert!(page.contains("\"version\":\"\"") && page.contains(&told) && !page.contains(env!("CARGO_PKG_VERSION")), "{page}");
    assert!(over_http(&health, "/health/ready").await.starts_with("HTTP/1.1 200"));
    assert!(over_http(&health, "/metrics").await.contains("\nholdfast_"), "Prometheus reads them here");
    assert_eq!(standing(&node).await.unwrap().version, "");
    assert_eq!(standing(&root).await.unwrap().version, env!("CARGO_PKG_VERSION"));
}

#[tokio::test(flavor = "multi_thread")]
async fn health_reports_the_first_root_token_once_there_is_a_user_until_it_is_revoked() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, made) =
        initialized_with(directory.path(), v1::InitRequest { shares: 2, threshold: 2, ..Default::default() }).await;
    unseal_all(&cluster, &made.shares).await;
    let node = stranger(&cluster, 0).await;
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
    until("the warning ends with the token", async || status().await == "pass").await;
}
