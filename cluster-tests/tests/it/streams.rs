//! The limit on a principal's open streams per node, and the events that a watch of named secrets delivers.

use cluster_tests::processes::{ProcessCluster, READY_TIMEOUT};
use futures::StreamExt;
use proto::v1;
use proto_client::Client;
use std::time::{Duration, Instant};
use tonic::Code;

const STREAMS_MAX: usize = 3;

async fn start_node(directory: &std::path::Path) -> (ProcessCluster, Client) {
    let mut cluster = ProcessCluster::prepare(directory, 1);
    cluster.set(&format!("limits.streams_per_principal={STREAMS_MAX}"));
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    (cluster, client)
}

fn watch() -> v1::WatchRequest {
    v1::WatchRequest { environment: "production".into(), prefix: String::new(), after_index: 0 }
}

/// A client for another principal with the same permissions.
async fn other_principal(cluster: &ProcessCluster, root: &Client) -> Client {
    let request = v1::CreateTokenRequest { principal: "bob".into(), policies: vec!["root".into()], ..Default::default() };
    let created = root.tokens().create(request).await.unwrap();
    cluster.save_root_token(&created.token);
    cluster.client(None).await
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_are_limited_per_principal_and_closing_one_frees_a_slot() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, root) = start_node(directory.path()).await;
    let mut open = vec![root.secrets().watch(watch()).await.unwrap(), root.secrets().watch(watch()).await.unwrap()];
    let first = open[0].next().await.unwrap().unwrap();
    assert!(first.progress && first.index > 0, "the first event gives the index to resume from if this node fails: {first:?}");
    let tail = root.audit().tail(v1::TailRequest::default()).await.unwrap();
    let refused = root.secrets().watch(watch()).await.unwrap_err();
    assert_eq!(refused.code, Code::ResourceExhausted);
    assert!(refused.message.contains("has 3 open streams") && refused.message.contains("close one"), "{}", refused.message);
    let refused = root.audit().tail(v1::TailRequest::default()).await.unwrap_err();
    assert_eq!(refused.code, Code::ResourceExhausted, "the limit applies to every kind of stream");
    assert!(root.secrets().get_stream(8).await.is_err(), "streaming reads count toward the limit");
    let request = v1::GetRequest { environment: "production".into(), path: "none".into(), ..Default::default() };
    assert_eq!(root.secrets().get(request).await.unwrap_err().code, Code::NotFound, "unary requests still work");
    other_principal(&cluster, &root).await.secrets().watch(watch()).await.unwrap();

    open.pop();
    drop(tail);
    let deadline = Instant::now() + READY_TIMEOUT;
    // The node frees the slot only when the cancellation reaches it over the connection.
    while let Err(refused) = root.secrets().watch(watch()).await.map(|stream| open.push(stream)) {
        assert!(refused.code == Code::ResourceExhausted && Instant::now() < deadline, "{}", refused.message);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn watch_paths_request(after_index: u64) -> v1::WatchPathsRequest {
    v1::WatchPathsRequest { environment: "production".into(), paths: vec!["a".into(), "b".into()], after_index, prefix: None }
}

async fn allow_reading(root: &Client, path: &str) {
    let rule =
        v1::Rule { environment: "production".into(), path: path.into(), capabilities: vec!["read".into()], ..Default::default() };
    let policy = Some(v1::Policy { name: "app".into(), rules: vec![rule], ..Default::default() });
    root.policies().put(v1::PutPolicyRequest { policy, ..Default::default() }).await.unwrap();
}

async fn put(root: &Client, path: &str) -> u64 {
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes("x".to_owned().into())) });
    let request = v1::PutRequest { environment: "production".into(), path: path.into(), value, ..Default::default() };
    root.secrets().put(request).await.unwrap().index
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_node_does_not_break_the_streams_of_a_test_client() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, root) = start_node(directory.path()).await;
    let events = root.secrets().watch(watch()).await.unwrap();
    cluster.signal(0, libc::SIGSTOP);
    // Longer than the 0.8 s after which the shipped client abandons the connection.
    tokio::time::sleep(Duration::from_millis(1200)).await;
    cluster.signal(0, libc::SIGCONT);
    put(&root, "a").await;
    let mut changes = events.map(Result::unwrap).filter(|event| std::future::ready(!event.progress));
    assert_eq!(changes.next().await.unwrap().path, "a");
}

#[tokio::test(flavor = "multi_thread")]
async fn losing_the_quorum_ends_watches_of_named_secrets_but_not_of_folders() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 5);
    cluster.start_all();
    let leader = cluster.ready().await;
    let at_leader = cluster.client(Some(leader)).await;
    let after_index = put(&at_leader, "a").await;
    let request = v1::WatchRequest { prefix: "quiet/".into(), after_index, ..watch() };
    let mut folder = at_leader.secrets().watch(request).await.unwrap();
    let mut watches = Vec::new();
    for node in [leader, (leader + 1) % 5] {
        let client = cluster.client(Some(node)).await;
        let events = client.secrets().watch_paths(watch_paths_request(after_index)).await.unwrap();
        watches.push((client, events));
    }
    for (_, events) in &mut watches {
        assert!(events.next().await.unwrap().unwrap().progress);
    }
    (2..5).for_each(|offset| cluster.kill((leader + offset) % 5));
    for (_, events) in &mut watches {
        assert_eq!(events.next().await.unwrap().unwrap_err().code, Code::Unavailable);
    }
    for _ in 0..2 {
        assert!(folder.next().await.unwrap().unwrap().progress);
    }
}

mod timed {
    use super::*;

    /// The node must also answer pings in time while all of them catch up.
    #[tokio::test(flavor = "multi_thread")]
    async fn five_hundred_watchers_get_events_only_for_the_secrets_they_name_and_may_read() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 1).with_shipped_defaults();
        cluster.start_all();
        cluster.ready().await;
        let root = cluster.client(None).await;
        allow_reading(&root, "*").await;
        let request = v1::CreateTokenRequest { principal: "app".into(), policies: vec!["app".into()], ..Default::default() };
        cluster.save_root_token(&root.tokens().create(request).await.unwrap().token);
        let app = cluster.client(None).await;
        let start = put(&root, "a").await;
        let secrets = app.secrets();
        let mut watches =
            futures::future::try_join_all((0..500).map(|_| secrets.watch_paths(watch_paths_request(start)))).await.unwrap();

        put(&root, "unnamed").await;
        for (from, to) in [("a", "b"), ("b", "hidden")] {
            let request =
                v1::CopyRequest { environment: "production".into(), from: from.into(), to: to.into(), ..Default::default() };
            root.secrets().r#move(request).await.unwrap();
        }
        for events in &mut watches {
            let changes = events.map(Result::unwrap).filter(|event| std::future::ready(!event.progress));
            let seen: Vec<String> = changes.take(3).map(|event| format!("{} {}", event.change, event.path)).collect().await;
            assert_eq!(seen, ["move a", "move b", "move b"]);
        }

        allow_reading(&root, "a").await;
        put(&root, "b").await;
        for events in watches {
            let mut rest = events.filter(|event| std::future::ready(!event.as_ref().is_ok_and(|event| event.progress)));
            assert_eq!(rest.next().await.unwrap().unwrap_err().code, Code::PermissionDenied);
        }
        assert_eq!(secrets.watch_paths(watch_paths_request(start)).await.unwrap_err().code, Code::PermissionDenied);
    }
}
