//! A sled database that opens but has damaged pages, as after a power failure. The damage shows only when they are accessed.

use super::*;
use cluster_tests::processes::copy_directory;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The size of a sled segment.
const SEGMENT_BYTES: usize = 512 * 1024;
/// The size of a disk page.
const PAGE_BYTES: usize = 4096;
/// Enough values to fill several segments.
const VALUE_COUNT: usize = 900;

/// Stops a node gracefully, so that all its data is flushed to its databases.
fn stop(cluster: &mut ProcessCluster, node: usize) {
    cluster.signal(node, libc::SIGTERM);
    assert_eq!(cluster.wait_for_exit(node, REPAIR_TIMEOUT), Some(0));
}

fn open(database: &Path) -> sled::Result<sled::Db> {
    sled::Config::default().path(database).flush_every_ms(None).open()
}

/// Whether the database opens and the rows that a node reads at startup, those with one-byte keys, are readable.
fn can_open(database: &Path) -> bool {
    let opened = catch_unwind(AssertUnwindSafe(|| {
        open(database).is_ok_and(|db| [0xFE, 0xFF].iter().all(|key| matches!(db.get([*key]), Ok(Some(_)))))
    }));
    opened.unwrap_or(false)
}

fn can_scan(database: &Path) -> bool {
    let read = catch_unwind(AssertUnwindSafe(|| open(database).is_ok_and(|db| db.iter().all(|row| row.is_ok()))));
    read.unwrap_or(false)
}

/// The contents of the database file with one segment damaged, so that it still opens but a full scan fails.
fn with_latent_damage(database: &Path) -> Vec<u8> {
    let original = std::fs::read(database.join("db")).unwrap();
    // If every segment has a page that is read on opening, only a part of one is damaged.
    let spans = |length: usize| (0..original.len()).step_by(length).map(move |start| (start, length));
    let candidates = [SEGMENT_BYTES, SEGMENT_BYTES / 8].into_iter().flat_map(spans).map(|(start, length)| {
        let mut bytes = original.clone();
        for page in (start..original.len().min(start + length)).step_by(PAGE_BYTES).skip(2) {
            bytes[(page + PAGE_BYTES / 2).min(original.len() - 1)] ^= 1;
        }
        bytes
    });
    let mut suitable = candidates.filter(|bytes| {
        let scratch = tempfile::tempdir().unwrap();
        let copy = || {
            let copy = tempfile::tempdir_in(&scratch).unwrap().keep();
            copy_directory(database, &copy);
            std::fs::write(copy.join("db"), bytes).unwrap();
            copy
        };
        can_open(&copy()) && !can_scan(&copy())
    });
    suitable.next().expect("sled does not read every segment when it opens")
}

/// Concurrent writes share their entries in the log, which makes them much cheaper.
async fn put_values(client: &Client) {
    futures::future::join_all((0..VALUE_COUNT).step_by(50).map(|first| put_all(client, first..VALUE_COUNT.min(first + 50))))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_opens_but_is_unreadable_is_rebuilt_without_the_process_exiting() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_values(&client).await;
    snapshot_all(&cluster).await;
    let victim = (cluster.ready().await + 1) % 3;
    stop(&mut cluster, victim);
    // After one more restart, sled has recorded where its pages are, and reads few of them the next time it opens.
    cluster.start(victim);
    cluster.ready().await;
    stop(&mut cluster, victim);
    let database = cluster.home(victim).join("data/state").join(ENVIRONMENT);
    std::fs::write(database.join("db"), with_latent_damage(&database)).unwrap();

    cluster.start(victim);
    cluster.ready().await;
    put_values(&client).await;
    let log = cluster.log(victim);
    let restart_message = "this node is restarting to repair its copy of the state";
    until("the node restarts in its process", || async { std::fs::read_to_string(&log).unwrap().contains(restart_message) })
        .await;
    cluster.ready().await;
    assert_values(&cluster.client(Some(victim)).await, 0..VALUE_COUNT).await;
    assert_journals_complete(&cluster).await;
    assert!(cluster.take_exited().is_empty(), "no process exited");
    assert!(!cluster.home(victim).join("data/state/.unusable").exists(), "the rebuild removes the marker file");
    // The node also restarts from the rebuilt database.
    cluster.kill(victim);
    cluster.start(victim);
    cluster.ready().await;
    assert_values(&cluster.client(Some(victim)).await, 0..VALUE_COUNT).await;
    let logged = std::fs::read_to_string(&log).unwrap();
    assert_eq!(logged.matches(restart_message).count(), 1, "{logged}");
}
