//! Plants known values, names and tokens, uses them in many operations, and then searches every byte of the data directories and
//! logs for them.

use crate::canary::{Canary, hits, random_text};
use cluster_tests::processes::ProcessCluster;
use proto::v1;
use proto_client::Token;
use std::path::{Path, PathBuf};
use std::time::Duration;

const ENVIRONMENT: &str = "production";

/// Keeps the three nodes from renaming a file after `search` has listed it.
pub(crate) fn while_suspended(cluster: &ProcessCluster, search: impl FnOnce()) {
    (0..3).for_each(|node| cluster.signal(node, libc::SIGSTOP));
    search();
    (0..3).for_each(|node| cluster.signal(node, libc::SIGCONT));
}

pub(crate) fn collect_files(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { collect_files(&path, found) } else { found.push(path) }
    }
}

fn text(value: &str) -> Option<v1::Value> {
    Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.as_bytes().to_vec().into())) })
}

#[test]
fn the_search_finds_a_planted_value_in_every_encoding() {
    let directory = tempfile::tempdir().unwrap();
    let secret = random_text("value");
    let planted = [Canary::new("value", &secret)];
    for (index, form) in planted[0].forms.iter().enumerate() {
        let file = directory.path().join(format!("form{index}"));
        std::fs::write(&file, [b"noise before ".as_slice(), form, b" and after"].concat()).unwrap();
        assert!(!hits(&[file], &planted).is_empty(), "form {index}");
    }
    let clean = directory.path().join("clean");
    std::fs::write(&clean, random_text("value")).unwrap();
    assert!(hits(&[clean], &planted).is_empty());
}

/// Three nodes that log everything need most of a core just to keep their leader.
mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_value_name_or_token_is_in_any_data_directory_or_log() {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3);
        cluster.set("log.level=trace,openraft=trace");
        // Smaller segments only reduce the number of zeros to search.
        cluster.set("storage.segment_bytes=1048576");
        cluster.start_all();
        cluster.ready().await;
        let client = cluster.client(None).await;

        let value = random_text("value");
        let second = random_text("second");
        let field = random_text("field");
        let name = random_text("name");
        let moved = random_text("moved");
        let refused = random_text("refused");
        let put = |path: &str, value| v1::PutRequest {
            environment: ENVIRONMENT.into(),
            path: path.into(),
            value,
            ..Default::default()
        };
        let get = |path: &str| v1::GetRequest { environment: ENVIRONMENT.into(), path: path.into(), version: 0 };
        let copy = |from: &str, to: &str| v1::CopyRequest {
            environment: ENVIRONMENT.into(),
            from: from.into(),
            to: to.into(),
            expect: None,
        };
        let secrets = client.secrets();
        secrets.put(put(&name, text(&value))).await.unwrap();
        secrets.put(put(&name, text(&second))).await.unwrap();
        let fields = v1::Fields { json: [("password".to_owned(), format!("\"{field}\""))].into() };
        secrets.put(put("structured", Some(v1::Value { kind: Some(v1::value::Kind::Fields(fields)) }))).await.unwrap();
        secrets.get(get(&name)).await.unwrap();
        secrets.get(get("structured")).await.unwrap();
        secrets.get(get(&refused)).await.unwrap_err();
        secrets.copy(copy(&name, &moved)).await.unwrap();
        let rollback = v1::RollbackRequest { environment: ENVIRONMENT.into(), path: name.clone(), to_version: 1, expect: None };
        secrets.rollback(rollback).await.unwrap();
        let versions = v1::VersionsRequest { environment: ENVIRONMENT.into(), path: name.clone(), versions: vec![1], all: false };
        secrets.destroy(versions).await.unwrap();
        let policy = v1::Policy { name: "none".into(), ..Default::default() };
        client.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
        let create =
            v1::CreateTokenRequest { principal: "ana".into(), policies: vec!["none".into()], ttl_ms: 0, ..Default::default() };
        let token = client.tokens().create(create).await.unwrap().token;
        let as_ana = client.with_token(&Token::parse(token.clone()).unwrap()).unwrap();
        as_ana.secrets().get(get(&name)).await.unwrap_err();
        let wrong = random_text("hf_wrong");
        client.with_token(&Token::parse(wrong.clone()).unwrap()).unwrap().secrets().get(get(&name)).await.unwrap_err();
        for node in 0..3 {
            cluster.client(Some(node)).await.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.unwrap();
        }

        let root = cluster.root_token();
        let planted = [
            Canary::new("value", &value),
            Canary::new("second value", &second),
            Canary::new("field", &field),
            Canary::new("secret name", &name),
            Canary::new("copied name", &moved),
            Canary::new("refused name", &refused),
            Canary::new("token", &token),
            Canary::new("token without its prefix", token.trim_start_matches("hf_")),
            Canary::new("wrong token", &wrong),
            Canary::new("root token", root.expose()),
        ];
        let files = |cluster: &ProcessCluster| {
            let mut files = Vec::new();
            for node in 0..3 {
                collect_files(&cluster.home(node).join("data"), &mut files);
                files.push(cluster.log(node));
            }
            files
        };
        // Search while the nodes run, and again after one was killed and the others shut down gracefully.
        while_suspended(&cluster, || {
            let running = files(&cluster);
            assert!(running.len() > 20, "too few files to search: {running:?}");
            assert_eq!(hits(&running, &planted), Vec::<String>::new());
        });
        cluster.kill(0);
        cluster.signal(1, libc::SIGTERM);
        cluster.signal(2, libc::SIGTERM);
        for node in [1, 2] {
            cluster.wait_for_exit(node, Duration::from_secs(30));
        }
        assert_eq!(hits(&files(&cluster), &planted), Vec::<String>::new());
        let log = std::fs::read_to_string(cluster.log(0)).unwrap();
        assert!(log.contains("TRACE"), "the logs are at their most verbose");
    }
}
