//! Secrets that change by themselves, with real processes.

use crate::command_line::Desk;
use cluster_tests::processes::ProcessCluster;
use proto::v1;
use proto_client::{Client, ClientError};
use serde_json::json;
use std::time::Duration;
use tonic::Code;

const PLACE: &str = "production";

async fn put(client: &Client, path: &str, value: &str) {
    let value = v1::Value { kind: Some(v1::value::Kind::Bytes(value.as_bytes().to_vec().into())) };
    let request = v1::PutRequest { environment: PLACE.into(), path: path.into(), value: Some(value), ..Default::default() };
    client.secrets().put(request).await.unwrap();
}

/// What a version says; 0 is the newest.
async fn get(client: &Client, path: &str, version: u64) -> Result<(String, u64), ClientError> {
    let answer = client.secrets().get(v1::GetRequest { environment: PLACE.into(), path: path.into(), version }).await?;
    let version = answer.version.map_or(0, |version| version.version);
    match answer.value.and_then(|value| value.kind) {
        Some(v1::value::Kind::Bytes(bytes)) => Ok((String::from_utf8_lossy(&bytes).into_owned(), version)),
        other => panic!("no plain value: {}", other.is_some()),
    }
}

/// Puts a schedule for a folder: its secrets change only on request, and old values stay readable for `grace_ms`.
async fn schedule(client: &Client, folder: &str, grace_ms: u64) {
    let schedule = v1::Schedule {
        environment: PLACE.into(),
        folder: folder.into(),
        when: Some(v1::schedule::When::Every("never".into())),
        grace_ms_min: grace_ms,
        grace_ms_max: grace_ms,
        ..Default::default()
    };
    // A cluster that has just started may not know yet that all its members understand this.
    for _ in 0..200 {
        match client.schedules().put(schedule.clone()).await {
            Ok(put) => return assert_eq!((put.folder.as_str(), put.version), ("app/", 1)),
            Err(early) if early.code == Code::FailedPrecondition => tokio::time::sleep(Duration::from_millis(50)).await,
            Err(error) => panic!("{error}"),
        }
    }
    panic!("the members never understand schedules");
}

async fn rotate(client: &Client, folder: &str) -> v1::RotateNowResponse {
    let request = v1::RotateNowRequest { environment: PLACE.into(), folder: folder.into(), ..Default::default() };
    client.rotations().now(request).await.unwrap()
}

/// Waits until a secret has this version.
async fn changed(client: &Client, path: &str, version: u64) -> String {
    for _ in 0..600 {
        if let Ok((value, newest)) = get(client, path, 0).await
            && newest >= version
        {
            assert_eq!(newest, version, "{path} has changed too often");
            return value;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{path} never comes to v{version}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_changes_when_it_is_asked_to_and_old_values_are_hidden_when_their_grace_ends() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let root = cluster.client(None).await;
    for path in ["app/a", "app/b", "other"] {
        put(&root, path, "by hand").await;
    }
    schedule(&root, "app", 2_000).await;
    let asked = rotate(&root, "app").await;
    assert_eq!((asked.paths.len(), asked.refused.len()), (2, 0));
    let one = changed(&root, "app/a", 2).await;
    let two = changed(&root, "app/b", 2).await;
    assert!(one.len() == 32 && two.len() == 32 && one != two);
    assert_eq!(get(&root, "app/a", 1).await.unwrap().0, "by hand", "the old value goes on");
    assert_eq!(get(&root, "other", 0).await.unwrap(), ("by hand".to_owned(), 1));
    for _ in 0..200 {
        if get(&root, "app/a", 1).await.is_err() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let hidden = get(&root, "app/a", 1).await.unwrap_err();
    assert!(hidden.message.contains("is deleted"), "{hidden}");
    let status = v1::RotationStatusRequest { environment: PLACE.into(), ..Default::default() };
    let states = root.rotations().status(status).await.unwrap().rotations;
    let shown: Vec<_> =
        states.iter().map(|rotation| (rotation.path.as_str(), rotation.schedule.as_str(), rotation.version)).collect();
    assert_eq!(shown, [("app/a", "app/", 2), ("app/b", "app/", 2)]);
    let status = v1::RotationStatusRequest { environment: PLACE.into(), folder: "app/b/".into(), ..Default::default() };
    let one = root.rotations().status(status).await.unwrap().rotations;
    assert!(matches!(&one[..], [only] if only.path == "app/b"), "a secret may be named for a folder: {one:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_dies_while_secrets_change_leaves_none_half_changed() {
    const SECRETS: usize = 40;
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    let leader = cluster.ready().await;
    let root = cluster.client(None).await;
    let paths: Vec<String> = (0..SECRETS).map(|at| format!("app/{at}")).collect();
    for path in &paths {
        put(&root, path, "by hand").await;
    }
    schedule(&root, "app", 60_000).await;
    assert_eq!(rotate(&root, "app").await.paths.len(), SECRETS);
    cluster.kill(leader);
    for path in &paths {
        let value = changed(&root, path, 2).await;
        assert_eq!(value.len(), 32, "{path}");
    }
    cluster.start(leader);
    cluster.ready().await;
    assert_eq!(get(&root, "app/0", 0).await.unwrap().1, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emergency_changes_the_secrets_that_a_principal_has_read_and_no_others() {
    let desk = Desk::start(1).await;
    let root = desk.cluster.client(None).await;
    for path in ["app/a", "app/b", "app/c"] {
        put(&root, path, "by hand").await;
    }
    schedule(&root, "app", 60_000).await;
    let ana = desk.token_of("ana", "production:app/*:read");
    for path in ["app/a", "app/c"] {
        assert_eq!(desk.says(&["--token-file", &ana, "secret", "get", path, "-e", PLACE, "-o", "raw"]), "by hand");
    }
    // A read by another principal does not count.
    get(&root, "app/b", 0).await.unwrap();

    let emergency = ["rotate", "now", "--emergency", "--reason", "a laptop was stolen", "--yes", "-e", PLACE];
    let asked = desk.told(&[&emergency[..], &["--seen-by", "ana", "--since", "1h"]].concat());
    assert_eq!((&asked["paths"], &asked["refused"]), (&json!(["app/a", "app/c"]), &json!([])), "{asked}");
    for path in ["app/a", "app/c"] {
        assert_ne!(changed(&root, path, 2).await, "by hand", "{path}");
    }
    assert_eq!(get(&root, "app/b", 0).await.unwrap(), ("by hand".to_owned(), 1));
}
