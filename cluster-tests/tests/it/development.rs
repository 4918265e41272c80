//! `holdfastd dev` right after it starts, while it is starved of CPU time, and when its disk fills up.

use chaos_rig::Server;
use cluster_tests::processes::{READY_TIMEOUT, binary};
use cluster_tests::wait::until;
use rustix::fs::{FallocateFlags, fallocate};
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// Finds a base port whose six derived ports are all reserved for this test, so that no other test uses one of them.
fn base_port() -> u16 {
    let mut reserved = BTreeSet::new();
    loop {
        let port = cluster_tests::ports::free();
        reserved.insert(port);
        let base = port - 103;
        if [1, 2, 3, 101, 102].iter().all(|offset| reserved.contains(&(base + offset))) {
            return base;
        }
    }
}

/// Waits for all nodes. The first two answer requests while the third is still starting.
async fn start(data: &Path, log: &Path) -> Server {
    // The log gets only standard error.
    let mut command = Command::new("sh");
    command.args(["-c", r#"exec "$@" >&2"#, "sh"]).arg(binary("holdfastd"));
    command.args(["dev", "--port", &base_port().to_string(), "--data"]).arg(data);
    let server = Server::start("dev", command, log).unwrap();
    until("the cluster is ready", async || std::fs::read_to_string(log).unwrap().lines().any(|line| line == "ready")).await;
    server
}

#[tokio::test(flavor = "multi_thread")]
async fn a_development_cluster_has_raised_its_feature_level_when_it_is_ready() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("dev");
    let log = directory.path().join("log");
    let _server = start(&data, &log).await;
    let mut command = Command::new(binary("holdfast"));
    command.args(["audit", "query", "--operation", "level.raised", "-o", "json"]);
    let output = command.env("HOLDFAST_CONFIG", data.join("client.toml")).env_remove("HOLDFAST_TOKEN").output().unwrap();
    let response: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(response["records"].as_array().map(Vec::len), Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_development_cluster_restarts_without_waiting_for_an_election_timeout() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("dev");
    let mut server = start(&data, &directory.path().join("log")).await;
    for id in 1..=3 {
        let path = data.join(format!("node{id}/holdfast.toml"));
        let settings = std::fs::read_to_string(&path).unwrap();
        let defaults = "election_min_ms = 200\nelection_max_ms = 350\n";
        assert!(settings.contains(defaults), "{settings}");
        std::fs::write(&path, settings.replace(defaults, "election_min_ms = 600000\nelection_max_ms = 1200000\n")).unwrap();
    }
    for (name, signal) in [("stopped", Signal::TERM), ("killed", Signal::KILL)] {
        assert!(server.signal(signal));
        server.blocking_wait_for_exit(READY_TIMEOUT).unwrap();
        server = start(&data, &directory.path().join(name)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_development_cluster_keeps_its_leader_while_it_is_suspended() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("dev");
    let log = directory.path().join("log");
    let mut server = start(&data, &log).await;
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
    // These sleeps are the injected fault. Each lasts several election timeouts of a production cluster.
    for _ in 0..3 {
        assert!(server.signal(Signal::STOP));
        tokio::time::sleep(Duration::from_millis(1500)).await;
        assert!(server.signal(Signal::CONT));
        assert_eq!(term(), before);
    }
    assert!(server.signal(Signal::TERM));
    assert!(server.blocking_wait_for_exit(READY_TIMEOUT).unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_development_cluster_pauses_on_a_full_disk_and_resumes_with_its_secrets() {
    let directory = tempfile::tempdir().unwrap();
    let disk = match cluster_tests::disks::LoopDisk::create(directory.path(), "small", 1024) {
        Ok(disk) => disk,
        Err(reason) => return println!("NOT CHECKED: this test needs root and loop devices ({reason})"),
    };
    let data = disk.path().join("dev");
    let log = directory.path().join("log");
    let mut server = start(&data, &log).await;
    let has_logged = |text: &str| std::fs::read_to_string(&log).unwrap().contains(text);
    let holdfast = |line: &str| {
        let mut command = Command::new(binary("holdfast"));
        command.args(line.split(' ')).env("HOLDFAST_CONFIG", data.join("client.toml")).env_remove("HOLDFAST_TOKEN");
        command.env("HOLDFAST_ENV", "development").output().unwrap()
    };
    until("the cluster answers", async || holdfast("put kept --generate 16").status.success()).await;
    let before = holdfast("get kept -o raw").stdout;

    let filler = std::fs::File::create(disk.path().join("filler")).unwrap();
    let mut rest = std::fs::File::create(disk.path().join("rest")).unwrap();
    until("the cluster pauses", async || {
        // A spare segment that no longer fits is removed, which frees space again.
        while fallocate(&filler, FallocateFlags::empty(), filler.metadata().unwrap().len(), 1 << 20).is_ok() {}
        std::io::copy(&mut std::io::repeat(7), &mut rest).unwrap_err();
        holdfast("--timeout 1s put more --generate 1024");
        has_logged("is paused: No space left on device")
    })
    .await;
    filler.set_len(0).unwrap();
    until("the cluster resumes", async || has_logged("the cluster has resumed")).await;
    until("it accepts a write", async || holdfast("--timeout 1s put more --generate 16").status.success()).await;
    assert_eq!((before.len(), holdfast("get kept -o raw").stdout), (16, before));
    assert!(server.signal(Signal::TERM));
    assert!(server.blocking_wait_for_exit(READY_TIMEOUT).unwrap().success());
}
