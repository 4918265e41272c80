//! Data from before the previous release is migrated by the first leader of this one. A debug build with a low feature level
//! founds a cluster at that level, and then simulates the old release. `ops/released` has the data of real releases.

use crate::membership::audit_subjects;
use crate::seal::{get, put};
use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::{poll_for, until};
use node_domain::migration::LEVEL_MIN;
use node_domain::operation::NEWEST_LEVEL;
use proto::v1;
use std::path::Path;
use std::time::Duration;
use tonic::Code;

const ADVICE: &str = "is migrated once a majority of the voters runs this release";

/// Waits until a node says that its data is not migrated.
async fn wait_for_advice(cluster: &ProcessCluster, node: usize) {
    until("health says what to do", async || {
        let client = cluster.client(Some(node)).await.with_timeout(Duration::from_secs(2));
        let health = client.cluster().health(v1::HealthRequest {}).await;
        health.is_ok_and(|health| !health.ready && format!("{health:?}").contains(ADVICE))
    })
    .await;
}

/// Three running nodes of an old level. Those that start from now on have this release's.
async fn old_cluster(directory: &Path) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(directory, 3);
    cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", Some(&(LEVEL_MIN - 1).to_string()));
    cluster.start_all();
    for node in 0..3 {
        wait_for_advice(&cluster, node).await;
    }
    cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", None);
    cluster
}

async fn assert_migrated_once(cluster: &ProcessCluster) {
    cluster.ready().await;
    let client = cluster.client(None).await;
    assert_eq!(
        audit_subjects(&client, "level.raised").await,
        [LEVEL_MIN - 1, NEWEST_LEVEL].map(|level| format!("features {level}"))
    );
    put(&client, "app/key", b"value").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_upgraded_node_waits_and_a_majority_migrates_without_the_last_member() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = old_cluster(directory.path()).await;
    cluster.kill(0);
    cluster.start(0);
    wait_for_advice(&cluster, 0).await;
    let client = cluster.client(Some(0)).await.with_timeout(Duration::from_secs(3));
    let refused = client.cluster().raw().status(v1::StatusRequest {}).await.unwrap_err();
    assert!(refused.code() == Code::Unavailable && refused.message().contains(ADVICE), "{refused}");

    cluster.kill(2);
    cluster.kill(1);
    cluster.start(1);
    assert_migrated_once(&cluster).await;
    cluster.start(2);
    cluster.ready().await;
    assert_eq!(get(&cluster.client(Some(2)).await, "app/key").await, b"value");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_migration_happens_once_although_its_leader_dies_before_and_after_the_append() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = old_cluster(directory.path()).await;
    for point in ["before", "after"] {
        cluster.kill_all();
        cluster.set_env_var("HOLDFAST_FAULT", Some(&format!("migration: {point} the batch is appended")));
        cluster.start(0);
        cluster.start(1);
        poll_for("the leader dies", async || cluster.take_exited().pop()).await;
    }
    cluster.kill_all();
    cluster.set_env_var("HOLDFAST_FAULT", None);
    cluster.start_all();
    assert_migrated_once(&cluster).await;
}
