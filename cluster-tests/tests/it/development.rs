//! `holdfastd dev` on a machine that is too busy to run it for a while.

use chaos_rig::Server;
use cluster_tests::processes::{READY, binary};
use cluster_tests::waiting::until;
use rustix::process::Signal;
use std::process::Command;
use std::time::Duration;

/// A base port for which the six ports of a development cluster are free.
fn base_port() -> u16 {
    let is_free = |port: u16| std::net::TcpListener::bind(("127.0.0.1", port)).is_ok();
    let mut bases = std::iter::repeat_with(cluster_tests::ports::free);
    bases.find(|base| [1, 2, 3, 101, 102, 103].iter().all(|offset| base.checked_add(*offset).is_some_and(is_free))).unwrap()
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
