//! `holdfastd dev` on a machine that is too busy to run it for a while.

use chaos_rig::Server;
use cluster_tests::processes::{READY, binary};
use cluster_tests::waiting::until;
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

/// A base port whose six ports are all given to this test, so that no other test gets one of them.
fn base_port() -> u16 {
    let mut given = BTreeSet::new();
    loop {
        let port = cluster_tests::ports::free();
        given.insert(port);
        let base = port - 103;
        if [1, 2, 3, 101, 102].iter().all(|offset| given.contains(&(base + offset))) {
            return base;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_development_cluster_keeps_its_leader_while_it_gets_no_processor() {
    let directory = tempfile::tempdir().unwrap();
    let (data, log) = (directory.path().join("dev"), directory.path().join("log"));
    let mut command = Command::new(binary("holdfastd"));
    command.args(["dev", "--port", &base_port().to_string(), "--data"]).arg(&data);
    let mut server = Server::start("dev", command, &log).unwrap();
    let term = || {
        let mut command = Command::new(binary("holdfast"));
        command
            .args(["cluster", "status", "-o", "json"])
            .env("HOLDFAST_CONFIG", data.join("client.toml"))
            .env_remove("HOLDFAST_TOKEN");
        let status: serde_json::Value = serde_json::from_slice(&command.output().unwrap().stdout).unwrap_or_default();
        status["term"].as_u64()
    };
    until("the cluster answers", async || term().is_some()).await;
    let before = term();
    // The pauses are what is tested: each is several election timeouts of a production cluster.
    for _ in 0..3 {
        assert!(server.signal(Signal::STOP));
        tokio::time::sleep(Duration::from_millis(1500)).await;
        assert!(server.signal(Signal::CONT));
        assert_eq!(term(), before);
    }
    assert!(server.signal(Signal::TERM));
    assert!(server.blocking_ends_within(READY).unwrap().success());
}
