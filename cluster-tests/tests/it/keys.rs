//! Key rotation under load, with nodes killed at every step. Every value must be readable before, during and after it.

use cluster_tests::checks::{assert_nodes_agree, assert_secret_values, verify_journal};
use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT};
use futures::{StreamExt, stream};
use proto::v1;
use proto_client::Client;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

const ENVIRONMENT: &str = "production";
const VALUES: usize = 120;
/// The number of concurrent writes.
const CONCURRENCY: usize = 24;
/// Every failpoint at which a root key rotation can be interrupted. In order: the new key is generated ("drawn"), the
/// seal file is sent to the first peer, to the second and to all ("handed"), and the new key is active ("counts").
const ROOT_FAILPOINTS: [&str; 5] = [
    "rotate-root: drawn",
    "seal file: handed to 1",
    "seal file: handed to 2",
    "rotate-root: handed to all",
    "rotate-root: counts",
];
/// The failpoints of an environment key rotation: before a batch of re-encrypted values is submitted ("gathered"), after it is
/// committed, and before the old key version is retired.
const REWRAP_FAILPOINTS: [&str; 3] = ["rewrap: gathered", "rewrap: committed", "rewrap: retiring"];

fn path(number: usize) -> String {
    format!("app/secret-{number}")
}

fn expected_value(number: usize) -> Vec<u8> {
    format!("the value of secret {number}").into_bytes()
}

async fn start_with_secrets(directory: &std::path::Path) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(directory, 3);
    cluster.set("keys.retire_after_ms=0");
    // Slow enough that a kill can interrupt a rotation.
    cluster.set("keys.rewrap_per_second=400");
    cluster.start_all();
    cluster.ready().await;
    let client = &cluster.client(None).await;
    let put = |number| async move {
        let request = v1::PutRequest {
            environment: ENVIRONMENT.into(),
            path: path(number),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(expected_value(number).into())) }),
            ..Default::default()
        };
        client.secrets().put(request).await.unwrap();
    };
    stream::iter(0..VALUES).for_each_concurrent(CONCURRENCY, put).await;
    cluster
}

async fn read(client: &Client, number: usize) -> Result<Vec<u8>, String> {
    let request = v1::GetRequest { environment: ENVIRONMENT.into(), path: path(number), ..Default::default() };
    let response = client.secrets().get(request).await.map_err(|error| format!("{:?}: {}", error.code, error.message))?;
    match response.value.and_then(|value| value.kind) {
        Some(v1::value::Kind::Bytes(bytes)) => Ok(bytes.to_vec()),
        _ => Err("no bytes".into()),
    }
}

/// Checks every value on every node.
async fn assert_all_readable(cluster: &ProcessCluster) {
    for node in 0..cluster.len() {
        let client = &cluster.client(Some(node)).await;
        assert_secret_values(client, ENVIRONMENT, (0..VALUES).map(|number| (path(number), expected_value(number)))).await;
    }
}

/// Background readers that check every successful response against the expected value.
struct Readers {
    stop: Arc<AtomicBool>,
    read: Arc<AtomicU64>,
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

impl Readers {
    async fn start(cluster: &ProcessCluster) -> Readers {
        let stop = Arc::new(AtomicBool::new(false));
        let read_count = Arc::new(AtomicU64::new(0));
        let mut tasks = Vec::new();
        for reader in 0..4 {
            let client = cluster.client(None).await;
            let stop = stop.clone();
            let count = read_count.clone();
            tasks.push(tokio::spawn(async move {
                let mut number = reader;
                while !stop.load(Ordering::Relaxed) {
                    number = (number + 7) % VALUES;
                    match read(&client, number).await {
                        Ok(value) => {
                            assert_eq!(value, expected_value(number));
                            count.fetch_add(1, Ordering::Relaxed);
                        }
                        // While nodes are killed, a read may be unavailable or time out, but must not fail in any other way.
                        Err(error) => assert!(error.starts_with("Unavailable") || error.starts_with("Deadline"), "{error}"),
                    }
                }
            }));
        }
        Readers { stop, read: read_count, tasks }
    }

    async fn finish(self) -> u64 {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            task.await.unwrap();
        }
        self.read.load(Ordering::Relaxed)
    }
}

async fn key_versions(client: &Client) -> Vec<(u32, u64)> {
    let status = client.keys().status(v1::KeyStatusRequest {}).await.unwrap();
    let environment = status.environments.into_iter().find(|environment| environment.name == ENVIRONMENT).unwrap();
    environment.versions.into_iter().map(|version| (version.version, version.values)).collect()
}

async fn wait_for_only_key_version(client: &Client, wanted: u32) {
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        let versions = key_versions(client).await;
        if versions == [(wanted, VALUES as u64)] {
            return;
        }
        assert!(Instant::now() < deadline, "the rotation did not finish: {versions:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn verify_journals(cluster: &ProcessCluster) {
    let mut clients = Vec::new();
    for node in 0..cluster.len() {
        clients.push(cluster.client(Some(node)).await);
    }
    assert_nodes_agree(&clients).await;
    for client in &clients {
        verify_journal(client).await;
    }
}

fn rotate_key_request() -> v1::RotateKeyRequest {
    v1::RotateKeyRequest { environment: ENVIRONMENT.into(), system: false }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_environment_key_rotates_under_reads_while_the_leader_or_all_nodes_are_killed() {
    let seed = std::env::var("HOLDFAST_TEST_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or_else(rand::random);
    println!("seed {seed} (set HOLDFAST_TEST_SEED to replay the fault timing)");
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_with_secrets(directory.path()).await;
    let readers = Readers::start(&cluster).await;
    for round in 0..4 {
        let leader = cluster.ready().await;
        let client = cluster.client(None).await;
        let version = client.keys().rotate(rotate_key_request()).await.unwrap().version;
        assert_eq!(version, round + 2);
        tokio::time::sleep(Duration::from_millis(rng.random_range(300..1100))).await;
        if round % 2 == 0 {
            cluster.kill(leader);
        } else {
            cluster.kill_all();
        }
        cluster.start_all();
        cluster.ready().await;
        wait_for_only_key_version(&client, version).await;
    }
    let read = readers.finish().await;
    println!("{read} reads succeeded, all with the correct value");
    assert!(read > 100, "the readers made too little progress");
    assert_all_readable(&cluster).await;
    verify_journals(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_environment_key_rotation_resumes_after_a_crash_at_any_step() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_with_secrets(directory.path()).await;
    for (round, point) in REWRAP_FAILPOINTS.into_iter().enumerate() {
        cluster.kill_all();
        cluster.set_env_var("HOLDFAST_FAULT", Some(point));
        cluster.start_all();
        cluster.ready().await;
        cluster.client(None).await.keys().rotate(rotate_key_request()).await.unwrap();
        wait_for_crash(&mut cluster, point).await;
        cluster.kill_all();
        cluster.set_env_var("HOLDFAST_FAULT", None);
        cluster.start_all();
        cluster.ready().await;
        assert_all_readable(&cluster).await;
        wait_for_only_key_version(&cluster.client(None).await, round as u32 + 2).await;
        assert_all_readable(&cluster).await;
    }
    verify_journals(&cluster).await;
}

async fn wait_for_crash(cluster: &mut ProcessCluster, point: &str) {
    let deadline = Instant::now() + READY_TIMEOUT;
    while cluster.take_exited().is_empty() {
        assert!(Instant::now() < deadline, "no node reached the failpoint {point:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_root_key_rotation_loses_nothing_and_can_be_repeated_after_a_crash_at_any_step() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_with_secrets(directory.path()).await;
    let mut root = 1;
    for point in ROOT_FAILPOINTS {
        cluster.kill_all();
        cluster.set_env_var("HOLDFAST_FAULT", Some(point));
        cluster.start_all();
        cluster.ready().await;
        let client = cluster.client(None).await;
        // The client retries when its node crashes, and the next leader crashes too, until no quorum is left to respond.
        let short_timeout = client.with_timeout(Duration::from_secs(3));
        let deadline = Instant::now() + READY_TIMEOUT;
        short_timeout.keys().rotate_root(v1::RotateRootRequest {}).await.unwrap_err();
        // On a busy machine, the request may time out before any node reaches the failpoint.
        while cluster.take_exited().is_empty() {
            assert!(Instant::now() < deadline, "no node reached the failpoint {point:?}");
            let _ = short_timeout.keys().rotate_root(v1::RotateRootRequest {}).await;
        }
        cluster.kill_all();
        cluster.set_env_var("HOLDFAST_FAULT", None);
        cluster.start_all();
        cluster.ready().await;
        assert_all_readable(&cluster).await;
        let active_version = client.keys().status(v1::KeyStatusRequest {}).await.unwrap().root_version;
        assert!(active_version >= root, "the root key version decreased");
        let rotated = client.keys().rotate_root(v1::RotateRootRequest {}).await.unwrap().version;
        assert!(rotated > active_version, "{point}: v{active_version}, then v{rotated}");
        root = rotated;
        assert_all_readable(&cluster).await;
    }
    verify_journals(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_stay_readable_after_a_root_key_rotation_and_retain_the_old_key_until_deleted() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_with_secrets(directory.path()).await;
    let client = cluster.client(None).await;
    for node in 0..cluster.len() {
        cluster.client(Some(node)).await.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();
    }
    assert_eq!(client.keys().rotate_root(v1::RotateRootRequest {}).await.unwrap().version, 2);
    let dropped = client.accepting_risks(&[v1::RiskKind::Snapshots]).keys().drop_roots(v1::DropRootsRequest {}).await.unwrap();
    assert!(dropped.dropped.is_empty() && dropped.kept[0].contains("a snapshot on node"), "{dropped:?}");
    cluster.kill_all();
    cluster.start_all();
    cluster.ready().await;
    assert_all_readable(&cluster).await;
    // Each node keeps two snapshots, so two more replace the older ones.
    for _ in 0..2 {
        client.keys().rotate(v1::RotateKeyRequest { environment: String::new(), system: true }).await.unwrap();
        for node in 0..cluster.len() {
            cluster.client(Some(node)).await.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();
        }
    }
    let dropped = client.accepting_risks(&[v1::RiskKind::Snapshots]).keys().drop_roots(v1::DropRootsRequest {}).await.unwrap();
    assert_eq!((dropped.dropped, dropped.kept), (vec![1], Vec::new()));
    cluster.kill_all();
    cluster.start_all();
    cluster.ready().await;
    assert_all_readable(&cluster).await;
    verify_journals(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_root_key_rotation_needs_every_member_and_names_the_missing_one() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_with_secrets(directory.path()).await;
    let leader = cluster.ready().await;
    let killed = (leader + 1) % cluster.len();
    cluster.kill(killed);
    let client = cluster.client(None).await;
    let refused = client.keys().rotate_root(v1::RotateRootRequest {}).await.unwrap_err();
    assert!(refused.message.contains(&format!("node {}", killed + 1)), "{}", refused.message);
    assert_eq!(client.keys().status(v1::KeyStatusRequest {}).await.unwrap().root_version, 1);
    cluster.start(killed);
    cluster.ready().await;
    assert_eq!(client.keys().rotate_root(v1::RotateRootRequest {}).await.unwrap().version, 2);
    assert_all_readable(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sealed_environment_stays_sealed_on_every_node_until_it_is_unsealed() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_with_secrets(directory.path()).await;
    let client = cluster.client(None).await;
    let request = v1::SealEnvironmentRequest { environment: ENVIRONMENT.into() };
    client.keys().seal_environment(request.clone()).await.unwrap();
    for _ in 0..2 {
        for node in 0..cluster.len() {
            let refused = read(&cluster.client(Some(node)).await, 1).await.unwrap_err();
            assert!(refused.contains("environment production is sealed"), "{refused}");
        }
        // The environment stays sealed after all nodes restart.
        cluster.kill_all();
        cluster.start_all();
        cluster.ready().await;
    }
    client.keys().rotate_root(v1::RotateRootRequest {}).await.unwrap();
    client.keys().unseal_environment(request).await.unwrap();
    assert_all_readable(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_disk_restored_from_before_a_rotation_catches_up_with_the_new_keys() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_with_secrets(directory.path()).await;
    let leader = cluster.ready().await;
    let node = (leader + 1) % cluster.len();
    let copy = directory.path().join("older");
    cluster.kill_all();
    copy_all(&cluster.home(node), &copy);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    client.keys().rotate_root(v1::RotateRootRequest {}).await.unwrap();
    let version = client.keys().rotate(rotate_key_request()).await.unwrap().version;
    wait_for_only_key_version(&client, version).await;
    // Wait until all nodes have caught up, so that both other nodes have everything that the restored disk lacks.
    verify_journals(&cluster).await;
    cluster.kill_all();
    std::fs::remove_dir_all(cluster.home(node)).unwrap();
    copy_all(&copy, &cluster.home(node));
    cluster.start_all();
    cluster.ready().await;
    assert_all_readable(&cluster).await;
    verify_journals(&cluster).await;
}

fn copy_all(from: &std::path::Path, to: &std::path::Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_all(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), &target).unwrap();
        }
    }
}
