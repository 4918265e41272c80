//! Restoring an environment or a single secret from a snapshot into the running cluster.

use super::*;
use cluster_tests::wait::until;

/// Starts a cluster that saves snapshots to [`Fixture::backup_dir`], with these additional settings.
async fn start_with_backups(nodes: u64, settings: &[&str]) -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), nodes);
    cluster.set(&format!("backup.to={}", directory.path().join("backups").display()));
    settings.iter().for_each(|setting| cluster.set(setting));
    cluster.start_all();
    cluster.ready().await;
    Fixture { cluster, directory }
}

fn differences(response: &serde_json::Value) -> Vec<(String, String)> {
    let field = |entry: &serde_json::Value, name: &str| entry[name].as_str().unwrap().to_owned();
    response["differences"].as_array().unwrap().iter().map(|entry| (field(entry, "path"), field(entry, "difference"))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_writes_old_values_as_new_versions_and_a_dry_run_previews_it() {
    let fixture = start_with_backups(3, &[]).await;
    let client = fixture.cluster.client(None).await;
    for (path, value) in [("app/changed", "old"), ("app/gone", "kept"), ("app/same", "same"), ("other/changed", "old")] {
        put(&client, path, value).await;
    }
    let saved: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfast", &["snapshot", "save", "-o", "json"])).unwrap();
    let revision = saved["snapshot"]["revision"].as_u64().unwrap().to_string();
    put(&client, "app/changed", "new").await;
    put(&client, "other/changed", "new").await;
    put(&client, "app/fresh", "made later").await;
    let delete =
        v1::VersionsRequest { environment: ENVIRONMENT.into(), path: "app/gone".into(), ..v1::VersionsRequest::default() };
    client.secrets().delete(delete).await.unwrap();
    // Rotate the key, so that the old values are encrypted with an older key version.
    let rotate = v1::RotateKeyRequest { environment: ENVIRONMENT.into(), ..v1::RotateKeyRequest::default() };
    client.keys().rotate(rotate).await.unwrap();

    let restore = ["snapshot", "restore", "-e", ENVIRONMENT, "--prefix", "app/", "--at-seq", &revision, "-o", "json", "--yes"];
    let dry_run = [&restore[..], &["--dry-run"]].concat();
    let preview: serde_json::Value = serde_json::from_str(&fixture.stdout_of("holdfast", &dry_run)).unwrap();
    let expected = [("app/changed", "changes back"), ("app/fresh", "newer"), ("app/gone", "comes back")];
    let expected: Vec<_> = expected.iter().map(|(path, kind)| ((*path).to_owned(), (*kind).to_owned())).collect();
    assert_eq!(differences(&preview), expected);
    assert_eq!(read(&client, "app/changed").await, "new", "a dry run writes nothing");

    let restored: serde_json::Value = serde_json::from_str(&fixture.stdout_of("holdfast", &restore)).unwrap();
    assert_eq!(restored["written"], 2);
    assert_eq!(read(&client, "app/changed").await, "old");
    assert_eq!(read(&client, "app/gone").await, "kept");
    assert_eq!(read(&client, "app/fresh").await, "made later", "a secret created after the snapshot is kept");
    assert_eq!(read(&client, "other/changed").await, "new", "a secret outside the prefix is unchanged");
    assert_eq!(put(&client, "app/changed", "newer").await, 4, "the old value was restored as a new version");

    // Restoring the secret that was just changed writes one version. Repeating the restore writes nothing.
    let restore_one =
        ["snapshot", "restore", "-e", ENVIRONMENT, "--secret", "app/changed", "--at-seq", &revision, "-o", "json", "--yes"];
    let again: serde_json::Value = serde_json::from_str(&fixture.stdout_of("holdfast", &restore_one)).unwrap();
    assert_eq!((differences(&again).len(), &again["written"]), (1, &1.into()));
    let nothing: serde_json::Value = serde_json::from_str(&fixture.stdout_of("holdfast", &restore_one)).unwrap();
    assert_eq!((differences(&nothing).len(), &nothing["written"]), (0, &0.into()));
}

#[tokio::test(flavor = "multi_thread")]
async fn value_rules_leak_nothing_through_a_restore_to_a_caller_without_read_permission() {
    let fixture = start_with_backups(3, &[]).await;
    let root = fixture.cluster.client(None).await;
    put(&root, "app/one", "hunter2").await;
    let saved: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfast", &["snapshot", "save", "-o", "json"])).unwrap();
    let revision = saved["snapshot"]["revision"].as_u64().unwrap().to_string();
    put(&root, "app/one", "other").await;
    let rule = |environment: &str, capabilities: &[&str]| v1::Rule {
        environment: environment.into(),
        path: "*".into(),
        capabilities: capabilities.iter().map(|word| (*word).to_owned()).collect(),
        ..Default::default()
    };
    let rules = vec![rule("*", &["cluster", "governance"]), rule(ENVIRONMENT, &["create", "update"])];
    let policy = v1::Policy { name: "restorer".into(), rules, ..Default::default() };
    root.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let request = v1::CreateTokenRequest { principal: "rex".into(), policies: vec!["restorer".into()], ..Default::default() };
    let token = fixture.directory.path().join("rex");
    cluster_tests::processes::write_private(&token, root.tokens().create(request).await.unwrap().token);
    let token = token.to_str().unwrap();
    let restore =
        ["--token-file", token, "snapshot", "restore", "-e", ENVIRONMENT, "--secret", "app/one", "--at-seq", &revision, "--yes"];
    // The caller gets the same error whether or not the rule matches the value.
    for regex in ["hun.*", "x.*"] {
        let rule = v1::ValueRule { name: "guess".into(), regex: regex.into(), ..Default::default() };
        root.value_rules().put(v1::PutValueRuleRequest { rule: Some(rule) }).await.unwrap();
        let (code, output) = fixture.code_and_output("holdfast", &restore);
        assert_eq!(code, Some(4), "{output}");
        assert!(output.contains("rex may not read app/one"), "{output}");
    }
    assert_eq!(read(&root, "app/one").await, "other");
    let query = v1::QueryRequest { actor: "rex".into(), operation: "secret.transact".into(), ..Default::default() };
    let attempts: Vec<_> = futures::StreamExt::collect(root.audit().query(query).await.unwrap()).await;
    assert_eq!(attempts.len(), 2, "both attempts are in the journal: {attempts:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn restoring_a_moved_secret_requires_read_permission_at_its_new_path() {
    let fixture = start_with_backups(3, &[]).await;
    let root = fixture.cluster.client(None).await;
    put(&root, "app/one", "hunter2").await;
    let saved: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfast", &["snapshot", "save", "-o", "json"])).unwrap();
    let revision = saved["snapshot"]["revision"].as_u64().unwrap().to_string();
    fixture.stdout_of("holdfast", &["secret", "move", "app/one", "vault/one", "-e", ENVIRONMENT]);
    let rule = |environment: &str, path: &str, capabilities: &[&str]| v1::Rule {
        environment: environment.into(),
        path: path.into(),
        capabilities: capabilities.iter().map(|word| (*word).to_owned()).collect(),
        ..Default::default()
    };
    let rules = vec![rule("*", "*", &["cluster"]), rule(ENVIRONMENT, "app/*", &["create", "read", "update"])];
    let policy = v1::Policy { name: "restorer".into(), rules, ..Default::default() };
    root.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let request = v1::CreateTokenRequest { principal: "rex".into(), policies: vec!["restorer".into()], ..Default::default() };
    let token = fixture.directory.path().join("rex");
    cluster_tests::processes::write_private(&token, root.tokens().create(request).await.unwrap().token);
    let restore = ["snapshot", "restore", "-e", ENVIRONMENT, "--secret", "app/one", "--at-seq", &revision, "--yes"];
    let (code, output) =
        fixture.code_and_output("holdfast", &[&["--token-file", token.to_str().unwrap()], &restore[..]].concat());
    assert_eq!(code, Some(4), "{output}");
    assert!(output.contains("were moved") && !output.contains("vault"), "{output}");
    // Root may read it at its new path, so root can restore it, and the journal has a record of that read.
    fixture.stdout_of("holdfast", &restore);
    assert_eq!(read(&root, "app/one").await, "hunter2");
    let query = v1::QueryRequest { subject: "vault/one".into(), operation: "secret.read".into(), ..Default::default() };
    let reads: Vec<_> = futures::StreamExt::collect(root.audit().query(query).await.unwrap()).await;
    assert_eq!(reads.len(), 2, "expected the denied attempt and root's restore: {reads:?}");

    // The restore is also denied if the newest version at the new path is soft-deleted, because older ones remain readable.
    fixture.stdout_of("holdfast", &["secret", "delete", "app/one", "-e", ENVIRONMENT]);
    put(&root, "vault/one", "newer").await;
    fixture.stdout_of("holdfast", &["secret", "delete", "vault/one", "-e", ENVIRONMENT]);
    let (code, output) =
        fixture.code_and_output("holdfast", &[&["--token-file", token.to_str().unwrap()], &restore[..]].concat());
    assert!(code == Some(4) && output.contains("were moved"), "{code:?} {output}");
    fixture.stdout_of("holdfast", &restore);
    assert_eq!(read(&root, "app/one").await, "hunter2");
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_are_saved_on_schedule_and_old_ones_are_pruned() {
    let settings = ["backup.full_every_ms=2000", "backup.incremental_every_ms=500", "backup.keep=2", "backup.keep_ms=0"];
    let fixture = start_with_backups(3, &settings).await;
    let backups = fixture.backup_dir();
    let client = fixture.cluster.client(None).await;
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(120);
    let mut full_snapshots = std::collections::BTreeSet::new();
    let mut increments = std::collections::BTreeSet::new();
    while full_snapshots.len() < 5 || increments.len() < 3 {
        assert!(std::time::Instant::now() < deadline, "{full_snapshots:?} {increments:?}");
        put(&client, "app/busy", "again").await;
        for file in if backups.exists() { sorted_files(&backups) } else { Vec::new() } {
            let name = file.file_name().unwrap().to_string_lossy().into_owned();
            if name.ends_with(".full") {
                full_snapshots.insert(name);
            } else if name.ends_with(".increment") {
                increments.insert(name);
            }
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    let listed: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfast", &["snapshot", "list", "-o", "json"])).unwrap();
    assert_eq!(listed["failing"], false);
    assert_eq!(listed["orphans"].as_array().unwrap().len(), 0);
    let left = sorted_files(&backups).iter().filter(|file| file.extension().is_some_and(|extension| extension == "full")).count();
    assert!(left <= 3, "{left} full snapshots are left of {}", full_snapshots.len());
    let (code, output) = fixture.code_and_output("holdfast", &["snapshot", "verify", backups.to_str().unwrap()]);
    // A snapshot that is written or pruned during verification may be missing.
    assert!(code == Some(0) || output.contains("No such file"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_to_prune_does_not_fail_snapshots() {
    let fixture = start_with_backups(1, &["backup.full_every_ms=1000", "backup.keep=1", "backup.keep_ms=0"]).await;
    let backups = fixture.backup_dir();
    let full_snapshots = || {
        let all = if backups.exists() { sorted_files(&backups) } else { Vec::new() };
        all.into_iter().filter(|file| file.extension().is_some_and(|kind| kind == "full")).collect::<Vec<_>>()
    };
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(60);
    let mut undeletable = None;
    let log = || std::fs::read_to_string(fixture.cluster.log(0)).unwrap_or_default();
    while !log().contains("those that are too old were not deleted") {
        assert!(std::time::Instant::now() < deadline, "no deletion failed: {:?}", full_snapshots());
        if let Some(first) = full_snapshots().first().filter(|_| undeletable.is_none()) {
            // Replace the snapshot with a non-empty directory, which the store cannot delete.
            std::fs::remove_file(first).unwrap();
            std::fs::create_dir_all(first.join("stays")).unwrap();
            undeletable = Some(first.clone());
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    let listed: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfast", &["snapshot", "list", "-o", "json"])).unwrap();
    assert_eq!(listed["failing"], false);
    // The test has removed the newest snapshot, which the leader reports if it notices before the next one.
    let alerts = fixture.stdout_of("holdfast", &["alert", "list"]);
    let is_about_loss = |line: &str| ["missing or unusable", "snapshots-are-gone"].iter().any(|words| line.contains(words));
    assert!(alerts.lines().all(|line| !line.contains("snapshot") || is_about_loss(line)), "{alerts}");
    assert!(full_snapshots().iter().any(|full| Some(full) != undeletable.as_ref()), "later snapshots were saved");
}

/// `backup.to` is the same path on every node, but each node may have its own disk mounted there.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_saves_a_full_snapshot_if_its_backup_location_lacks_the_previous_ones() {
    let fixture = start_with_backups(1, &[]).await;
    let increment = || fixture.stdout_of("holdfast", &["snapshot", "save", "--incremental", "-o", "json"]);
    // The node also saves a scheduled snapshot soon after it starts.
    until("an incremental snapshot is saved", async || increment().contains("\"increment\"")).await;
    sorted_files(&fixture.backup_dir()).iter().filter(|file| file.is_file()).for_each(|file| std::fs::remove_file(file).unwrap());
    let saved: serde_json::Value = serde_json::from_str(&increment()).unwrap();
    assert_eq!(saved["snapshot"]["kind"], "full", "{saved}");
}
