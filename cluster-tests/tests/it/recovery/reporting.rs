//! Lost snapshots are reported, and a restore is not reported as damage.

use super::*;
use cluster_tests::wait::until;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn saving_to_a_location_that_has_lost_its_snapshots_raises_an_alert() {
    let cli = crate::command_line::CliFixture::start(1).await;
    let is_raised = || cli.stdout_of(&["alert", "list", "-o", "json"]).contains("starts a new backup set");
    cli.stdout_of(&["snapshot", "save"]);
    cli.stdout_of(&["snapshot", "save"]);
    assert!(!is_raised());
    std::fs::rename(cli.file("backups"), cli.file("unmounted")).unwrap();
    std::fs::create_dir(cli.file("backups")).unwrap();
    cli.stdout_of(&["snapshot", "save"]);
    assert!(is_raised());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_node_that_waits_for_the_others_finds_no_damage() {
    let mut fixture = Fixture::start(1).await;
    fixture.save_snapshot(&[]);
    fixture.destroy_all_nodes();
    (0..3).for_each(|_| drop(fixture.cluster.prepare_node()));
    let kit = fixture.cluster.kit().display().to_string();
    fixture.stdout_of("holdfastd", &as_strs(&fixture.restore_arguments(1, &["--kit", &kit])));
    fixture.cluster.save_root_token(&std::fs::read_to_string(fixture.cluster.home(1).join("root-token")).unwrap());
    // This failpoint shortens the interval between checks for missing journal (audit log) records.
    fixture.cluster.set_env_var("HOLDFAST_FAULT", Some("repair: look often"));
    fixture.cluster.start(1);
    let log = fixture.cluster.log(1);
    until("the node runs", async || std::fs::read_to_string(&log).unwrap().contains("node started")).await;
    // Missing records are reported after six checks, 500 ms apart.
    tokio::time::sleep(Duration::from_secs(4)).await;
    (2..4).for_each(|node| fixture.cluster.start(node));
    fixture.cluster.ready().await;
    let logged = std::fs::read_to_string(&log).unwrap();
    assert!(!logged.contains("damage"), "{logged}");
}
