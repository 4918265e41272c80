//! Automatic rotation of secrets, tested with real processes.

use crate::command_line::CliFixture;
use cluster_tests::processes::ProcessCluster;
use proto::v1;
use proto_client::{Client, ClientError};
use serde_json::json;
use std::time::Duration;

const ENVIRONMENT: &str = "production";

async fn put(client: &Client, path: &str, value: &str) {
    let value = v1::Value { kind: Some(v1::value::Kind::Bytes(value.as_bytes().to_vec().into())) };
    let request = v1::PutRequest { environment: ENVIRONMENT.into(), path: path.into(), value: Some(value), ..Default::default() };
    client.secrets().put(request).await.unwrap();
}

/// The value and number of a version. Version 0 means the newest.
async fn get(client: &Client, path: &str, version: u64) -> Result<(String, u64), ClientError> {
    let response = client.secrets().get(v1::GetRequest { environment: ENVIRONMENT.into(), path: path.into(), version }).await?;
    let version = response.version.map_or(0, |version| version.version);
    match response.value.and_then(|value| value.kind) {
        Some(v1::value::Kind::Bytes(bytes)) => Ok((String::from_utf8_lossy(&bytes).into_owned(), version)),
        other => panic!("expected a bytes value (has a value: {})", other.is_some()),
    }
}

/// Creates a schedule for a folder: its secrets rotate only on request, and old values stay readable for `grace_ms`.
async fn schedule(client: &Client, folder: &str, grace_ms: u64) {
    let schedule = v1::Schedule {
        environment: ENVIRONMENT.into(),
        folder: folder.into(),
        when: Some(v1::schedule::When::Every("never".into())),
        generator: Some(v1::ValueGenerator { kind: "password".into(), ..Default::default() }),
        grace_ms_min: grace_ms,
        grace_ms_max: grace_ms,
        ..Default::default()
    };
    let put = client.schedules().put(schedule).await.unwrap();
    assert_eq!((put.folder.as_str(), put.version), ("app/", 1));
}

async fn rotate(client: &Client, folder: &str) -> v1::RotateNowResponse {
    let request = v1::RotateNowRequest { environment: ENVIRONMENT.into(), folder: folder.into(), ..Default::default() };
    client.rotations().now(request).await.unwrap()
}

/// Waits until a secret has this version, and returns its value.
async fn wait_for_version(client: &Client, path: &str, version: u64) -> String {
    for _ in 0..600 {
        if let Ok((value, newest)) = get(client, path, 0).await
            && newest >= version
        {
            assert_eq!(newest, version, "{path} was rotated too often");
            return value;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{path} never reached v{version}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_rotates_on_request_and_old_values_are_soft_deleted_after_the_grace_period() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let root = cluster.client(None).await;
    for path in ["app/a", "app/b", "other"] {
        put(&root, path, "by hand").await;
    }
    schedule(&root, "app", 2_000).await;
    let response = rotate(&root, "app").await;
    assert_eq!((response.paths.len(), response.refused.len()), (2, 0));
    let one = wait_for_version(&root, "app/a", 2).await;
    let two = wait_for_version(&root, "app/b", 2).await;
    assert!(one.len() == 32 && two.len() == 32 && one != two);
    assert_eq!(get(&root, "app/a", 1).await.unwrap().0, "by hand", "the old value is still readable");
    assert_eq!(get(&root, "other", 0).await.unwrap(), ("by hand".to_owned(), 1));
    for _ in 0..200 {
        if get(&root, "app/a", 1).await.is_err() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let deleted = get(&root, "app/a", 1).await.unwrap_err();
    assert!(deleted.message.contains("is deleted"), "{deleted}");
    let status = v1::RotationStatusRequest { environment: ENVIRONMENT.into(), ..Default::default() };
    let states = root.rotations().status(status).await.unwrap().rotations;
    let shown: Vec<_> =
        states.iter().map(|rotation| (rotation.path.as_str(), rotation.schedule.as_str(), rotation.version)).collect();
    assert_eq!(shown, [("app/a", "app/", 2), ("app/b", "app/", 2)]);
    let status = v1::RotationStatusRequest { environment: ENVIRONMENT.into(), folder: "app/b/".into(), ..Default::default() };
    let one = root.rotations().status(status).await.unwrap().rotations;
    assert!(matches!(&one[..], [only] if only.path == "app/b"), "the folder filter also accepts the path of a secret: {one:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_rotation_completes_when_the_leader_crashes_partway() {
    const SECRETS: usize = 40;
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    let leader = cluster.ready().await;
    let root = cluster.client(None).await;
    let paths: Vec<String> = (0..SECRETS).map(|index| format!("app/{index}")).collect();
    for path in &paths {
        put(&root, path, "by hand").await;
    }
    schedule(&root, "app", 60_000).await;
    assert_eq!(rotate(&root, "app").await.paths.len(), SECRETS);
    cluster.kill(leader);
    for path in &paths {
        let value = wait_for_version(&root, path, 2).await;
        assert_eq!(value.len(), 32, "{path}");
    }
    cluster.start(leader);
    cluster.ready().await;
    assert_eq!(get(&root, "app/0", 0).await.unwrap().1, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emergency_rotation_covers_exactly_the_secrets_that_a_principal_has_read() {
    let cli = CliFixture::start(1).await;
    let root = cli.cluster.client(None).await;
    for path in ["app/a", "app/b", "app/c"] {
        put(&root, path, "by hand").await;
    }
    schedule(&root, "app", 60_000).await;
    let ana = cli.token_of("ana", "production:app/*:read");
    for path in ["app/a", "app/c"] {
        assert_eq!(cli.stdout_of(&["--token-file", &ana, "secret", "get", path, "-e", ENVIRONMENT, "-o", "raw"]), "by hand");
    }
    // A read by another principal does not count.
    get(&root, "app/b", 0).await.unwrap();

    let emergency = ["rotate", "now", "--emergency", "--reason", "a laptop was stolen", "--yes", "-e", ENVIRONMENT];
    let response = cli.json_output(&[&emergency[..], &["--seen-by", "ana", "--since", "1h"]].concat());
    assert_eq!((&response["paths"], &response["refused"]), (&json!(["app/a", "app/c"]), &json!([])), "{response}");
    for path in ["app/a", "app/c"] {
        assert_ne!(wait_for_version(&root, path, 2).await, "by hand", "{path}");
    }
    assert_eq!(get(&root, "app/b", 0).await.unwrap(), ("by hand".to_owned(), 1));
}
