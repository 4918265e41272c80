//! Every kind of seal through the API: initializing, unsealing, adoption by a new node, and migration to another kind.

use crate::seal::{
    get, initialized_with, put, seal_status, share, unauthenticated_client, unauthenticated_clients, unseal_all, unseal_error,
    wait_for_phase,
};
use cluster_tests::processes::{ProcessCluster, add_learner_request, binary};
use proto::v1;
use proto_client::Client;
use std::process::{Command, Stdio};
use std::time::Duration;
use tonic::Code;

const PASSPHRASE: &str = "correct horse battery staple";
const OTHER_PASSPHRASE: &str = "another passphrase, as long";

fn passphrase(text: &str) -> v1::UnsealRequest {
    v1::UnsealRequest { passphrase: text.to_owned(), ..Default::default() }
}

fn key_file(text: &str) -> v1::UnsealRequest {
    v1::UnsealRequest { key_file: text.to_owned(), ..Default::default() }
}

async fn unseal_each(cluster: &ProcessCluster, request: &v1::UnsealRequest) {
    for node in unauthenticated_clients(cluster).await {
        wait_for_phase(&node, "sealed").await;
        node.seal().unseal(request.clone()).await.unwrap();
        wait_for_phase(&node, "unsealed").await;
    }
    cluster.ready().await;
}

/// Rekeys the seal as `request` specifies. `proof` returns the secrets that prove possession of the new seal.
async fn rekey(
    client: &Client,
    request: v1::RekeyRequest,
    proof: impl FnOnce(&v1::RekeyResponse) -> Vec<String>,
) -> v1::RekeyResponse {
    let response = client.keys().rekey(request).await.unwrap();
    let confirm = v1::ConfirmRekeyRequest { id: response.id.clone(), proof: proof(&response), without_proof: false };
    client.keys().confirm_rekey(confirm).await.unwrap();
    response
}

#[tokio::test(flavor = "multi_thread")]
async fn a_passphrase_seal_unseals_after_init_and_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let request = v1::InitRequest { passphrase: PASSPHRASE.into(), ..Default::default() };
    let (mut cluster, response) = initialized_with(directory.path(), request).await;
    assert!(response.shares.is_empty() && response.key_file.is_empty(), "the response contains no shares and no key file");
    let node = unauthenticated_client(&cluster, 0).await;
    let wrong = unseal_error(&node, passphrase("wrong")).await;
    assert!(wrong.contains("wrong seal key") && !wrong.contains("wrong\""), "{wrong}");
    let kind = unseal_error(&node, share("holdfast-share")).await;
    assert!(kind.contains("this seal is of kind passphrase"), "{kind}");
    unseal_each(&cluster, &passphrase(PASSPHRASE)).await;
    put(&cluster.client(None).await, "a", b"value").await;
    cluster.kill_all();
    cluster.start_all();
    unseal_each(&cluster, &passphrase(PASSPHRASE)).await;
    assert_eq!(get(&cluster.client(None).await, "a").await, b"value");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seal_migrates_from_shares_to_a_passphrase_to_a_key_file_and_only_the_newest_unseals() {
    let directory = tempfile::tempdir().unwrap();
    let request = v1::InitRequest { shares: 3, threshold: 2, ..Default::default() };
    let (mut cluster, response) = initialized_with(directory.path(), request).await;
    unseal_all(&cluster, &response.shares[..2]).await;
    let client = cluster.client(None).await;
    put(&client, "a", b"value").await;
    let current = response.shares[..2].to_vec();
    let two_kinds =
        v1::RekeyRequest { current: current.clone(), passphrase: PASSPHRASE.into(), key_file: true, ..Default::default() };
    let refused = client.keys().rekey(two_kinds).await.unwrap_err();
    assert!(
        refused.code == Code::InvalidArgument
            && refused
                .message
                .contains("specify exactly one kind of seal: shares, a passphrase, a key file or a key management service"),
        "{}",
        refused.message
    );
    let request = v1::RekeyRequest { current, passphrase: PASSPHRASE.into(), ..Default::default() };
    rekey(&client, request, |_| vec![PASSPHRASE.into()]).await;
    cluster.kill_all();
    cluster.start_all();
    let node = unauthenticated_client(&cluster, 0).await;
    wait_for_phase(&node, "sealed").await;
    assert!(unseal_error(&node, share(&response.shares[0])).await.contains("this seal is of kind passphrase"));
    assert!(unseal_error(&node, passphrase(OTHER_PASSPHRASE)).await.contains("wrong seal key"));
    unseal_each(&cluster, &passphrase(PASSPHRASE)).await;

    let request = v1::RekeyRequest { current: vec![PASSPHRASE.into()], key_file: true, ..Default::default() };
    let text = rekey(&client, request, |response| vec![response.key_file.clone()]).await.key_file;
    cluster.kill_all();
    // One node has the key file and unseals automatically. The others get the key through the API.
    std::fs::write(cluster.home(0).join("seal.key"), &text).unwrap();
    cluster.start_all();
    wait_for_phase(&unauthenticated_client(&cluster, 0).await, "unsealed").await;
    let node = unauthenticated_client(&cluster, 1).await;
    let status = wait_for_phase(&node, "sealed").await;
    assert!(status.kind == "key-file" && status.generation == 3, "{status:?}");
    assert!(unseal_error(&node, passphrase(PASSPHRASE)).await.contains("this seal is of kind key-file"));
    for index in 1..3 {
        let node = unauthenticated_client(&cluster, index).await;
        wait_for_phase(&node, "sealed").await;
        node.seal().unseal(key_file(&text)).await.unwrap();
        wait_for_phase(&node, "unsealed").await;
    }
    cluster.ready().await;
    assert_eq!(get(&cluster.client(Some(2)).await, "a").await, b"value");
}

#[tokio::test(flavor = "multi_thread")]
async fn unseal_attempts_are_rate_limited_and_the_limit_recovers() {
    let directory = tempfile::tempdir().unwrap();
    let request = v1::InitRequest { shares: 3, threshold: 2, ..Default::default() };
    let (cluster, response) = initialized_with(directory.path(), request).await;
    let node = unauthenticated_client(&cluster, 1).await;
    let mut attempts = 0;
    let exhausted = loop {
        match node.seal().unseal(share(&response.shares[0])).await {
            Err(refused) if refused.code == Code::ResourceExhausted => break refused,
            // A repeated share adds to the progress only once, but uses up an attempt each time.
            _ => attempts += 1,
        }
        assert!(attempts < 200, "unseal attempts are not rate-limited");
    };
    assert!(exhausted.message.contains("try again in a second"), "{}", exhausted.message);
    assert!(attempts >= 8, "the limit must allow for typing errors: {attempts}");
    let status = seal_status(&node).await.unwrap();
    assert_eq!((status.phase.as_str(), status.progress), ("sealed", 1), "a status request does not use up an attempt");
    let nonsense = node.seal().unseal(share("holdfast-share-1-nonsense")).await.unwrap_err();
    assert_eq!(nonsense.code, Code::InvalidArgument, "a malformed share does not use up an attempt: {nonsense}");
    // Another share is accepted as soon as the rate limit allows another attempt.
    let deadline = std::time::Instant::now() + cluster_tests::processes::READY_TIMEOUT;
    while node.seal().unseal(share(&response.shares[1])).await.is_err() {
        assert!(std::time::Instant::now() < deadline, "the rate limit does not recover");
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    wait_for_phase(&node, "unsealed").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_adopts_the_seal_file_through_the_cli_and_joins() {
    let directory = tempfile::tempdir().unwrap();
    let request = v1::InitRequest { shares: 3, threshold: 2, ..Default::default() };
    let (mut cluster, response) = initialized_with(directory.path(), request).await;
    unseal_all(&cluster, &response.shares[..2]).await;
    put(&cluster.client(None).await, "a", b"value").await;
    let plan = cluster.add_node();
    let address = format!("https://{}", plan.client);
    let holdfast = |arguments: &[&str]| {
        let mut command = Command::new(binary("holdfast"));
        command.args(arguments).env("HOLDFAST_CONFIG", cluster.kit().join("client.toml"));
        command.env("HOLDFAST_TOKEN_FILE", cluster.kit().join("root-token")).stdin(Stdio::null()).output().unwrap()
    };
    let node = cluster.client(Some(3)).await;
    wait_for_phase(&node, "uninitialized").await;
    let listed = node.with_timeout(Duration::from_millis(300)).environments().list(v1::ListEnvironmentsRequest {}).await;
    assert!(listed.unwrap_err().message.contains("holdfast operator init"), "the error must suggest initializing, not unsealing");
    let adopted = holdfast(&["operator", "adopt", &address]);
    let printed = String::from_utf8_lossy(&[adopted.stdout, adopted.stderr].concat()).into_owned();
    assert!(adopted.status.success() && printed.contains("is sealed: unseal it"), "{printed}");
    // Adopting is idempotent, but another cluster's seal file is refused.
    assert!(holdfast(&["operator", "adopt", &address]).status.success());
    let foreign = tempfile::tempdir().unwrap();
    let (_other, theirs) =
        initialized_with(foreign.path(), v1::InitRequest { shares: 3, threshold: 2, ..Default::default() }).await;
    let refused = node.seal().adopt(v1::AdoptRequest { seal_file: theirs.seal_file, ..Default::default() }).await.unwrap_err();
    assert!(refused.message.contains("belongs to a cluster already"), "{}", refused.message);
    for text in &response.shares[1..] {
        node.seal().unseal(share(text)).await.unwrap();
    }
    wait_for_phase(&node, "unsealed").await;
    cluster.client(None).await.cluster().add_learner(add_learner_request(&plan)).await.unwrap();
    cluster.ready().await;
    assert_eq!(get(&node, "a").await, b"value");
}
