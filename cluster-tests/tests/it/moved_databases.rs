//! The databases of a stopped node are swapped, replaced with an older copy, or copied from another node. The node detects this
//! and rebuilds them, and never returns a wrong value.

use cluster_tests::checks::assert_secret_values;
use cluster_tests::processes::{ProcessCluster, copy_directory};
use cluster_tests::wait::until;
use proto::v1;
use proto_client::Client;
use std::path::PathBuf;
use std::time::Duration;

const ENVIRONMENTS: [&str; 2] = ["production", "staging"];
const SECRETS: usize = 20;
/// The node whose databases are moved.
const NODE: usize = 0;

fn database(cluster: &ProcessCluster, node: usize, environment: &str) -> PathBuf {
    cluster.home(node).join("data/state").join(environment)
}

fn expected_value(environment: &str, number: usize, round: u32) -> Vec<u8> {
    format!("{environment} {number} of round {round}").into_bytes()
}

async fn put_all(client: &Client, round: u32) {
    for environment in ENVIRONMENTS {
        for number in 0..SECRETS {
            let request = v1::PutRequest {
                environment: environment.into(),
                path: format!("app/{number}"),
                value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(expected_value(environment, number, round).into())) }),
                ..Default::default()
            };
            client.secrets().put(request).await.unwrap();
        }
    }
}

/// Asserts that `NODE` returns the values of this round from its own databases.
async fn assert_values_of_round(cluster: &ProcessCluster, round: u32) {
    let client = cluster.client(Some(NODE)).await;
    for environment in ENVIRONMENTS {
        let expected = (0..SECRETS).map(|number| (format!("app/{number}"), expected_value(environment, number, round)));
        assert_secret_values(&client, environment, expected).await;
    }
}

fn stop(cluster: &mut ProcessCluster, node: usize) {
    cluster.signal(node, libc::SIGTERM);
    assert_eq!(cluster.wait_for_exit(node, Duration::from_secs(30)), Some(0));
}

/// Stops the node, applies `change` to its databases, and starts it again. Returns what it logged since just before the stop.
async fn restart_with(cluster: &mut ProcessCluster, change: impl FnOnce(&ProcessCluster)) -> String {
    let before = std::fs::read_to_string(cluster.log(NODE)).unwrap().len();
    stop(cluster, NODE);
    change(cluster);
    cluster.start(NODE);
    cluster.ready().await;
    std::fs::read_to_string(cluster.log(NODE)).unwrap()[before..].to_owned()
}

fn replace(from: &std::path::Path, to: &std::path::Path) {
    std::fs::remove_dir_all(to).unwrap();
    copy_directory(from, to);
}

fn swap_environments(cluster: &ProcessCluster) {
    let [one, other] = ENVIRONMENTS.map(|environment| database(cluster, NODE, environment));
    let temporary = one.with_extension("aside");
    std::fs::rename(&one, &temporary).unwrap();
    std::fs::rename(&other, &one).unwrap();
    std::fs::rename(&temporary, &other).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn misplaced_databases_are_rebuilt_and_no_wrong_value_is_returned() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    // Disable the value cache, so that every read comes from the databases.
    cluster.set("storage.value_cache_bytes=0");
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    put_all(&client, 1).await;
    // Without a snapshot, replaying the log rewrites every row.
    restart_with(&mut cluster, swap_environments).await;
    assert_values_of_round(&cluster, 1).await;

    for node in 0..cluster.len() {
        cluster.client(Some(node)).await.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();
    }
    let log = restart_with(&mut cluster, swap_environments).await;
    assert!(log.contains("rebuilding it"), "{log}");
    assert_values_of_round(&cluster, 1).await;

    // Restore an older copy of one database after newer versions and a newer snapshot were written.
    let copy = directory.path().join("older");
    restart_with(&mut cluster, |cluster| copy_directory(&database(cluster, NODE, "production"), &copy)).await;
    put_all(&client, 2).await;
    assert_values_of_round(&cluster, 2).await;
    cluster.client(Some(NODE)).await.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();
    let log = restart_with(&mut cluster, |cluster| replace(&copy, &database(cluster, NODE, "production"))).await;
    assert!(log.contains("rebuilding it"), "{log}");
    assert_values_of_round(&cluster, 2).await;

    // Use a database of another node.
    let other = directory.path().join("another");
    stop(&mut cluster, 1);
    copy_directory(&database(&cluster, 1, "production"), &other);
    cluster.start(1);
    cluster.ready().await;
    let log = restart_with(&mut cluster, |cluster| replace(&other, &database(cluster, NODE, "production"))).await;
    assert!(log.contains("rebuilding it"), "{log}");
    assert_values_of_round(&cluster, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_databases_are_rebuilt_in_the_background() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set("storage.value_cache_bytes=0");
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    put_all(&client, 1).await;
    for number in 0..17_u8 {
        let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(vec![b'a' + number; 1 << 20].into())) });
        let request =
            v1::PutRequest { environment: "staging".into(), path: format!("large/{number}"), value, ..Default::default() };
        client.secrets().put(request).await.unwrap();
    }
    client.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();

    restart_with(&mut cluster, swap_environments).await;
    assert_values_of_round(&cluster, 1).await;
    put_all(&cluster.client(None).await, 2).await;
    assert_values_of_round(&cluster, 2).await;

    let is_filled = async || std::fs::read_to_string(cluster.log(NODE)).unwrap().contains("the databases are filled");
    until("the databases are filled", is_filled).await;
    let log = restart_with(&mut cluster, |_| ()).await;
    assert!(!log.contains("rebuilding it"), "{log}");
    assert_values_of_round(&cluster, 2).await;
}
