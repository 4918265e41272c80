//! Snapshots and restores with an S3 object store. `ops/test.sh aws` starts moto, a mock S3 server, and runs these tests.

use super::new_cluster::restore_new_cluster_from;
use super::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Together, these values exceed one part of a multipart upload.
const LARGE_VALUE_COUNT: usize = 200;
const LARGE_VALUE_BYTES: usize = 60_000;

fn unique_location() -> String {
    let url = std::env::var("HOLDFAST_TEST_S3").expect("HOLDFAST_TEST_S3: ops/test.sh aws sets it");
    format!("{url}/{}", uuid::Uuid::new_v4())
}

/// Text that does not compress.
fn random_text(number: usize) -> String {
    use rand::{RngExt, SeedableRng};
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(number as u64);
    (0..LARGE_VALUE_BYTES).map(|_| char::from(rng.random_range(33..127_u8))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_saves_to_an_object_store_and_is_restored_from_it() {
    if !crate::has_server("HOLDFAST_TEST_S3") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let location = unique_location();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.set(&format!("backup.to={location}"));
    cluster.set("backup.incremental_every_ms=0");
    cluster.start_all();
    cluster.ready().await;
    let mut fixture = Fixture { cluster, directory };
    let client = fixture.cluster.client(None).await;
    for number in 0..LARGE_VALUE_COUNT {
        put(&client, &format!("large/{number}"), &random_text(number)).await;
    }
    let full: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of("holdfast", &["snapshot", "save", "-o", "json"])).unwrap();
    assert!(full["snapshot"]["bytes"].as_u64().unwrap() > 8 << 20, "the snapshot needs a multipart upload: {full}");
    put(&client, "app/later", "in the increment").await;
    let saved = fixture.stdout_of("holdfast", &["snapshot", "save", "--incremental", "-o", "json"]);
    let saved: serde_json::Value = serde_json::from_str(&saved).unwrap();
    assert_eq!(saved["snapshot"]["kind"], "increment", "{saved}");
    put(&client, "app/later", "changed since").await;

    // Restore one secret into the running cluster, from downloaded snapshot files.
    let restore_one = ["snapshot", "restore", "-e", ENVIRONMENT, "--secret", "app/later", "-o", "json", "--yes"];
    let restored: serde_json::Value = serde_json::from_str(&fixture.stdout_of("holdfast", &restore_one)).unwrap();
    assert_eq!(restored["written"], 1, "{restored}");
    assert_eq!(read(&client, "app/later").await, "in the increment");

    // The store also contains a scheduled full snapshot.
    let (code, output) = fixture.code_and_output("holdfast", &["snapshot", "verify", &location]);
    assert_eq!(code, Some(0), "{output}");
    fixture.destroy_all_nodes();
    restore_new_cluster_from(&mut fixture, &location, &[]).await;
    let client = fixture.cluster.client(None).await;
    for number in [0, LARGE_VALUE_COUNT / 2, LARGE_VALUE_COUNT - 1] {
        assert_eq!(read(&client, &format!("large/{number}")).await, random_text(number));
    }
    assert_eq!(read(&client, "app/later").await, "in the increment");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_bucket_fails_scheduled_snapshots_and_raises_an_alert() {
    if !crate::has_server("HOLDFAST_TEST_S3") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set("backup.to=s3://there-is-no-such-bucket/holdfast");
    cluster.start_all();
    cluster.ready().await;
    let fixture = Fixture { cluster, directory };
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(60);
    loop {
        let alerts = fixture.stdout_of("holdfast", &["alert", "list", "-o", "json"]);
        if alerts.contains("there-is-no-such-bucket") {
            break;
        }
        assert!(std::time::Instant::now() < deadline, "{alerts}");
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    }
    let health = fixture.stdout_of("holdfast", &["cluster", "health", "-o", "json"]);
    assert!(health.contains("one that was due failed"), "{health}");
}

/// Starts a proxy to the mock server and returns its endpoint. A bucket with Object Lock requires a checksum in the request.
/// The mock looks for the algorithm header that the AWS SDKs send with the checksum, so the proxy adds that header.
async fn start_checksum_proxy() -> String {
    const CHECKSUM: &[u8] = b"x-amz-checksum-sha256:";
    let server = std::env::var("AWS_ENDPOINT").unwrap().trim_start_matches("http://").to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let upstream = TcpStream::connect(&server).await.unwrap();
            let (mut from_client, mut to_client) = client.into_split();
            let (mut from_upstream, mut to_upstream) = upstream.into_split();
            tokio::spawn(async move { tokio::io::copy(&mut from_upstream, &mut to_client).await });
            tokio::spawn(async move {
                let mut buffer = vec![0; 64 << 10];
                while let Ok(read @ 1..) = from_client.read(&mut buffer).await {
                    let at = buffer[..read].windows(CHECKSUM.len()).position(|bytes| bytes == CHECKSUM);
                    let (before, rest) = buffer[..read].split_at(at.unwrap_or(0));
                    let header: &[u8] = if at.is_some() { b"x-amz-sdk-checksum-algorithm: SHA256\r\n" } else { b"" };
                    if to_upstream.write_all(&[before, header, rest].concat()).await.is_err() {
                        return;
                    }
                }
            });
        }
    });
    endpoint
}

/// Overwrites an object with one in the Glacier storage class, which cannot be read directly.
async fn move_to_glacier(bucket_and_key: &str) {
    let server = std::env::var("AWS_ENDPOINT").unwrap().trim_start_matches("http://").to_owned();
    let mut stream = TcpStream::connect(&server).await.unwrap();
    // The mock does not verify signatures, but still requires the header to overwrite an existing object.
    let head = "authorization: AWS4-HMAC-SHA256 Credential=AKIDTEST/20260101/eu-west-1/s3/aws4_request\r\nx-amz-storage-class: GLACIER\r\n\
                x-amz-sdk-checksum-algorithm: SHA256\r\ncontent-length: 1\r\nconnection: close";
    stream.write_all(format!("PUT /{bucket_and_key} HTTP/1.1\r\nhost: {server}\r\n{head}\r\n\r\nx").as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_with_object_lock_accepts_snapshots_and_an_archived_one_does_not_hide_the_others() {
    if !crate::has_server("HOLDFAST_TEST_S3") {
        return;
    }
    let location = format!("holdfast-locked/{}", uuid::Uuid::new_v4());
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set(&format!("backup.to=s3://{location}"));
    cluster.set("backup.incremental_every_ms=0");
    cluster.set_env_var("HOLDFAST_S3_ENDPOINT", Some(&start_checksum_proxy().await));
    cluster.start_all();
    cluster.ready().await;
    let fixture = Fixture { cluster, directory };
    let save = || {
        let saved: serde_json::Value =
            serde_json::from_str(&fixture.stdout_of("holdfast", &["snapshot", "save", "-o", "json"])).unwrap();
        saved["snapshot"]["file"].as_str().unwrap().to_owned()
    };
    let first = save();
    let second = save();
    move_to_glacier(&format!("{location}/{first}.entry")).await;
    let (code, output) = fixture.code_and_output("holdfast", &["snapshot", "list"]);
    assert!(code == Some(0) && output.contains(&second), "{output}");
    assert!(output.contains("it cannot be read: the store answers InvalidObjectState"), "{output}");
    save();
}
