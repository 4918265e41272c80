//! A drill brings the cluster back beside itself.

use super::*;
use cluster_tests::receivers::Receiver;

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_passes_with_good_snapshots_and_fails_with_a_wrong_canary() {
    let desk = Desk::start(1).await;
    let client = desk.cluster.client(None).await;
    write(&client, "app", 25).await;
    put(&client, "canary", "sings").await;
    let receiver = Receiver::http().await;
    let url = format!("http://{}", receiver.address);
    desk.says("holdfast", &["alert", "sink", "put", "ops", "--webhook", &url, "--least", "note"]);
    desk.save(&[]);
    write(&client, "more", 5).await;
    desk.save(&["--incremental"]);
    let set = desk.set();
    let seal = desk.cluster.home(0);
    let canaries = desk.directory.path().join("canaries");
    let digest = blake3::hash(b"sings").to_hex();
    let uppercase = digest.to_ascii_uppercase();
    std::fs::write(&canaries, format!("# known secrets\n{ENVIRONMENT}:canary {uppercase}\n")).unwrap();
    let report = desk.directory.path().join("drill.json");
    let drill = |canaries: &Path| {
        let fixed = ["drill", "--from", set.to_str().unwrap(), "--seal", seal.to_str().unwrap()];
        let more = ["--report", report.to_str().unwrap(), "--canaries", canaries.to_str().unwrap(), "--report-to-cluster"];
        desk.exits("holdfast", &[&fixed[..], &more[..]].concat())
    };
    let started = std::time::Instant::now();
    let (code, said) = drill(&canaries);
    let elapsed_ms = u64::try_from(started.elapsed().as_millis()).unwrap();
    assert_eq!(code, Some(0), "{said}");
    println!("{said}");
    // The second line of the report is its signature.
    let signed = std::fs::read_to_string(&report).unwrap();
    let reported: serde_json::Value = serde_json::from_str(signed.lines().next().unwrap()).unwrap();
    let recovered_ms = reported["recovered_ms"].as_u64().unwrap();
    let total_ms = reported["total_ms"].as_u64().unwrap();
    assert!((1..=total_ms).contains(&recovered_ms), "{reported}");
    assert!(total_ms <= elapsed_ms, "the command took {elapsed_ms} ms: {reported}");
    let listed: serde_json::Value = serde_json::from_str(&desk.says("holdfast", &["snapshot", "list", "-o", "json"])).unwrap();
    assert!(listed["drill"].as_str().unwrap().ends_with("passed"), "{listed}");

    std::fs::write(&canaries, format!("{ENVIRONMENT}:canary {}\n", "00".repeat(32))).unwrap();
    let (code, said) = drill(&canaries);
    assert_eq!(code, Some(8), "{said}");
    assert!(said.contains("its value does not match the canary"), "{said}");
    let alerts = desk.says("holdfast", &["alert", "list", "-o", "json"]);
    assert!(alerts.contains("failed: read its report"), "{alerts}");

    desk.says("holdfast", &["alert", "test", "--text", "after both drills"]);
    loop {
        let said = receiver.next().await.body;
        assert!(!said.contains("the cluster was restored"), "a drill alerts nobody: {said}");
        if said.contains("after both drills") {
            break;
        }
    }
}
