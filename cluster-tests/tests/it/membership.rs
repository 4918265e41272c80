//! Cluster membership: adding, demoting and removing nodes, and the feature level that all members support.

use crate::seal::{get, put};
use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT, add_learner_request};
use cluster_tests::wait::{poll_for, until};
use futures::TryStreamExt;
use node::kit::NodePlan;
use proto::v1;
use proto_client::Client;
use tonic::Code;

/// The subjects (nodes or feature levels) of an operation's audit records, oldest first.
pub(crate) async fn audit_subjects(client: &Client, operation: &str) -> Vec<String> {
    let query = v1::QueryRequest { operation: operation.into(), oldest_first: true, ..Default::default() };
    let records: Vec<_> = client.audit().query(query).await.unwrap().try_collect().await.unwrap();
    let subject_of = |record: v1::AuditRecord| {
        if record.version == 0 { record.subject } else { format!("{} {}", record.subject, record.version) }
    };
    records.into_iter().map(subject_of).collect()
}

fn member(node_id: u64) -> v1::MemberRequest {
    // `even_so` is the API's name for force.
    v1::MemberRequest { node_id, even_so: false }
}

/// Asserts that each write acknowledged by one node is immediately visible on the other.
async fn assert_never_stale(writer: &Client, reader: &Client) {
    for number in 0..10 {
        let text = number.to_string();
        put(writer, "app/key", text.as_bytes()).await;
        assert_eq!(get(reader, "app/key").await, text.as_bytes());
    }
}

async fn voters(client: &Client) -> Vec<u64> {
    let members = client.cluster().status(v1::StatusRequest {}).await.unwrap().members;
    members.iter().filter(|member| member.voter).map(|member| member.node_id).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_is_audited_its_requests_are_refused_and_its_id_is_not_reused() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    let leader = cluster.ready().await;
    let client = cluster.client_starting_at(leader).await;
    let mut seen = poll_for("all members are recorded in the journal", async || {
        let seen = audit_subjects(&client, "member.seen").await;
        (seen.len() >= 3).then_some(seen)
    })
    .await;
    seen.sort_unstable();
    assert_eq!(seen, ["node-1", "node-2", "node-3"]);
    until("all members have announced their feature level", async || {
        audit_subjects(&client, "member.announced").await.len() >= 3
    })
    .await;

    let removed = (leader + 1) % 3;
    let node_id = removed as u64 + 1;
    client.cluster().remove(v1::MemberRequest { node_id, even_so: false }).await.unwrap();
    // The id is refused immediately, even before the journal records the removal.
    let plan = NodePlan::parse(&format!("id={node_id},client=127.0.0.1:1,peer=127.0.0.1:2")).unwrap();
    let refused = client.cluster().add_learner(add_learner_request(&plan)).await.unwrap_err();
    assert_eq!(refused.code, Code::InvalidArgument);
    assert_eq!(refused.message, format!("node {node_id} was removed from the cluster, and node ids cannot be reused; 4 is free"));
    let bad_address =
        v1::AddLearnerRequest { node_id: 4, client_address: "fd00::4:7100".to_owned(), ..add_learner_request(&plan) };
    let refused = client.cluster().add_learner(bad_address).await.unwrap_err();
    assert!(refused.message.contains("in brackets"), "{refused:?}");
    until("the journal records the removal", async || {
        audit_subjects(&client, "member.left").await == [format!("node-{node_id}")]
    })
    .await;
    // The removed node keeps running and requests votes from the others.
    until("a member refuses the removed node", async || {
        (0..3).filter(|node| *node != removed).any(|node| {
            std::fs::read_to_string(cluster.log(node))
                .is_ok_and(|log| log.contains("refused a request from a node that was removed"))
        })
    })
    .await;
    until("the removed node logs its removal", async || {
        std::fs::read_to_string(cluster.log(removed))
            .is_ok_and(|log| log.contains("this node was removed from the cluster: stop it"))
    })
    .await;

    let other_id = (0..3).find(|node| *node != removed && *node != leader).unwrap() as u64 + 1;
    let plan = cluster.add_node();
    client.cluster().add_learner(add_learner_request(&plan)).await.unwrap();
    let unknown = client.cluster().replace(v1::ReplaceRequest { node_id: 9, by_node_id: plan.id }).await.unwrap_err();
    assert_eq!(unknown.code, Code::NotFound, "{unknown}");
    until("node 4 replaces another voter", async || {
        client.cluster().replace(v1::ReplaceRequest { node_id: other_id, by_node_id: plan.id }).await.is_ok()
    })
    .await;
    let members = client.cluster().status(v1::StatusRequest {}).await.unwrap().members;
    let votes: Vec<_> = members.iter().filter(|member| member.voter).map(|member| member.node_id).collect();
    assert!(members.len() == 2 && votes == [leader as u64 + 1, 4], "{members:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_is_not_removed_if_the_remaining_voters_would_have_no_quorum() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    let leader = cluster.ready().await;
    let client = cluster.client_starting_at(leader).await;
    let killed = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.kill(killed);
    let remove = async |node: usize| client.cluster().remove(member(node as u64 + 1)).await;
    let refused = remove(other).await.unwrap_err();
    assert_eq!(refused.code, Code::FailedPrecondition, "{refused}");
    assert!(refused.message.contains("only 1 of the 2 remaining voters are reachable, so"), "{refused}");
    let demotion_error = client.cluster().demote(member(other as u64 + 1)).await.unwrap_err();
    assert_eq!((demotion_error.code, demotion_error.message), (refused.code, refused.message));
    remove(killed).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_demoted_leader_transfers_leadership_and_serves_as_a_learner_until_it_is_promoted() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    let leader = cluster.ready().await;
    let node_id = leader as u64 + 1;
    let demoted_node = cluster.client(Some(leader)).await;
    let other = cluster.client(Some((leader + 1) % 3)).await;
    let client = cluster.client_starting_at(leader).await;
    let unknown = client.cluster().demote(member(9)).await.unwrap_err();
    assert_eq!(unknown.code, Code::NotFound, "{unknown}");
    until("all members are recorded in the journal", async || audit_subjects(&client, "member.seen").await.len() == 3).await;

    let demoted = client.cluster().demote(member(node_id)).await.unwrap();
    assert_ne!(demoted.leader_id, node_id, "a demoted leader transfers leadership");
    client.cluster().demote(member(node_id)).await.unwrap();
    until("the node reports that it is a learner", async || {
        demoted_node.cluster().health(v1::HealthRequest {}).await.is_ok_and(|health| health.role == "learner" && health.ready)
    })
    .await;
    assert_eq!(voters(&demoted_node).await, (1..=3).filter(|id| *id != node_id).collect::<Vec<_>>());
    assert_never_stale(&other, &demoted_node).await;
    assert_never_stale(&demoted_node, &other).await;
    let name = format!("node-{node_id}");
    until("the journal records the demotion", async || audit_subjects(&client, "member.seen").await[3..] == [name.clone()]).await;
    assert!(audit_subjects(&client, "cluster.demote").await.ends_with(std::slice::from_ref(&name)));
    assert!(audit_subjects(&client, "member.left").await.is_empty());

    until("the node is promoted again", async || client.cluster().promote(member(node_id)).await.is_ok()).await;
    assert_eq!(voters(&client).await, [1, 2, 3]);
    client.cluster().transfer_leader(member(node_id)).await.unwrap();
    assert_never_stale(&other, &demoted_node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_learner_serves_requests_and_the_last_voter_cannot_be_demoted() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let founder = cluster.client(Some(0)).await;
    put(&founder, "app/before", b"before").await;
    let plan = cluster.add_node();
    founder.cluster().add_learner(add_learner_request(&plan)).await.unwrap();
    let new_node = cluster.client(Some(1)).await;
    assert_eq!(get(&new_node, "app/before").await, b"before");
    assert_never_stale(&founder, &new_node).await;
    assert_never_stale(&new_node, &founder).await;
    for even_so in [false, true] {
        let refused = founder.cluster().demote(v1::MemberRequest { node_id: 1, even_so }).await.unwrap_err();
        assert_eq!(refused.code, Code::FailedPrecondition, "{refused}");
    }
    assert_eq!(voters(&new_node).await, [1]);
}

/// Shuts a node down gracefully and starts it again.
#[cfg(debug_assertions)]
async fn restart(cluster: &mut ProcessCluster, node: usize) {
    cluster.signal(node, libc::SIGTERM);
    assert_eq!(cluster.wait_for_exit(node, READY_TIMEOUT), Some(0));
    cluster.start(node);
    cluster.ready().await;
}

#[cfg(debug_assertions)]
#[tokio::test(flavor = "multi_thread")]
async fn an_older_build_does_not_start_after_the_feature_level_was_raised() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    let previous = node_domain::migration::LEVEL_MIN.to_string();
    let first = format!("features {previous}");
    cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", Some(&previous));
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    until("the previous level", async || audit_subjects(&client, "level.raised").await == [first.as_str()]).await;
    // A rolling upgrade: the level rises only after the last node is upgraded, and both releases interoperate until then.
    cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", None);
    for node in 0..cluster.len() {
        assert_eq!(audit_subjects(&client, "level.raised").await, [first.as_str()]);
        if node == 2 {
            // A rollback is still possible.
            cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", Some(&previous));
            restart(&mut cluster, 0).await;
            cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", None);
            restart(&mut cluster, 0).await;
        }
        restart(&mut cluster, node).await;
        for (writer, reader) in [(0, 1), (1, 2), (2, 0)] {
            assert_never_stale(&cluster.client(Some(writer)).await, &cluster.client(Some(reader)).await).await;
        }
    }
    let level = node_domain::operation::NEWEST_LEVEL;
    let newest = format!("features {level}");
    until("the newest level", async || audit_subjects(&client, "level.raised").await == [first.as_str(), newest.as_str()]).await;
    client.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();
    let node = cluster.ready().await;
    cluster.client(Some(node)).await.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();
    cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", Some(&previous));
    cluster.kill(node);
    cluster.start(node);
    assert_eq!(cluster.wait_for_exit(node, READY_TIMEOUT), Some(1), "the older build exits");
    let log = std::fs::read_to_string(cluster.log(node)).unwrap();
    assert!(
        log.contains(&format!("the cluster uses features of level {level}"))
            && log.contains(&format!("understands level {previous}")),
        "{log}"
    );
    cluster.set_env_var("HOLDFAST_FEATURE_LEVEL", None);
    cluster.start(node);
    cluster.ready().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_learns_the_new_zone_of_a_restarted_node() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    let moved = (cluster.ready().await + 1) % 3;
    cluster.kill(moved);
    let settings = cluster.home(moved).join("holdfast.toml");
    let text = std::fs::read_to_string(&settings).unwrap();
    let zone = format!("zone-{}", moved + 1);
    assert!(text.contains(&zone), "{text}");
    std::fs::write(&settings, text.replace(&zone, "elsewhere")).unwrap();
    cluster.start(moved);
    let client = cluster.client_starting_at((moved + 1) % 3).await;
    until("the cluster knows the new zone", async || {
        let status = client.cluster().status(v1::StatusRequest {}).await;
        status.is_ok_and(|status| status.members.iter().any(|member| member.zone == "elsewhere"))
    })
    .await;
}
