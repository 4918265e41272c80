//! A node keeps working through events on its host: signals, blocked logs, changes of address and cloned machines.

use crate::command_line::CliFixture;
use crate::seal::{get, put};
use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT, copy_directory};
use cluster_tests::wait::until;
use node::members::moved;
use proto::v1;
use std::fs::File;
use std::os::unix::fs::{MetadataExt, chown};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

#[tokio::test(flavor = "multi_thread")]
async fn a_node_survives_stray_signals_and_an_unwritable_log() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    std::os::unix::fs::symlink("/dev/full", cluster.log(0)).unwrap();
    cluster.set("log.level=debug");
    cluster.start_all();
    cluster.ready().await;
    // Such signals come from a closed terminal, `systemctl reload` or logrotate.
    for signal in [libc::SIGHUP, libc::SIGUSR1, libc::SIGUSR2, libc::SIGHUP, libc::SIGPROF, libc::SIGIO] {
        cluster.signal(0, signal);
    }
    let client = cluster.client(None).await;
    for _ in 0..5 {
        tokio::time::sleep(Duration::from_millis(50)).await;
        client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    }
    assert!(cluster.take_exited().is_empty());
    // LXC stops a container with SIGPWR.
    cluster.signal(0, libc::SIGPWR);
    assert_eq!(cluster.wait_for_exit(0, Duration::from_secs(30)), Some(0), "the node shuts down gracefully");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_run_as_root_creates_its_data_for_the_owner_of_the_data_directory() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    let data = cluster.home(0).join("data");
    let current_user = data.metadata().unwrap().uid();
    // Only root can change a file's owner. Any other user owns the files that it writes.
    let owner = if current_user == 0 { 12_345 } else { current_user };
    chown(&data, Some(owner), None).unwrap();
    cluster.start_all();
    cluster.ready().await;
    cluster.signal(0, libc::SIGTERM);
    assert_eq!(cluster.wait_for_exit(0, Duration::from_secs(30)), Some(0));
    for entry in std::fs::read_dir(&data).unwrap().map(|entry| entry.unwrap().path()) {
        assert_eq!(entry.metadata().unwrap().uid(), owner, "{}", entry.display());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_applies_the_new_log_level() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let file = cluster.home(0).join("holdfast.toml");
    let log = cluster.log(0);
    let settings = std::fs::read_to_string(&file).unwrap();
    let reload = |settings: &str| {
        std::fs::write(&file, settings).unwrap();
        cluster.signal(0, libc::SIGHUP);
    };
    let logged = |words: &str| std::fs::read_to_string(&log).unwrap().contains(words);
    reload("[log]\nlevel = 3");
    until("the node rejects the invalid settings", async || logged("this node keeps its current settings")).await;
    reload(&settings.replace("level = \"info\"", "level = \"trace\"").replace("burst = 0", "burst = 9"));
    until("the new level applies", async || logged("log.level is trace; after a restart: limits.burst")).await;
    cluster.client(None).await.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    until("trace messages are logged", async || logged("TRACE")).await;
    assert!(!logged("\u{1b}"), "a log file must contain no colour codes");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_log_pipe_does_not_stall_a_node() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    let pipe = cluster.log(0);
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    // Open at both ends, and never read.
    let _held = File::options().read(true).write(true).open(&pipe).unwrap();
    cluster.set("log.level=trace");
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await.with_timeout(Duration::from_secs(5));
    for _ in 0..20 {
        client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    }
    // Some container images use SIGQUIT as their stop signal.
    cluster.signal(0, libc::SIGQUIT);
    assert_eq!(cluster.wait_for_exit(0, Duration::from_secs(20)), Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_rejoin_at_new_addresses_and_an_audit_tail_misses_no_record() {
    let mut cli = CliFixture::start(3).await;
    let records = cli.file("records");
    let mut tail = cli.command(&["audit", "tail", "-f", "--from-seq", "1", "-o", "json"]);
    let mut tail = tail.stdout(File::create(&records).unwrap()).stderr(Stdio::null()).spawn().unwrap();
    let tailed_seqs = || {
        let text = std::fs::read_to_string(&records).unwrap();
        let seqs = text.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok()?["seq"].as_u64());
        seqs.collect::<Vec<_>>()
    };
    until("the tail prints records", async || !tailed_seqs().is_empty()).await;

    // The node that serves the tail restarts at another address.
    let cluster = &mut cli.cluster;
    cluster.kill(0);
    cluster.move_to_new_addresses(0);
    cluster.start(0);
    let client = cluster.client_starting_at(1).await;
    put(&client, "app/key", b"kept").await;
    wait_for_new_addresses(cluster).await;
    let seen = tailed_seqs().len();
    until("the tail continues on another node", async || {
        put(&client, "app/other", b"news").await;
        tailed_seqs().len() > seen + 2
    })
    .await;
    tail.kill().unwrap();
    tail.wait().unwrap();
    let tailed_seqs = tailed_seqs();
    assert!(tailed_seqs.iter().copied().eq(1..=tailed_seqs.len() as u64), "{tailed_seqs:?}");

    // All nodes move at once, and only one is given the new addresses of the others.
    cluster.kill_all();
    (0..3).for_each(|node| cluster.move_to_new_addresses(node));
    cluster.start_all();
    let others = [1, 2].map(|node| (node as u64 + 1, cluster.peer_address(node)));
    moved::write(&storage::RealDisk, &cluster.home(0).join("data"), &others.into()).unwrap();
    cluster.ready().await;
    assert_eq!(get(&cluster.client(None).await, "app/key").await, b"kept");
    // The leader has moved too, so its own address must also be updated.
    wait_for_new_addresses(cluster).await;
}

async fn wait_for_new_addresses(cluster: &ProcessCluster) {
    let client = cluster.client_starting_at(1).await;
    until("the Raft membership has the new addresses", async || {
        let Ok(status) = client.cluster().status(v1::StatusRequest {}).await else { return false };
        (0..3).all(|node| status.members.iter().any(|member| member.peer_address == cluster.peer_address(node)))
    })
    .await;
}

mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_client_fails_over_to_the_next_node_when_one_hangs() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
        cluster.start_all();
        let leader = cluster.ready().await;
        let hung = (leader + 1) % 3;
        cluster.signal(hung, libc::SIGSTOP);
        // A new client tries its first address first, and the kernel accepts the connection although the node is stopped.
        let client = cluster.client_starting_at(hung).await.with_timeout(Duration::from_secs(6));
        let result = client.environments().list(v1::ListEnvironmentsRequest {}).await;
        cluster.signal(hung, libc::SIGCONT);
        result.unwrap();

        // With two of three nodes gone, the last one refuses requests and names the cause.
        (0..3).filter(|node| *node != leader).for_each(|node| cluster.kill(node));
        let client = client.with_timeout(Duration::from_secs(4));
        let refused = client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap_err();
        assert!(refused.message.contains("reaches no majority of the 3 voters"), "{refused}");
    }

    /// A machine image is started a second time, with the id, certificate and log of a running member.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_clone_of_a_member_does_not_disrupt_the_cluster() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3);
        cluster.start_all();
        let member = (cluster.ready().await + 1) % 3;
        cluster.signal(member, libc::SIGTERM);
        assert_eq!(cluster.wait_for_exit(member, READY_TIMEOUT), Some(0));
        let image = directory.path().join("image");
        copy_directory(&cluster.home(member), &image);
        cluster.start(member);
        let leader = cluster.ready().await;
        let client = cluster.client_starting_at(leader).await;
        let leader_and_term = async || {
            let status = client.cluster().status(v1::StatusRequest {}).await.unwrap();
            (status.leader_id, status.term)
        };
        let before = leader_and_term().await;

        cluster.prepare_node();
        cluster.set_home(3, image);
        cluster.move_to_new_addresses(3);
        cluster.start(3);
        let started = Instant::now();
        while started.elapsed() < Duration::from_secs(5) {
            put(&client, "app/key", b"beside a clone").await;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        assert_eq!(leader_and_term().await, before);
        assert!(std::fs::read_to_string(cluster.log(3)).is_ok_and(|log| !log.is_empty()), "the clone never ran");
    }
}
