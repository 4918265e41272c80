//! Lost snapshots are reported, and a restore is not reported as damage.

use super::*;
use cluster_tests::waiting::until;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn saving_into_a_place_that_has_lost_its_snapshots_raises_an_alert() {
    let desk = crate::command_line::Desk::start(1).await;
    let is_raised = || desk.says(&["alert", "list", "-o", "json"]).contains("starts a new backup set");
    desk.says(&["snapshot", "save"]);
    desk.says(&["snapshot", "save"]);
    assert!(!is_raised());
    std::fs::rename(desk.file("backups"), desk.file("unmounted")).unwrap();
    std::fs::create_dir(desk.file("backups")).unwrap();
    desk.says(&["snapshot", "save"]);
    assert!(is_raised());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_node_that_waits_for_the_others_finds_no_damage() {
    let mut desk = Desk::start(1).await;
    desk.save(&[]);
    desk.lose_everything();
    (0..3).for_each(|_| drop(desk.cluster.lay_out_node()));
    let kit = desk.cluster.kit().display().to_string();
    desk.says("holdfastd", &refs(&desk.restore(1, &["--kit", &kit])));
    desk.cluster.keep_root_token(&std::fs::read_to_string(desk.cluster.home(1).join("root-token")).unwrap());
    desk.cluster.set_variable("HOLDFAST_FAULT", Some("repair: look often"));
    desk.cluster.start(1);
    let log = desk.cluster.log(1);
    until("the node runs", async || std::fs::read_to_string(&log).unwrap().contains("node started")).await;
    // Missing records are reported after six checks, 500 ms apart.
    tokio::time::sleep(Duration::from_secs(4)).await;
    (2..4).for_each(|node| desk.cluster.start(node));
    desk.cluster.ready().await;
    let logged = std::fs::read_to_string(&log).unwrap();
    assert!(!logged.contains("damage"), "{logged}");
}
