//! Point-in-time recovery: a restore to any revision between two snapshots matches the journal (audit log) at that revision.

use super::*;
use futures::StreamExt;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The number of random revisions that are checked.
const RESTORE_POINTS: usize = 30;

async fn delete(client: &Client, path: &str) {
    let versions = v1::VersionsRequest { environment: ENVIRONMENT.into(), path: path.into(), ..v1::VersionsRequest::default() };
    // Deleting a missing or already soft-deleted secret is refused, which also adds a journal record.
    let _ = client.secrets().delete(versions).await;
}

async fn run_random_operation(client: &Client, rng: &mut ChaCha8Rng) {
    let path = format!("walk/{}", rng.random_range(0..12));
    match rng.random_range(0..10) {
        0 => delete(client, &path).await,
        1 => {
            let request = v1::RotateKeyRequest { environment: ENVIRONMENT.into(), ..v1::RotateKeyRequest::default() };
            // This fails once the key has the maximum number of versions.
            let _ = client.keys().rotate(request).await;
        }
        2 => drop(status(client).await),
        3 => {
            let from = path;
            let to = format!("walk/{}", rng.random_range(12..16));
            let request = v1::CopyRequest { environment: ENVIRONMENT.into(), from, to, ..v1::CopyRequest::default() };
            let _ = client.secrets().copy(request).await;
        }
        _ => drop(put(client, &path, &format!("value {}", rng.random_range(0..1_000_000))).await),
    }
}

/// Returns the revision, hash chain and state digest that a restore from `backups` to `revision` would produce.
fn dry_run_restore(fixture: &Fixture, backups: &Path, revision: u64) -> (u64, String, String) {
    let config = fixture.cluster.home(1).join("holdfast.toml").display().to_string();
    let backups = backups.display().to_string();
    let revision = revision.to_string();
    let fixed = ["restore", "--json", "--dry-run", "--config", &config, "--from", &backups, "--at-revision", &revision];
    let report: serde_json::Value = serde_json::from_str(&fixture.stdout_of("holdfastd", &fixed)).unwrap();
    let text = |name: &str| report[name].as_str().unwrap().to_owned();
    (report["revision"].as_u64().unwrap(), text("chain"), text("state_digest"))
}

/// Whether the snapshots in `backups` cover `revision`.
fn covers_revision(fixture: &Fixture, backups: &Path, revision: u64) -> bool {
    let config = fixture.cluster.home(1).join("holdfast.toml").display().to_string();
    let backups = backups.display().to_string();
    let revision = revision.to_string();
    let (code, output) = fixture.code_and_output(
        "holdfastd",
        &["restore", "--dry-run", "--config", &config, "--from", &backups, "--at-revision", &revision],
    );
    assert!(code == Some(0) || output.contains("the snapshots reach to record"), "{output}");
    code == Some(0)
}

/// The journal's hash chain value at every record, by sequence number.
async fn chain_by_seq(client: &Client) -> BTreeMap<u64, String> {
    let mut records = client.audit().export(v1::ExportRequest { from_seq: 1, to_seq: 0 }).await.unwrap();
    let mut chains = BTreeMap::new();
    while let Some(record) = records.next().await {
        let record = record.unwrap();
        chains.insert(record.seq, storage_crypto::hex::encode(&record.chain));
    }
    chains
}

#[tokio::test(flavor = "multi_thread")]
async fn restores_to_thirty_random_revisions_match_a_replay_from_the_beginning() {
    let seed = std::env::var("HOLDFAST_TEST_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or_else(rand::random);
    println!("seed {seed}");
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut fixture = Fixture::start(1).await;
    let client = fixture.cluster.client(None).await;
    // Build two backup sets: one has only increments after its first full snapshot, the other has several full snapshots.
    let beginning = fixture.save_snapshot(&[])["snapshot"]["revision"].as_u64().unwrap();
    let other = fixture.directory.path().join("others");
    let mut end = beginning;
    for round in 0..6 {
        for _ in 0..40 {
            run_random_operation(&client, &mut rng).await;
        }
        end = fixture.save_snapshot(&["--incremental"])["snapshot"]["revision"].as_u64().unwrap();
        let incremental = if round % 3 == 0 { vec![] } else { vec!["--incremental"] };
        let arguments = [&["snapshot", "save", "--to", other.to_str().unwrap()], &incremental[..]].concat();
        fixture.stdout_of("holdfast", &arguments);
    }
    let chains = chain_by_seq(&client).await;
    fixture.cluster.kill_all();
    fixture.cluster.prepare_node();
    let kinds: Vec<String> =
        sorted_files(&fixture.backup_dir()).iter().map(|file| file.extension().unwrap().to_string_lossy().into_owned()).collect();
    assert_eq!(kinds.iter().filter(|kind| *kind == "full").count(), 1, "the first set has only one full snapshot");
    let mut compared = 0;
    for _ in 0..RESTORE_POINTS {
        let point = rng.random_range(beginning..=end);
        let (revision, chain, digest) = dry_run_restore(&fixture, &fixture.backup_dir(), point);
        assert!(revision <= point && point - revision < 16, "a restore stops at a request boundary: {revision} for {point}");
        assert_eq!(chain, chains[&revision], "the hash chain at {revision} matches the journal");
        // A restore from the nearest full snapshot of the other set gives the same result. That set has gaps, because no
        // increment covers the revisions between a full snapshot and the increment before it.
        if let Some(first) = oldest_full_snapshot_revision(&other)
            .filter(|first| *first <= revision && covers_revision(&fixture, &other, revision))
        {
            assert_eq!(
                dry_run_restore(&fixture, &other, revision),
                (revision, chain, digest),
                "from a later full snapshot ({first})"
            );
            compared += 1;
        }
    }
    println!("{RESTORE_POINTS} points between {beginning} and {end}, {compared} of them from two full snapshots");
    assert!(compared > 0);
}

fn oldest_full_snapshot_revision(backups: &Path) -> Option<u64> {
    let names = sorted_files(backups).into_iter().map(|file| file.file_name().unwrap().to_string_lossy().into_owned());
    names.filter(|name| name.ends_with(".full")).filter_map(|name| name.split('-').nth(1)?.parse().ok()).min()
}
