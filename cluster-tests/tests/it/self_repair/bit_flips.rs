//! Flips one bit in every 4 KiB of a stopped node's files, one file at a time. The damage must be harmless or repaired,
//! or the node must refuse to start and log an error.

use super::*;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const SECTOR_BYTES: usize = 4096;
/// How long a damaged node may take to start or to exit.
const START_TIMEOUT: Duration = Duration::from_secs(90);

fn collect_files(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect_files(&path, found);
        } else if std::fs::metadata(&path).unwrap().len() > 0 {
            found.push(path);
        }
    }
}

/// The files with a node's data, its seal and its certificates. Its settings are left out, because a flipped bit can make
/// another valid setting there.
fn node_files(cluster: &ProcessCluster, node: usize) -> Vec<PathBuf> {
    let mut files = Vec::new();
    collect_files(&cluster.home(node), &mut files);
    files.retain(|path| !(path.ends_with("data/lock") || path.ends_with("holdfast.toml")));
    files.sort();
    files
}

/// Chooses the files to damage: all if `HOLDFAST_FLIP_ALL` is set, otherwise a random one from each directory.
fn choose_files(files: Vec<PathBuf>, rng: &mut ChaCha8Rng) -> Vec<PathBuf> {
    if std::env::var_os("HOLDFAST_FLIP_ALL").is_some() {
        return files;
    }
    let mut by_directory = std::collections::BTreeMap::<PathBuf, Vec<PathBuf>>::new();
    for file in files {
        by_directory.entry(file.parent().unwrap().to_owned()).or_default().push(file);
    }
    by_directory.into_values().map(|mut files| files.remove(rng.random_range(0..files.len()))).collect()
}

/// Waits until the node has started (`true`) or exited (`false`).
async fn starts_successfully(cluster: &mut ProcessCluster, node: usize) -> bool {
    let client = cluster.client(Some(node)).await.with_timeout(Duration::from_secs(2));
    let deadline = Instant::now() + START_TIMEOUT;
    loop {
        if cluster.take_exited().contains(&node) {
            return false;
        }
        if client.cluster().status(v1::StatusRequest {}).await.is_ok_and(|status| status.leader_id != 0) {
            return true;
        }
        let timed_out = Instant::now() >= deadline;
        assert!(!timed_out, "node {} neither started nor exited within {START_TIMEOUT:?}: {}", node + 1, cluster.log_tails());
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bit_flips_in_any_file_of_one_node_never_cause_a_wrong_response() {
    let seed = std::env::var("HOLDFAST_TEST_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or_else(rand::random);
    println!("seed {seed} (HOLDFAST_TEST_SEED replays the same bit flips)");
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = start_cluster(directory.path()).await;
    let client = cluster.client(None).await;
    put_all(&client, 0..150).await;
    snapshot_all(&cluster).await;
    put_all(&client, 150..180).await;
    snapshot_all(&cluster).await;
    let victim = (cluster.ready().await + 1) % 3;
    cluster.signal(victim, libc::SIGTERM);
    cluster.wait_for_exit(victim, REPAIR_TIMEOUT);
    let mut tolerated = 0;
    let mut refused = 0;
    let mut number = 180;
    for file in choose_files(node_files(&cluster, victim), &mut rng) {
        let Ok(original) = std::fs::read(&file) else { continue };
        let name = file.strip_prefix(cluster.home(victim)).unwrap().display().to_string();
        let offsets = (0..original.len())
            .step_by(SECTOR_BYTES)
            .map(|start| rng.random_range(start..(start + SECTOR_BYTES).min(original.len())));
        flip_bits(&file, offsets.collect::<Vec<_>>());
        let log_offset = std::fs::metadata(cluster.log(victim)).map_or(0, |log| log.len()) as usize;
        cluster.start(victim);
        let started = starts_successfully(&mut cluster, victim).await;
        put_all(&client, number..number + 2).await;
        number += 2;
        if started {
            let victim_client = cluster.client(Some(victim)).await;
            assert_values(&victim_client, 0..number).await;
            tolerated += 1;
            cluster.signal(victim, libc::SIGTERM);
            cluster.wait_for_exit(victim, REPAIR_TIMEOUT);
        } else {
            let log = std::fs::read(cluster.log(victim)).unwrap();
            let logged = String::from_utf8_lossy(&log[log_offset..]).into_owned();
            assert!(
                logged.contains("error: ") || logged.contains("ERROR"),
                "{name}: the node exited without logging an error: {logged}"
            );
            assert!(!logged.contains("panicked"), "{name}: {logged}");
            refused += 1;
            // A node that refuses to start modifies nothing, so it starts again once the file is restored.
            std::fs::write(&file, &original).unwrap();
        }
        println!("{name}: {}", if started { "started" } else { "refused" });
    }
    println!("flipped bits: {tolerated} files harmless or repaired, {refused} refused with an error, 0 wrong responses");
    assert!(tolerated > 0 && refused > 0);
    cluster.start(victim);
    cluster.ready().await;
    assert_values(&cluster.client(Some(victim)).await, 0..number).await;
    assert_journals_complete(&cluster).await;
}
