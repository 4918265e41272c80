//! TLS certificates are replaced while the nodes run, without failing any client call.

use crate::maintenance::{assert_no_request_failed, wait_for_writes};
use cluster_tests::checks::assert_all_invariants;
use cluster_tests::processes::ProcessCluster;
use cluster_tests::workload::{History, Workload};
use node::kit::{self, NodePlan};
use proto::v1;
use std::path::Path;
use std::time::{Duration, Instant};

const NODES: u64 = 3;

/// Replaces files of a running node atomically, by writing a temporary file and renaming it.
fn replace_files(files: &[(&Path, Vec<u8>)]) {
    for (path, contents) in files {
        let partial = path.with_extension("partial");
        std::fs::write(&partial, contents).unwrap();
        std::fs::rename(&partial, path).unwrap();
    }
}

/// Waits until a client that trusts the kit's current `ca.pem` can reach `node` (if `trusted`) or no longer can.
async fn wait_until_trusted(cluster: &ProcessCluster, node: usize, trusted: bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        let client = cluster.client(Some(node)).await.with_timeout(Duration::from_millis(500));
        let response = client.cluster().health(v1::HealthRequest {}).await;
        if response.is_ok() == trusted {
            return;
        }
        assert!(Instant::now() < deadline, "node {}: {response:?}", node + 1);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unusable_certificates_are_ignored_and_reported_in_health() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    let tls = cluster.home(0).join("tls");
    let key = std::fs::read(tls.join("client.key")).unwrap();
    replace_files(&[(&tls.join("client.key"), std::fs::read(tls.join("peer.key")).unwrap())]);
    let wait_for_indicator = async |expected: Option<&str>| {
        let deadline = Instant::now() + Duration::from_secs(30);
        loop {
            let report = client.cluster().health(v1::HealthRequest {}).await.unwrap();
            // `says` is the health indicator's message.
            let message =
                report.indicators.into_iter().find(|indicator| indicator.name == "certificates").map(|found| found.says);
            if message.as_ref().map(|message| message.contains(expected.unwrap_or(""))) == expected.map(|_| true) {
                return;
            }
            assert!(Instant::now() < deadline, "{message:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    wait_for_indicator(Some("do not fit together")).await;
    wait_until_trusted(&cluster, 0, true).await;
    replace_files(&[(&tls.join("client.key"), key)]);
    wait_for_indicator(None).await;
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn every_certificate_and_the_ca_are_rotated_under_load_and_no_call_fails() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), NODES);
        let other = directory.path().join("other");
        kit::create_without_keys(&other, &NodePlan::local(NODES, 7000)).unwrap();
        let trusted = cluster.kit().join("ca.pem");
        let read = |path: &Path| std::fs::read(path).unwrap();
        let old = read(&trusted);
        let new = read(&other.join("ca.pem"));
        let both = [old.clone(), new.clone()].concat();
        cluster.start_all();
        cluster.ready().await;
        replace_files(&[(&trusted, both.clone())]);
        let mut clients = Vec::new();
        for first in 0..cluster.len() {
            clients.push(cluster.client_starting_at(first).await);
        }
        let workload = Workload::start(&clients, 6, 6, History::default());
        wait_for_writes(&workload, 20).await;

        // Every node first trusts both CAs, then presents a certificate from the new CA, and finally trusts only the new CA.
        for node in 0..cluster.len() {
            replace_files(&[(&cluster.home(node).join("tls/ca.pem"), both.clone())]);
        }
        for node in 0..cluster.len() {
            let log = |cluster: &ProcessCluster| std::fs::read_to_string(cluster.log(node)).unwrap();
            let deadline = Instant::now() + Duration::from_secs(30);
            while !log(&cluster).contains("certificates were replaced") {
                assert!(Instant::now() < deadline, "{}", log(&cluster));
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
        replace_files(&[(&trusted, new.clone())]);
        for node in 0..cluster.len() {
            wait_until_trusted(&cluster, node, false).await;
            let from = kit::node_directory(&other, node as u64 + 1).join("tls");
            let home = cluster.home(node).join("tls");
            let names = ["peer.pem", "peer.key", "client.pem", "client.key"];
            let files: Vec<_> = names.map(|name| (home.join(name), read(&from.join(name)))).into();
            replace_files(&files.iter().map(|(path, contents)| (path.as_path(), contents.clone())).collect::<Vec<_>>());
            wait_until_trusted(&cluster, node, true).await;
            wait_for_writes(&workload, 20).await;
        }
        for node in 0..cluster.len() {
            replace_files(&[(&cluster.home(node).join("tls/ca.pem"), new.clone())]);
        }

        // Open connections keep their old certificates, so restart every node to force new handshakes.
        for node in 0..cluster.len() {
            cluster.signal(node, libc::SIGTERM);
            assert_eq!(cluster.wait_for_exit(node, Duration::from_secs(20)), Some(0), "a graceful stop exits with code 0");
            cluster.start(node);
            cluster.ready().await;
            wait_for_writes(&workload, 20).await;
        }
        let history = workload.finish().await;
        assert_no_request_failed(&history);
        replace_files(&[(&trusted, old)]);
        for node in 0..cluster.len() {
            wait_until_trusted(&cluster, node, false).await;
        }
        replace_files(&[(&trusted, new)]);
        assert_all_invariants(&cluster, &history).await;
    }
}
