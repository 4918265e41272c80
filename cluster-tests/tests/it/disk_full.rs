//! A full disk pauses a node. It resumes by itself when there is space.

use crate::archive::{put_with_large_metadata, until_old_records_are_archived};
use crate::seal::{get, put};
use cluster_tests::checks::verify_journal;
use cluster_tests::disks::LoopDisk;
use cluster_tests::ports;
use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT};
use cluster_tests::wait::until;
use proto::v1;
use serde_json::Value;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Prepares `count` nodes. The last one has its own small disk.
fn cluster_with_small_disk(directory: &Path, count: usize) -> Option<(LoopDisk, ProcessCluster)> {
    let disk = match LoopDisk::create(directory, "small", 96) {
        Ok(disk) => disk,
        Err(reason) => {
            println!("NOT CHECKED: this test needs root and loop devices ({reason})");
            return None;
        }
    };
    let mut cluster = ProcessCluster::prepare(directory, count as u64);
    cluster.move_data(count - 1, &disk.path().join("data"));
    Some((disk, cluster))
}

/// Fills the disk with a file, and returns its path.
fn fill(disk: &LoopDisk) -> PathBuf {
    let filler = disk.path().join("filler");
    let filled = std::io::copy(&mut std::io::repeat(7), &mut File::create(&filler).unwrap());
    assert_eq!(filled.unwrap_err().kind(), std::io::ErrorKind::StorageFull);
    filler
}

/// Shortens the file that fills the disk until `bytes` are free, not counting the blocks that are reserved for root.
fn release(filler: &Path, bytes: u64) {
    let file = File::options().write(true).open(filler).unwrap();
    while storage::disk::free_bytes(filler).unwrap() < bytes {
        file.set_len(file.metadata().unwrap().len() - (512 << 10)).unwrap();
        file.sync_all().unwrap();
    }
}

async fn health(address: &str) -> Value {
    let mut curl = tokio::process::Command::new("curl");
    let output =
        curl.args(["--silent", "--noproxy", "*", "--max-time", "10", &format!("http://{address}/health")]).output().await;
    serde_json::from_slice(&output.unwrap().stdout).unwrap_or_default()
}

/// Starts the node with the small disk, and returns the address of its health port.
fn start_with_health_port(cluster: &mut ProcessCluster) -> String {
    let address = format!("127.0.0.1:{}", ports::free());
    cluster.set_env_var("HOLDFAST_LISTEN_HEALTH", Some(&address));
    cluster.start(2);
    address
}

async fn until_health(address: &str, is_wanted: impl Fn(&Value) -> bool) {
    until("the node reports the expected health", async || is_wanted(&health(address).await)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_pauses_the_leader_and_it_resumes_with_all_data_and_without_its_key_file() {
    let directory = tempfile::tempdir().unwrap();
    let Some((disk, mut cluster)) = cluster_with_small_disk(directory.path(), 3) else { return };
    (0..2).for_each(|node| cluster.start(node));
    let address = start_with_health_port(&mut cluster);
    cluster.ready().await;
    let client = cluster.client(None).await;
    let small_disk_client = cluster.client(Some(2)).await;
    until("the node with the small disk is the leader", async || {
        // `even_so` is the API's name for force.
        let _ = client.cluster().transfer_leader(v1::MemberRequest { node_id: 3, even_so: false }).await;
        cluster.ready().await == 2
    })
    .await;
    std::fs::remove_file(cluster.home(2).join("seal.key")).unwrap();

    // First write more than the log has preallocated, then so little that only the databases lack space.
    for (count, bytes) in [(20_u8, 200 << 10), (1, 10)] {
        let filler = fill(&disk);
        let value = |number: u8| vec![b'a' + number; bytes];
        for number in 0..count {
            put(&client, &format!("app/{number}"), &value(number)).await;
        }
        until_health(&address, |health| health["role"] == "paused").await;
        let paused = health(&address).await;
        assert_eq!((paused["live"].as_bool(), paused["ready"].as_bool()), (Some(true), Some(false)), "{paused}");
        let short_timeout_client = small_disk_client.with_timeout(Duration::from_secs(2));
        let refused = short_timeout_client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap_err();
        assert_eq!(refused.code, tonic::Code::Unavailable, "{refused}");
        assert!(short_timeout_client.seal().seal(v1::SealRequest {}).await.is_err(), "it still has its keys");
        put(&client, "meanwhile", &value(count)).await;

        std::fs::remove_file(filler).unwrap();
        until_health(&address, |health| health["ready"] == true).await;
        for number in 0..count {
            assert!(get(&small_disk_client, &format!("app/{number}")).await == value(number), "app/{number}");
        }
        assert!(get(&small_disk_client, "meanwhile").await == value(count));
    }
    assert_eq!(cluster.take_exited(), [0; 0]);
    assert!(std::fs::read_to_string(cluster.log(2)).unwrap().contains("node 3 is paused: No space left on device"));
    cluster.kill_all();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_starts_on_a_full_disk_survives_a_stuck_database_and_stops_while_paused() {
    let directory = tempfile::tempdir().unwrap();
    let Some((disk, mut cluster)) = cluster_with_small_disk(directory.path(), 3) else { return };
    (0..2).for_each(|node| cluster.start(node));
    let filler = fill(&disk);
    // This failpoint makes the node behave as if closing a database hung on the full disk.
    cluster.set_env_var("HOLDFAST_FAULT", Some("full disk: a database does not close"));
    let address = start_with_health_port(&mut cluster);
    until_health(&address, |health| health["role"] == "paused").await;
    std::fs::remove_file(&filler).unwrap();
    cluster.ready().await;

    let client = cluster.client(None).await;
    let pause = async |value: u8| {
        fill(&disk);
        for _ in 0..10 {
            put(&client, "app/key", &vec![value; 400 << 10]).await;
        }
        until_health(&address, |health| health["role"] == "paused").await;
    };
    pause(1).await;
    std::fs::remove_file(&filler).unwrap();
    until_health(&address, |health| health["ready"] == true).await;
    assert!(get(&cluster.client(Some(2)).await, "app/key").await == vec![1; 400 << 10]);
    assert_eq!(cluster.take_exited(), [0; 0]);

    pause(2).await;
    cluster.signal(2, libc::SIGTERM);
    assert_eq!(cluster.wait_for_exit(2, READY_TIMEOUT), Some(0));
    cluster.kill_all();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_archives_recent_records_only_when_its_own_disk_is_low() {
    let directory = tempfile::tempdir().unwrap();
    let Some((disk, mut cluster)) = cluster_with_small_disk(directory.path(), 3) else { return };
    let store = directory.path().join("store");
    cluster.set(&format!("backup.to={}", store.display()));
    cluster.set("storage.segment_bytes=262144");
    cluster.set("journal.archive_on_low_space=true");
    cluster.start_all();
    cluster.ready().await;
    let other = cluster.client(Some(0)).await;
    let small_disk_client = cluster.client(Some(2)).await;
    put_with_large_metadata(&other, 0..40).await;
    assert!(!store.join("journal").exists(), "there is enough space");

    cluster.kill(2);
    release(&fill(&disk), 16 << 20);
    cluster.start(2);
    until_old_records_are_archived(&small_disk_client).await;
    verify_journal(&small_disk_client).await;
    assert_eq!(other.audit().head(v1::HeadRequest {}).await.unwrap().held_seq, 1);
    cluster.kill_all();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_node_frees_space_once_its_backup_location_is_available_again() {
    let directory = tempfile::tempdir().unwrap();
    let Some((disk, mut cluster)) = cluster_with_small_disk(directory.path(), 1) else { return };
    cluster.set("storage.segment_bytes=262144");
    cluster.start_all();
    cluster.ready().await;
    put_with_large_metadata(&cluster.client(None).await, 0..160).await;
    cluster.kill_all();

    // A file in place of the directory makes the location unavailable.
    let filler = fill(&disk);
    let store = directory.path().join("store");
    std::fs::write(&store, "").unwrap();
    cluster.set(&format!("backup.to={}", store.display()));
    cluster.set("journal.keep_ms=1");
    cluster.start(0);
    until("the node logs why it stays paused", async || {
        std::fs::read_to_string(cluster.log(0)).unwrap().contains("cannot free more space")
    })
    .await;
    // It needs 9 MiB to resume.
    release(&filler, 8 << 20);
    std::fs::remove_file(&store).unwrap();
    cluster.ready().await;
    std::fs::remove_file(filler).unwrap();
    let client = cluster.client(None).await;
    until_old_records_are_archived(&client).await;
    verify_journal(&client).await;
    assert!(std::fs::read_to_string(cluster.log(0)).unwrap().contains("to free disk space"));
    cluster.kill_all();
}
