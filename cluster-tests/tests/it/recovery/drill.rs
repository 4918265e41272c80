//! A restore drill restores the snapshots into a scratch cluster while the real cluster keeps running.

use super::*;
use cluster_tests::receivers::Receiver;

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_passes_with_good_snapshots_and_fails_with_a_wrong_canary() {
    let fixture = Fixture::start(1).await;
    let client = fixture.cluster.client(None).await;
    write_secrets(&client, "app", 25).await;
    put(&client, "canary", "sings").await;
    let receiver = Receiver::http().await;
    let url = format!("http://{}", receiver.address);
    fixture.stdout_of("holdfast", &["alert", "sink", "put", "ops", "--webhook", &url, "--min-severity", "note"]);
    fixture.save_snapshot(&[]);
    write_secrets(&client, "more", 5).await;
    fixture.save_snapshot(&["--incremental"]);
    let backups = fixture.backup_dir();
    let seal = fixture.cluster.home(0);
    let canaries = fixture.directory.path().join("canaries");
    let digest = blake3::hash(b"sings").to_hex();
    let uppercase = digest.to_ascii_uppercase();
    std::fs::write(&canaries, format!("# known secrets\n{ENVIRONMENT}:canary {uppercase}\n")).unwrap();
    let report = fixture.directory.path().join("drill.json");
    let drill = |canaries: &Path| {
        // `snapshot save --to` writes no audit backup.
        let fixed = ["drill", "--yes", "--from", backups.to_str().unwrap(), "--seal", seal.to_str().unwrap()];
        let extra = ["--report", report.to_str().unwrap(), "--canaries", canaries.to_str().unwrap(), "--report-to-cluster"];
        fixture.code_and_output("holdfast", &[&fixed[..], &extra[..]].concat())
    };
    let started = std::time::Instant::now();
    let (code, output) = drill(&canaries);
    let elapsed_ms = u64::try_from(started.elapsed().as_millis()).unwrap();
    assert_eq!(code, Some(0), "{output}");
    println!("{output}");
    // The second line of the report is its signature.
    let signed = std::fs::read_to_string(&report).unwrap();
    let reported: serde_json::Value = serde_json::from_str(signed.lines().next().unwrap()).unwrap();
    let recovered_ms = reported["recovered_ms"].as_u64().unwrap();
    let total_ms = reported["total_ms"].as_u64().unwrap();
    assert!((1..=total_ms).contains(&recovered_ms), "{reported}");
    assert!(total_ms <= elapsed_ms, "the command took {elapsed_ms} ms: {reported}");
    let listed: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfast", &["snapshot", "list", "-o", "json"])).unwrap();
    assert!(listed["drill"].as_str().unwrap().ends_with("passed"), "{listed}");

    std::fs::write(&canaries, format!("{ENVIRONMENT}:canary {}\n", "00".repeat(32))).unwrap();
    let (code, output) = drill(&canaries);
    assert_eq!(code, Some(8), "{output}");
    assert!(output.contains("its value does not match the canary"), "{output}");
    let alerts = fixture.stdout_of("holdfast", &["alert", "list", "-o", "json"]);
    assert!(alerts.contains("failed: read its report"), "{alerts}");

    fixture.stdout_of("holdfast", &["alert", "test", "--text", "after both drills"]);
    loop {
        let body = receiver.next().await.body;
        assert!(!body.contains("the cluster was restored"), "the scratch cluster must not send alerts: {body}");
        if body.contains("after both drills") {
            break;
        }
    }
}
