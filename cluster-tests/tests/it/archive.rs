//! Old journal (audit log) records move from the nodes to the backup store. Queries, exports and `audit verify` still find them.

use cluster_tests::checks::verify_journal;
use cluster_tests::processes::{ProcessCluster, add_learner_request};
use cluster_tests::wait::until;
use futures::StreamExt;
use proto::v1;
use proto_client::Client;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Writes secrets with so much metadata that a few of them fill a journal segment.
pub(crate) async fn put_with_large_metadata(client: &Client, numbers: std::ops::Range<usize>) {
    for number in numbers {
        let text = || (0..16).map(|_| format!("{:032x}", rand::random::<u128>())).collect::<String>();
        let entries: BTreeMap<String, String> = (0..64).map(|key| (format!("key-{key}"), text())).collect();
        let put = v1::PutRequest {
            environment: "development".into(),
            path: format!("app/{number}"),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes("value".into())) }),
            metadata: Some(v1::Metadata { custom: Some(v1::Custom { entries }), ..v1::Metadata::default() }),
            ..v1::PutRequest::default()
        };
        client.secrets().put(put).await.unwrap();
    }
}

pub(crate) async fn until_old_records_are_archived(client: &Client) {
    until("old records are archived and still readable", async || {
        client.audit().head(v1::HeadRequest {}).await.is_ok_and(|head| head.held_seq > 20 && head.first_seq == 1)
    })
    .await;
}

async fn query(client: &Client, query: v1::QueryRequest) -> Vec<v1::AuditRecord> {
    client.audit().query(query).await.unwrap().map(Result::unwrap).collect().await
}

/// Exports the journal, and returns the error at which the export fails.
async fn export_error(client: &Client) -> String {
    let mut records = client.audit().export(v1::ExportRequest::default()).await.unwrap();
    while let Some(record) = records.next().await {
        if let Err(error) = record {
            return error.to_string();
        }
    }
    panic!("the damaged journal was exported without an error")
}

fn archived_files(store: &Path) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = std::fs::read_dir(store.join("journal")).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

#[tokio::test(flavor = "multi_thread")]
async fn old_records_are_archived_and_the_journal_still_verifies_from_end_to_end() {
    let directory = tempfile::tempdir().unwrap();
    let store = directory.path().join("store");
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    let settings = [format!("backup.to={}", store.display()), "journal.keep_ms=1".into(), "storage.segment_bytes=262144".into()];
    settings.iter().for_each(|setting| cluster.set(setting));
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    put_with_large_metadata(&client, 0..40).await;
    for node in 0..3 {
        let client = cluster.client(Some(node)).await;
        until_old_records_are_archived(&client).await;
        verify_journal(&client).await;
    }

    // A query continues into the store, in both orders, and marks the records that come from there as archived.
    let puts = v1::QueryRequest { operation: "secret.put".into(), ..v1::QueryRequest::default() };
    let newest_first = query(&client, puts.clone()).await;
    let subjects: Vec<String> = newest_first.iter().map(|record| record.subject.clone()).collect();
    assert_eq!(subjects, (0..40).rev().map(|number| format!("app/{number}")).collect::<Vec<_>>());
    assert!(!newest_first[0].archived && newest_first[39].archived);
    let oldest = query(&client, v1::QueryRequest { oldest_first: true, limit: 1, ..puts }).await;
    assert_eq!((oldest[0].subject.as_str(), oldest[0].archived), ("app/0", true));

    // A new member receives the records that its peers hold, and reads the rest from the store.
    let plan = cluster.prepare_node();
    settings.iter().for_each(|setting| cluster.set(setting));
    cluster.start(3);
    client.cluster().add_learner(add_learner_request(&plan)).await.unwrap();
    let joined = cluster.client(Some(3)).await;
    until_old_records_are_archived(&joined).await;
    verify_journal(&joined).await;

    // The error names a file that was modified in the store or is missing from it.
    let file = archived_files(&store).remove(0);
    let name = file.file_name().unwrap().to_string_lossy().into_owned();
    let bytes = std::fs::read(&file).unwrap();
    let changed = [&bytes[..1000], &[bytes[1000] ^ 1], &bytes[1001..]].concat();
    std::fs::write(&file, changed).unwrap();
    let error = export_error(&client).await;
    assert!(error.contains(&name) && error.contains("was changed or damaged:"), "{error}");
    std::fs::remove_file(&file).unwrap();
    let error = export_error(&client).await;
    assert!(error.contains(&name) && error.contains("is missing there"), "{error}");
    std::fs::write(&file, bytes).unwrap();
    verify_journal(&client).await;
}
