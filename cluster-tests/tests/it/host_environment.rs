//! What happens around a node and is no business of its: it goes on.

use crate::command_line::Desk;
use crate::seal::{get, put};
use cluster_tests::processes::{ProcessCluster, READY, copy_directory};
use cluster_tests::waiting::until;
use node::members::moved;
use proto::v1;
use std::fs::File;
use std::os::unix::fs::{MetadataExt, chown};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

#[tokio::test(flavor = "multi_thread")]
async fn neither_stray_signals_nor_a_log_that_cannot_be_written_end_a_node() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    std::os::unix::fs::symlink("/dev/full", cluster.log(0)).unwrap();
    cluster.set("log.level=debug");
    cluster.start_all();
    cluster.ready().await;
    // A closed terminal, `systemctl reload`, logrotate.
    for signal in [libc::SIGHUP, libc::SIGUSR1, libc::SIGUSR2, libc::SIGHUP, libc::SIGPROF, libc::SIGIO] {
        cluster.signal(0, signal);
    }
    let client = cluster.client(None).await;
    for _ in 0..5 {
        tokio::time::sleep(Duration::from_millis(50)).await;
        client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    }
    assert!(cluster.ended().is_empty());
    // LXC stops a container by it.
    cluster.signal(0, libc::SIGPWR);
    assert_eq!(cluster.wait_ended(0, Duration::from_secs(30)), Some(0), "it stops in good order");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_root_has_tried_leaves_its_data_to_its_own_user() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    let data = cluster.home(0).join("data");
    let own = data.metadata().unwrap().uid();
    // Only root gives files away; others own what they write.
    let owner = if own == 0 { 12_345 } else { own };
    chown(&data, Some(owner), None).unwrap();
    cluster.start_all();
    cluster.ready().await;
    cluster.signal(0, libc::SIGTERM);
    assert_eq!(cluster.wait_ended(0, Duration::from_secs(30)), Some(0));
    for part in std::fs::read_dir(&data).unwrap().map(|part| part.unwrap().path()) {
        assert_eq!(part.metadata().unwrap().uid(), owner, "{}", part.display());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_reloaded_logs_what_its_settings_say_now() {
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
    until("settings that cannot be used change nothing", async || logged("this node keeps its current settings")).await;
    reload(&settings.replace("level = \"info\"", "level = \"trace\"").replace("burst = 0", "burst = 9"));
    until("the new level counts", async || logged("log.level is trace; after a restart: limits.burst")).await;
    cluster.client(None).await.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();
    until("more is logged", async || logged("TRACE")).await;
    assert!(!logged("\u{1b}"), "a file has no colours");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_that_nobody_reads_stops_no_node() {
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
    // Some container images name this signal as the one that stops them.
    cluster.signal(0, libc::SIGQUIT);
    assert_eq!(cluster.wait_ended(0, Duration::from_secs(20)), Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_are_found_again_at_new_addresses_and_whoever_follows_the_journal_misses_nothing() {
    let mut desk = Desk::start(3).await;
    let records = desk.file("records");
    let mut tail = desk.command(&["audit", "tail", "-f", "--from-seq", "1", "-o", "json"]);
    let mut tail = tail.stdout(File::create(&records).unwrap()).stderr(Stdio::null()).spawn().unwrap();
    let followed = || {
        let text = std::fs::read_to_string(&records).unwrap();
        let seqs = text.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok()?["seq"].as_u64());
        seqs.collect::<Vec<_>>()
    };
    until("the journal is followed", async || !followed().is_empty()).await;

    // The node that the journal is followed at comes back elsewhere.
    let cluster = &mut desk.cluster;
    cluster.kill(0);
    cluster.move_to_new_addresses(0);
    cluster.start(0);
    let client = cluster.client_from(1).await;
    put(&client, "app/key", b"kept").await;
    until_the_log_has_all_addresses(cluster).await;
    let seen = followed().len();
    until("the journal is followed by another node", async || {
        put(&client, "app/other", b"news").await;
        followed().len() > seen + 2
    })
    .await;
    tail.kill().unwrap();
    tail.wait().unwrap();
    let followed = followed();
    assert!(followed.iter().copied().eq(1..=followed.len() as u64), "{followed:?}");

    // All of them move at once, and one is told.
    cluster.kill_all();
    (0..3).for_each(|node| cluster.move_to_new_addresses(node));
    cluster.start_all();
    let others = [1, 2].map(|node| (node as u64 + 1, cluster.peer_address(node)));
    moved::write(&storage::RealDisk, &cluster.home(0).join("data"), &others.into()).unwrap();
    cluster.ready().await;
    assert_eq!(get(&cluster.client(None).await, "app/key").await, b"kept");
    // Whichever of them leads has moved, too.
    until_the_log_has_all_addresses(cluster).await;
}

async fn until_the_log_has_all_addresses(cluster: &ProcessCluster) {
    let client = cluster.client_from(1).await;
    until("the log has the new addresses", async || {
        let Ok(status) = client.cluster().status(v1::StatusRequest {}).await else { return false };
        (0..3).all(|node| status.members.iter().any(|member| member.peer_address == cluster.peer_address(node)))
    })
    .await;
}

mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_client_goes_on_to_the_next_node_when_one_hangs() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
        cluster.start_all();
        let leader = cluster.ready().await;
        let hung = (leader + 1) % 3;
        cluster.signal(hung, libc::SIGSTOP);
        // A new client begins with the first address, and the system takes the connection for the node.
        let client = cluster.client_from(hung).await.with_timeout(Duration::from_secs(6));
        let answered = client.environments().list(v1::ListEnvironmentsRequest {}).await;
        cluster.signal(hung, libc::SIGCONT);
        answered.unwrap();

        // With two of three nodes gone, the last one refuses requests and names the cause.
        (0..3).filter(|node| *node != leader).for_each(|node| cluster.kill(node));
        let client = client.with_timeout(Duration::from_secs(4));
        let refused = client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap_err();
        assert!(refused.message.contains("reaches no majority of the 3 voters"), "{refused}");
    }

    /// The image of a machine is started a second time: with the number, the certificate and the log of a member.
    #[tokio::test(flavor = "multi_thread")]
    async fn the_clone_of_a_member_disturbs_nobody() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3);
        cluster.start_all();
        let member = (cluster.ready().await + 1) % 3;
        cluster.signal(member, libc::SIGTERM);
        assert_eq!(cluster.wait_ended(member, READY), Some(0));
        let image = directory.path().join("image");
        copy_directory(&cluster.home(member), &image);
        cluster.start(member);
        let leader = cluster.ready().await;
        let client = cluster.client_from(leader).await;
        let led = async || {
            let status = client.cluster().status(v1::StatusRequest {}).await.unwrap();
            (status.leader_id, status.term)
        };
        let before = led().await;

        cluster.lay_out_node();
        cluster.move_home(3, image);
        cluster.move_to_new_addresses(3);
        cluster.start(3);
        let started = Instant::now();
        while started.elapsed() < Duration::from_secs(5) {
            put(&client, "app/key", b"beside a clone").await;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        assert_eq!(led().await, before);
        assert!(std::fs::read_to_string(cluster.log(3)).is_ok_and(|log| !log.is_empty()), "it ran");
    }
}
