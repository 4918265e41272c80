//! Recovery from a single surviving node after a majority of the voters is permanently lost.

use super::*;
use cluster_tests::processes::add_learner_request;
use std::os::unix::fs::{MetadataExt, chown};

#[tokio::test(flavor = "multi_thread")]
async fn the_last_survivor_recovers_with_all_its_data_and_a_new_node_joins_it() {
    let mut fixture = Fixture::start(3).await;
    let client = fixture.cluster.client(None).await;
    let written = write_secrets(&client, "app", 20).await;
    client.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();
    let written_later = write_secrets(&client, "more", 20).await;
    // A read through the survivor proves that it has the last write.
    let survivor = 2;
    let survivor_client = fixture.cluster.client(Some(survivor)).await;
    assert_eq!(&read(&survivor_client, "more/19").await, &written_later["more/19"]);
    let epoch = status(&survivor_client).await.epoch;
    fixture.cluster.kill_all();
    for lost in [0, 1] {
        std::fs::remove_dir_all(fixture.cluster.home(lost).join("data")).unwrap();
    }
    let config = fixture.cluster.home(survivor).join("holdfast.toml").display().to_string();
    let inspection: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfastd", &["inspect", "--config", &config])).unwrap();
    assert_eq!(inspection["members"], serde_json::json!([1, 2, 3]));

    let (code, _) = fixture.code_and_output("holdfastd", &["recover", "--config", &config]);
    assert_eq!(code, Some(2), "recovery requires --i-accept-loss");
    let recovered = fixture.stdout_of("holdfastd", &["recover", "--config", &config, "--i-accept-loss"]);
    let recovered: serde_json::Value = serde_json::from_str(&recovered).unwrap();
    assert_eq!(recovered["lost"], serde_json::json!([1, 2]));
    assert!(recovered["epoch"].as_u64() > Some(epoch.into()), "{recovered}");

    fixture.cluster.start(survivor);
    fixture.cluster.ready().await;
    let survivor_client = fixture.cluster.client(Some(survivor)).await;
    for (path, value) in written.iter().chain(&written_later) {
        assert_eq!(&read(&survivor_client, path).await, value, "{path}");
    }
    assert_eq!(status(&survivor_client).await.epoch, recovered["epoch"]);
    let journal = survivor_client.audit().head(v1::HeadRequest {}).await.unwrap();
    assert_eq!(journal.first_seq, 1, "the survivor's journal is complete");
    // The records of both epochs form one hash chain from the first record.
    fixture.stdout_of("holdfast", &["audit", "verify"]);
    let bundle = fixture.directory.path().join("journal.bundle").display().to_string();
    fixture.stdout_of("holdfast", &["audit", "export", "--out", &bundle]);
    fixture.stdout_of("holdfast", &["audit", "verify", "--bundle", &bundle]);

    // A new node joins and receives all data.
    let plan = fixture.cluster.add_node();
    survivor_client.cluster().add_learner(add_learner_request(&plan)).await.unwrap();
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(60);
    // `even_so` is the API's name for force.
    while survivor_client.cluster().promote(v1::MemberRequest { node_id: plan.id, even_so: false }).await.is_err() {
        assert!(std::time::Instant::now() < deadline, "the new node did not catch up");
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    }
    let joined = fixture.cluster.client(Some(fixture.cluster.len() - 1)).await;
    assert_eq!(&read(&joined, "app/7").await, &written["app/7"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_recovery_can_be_rerun_and_loses_nothing() {
    let mut fixture = Fixture::start(3).await;
    let client = fixture.cluster.client(None).await;
    let written = write_secrets(&client, "app", 10).await;
    let survivor = 1;
    let survivor_client = fixture.cluster.client(Some(survivor)).await;
    assert_eq!(&read(&survivor_client, "app/9").await, &written["app/9"]);
    fixture.cluster.kill_all();
    let data = fixture.cluster.home(survivor).join("data");
    let config = fixture.cluster.home(survivor).join("holdfast.toml").display().to_string();
    let recover = ["recover", "--config", &config, "--i-accept-loss"];
    let parse = |json: String| serde_json::from_str::<serde_json::Value>(&json).unwrap();

    // A node whose state has diverged cannot be used for recovery.
    std::fs::write(data.join("came-apart.json"), r#"{"why":"the state at record 9 is not what it was","index":9,"times":1}"#)
        .unwrap();
    let inspection = parse(fixture.stdout_of("holdfastd", &["inspect", "--config", &config]));
    assert_eq!(inspection["came_apart"], "the state at record 9 is not what it was");
    let (code, output) = fixture.code_and_output("holdfastd", &recover);
    assert!(code == Some(1) && output.contains("recover from another surviving node") && output.contains("record 9"), "{output}");
    std::fs::remove_file(data.join("came-apart.json")).unwrap();

    // Simulate a recovery that was killed before it moved any file.
    std::fs::write(data.join("recovering"), "before-epoch-2").unwrap();
    std::fs::create_dir(data.join("snapshots.next")).unwrap();
    let (code, output) = fixture.code_and_output("holdfastd", &["server", "--config", &config]);
    assert!(code == Some(1) && output.contains("a recovery of this node was cut short"), "{output}");
    let (code, output) = fixture.code_and_output("holdfastd", &as_strs(&fixture.restore_arguments(survivor, &[])));
    assert!(code == Some(1), "a restore must not treat a half-recovered node as empty: {output}");
    let first = parse(fixture.stdout_of("holdfastd", &recover));
    // Simulate a recovery that was killed after it moved all files. The old log still exists, and the rerun starts from it.
    std::fs::write(data.join("recovering"), format!("before-epoch-{}", first["epoch"])).unwrap();
    let second = parse(fixture.stdout_of("holdfastd", &recover));
    assert_eq!(first["held"], second["held"]);
    assert_ne!(first["epoch"], second["epoch"], "each recovery attempt must use its own epoch");

    fixture.cluster.start(survivor);
    fixture.cluster.ready().await;
    let survivor_client = fixture.cluster.client(Some(survivor)).await;
    for (path, value) in &written {
        assert_eq!(&read(&survivor_client, path).await, value, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cli_names_the_most_up_to_date_survivor_and_recovers_only_that_one() {
    let mut fixture = Fixture::start(5).await;
    let client = fixture.cluster.client(None).await;
    write_secrets(&client, "app", 5).await;
    let behind = 4;
    fixture.cluster.kill(behind);
    let written = write_secrets(&fixture.cluster.client(Some(0)).await, "more", 5).await;
    let ahead = 3;
    assert_eq!(&read(&fixture.cluster.client(Some(ahead)).await, "more/4").await, &written["more/4"]);
    fixture.cluster.kill_all();
    let config = |node: usize| fixture.cluster.home(node).join("holdfast.toml").display().to_string();
    let inspect = |node: usize| {
        let file = fixture.directory.path().join(format!("{node}.json"));
        std::fs::write(&file, fixture.stdout_of("holdfastd", &["inspect", "--config", &config(node)])).unwrap();
        file.display().to_string()
    };
    let ahead_report = inspect(ahead);
    let behind_report = inspect(behind);
    let third_report = inspect(2);
    let recover_arguments = |node: usize, survivor: &str| {
        vec![
            "operator".to_owned(),
            "recover".into(),
            "--server-config".into(),
            config(node),
            "--survivor".into(),
            survivor.to_owned(),
        ]
    };
    let plan: serde_json::Value = serde_json::from_str(
        &fixture.stdout_of("holdfast", &[&as_strs(&recover_arguments(behind, &ahead_report))[..], &["-o", "json"]].concat()),
    )
    .unwrap();
    assert_eq!(plan["furthest"], ahead + 1, "{plan}");
    let (code, output) = fixture
        .code_and_output("holdfast", &[&as_strs(&recover_arguments(behind, &ahead_report))[..], &["--i-accept-loss"]].concat());
    assert!(code == Some(6) && output.contains("node 4 is further"), "{output}");
    let furthest = recover_arguments(ahead, &behind_report);
    let (code, output) = fixture
        .code_and_output("holdfast", &[&as_strs(&furthest)[..], &["--survivor", &third_report, "--i-accept-loss"]].concat());
    assert!(
        code == Some(6) && output.contains("are a majority of the voters [1, 2, 3, 4, 5]: start them, nothing is lost"),
        "{output}"
    );
    fixture.stdout_of("holdfast", &[&as_strs(&furthest)[..], &["--i-accept-loss"]].concat());
    fixture.cluster.start(ahead);
    fixture.cluster.ready().await;
    let survivor_client = fixture.cluster.client(Some(ahead)).await;
    assert_eq!(&read(&survivor_client, "more/4").await, &written["more/4"]);
    let alerts = fixture.stdout_of("holdfast", &["alert", "list", "-o", "json"]);
    assert!(alerts.contains("node 4 was recovered alone"), "{alerts}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_recovered_while_other_members_run() {
    let mut fixture = Fixture::start(3).await;
    let client = fixture.cluster.client(None).await;
    let written = write_secrets(&client, "app", 3).await;
    let down = (fixture.cluster.ready().await + 1) % 3;
    fixture.cluster.kill(down);
    let data = fixture.cluster.home(down).join("data");
    let uid = data.metadata().unwrap().uid();
    // Only root can change a file's owner. Any other user keeps the directory as their own.
    let owner = if uid == 0 { 12_345 } else { uid };
    chown(&data, Some(owner), None).unwrap();
    let config = fixture.cluster.home(down).join("holdfast.toml").display().to_string();
    let (code, output) = fixture.code_and_output("holdfastd", &["recover", "--config", &config, "--i-accept-loss"]);
    let running: Vec<usize> = (1..=3).filter(|id| *id != down + 1).collect();
    assert!(code == Some(1) && output.contains(&format!("nodes {running:?} are running: if they form a majority")), "{output}");
    let owners: Vec<u32> = sorted_files(&data).iter().map(|file| file.metadata().unwrap().uid()).collect();
    assert!(owners.iter().all(|found| *found == owner), "the node's user must still own every file: {owners:?}");
    // The refused recovery changed nothing, so the node rejoins normally.
    fixture.cluster.start(down);
    fixture.cluster.ready().await;
    assert_eq!(&read(&fixture.cluster.client(Some(down)).await, "app/2").await, &written["app/2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_recovered_while_the_node_runs() {
    let fixture = Fixture::start(1).await;
    let config = fixture.cluster.home(0).join("holdfast.toml").display().to_string();
    let (code, output) = fixture.code_and_output("holdfastd", &["recover", "--config", &config, "--i-accept-loss"]);
    assert_eq!(code, Some(1));
    assert!(output.contains("is in use by another process") && output.contains("stop it"), "{output}");
}
