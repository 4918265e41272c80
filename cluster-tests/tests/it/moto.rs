//! Auto-unseal with AWS KMS, tested against the emulator Moto. `ops/test.sh aws` starts Moto and runs these tests.

use crate::seal::{get, init, put, seal_status, unauthenticated_client, unauthenticated_clients, unseal_error, wait_for_phase};
use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT};
use proto::v1;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use tokio::net::{TcpListener, TcpStream};
use tonic::Code;

const MISSING_VARIABLES: &str = "HOLDFAST_TEST_KMS_ENDPOINT and HOLDFAST_TEST_KMS_KEY: ops/test.sh aws sets them";

/// A TCP proxy in front of the KMS. Closing it simulates an outage.
struct KmsProxy {
    endpoint: String,
    open: Arc<AtomicBool>,
}

impl KmsProxy {
    async fn new() -> KmsProxy {
        let service =
            std::env::var("HOLDFAST_TEST_KMS_ENDPOINT").expect(MISSING_VARIABLES).trim_start_matches("http://").to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let open = Arc::new(AtomicBool::new(true));
        let is_open = open.clone();
        tokio::spawn(async move {
            while let Ok((mut inbound, _)) = listener.accept().await {
                if !is_open.load(Ordering::SeqCst) {
                    continue;
                }
                let service = service.clone();
                tokio::spawn(async move {
                    let mut outbound = TcpStream::connect(service).await.unwrap();
                    let _ = tokio::io::copy_bidirectional(&mut inbound, &mut outbound).await;
                });
            }
        });
        KmsProxy { endpoint, open }
    }

    fn set_open(&self, open: bool) {
        self.open.store(open, Ordering::SeqCst);
    }
}

fn kms_key() -> String {
    format!("aws:{}", std::env::var("HOLDFAST_TEST_KMS_KEY").expect(MISSING_VARIABLES))
}

/// Starts a cluster after `set_endpoint` has configured the address of the KMS.
fn start_cluster(directory: &std::path::Path, set_endpoint: impl FnOnce(&mut ProcessCluster)) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare_without_keys(directory, 3);
    set_endpoint(&mut cluster);
    for (name, value) in
        [("AWS_REGION", "eu-west-1"), ("AWS_ACCESS_KEY_ID", "AKIDTEST"), ("AWS_SECRET_ACCESS_KEY", "not-a-secret")]
    {
        cluster.set_env_var(name, Some(value));
    }
    cluster.start_all();
    cluster
}

async fn wait_until_all_unsealed(cluster: &ProcessCluster) {
    for node in unauthenticated_clients(cluster).await {
        let status = wait_for_phase(&node, "unsealed").await;
        // `trouble` is the error message of a failed auto-unseal.
        assert_eq!((status.kind.as_str(), status.trouble.as_str()), ("aws-kms", ""));
    }
    cluster.ready().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_unseal_automatically_with_kms_and_wait_while_it_is_unreachable() {
    if !crate::has_server("HOLDFAST_TEST_KMS_ENDPOINT") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let proxy = KmsProxy::new().await;
    let mut cluster = start_cluster(directory.path(), |cluster| cluster.set(&format!("seal.kms_endpoint={}", proxy.endpoint)));
    let kms = "aws:00000000-0000-0000-0000-000000000000".to_owned();
    let unknown = v1::InitRequest { kms, setup_code: cluster.setup_code(), ..Default::default() };
    let first = unauthenticated_client(&cluster, 0).await;
    wait_for_phase(&first, "uninitialized").await;
    let refused = first.seal().init(unknown).await.unwrap_err();
    assert!(refused.code == Code::FailedPrecondition && refused.message.contains("has no key"), "{}", refused.message);
    let initialized = init(&cluster, v1::InitRequest { kms: kms_key(), ..Default::default() }).await;
    assert!(initialized.shares.is_empty() && initialized.key_file.is_empty());
    wait_until_all_unsealed(&cluster).await;
    put(&cluster.client(None).await, "a", b"value").await;
    cluster.kill_all();
    cluster.start_all();
    wait_until_all_unsealed(&cluster).await;

    // The whole cluster restarts while the KMS is unreachable.
    proxy.set_open(false);
    cluster.kill_all();
    cluster.start_all();
    let node = unauthenticated_client(&cluster, 1).await;
    let deadline = Instant::now() + READY_TIMEOUT;
    let reason = loop {
        let status = wait_for_phase(&node, "sealed").await;
        if !status.trouble.is_empty() {
            break status.trouble;
        }
        assert!(Instant::now() < deadline, "the node does not report why it is sealed");
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    };
    assert!(reason.contains("was not reached") && reason.contains("retrying in"), "{reason}");
    let wrong_kind = v1::UnsealRequest { passphrase: "x".into(), ..Default::default() };
    assert!(unseal_error(&node, wrong_kind).await.contains("of kind aws-kms"));
    proxy.set_open(true);
    wait_until_all_unsealed(&cluster).await;
    assert_eq!(get(&cluster.client(None).await, "a").await, b"value");

    // A node that an operator has sealed stays sealed until an unseal request tells it to use the KMS.
    cluster.client(Some(1)).await.seal().seal(v1::SealRequest {}).await.unwrap();
    let node = unauthenticated_client(&cluster, 1).await;
    assert_eq!(wait_for_phase(&node, "sealed").await.trouble, "");
    assert_eq!(seal_status(&node).await.unwrap().phase, "sealed");
    node.seal().unseal(v1::UnsealRequest { service: true, ..Default::default() }).await.unwrap();
    wait_for_phase(&node, "unsealed").await;
    cluster.ready().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seal_migrates_from_shares_to_kms_and_back() {
    if !crate::has_server("HOLDFAST_TEST_KMS_ENDPOINT") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let proxy = KmsProxy::new().await;
    // The KMS-specific endpoint variable overrides the general one, which may point to an object store, for example.
    let mut cluster = start_cluster(directory.path(), |cluster| {
        cluster.set_env_var("AWS_ENDPOINT_URL", Some("http://127.0.0.1:1"));
        cluster.set_env_var("AWS_ENDPOINT_URL_KMS", Some(&proxy.endpoint));
    });
    let initialized = init(&cluster, v1::InitRequest { shares: 3, threshold: 2, ..Default::default() }).await;
    crate::seal::unseal_all(&cluster, &initialized.shares[..2]).await;
    let client = cluster.client(None).await;
    put(&client, "a", b"value").await;
    let request = v1::RekeyRequest { current: initialized.shares[..2].to_vec(), kms: kms_key(), ..Default::default() };
    let staged = client.keys().rekey(request).await.unwrap();
    let confirm = v1::ConfirmRekeyRequest { id: staged.id, ..Default::default() };
    client.keys().confirm_rekey(confirm).await.unwrap();
    cluster.kill_all();
    cluster.start_all();
    wait_until_all_unsealed(&cluster).await;
    let request = v1::RekeyRequest { shares: 3, threshold: 2, ..Default::default() };
    let staged = client.keys().rekey(request).await.unwrap();
    let proof = staged.shares[..2].to_vec();
    client.keys().confirm_rekey(v1::ConfirmRekeyRequest { id: staged.id, proof, without_proof: false }).await.unwrap();
    cluster.kill_all();
    cluster.start_all();
    for node in unauthenticated_clients(&cluster).await {
        assert_eq!(wait_for_phase(&node, "sealed").await.kind, "shamir");
    }
    crate::seal::unseal_all(&cluster, &staged.shares[..2]).await;
    assert_eq!(get(&client, "a").await, b"value");
}
