//! The same in an object store: `ops/test.sh aws` starts one and runs this.

use super::new_cluster::come_back_from;
use super::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// More than one part of an upload holds.
const LARGE: usize = 200;
const LARGE_BYTES: usize = 60_000;

fn bucket() -> String {
    let bucket = std::env::var("HOLDFAST_TEST_S3").expect("HOLDFAST_TEST_S3: ops/test.sh aws sets it");
    format!("{bucket}/{}", uuid::Uuid::new_v4())
}

/// Text that does not compress.
fn noise(number: usize) -> String {
    use rand::{RngExt, SeedableRng};
    let mut chance = rand_chacha::ChaCha8Rng::seed_from_u64(number as u64);
    (0..LARGE_BYTES).map(|_| char::from(chance.random_range(33..127_u8))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_saves_into_an_object_store_and_comes_back_from_it() {
    if !crate::has_server("HOLDFAST_TEST_S3") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let place = bucket();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.set(&format!("backup.to={place}"));
    cluster.set("backup.incremental_every_ms=0");
    cluster.start_all();
    cluster.ready().await;
    let mut desk = Desk { cluster, directory };
    let client = desk.cluster.client(None).await;
    for number in 0..LARGE {
        put(&client, &format!("large/{number}"), &noise(number)).await;
    }
    let full: serde_json::Value = serde_json::from_str(&desk.says("holdfast", &["snapshot", "save", "-o", "json"])).unwrap();
    assert!(full["snapshot"]["bytes"].as_u64().unwrap() > 8 << 20, "it goes up in several parts: {full}");
    put(&client, "app/later", "in the increment").await;
    let saved = desk.says("holdfast", &["snapshot", "save", "--incremental", "-o", "json"]);
    let saved: serde_json::Value = serde_json::from_str(&saved).unwrap();
    assert_eq!(saved["snapshot"]["kind"], "increment", "{saved}");
    put(&client, "app/later", "changed since").await;

    // One secret comes back into the running cluster, out of files that are fetched.
    let one = ["snapshot", "restore", "-e", ENVIRONMENT, "--secret", "app/later", "-o", "json", "--yes"];
    let restored: serde_json::Value = serde_json::from_str(&desk.says("holdfast", &one)).unwrap();
    assert_eq!(restored["written"], 1, "{restored}");
    assert_eq!(read(&client, "app/later").await, "in the increment");

    // The schedule has saved a full one besides; of what is old, one stays.
    let (code, said) = desk.exits("holdfast", &["snapshot", "verify", &place]);
    assert_eq!(code, Some(0), "{said}");
    desk.lose_everything();
    come_back_from(&mut desk, &place, &[]).await;
    let client = desk.cluster.client(None).await;
    for number in [0, LARGE / 2, LARGE - 1] {
        assert_eq!(read(&client, &format!("large/{number}")).await, noise(number));
    }
    assert_eq!(read(&client, "app/later").await, "in the increment");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_is_not_there_fails_the_schedule_and_an_alert_says_so() {
    if !crate::has_server("HOLDFAST_TEST_S3") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set("backup.to=s3://there-is-no-such-bucket/holdfast");
    cluster.start_all();
    cluster.ready().await;
    let desk = Desk { cluster, directory };
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(60);
    loop {
        let alerts = desk.says("holdfast", &["alert", "list", "-o", "json"]);
        if alerts.contains("there-is-no-such-bucket") {
            break;
        }
        assert!(std::time::Instant::now() < deadline, "{alerts}");
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    }
    let health = desk.says("holdfast", &["cluster", "health", "-o", "json"]);
    assert!(health.contains("one that was due failed"), "{health}");
}

/// What a store under lock wants is a checksum in the request. The test server looks for a word that AWS's own libraries send beside it: this
/// way to the server adds it where the checksum is.
async fn told_of_checksums() -> String {
    const CHECKSUM: &[u8] = b"x-amz-checksum-sha256:";
    let server = std::env::var("AWS_ENDPOINT").unwrap().trim_start_matches("http://").to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            let far = TcpStream::connect(&server).await.unwrap();
            let (mut from_near, mut to_near) = near.into_split();
            let (mut from_far, mut to_far) = far.into_split();
            tokio::spawn(async move { tokio::io::copy(&mut from_far, &mut to_near).await });
            tokio::spawn(async move {
                let mut part = vec![0; 64 << 10];
                while let Ok(read @ 1..) = from_near.read(&mut part).await {
                    let at = part[..read].windows(CHECKSUM.len()).position(|bytes| bytes == CHECKSUM);
                    let (before, rest) = part[..read].split_at(at.unwrap_or(0));
                    let word: &[u8] = if at.is_some() { b"x-amz-sdk-checksum-algorithm: SHA256\r\n" } else { b"" };
                    if to_far.write_all(&[before, word, rest].concat()).await.is_err() {
                        return;
                    }
                }
            });
        }
    });
    endpoint
}

/// Puts one object again, into an archive from which nothing can be read at once.
async fn archive(bucket_and_key: &str) {
    let server = std::env::var("AWS_ENDPOINT").unwrap().trim_start_matches("http://").to_owned();
    let mut stream = TcpStream::connect(&server).await.unwrap();
    // The test server checks no signature, and wants one all the same for an object that is there.
    let head = "authorization: AWS4-HMAC-SHA256 Credential=AKIDTEST/20260101/eu-west-1/s3/aws4_request\r\nx-amz-storage-class: GLACIER\r\n\
                x-amz-sdk-checksum-algorithm: SHA256\r\ncontent-length: 1\r\nconnection: close";
    stream.write_all(format!("PUT /{bucket_and_key} HTTP/1.1\r\nhost: {server}\r\n{head}\r\n\r\nx").as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_under_lock_takes_snapshots_and_one_that_was_archived_hides_no_other() {
    if !crate::has_server("HOLDFAST_TEST_S3") {
        return;
    }
    let place = format!("holdfast-locked/{}", uuid::Uuid::new_v4());
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set(&format!("backup.to=s3://{place}"));
    cluster.set("backup.incremental_every_ms=0");
    cluster.set_variable("HOLDFAST_S3_ENDPOINT", Some(&told_of_checksums().await));
    cluster.start_all();
    cluster.ready().await;
    let desk = Desk { cluster, directory };
    let file = || {
        let saved: serde_json::Value = serde_json::from_str(&desk.says("holdfast", &["snapshot", "save", "-o", "json"])).unwrap();
        saved["snapshot"]["file"].as_str().unwrap().to_owned()
    };
    let first = file();
    let second = file();
    archive(&format!("{place}/{first}.entry")).await;
    let (code, said) = desk.exits("holdfast", &["snapshot", "list"]);
    assert!(code == Some(0) && said.contains(&second), "{said}");
    assert!(said.contains("it cannot be read: the store answers InvalidObjectState"), "{said}");
    file();
}
