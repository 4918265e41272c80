//! The journal as audit streams send it: one JSON object for each record.

use super::reader::RecordReader;
use super::to_proto;
use crate::request::ServiceContext;
use node_core::status::Refused;
use serde_json::{Value, json};
use std::sync::Arc;
use storage::journal::StoredRecord;
use storage_crypto::hex;

/// Limits of one batch: its number of records, and the total leaf size after which no more are added.
const BATCH_RECORDS: usize = 500;
const BATCH_BYTES: usize = 256 << 10;

/// Reads records in order, from this node's disk or from the archive.
pub struct Feed {
    reader: RecordReader,
}

/// One record.
pub struct FeedRecord {
    pub seq: u64,
    pub stamp_ms: u64,
    /// The keys of `holdfast audit query --format jsonl --detail`, with `cluster` and `chain`.
    pub document: Value,
}

impl FeedRecord {
    /// The record for a receiver that cannot take it whole: its detail is replaced by its size.
    #[must_use]
    pub fn without_detail(&self) -> FeedRecord {
        let mut document = self.document.clone();
        if let Some(detail) = document.get_mut("detail") {
            *detail = json!({ "omitted_bytes": detail.to_string().len() });
        }
        FeedRecord { document, ..*self }
    }
}

impl Feed {
    pub fn new(services: Arc<ServiceContext>) -> Feed {
        Feed { reader: RecordReader::new(services) }
    }

    /// One batch that starts with record `from`. It is empty at the end of the journal.
    pub async fn read(&mut self, from: u64, cluster: [u8; 16]) -> Result<Vec<FeedRecord>, Refused> {
        let records = self.reader.read(from, BATCH_RECORDS).await?;
        let convert = move || {
            let cluster = hex::encode(&cluster);
            let mut bytes = 0;
            let is_under_limit = |record: &&StoredRecord| {
                let before = bytes;
                bytes += record.leaf.len();
                before < BATCH_BYTES
            };
            records.iter().take(BATCH_RECORDS).take_while(is_under_limit).map(|record| to_feed_record(record, &cluster)).collect()
        };
        raft::offload(convert).await.map_err(|error| Refused::fault("read the journal", &error))?
    }
}

fn to_feed_record(stored: &StoredRecord, cluster: &str) -> Result<FeedRecord, Refused> {
    let record = to_proto(&stored.leaf)?;
    let time = i64::try_from(record.stamp_ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    let mut document = json!({
        "cluster": cluster,
        "epoch": record.epoch,
        "seq": record.seq,
        "time": time.map(|time| format!("{time:.3}")),
        "actor": record.actor,
        "source": record.source,
        "program": record.program,
        "operation": record.operation,
        "environment": record.environment,
        "subject": record.subject,
        "version": record.version,
        "outcome": record.outcome,
        "reason": record.reason,
        "request_id": uuid::Uuid::from_slice(&record.request_id).ok().map(|id| id.to_string()),
        "secret_id": record.secret_id,
        "accessor": record.accessor,
        "policies": record.policies,
        "chain": hex::encode(&stored.chain),
    });
    if !record.reason_code.is_empty() {
        document["reason_code"] = record.reason_code.into();
    }
    if let Ok(detail) = serde_json::from_str::<Value>(&record.detail) {
        document["detail"] = detail;
    }
    Ok(FeedRecord { seq: record.seq, stamp_ms: record.stamp_ms, document })
}
