//! Restoring a cluster on new nodes when only its snapshots and its seal are left.

use super::*;
use proto_record::leaf::Leaf;

/// Restores a new node from the backup directory and starts it together with two more new nodes.
/// Returns the index of the restored node and the restore report.
pub(super) async fn restore_new_cluster(fixture: &mut Fixture, extra: &[&str]) -> (usize, serde_json::Value) {
    let location = fixture.backup_dir().display().to_string();
    restore_new_cluster_from(fixture, &location, extra).await
}

/// Like [`restore_new_cluster`], but from the given backup location.
pub(super) async fn restore_new_cluster_from(
    fixture: &mut Fixture,
    location: &str,
    extra: &[&str],
) -> (usize, serde_json::Value) {
    let first = fixture.cluster.len();
    for _ in 0..3 {
        fixture.cluster.prepare_node();
    }
    let kit = fixture.cluster.kit().display().to_string();
    let arguments = fixture.restore_arguments_from(location, first, &[&["--kit", &kit], extra].concat());
    let report = serde_json::from_str(&fixture.stdout_of("holdfastd", &as_strs(&arguments))).unwrap();
    let token = std::fs::read_to_string(fixture.cluster.home(first).join("root-token")).unwrap();
    fixture.cluster.save_root_token(&token);
    (first..first + 3).for_each(|node| fixture.cluster.start(node));
    fixture.cluster.ready().await;
    (first, report)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_restored_on_new_nodes_from_a_snapshot_and_its_seal() {
    let mut fixture = Fixture::start(3).await;
    let client = fixture.cluster.client(None).await;
    let written = write_secrets(&client, "app", 40).await;
    put(&client, "app/0", "the newest").await;
    let saved = fixture.save_snapshot(&[]);
    let old_token = fixture.cluster.root_token();
    put(&client, "lost", "written after the snapshot").await;
    fixture.destroy_all_nodes();

    let (first, report) = restore_new_cluster(&mut fixture, &[]).await;
    assert_eq!(report["secrets"], 40);
    assert_eq!(report["values"], 41);
    assert_eq!(report["revision"], saved["snapshot"]["revision"]);
    let client = fixture.cluster.client(None).await;
    for (path, value) in &written {
        let expected = if path == "app/0" { "the newest" } else { value };
        assert_eq!(&read(&client, path).await, expected, "{path}");
    }
    let get_lost = v1::GetRequest { environment: ENVIRONMENT.into(), path: "lost".into(), ..v1::GetRequest::default() };
    assert!(client.secrets().get(get_lost).await.is_err());
    assert_eq!(put(&client, "app/0", "life goes on").await, 3, "version numbers continue from the snapshot");

    // Tokens that were issued before the restore are no longer valid.
    let old = client.with_token(&old_token).unwrap();
    let refused = old.cluster().status(v1::StatusRequest {}).await.unwrap_err();
    assert_eq!(refused.code, tonic::Code::Unauthenticated, "{refused:?}");

    // The journal (audit log) continues after the snapshot's revision, and its first record describes the restore.
    let epoch = u32::try_from(report["epoch"].as_u64().unwrap()).unwrap();
    assert!(epoch > 1);
    for node in first..first + 3 {
        let client = fixture.cluster.client(Some(node)).await;
        assert_eq!(status(&client).await.epoch, epoch);
        let revision = report["revision"].as_u64().unwrap();
        let mut records = client.audit().export(v1::ExportRequest { from_seq: 0, to_seq: 0 }).await.unwrap();
        let record = futures::StreamExt::next(&mut records).await.unwrap().unwrap();
        let leaf = Leaf::decode(&record.leaf).unwrap();
        assert_eq!((leaf.seq, leaf.epoch, leaf.operation), (revision + 1, epoch, 238));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_destroyed_while_a_snapshot_is_written_stays_destroyed() {
    let mut fixture = Fixture::start(1).await;
    fixture.cluster.kill_all();
    // This failpoint delays the snapshot writer by 3 s before it reads the secret values.
    fixture.cluster.set_env_var("HOLDFAST_FAULT", Some("snapshot: values are read late"));
    fixture.cluster.start(0);
    fixture.cluster.ready().await;
    let client = fixture.cluster.client(None).await;
    write_secrets(&client, "app", 5).await;
    put(&client, "app/0", "the newest").await;

    let saving = fixture.spawn("holdfast", &["snapshot", "save", "-o", "json", "--to", fixture.backup_dir().to_str().unwrap()]);
    tokio::time::sleep(std::time::Duration::from_millis(1500)).await;
    let destroy = v1::VersionsRequest { environment: ENVIRONMENT.into(), path: "app/0".into(), versions: vec![1], all: false };
    client.secrets().destroy(destroy).await.unwrap();
    let saved = saving.wait_with_output().unwrap();
    let stderr = String::from_utf8_lossy(&saved.stderr);
    assert!(saved.status.success(), "{stderr}");
    fixture.destroy_all_nodes();
    fixture.cluster.set_env_var("HOLDFAST_FAULT", None);

    let (_, report) = restore_new_cluster(&mut fixture, &[]).await;
    assert_eq!((&report["values"], &report["values_gone"]), (&6.into(), &1.into()));
    let client = fixture.cluster.client(None).await;
    assert_eq!(read(&client, "app/0").await, "the newest");
    assert_eq!(read(&client, "app/4").await, "app value 4");
    let first = v1::GetRequest { environment: ENVIRONMENT.into(), path: "app/0".into(), version: 1 };
    let refused = client.secrets().get(first).await.unwrap_err();
    assert!(refused.message.contains(": its value is permanently deleted"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_reports_what_would_be_restored_and_writes_nothing() {
    let mut fixture = Fixture::start(1).await;
    let client = fixture.cluster.client(None).await;
    write_secrets(&client, "app", 5).await;
    fixture.save_snapshot(&[]);
    fixture.destroy_all_nodes();
    fixture.cluster.prepare_node();
    let before = sorted_files(&fixture.cluster.home(1).join("data"));
    let report: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfastd", &as_strs(&fixture.restore_arguments(1, &["--dry-run"])))).unwrap();
    assert_eq!((&report["secrets"], &report["dry_run"]), (&5.into(), &true.into()));
    assert_eq!(sorted_files(&fixture.cluster.home(1).join("data")), before);
    assert!(!fixture.cluster.home(1).join("root-token").exists());

    let unmounted = fixture.directory.path().join("not-mounted");
    let (code, output) = fixture
        .code_and_output("holdfastd", &as_strs(&fixture.restore_arguments_from(unmounted.to_str().unwrap(), 1, &["--dry-run"])));
    assert!(code == Some(1) && output.contains("is its volume mounted?"), "{output}");
    assert!(!unmounted.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_refuses_a_reused_node_id_and_a_non_empty_data_directory() {
    let mut fixture = Fixture::start(1).await;
    let client = fixture.cluster.client(None).await;
    write_secrets(&client, "app", 2).await;
    fixture.save_snapshot(&[]);
    fixture.cluster.kill_all();
    let (code, output) = fixture.code_and_output("holdfastd", &as_strs(&fixture.restore_arguments(0, &[])));
    assert_eq!(code, Some(1));
    assert!(output.contains("node 1 was a member of the cluster when the snapshot was made"), "{output}");
    fixture.cluster.prepare_node();
    std::fs::create_dir(fixture.cluster.home(1).join("data/wal")).unwrap();
    let (code, output) = fixture.code_and_output("holdfastd", &as_strs(&fixture.restore_arguments(1, &[])));
    assert_eq!(code, Some(1));
    assert!(output.contains("a restore needs an empty data directory"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_from_before_a_restore_do_not_affect_the_restored_cluster() {
    let mut fixture = Fixture::start(3).await;
    let client = fixture.cluster.client(None).await;
    write_secrets(&client, "app", 10).await;
    fixture.save_snapshot(&[]);
    fixture.cluster.kill_all();
    let (first, report) = restore_new_cluster(&mut fixture, &[]).await;
    let client = fixture.cluster.client(Some(first)).await;
    put(&client, "after", "the restore").await;
    // The old nodes restart and form their own majority. They stay in the old epoch and do not affect the restored cluster.
    (0..3).for_each(|node| fixture.cluster.start(node));
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    assert_eq!(read(&client, "after").await, "the restore");
    assert_eq!(status(&client).await.epoch, report["epoch"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn records_from_before_a_restore_are_not_reported_as_lost_while_a_new_node_is_down() {
    let mut fixture = Fixture::start(1).await;
    let client = fixture.cluster.client(None).await;
    write_secrets(&client, "app", 5).await;
    fixture.save_snapshot(&[]);
    fixture.destroy_all_nodes();
    // This failpoint shortens the interval between checks for missing journal (audit log) records.
    fixture.cluster.set_env_var("HOLDFAST_FAULT", Some("repair: look often"));
    let (first, _) = restore_new_cluster(&mut fixture, &[]).await;
    fixture.cluster.kill(first + 2);
    // Outlast the search for missing records: a node reports them as lost after six checks, 500 ms apart.
    tokio::time::sleep(std::time::Duration::from_secs(10)).await;
    let client = fixture.cluster.client(Some(first)).await;
    let status = status(&client).await;
    assert!(status.damages.is_empty(), "{:?}", status.damages);
    let query = v1::QueryRequest { operation: "repair.began".into(), ..v1::QueryRequest::default() };
    let repairs = client.audit().query(query).await.unwrap();
    let repairs: Vec<_> = futures::StreamExt::collect(repairs).await;
    assert!(repairs.is_empty(), "{repairs:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn clusters_that_share_a_backup_location_are_restored_independently() {
    let mut fixture = Fixture::start(1).await;
    let other = Fixture::start(1).await;
    write_secrets(&fixture.cluster.client(None).await, "app", 3).await;
    write_secrets(&other.cluster.client(None).await, "app", 7).await;
    fixture.save_snapshot(&[]);
    let location = fixture.backup_dir().display().to_string();
    other.stdout_of("holdfast", &["snapshot", "save", "--to", &location]);
    other.stdout_of("holdfast", &["snapshot", "prune", "--keep", "1", "--from", &location, "--yes"]);
    assert_eq!(
        fixture.save_snapshot(&["--incremental"])["snapshot"]["kind"],
        "increment",
        "it is based on this cluster's snapshot"
    );
    let seal = ["seal.json", "seal.key"].map(|name| fixture.cluster.home(0).join(name).display().to_string());
    fixture
        .stdout_of("holdfast", &["snapshot", "verify", &location, "--yes", "--seal-file", &seal[0], "--seal-key-file", &seal[1]]);
    fixture.destroy_all_nodes();
    fixture.cluster.prepare_node();
    let report: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfastd", &as_strs(&fixture.restore_arguments(1, &["--dry-run"])))).unwrap();
    assert_eq!(report["secrets"], 3);
}
