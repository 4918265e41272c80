//! Read nodes join, serve, leave and are removed without an operator. Also checks which responses carry a leader hint.

use crate::seal::{get, put};
use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT};
use cluster_tests::wait::{poll_for, until};
use futures::TryStreamExt;
use proto::v1;
use proto_client::{Client, Token};
use std::time::Duration;
use tonic::Code;

async fn members(client: &Client) -> Vec<v1::Member> {
    client.cluster().status(v1::StatusRequest {}).await.unwrap().members
}

async fn is_member(client: &Client, id: u64) -> bool {
    members(client).await.iter().any(|member| member.node_id == id)
}

async fn health(cluster: &ProcessCluster, node: usize) -> Option<v1::HealthResponse> {
    let health = cluster.client(Some(node)).await.cluster().raw().health(v1::HealthRequest {}).await;
    health.ok().map(tonic::Response::into_inner)
}

/// Waits until a read node is ready, and returns its id.
async fn ready(cluster: &ProcessCluster, node: usize) -> u64 {
    poll_for("the read node is ready", async || health(cluster, node).await.filter(|health| health.ready)).await.node_id
}

/// The principals of an operation's records about a node.
async fn audit_principals(client: &Client, operation: &str, node: u64) -> Vec<String> {
    let query = v1::QueryRequest { operation: operation.into(), ..Default::default() };
    let records: Vec<v1::AuditRecord> = client.audit().query(query).await.unwrap().try_collect().await.unwrap();
    let mut principals: Vec<_> =
        records.into_iter().filter(|record| record.subject == format!("node-{node}")).map(|record| record.actor).collect();
    principals.dedup();
    principals
}

async fn token(client: &Client, principal: &str, capability: &str) -> String {
    let rule = v1::Rule {
        environment: "*".into(),
        path: "read-nodes".into(),
        capabilities: vec![capability.into()],
        ..Default::default()
    };
    let policy = v1::Policy { name: principal.into(), rules: vec![rule], ..Default::default() };
    client.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let request = v1::CreateTokenRequest { principal: principal.into(), policies: vec![principal.into()], ..Default::default() };
    client.tokens().create(request).await.unwrap().token
}

fn read() -> v1::GetRequest {
    v1::GetRequest { environment: "production".into(), path: "app/key".into(), ..Default::default() }
}

async fn leader_hint(client: &Client) -> Option<String> {
    let headers = match client.secrets().raw().get(read()).await {
        Ok(response) => response.metadata().clone(),
        Err(status) => status.metadata().clone(),
    };
    headers.get("holdfast-leader").map(|leader_hint| leader_hint.to_str().unwrap().to_owned())
}

async fn assert_hints(cluster: &ProcessCluster, leader: usize, read_node: usize) {
    let follower = cluster.client(Some((leader + 1) % 3)).await;
    assert_eq!(leader_hint(&follower).await, Some(cluster.client_address(leader)));
    assert_eq!(leader_hint(&cluster.client(Some(leader)).await).await.as_deref(), Some("self"));
    assert_eq!(leader_hint(&cluster.client(Some(read_node)).await).await, None);
    assert_eq!(leader_hint(&follower.with_token(&Token::parse("hf_unknown").unwrap()).unwrap()).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn read_nodes_join_serve_and_leave_by_themselves_and_never_vote() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.set("scaling.remove_after_ms=5000");
    cluster.start_all();
    let leader = cluster.ready().await;
    let client = cluster.client(Some(leader)).await;
    put(&client, "app/key", b"before").await;
    let allowed = token(&client, "scaler", "cluster").await;
    let denied = token(&client, "reader", "read").await;
    let [first, second, refused] = [&allowed, &allowed, &denied].map(|token| cluster.prepare_read_node(token));
    cluster.start_all();

    let first_id = ready(&cluster, first).await;
    let second_id = ready(&cluster, second).await;
    let at_first = cluster.client(Some(first)).await;
    assert_eq!(get(&at_first, "app/key").await, b"before");
    put(&client, "app/key", b"after").await;
    assert_eq!(get(&at_first, "app/key").await, b"after");
    assert_eq!(audit_principals(&client, "cluster.add-learner", first_id).await, ["scaler"]);
    assert_hints(&cluster, leader, first).await;

    let log = cluster.log(refused);
    until("a token without the capability is refused", async || {
        std::fs::read_to_string(&log).unwrap().contains("reader may not")
    })
    .await;
    assert!(!health(&cluster, refused).await.unwrap().ready);
    cluster.kill(refused);
    let roles: Vec<_> = members(&client).await.iter().map(|member| (member.voter, member.read_node)).collect();
    assert_eq!(roles, [(true, false), (true, false), (true, false), (false, true), (false, true)]);

    // `even_so` is the API's name for force.
    let promoted = client.cluster().promote(v1::MemberRequest { node_id: first_id, even_so: true }).await;
    let replaced =
        client.cluster().replace(v1::ReplaceRequest { node_id: (leader as u64 + 1) % 3 + 1, by_node_id: first_id }).await;
    for error in [promoted.unwrap_err(), replaced.unwrap_err()] {
        assert!(error.code == Code::FailedPrecondition && error.message.contains("is a read node"), "{error}");
    }

    cluster.signal(first, libc::SIGTERM);
    assert_eq!(cluster.wait_for_exit(first, READY_TIMEOUT), Some(0));
    assert!(!is_member(&client, first_id).await);
    assert_eq!(audit_principals(&client, "cluster.remove", first_id).await, ["scaler"]);
    cluster.start(first);

    // The leader cannot tell a paused node from a dead one. When the node resumes, it learns that it was removed and exits.
    cluster.signal(second, libc::SIGSTOP);
    until("the silent read node is removed", async || !audit_principals(&client, "member.left", second_id).await.is_empty())
        .await;
    cluster.signal(second, libc::SIGCONT);
    assert_eq!(cluster.wait_for_exit(second, READY_TIMEOUT), Some(1));
    cluster.start(second);
    let restarted_id = ready(&cluster, second).await;
    assert!(ready(&cluster, first).await != first_id && restarted_id != second_id);

    cluster.kill(second);
    cluster.start(second);
    ready(&cluster, second).await;
    assert!(!is_member(&client, restarted_id).await, "a restart after a crash leaves no second member at that address");

    // The leader and two read nodes are three of five members, but not a quorum: no record is durable, so nothing is revealed.
    (1..3).for_each(|step| cluster.kill((leader + step) % 3));
    let unanswered = at_first.with_timeout(Duration::from_secs(1)).secrets().get(read()).await.unwrap_err();
    assert!(matches!(unanswered.code, Code::Unavailable | Code::DeadlineExceeded), "{unanswered}");
}
