//! Reads the records for the `change-approvals` check, from a cluster or from an export.

use std::{collections::BTreeMap, ops::Range, sync::LazyLock};

use futures::StreamExt;
use proto_client::{Client, v1};
use proto_record::{
    codec::{self, Kind},
    leaf::{Leaf, Outcome},
};

use super::Replay;
use crate::{
    commands::audit::{evidence, export},
    exit::{ErrorContext, Failure},
};

const PAGE_RECORDS: u32 = 1_000;
const RULE_SET: &str = "change.rule-set";
const MOVE: &str = "secret.move";
/// The operations of the approval workflow. Their records from before the period are needed too.
const APPROVAL_STEPS: [&str; 7] = [
    "change.rule-remove",
    "change.propose",
    "change.approve",
    "change.apply",
    "promotion.plan",
    "promotion.approve",
    "promotion.apply",
];
const WRITES: [&str; 12] = [
    "secret.put",
    "secret.patch",
    "secret.set-metadata",
    "secret.rollback",
    "secret.delete",
    "secret.undelete",
    "secret.destroy",
    "secret.copy",
    MOVE,
    "secret.transact",
    "rotation.finished",
    "change.exception",
];

static BY_NUMBER: LazyLock<BTreeMap<u16, &'static str>> = LazyLock::new(|| {
    let all = evidence::OPERATIONS.lines().filter_map(|line| line.split_once(": "));
    let needed = all.filter(|(name, _)| *name == RULE_SET || APPROVAL_STEPS.contains(name) || WRITES.contains(name));
    needed.filter_map(|(name, number)| Some((number.parse().ok()?, name))).collect()
});

/// The record of a successful operation.
#[derive(Default)]
pub(crate) struct Record {
    pub(crate) seq: u64,
    pub(crate) time_ms: u64,
    pub(super) operation: &'static str,
    pub(super) actor: String,
    pub(super) has_token: bool,
    pub(super) environment: String,
    pub(crate) subject: String,
    pub(super) moved_to: Option<String>,
    pub(super) version: u64,
    /// The id of the secret that changed, or 0.
    pub(super) secret: u64,
    /// The request id, which all records of one call share.
    pub(super) call: Vec<u8>,
}

impl Record {
    /// Converts an exported record. Returns `None` if the check does not need it.
    pub(crate) fn from_leaf(leaf: &Leaf<'_>) -> Option<Record> {
        let operation = *BY_NUMBER.get(&leaf.operation).filter(|_| leaf.outcome == Outcome::Done)?;
        Some(Record {
            seq: leaf.seq,
            time_ms: leaf.stamp_us / 1000,
            operation,
            actor: leaf.actor.to_owned(),
            has_token: leaf.accessor != [0; 12],
            environment: leaf.environment.to_owned(),
            subject: leaf.subject.to_owned(),
            moved_to: if operation == MOVE { destination(leaf) } else { None },
            version: leaf.version,
            secret: leaf.secret,
            call: leaf.request.to_vec(),
        })
    }

    pub(super) fn rule_key(&self) -> (String, String) {
        (self.environment.clone(), self.subject.clone())
    }

    /// Identifies the change request or promotion that the record belongs to.
    pub(super) fn request_key(&self) -> String {
        if self.operation.starts_with("promotion.") { format!("promotion-{}", self.version) } else { self.subject.clone() }
    }
}

/// Returns the target path of a move. The event contains its variant, the environment, both paths and the secret's id.
fn destination(leaf: &Leaf<'_>) -> Option<String> {
    codec::decode::<(u32, String, String, String, u64)>(Kind::Event, leaf.detail).ok().map(|event| event.3)
}

/// Runs the check on the cluster's records from `oldest` to `last`.
pub(crate) async fn fetch(client: &Client, period_ms: Range<u64>, oldest: u64, last: u64) -> Result<v1::ControlCheck, Failure> {
    let all = v1::QueryRequest { from_seq: oldest, to_seq: last, ..Default::default() };
    let mut records = query(client, RULE_SET, all.clone()).await?;
    let mut protected_since = BTreeMap::new();
    for rule in &records {
        protected_since.entry(rule.environment.clone()).or_insert(rule.seq);
    }
    for (environment, from_seq) in protected_since {
        let steps = v1::QueryRequest { environment, ..all.clone() };
        for operation in APPROVAL_STEPS {
            records.extend(query(client, operation, steps.clone()).await?);
        }
        for operation in WRITES {
            records.extend(
                query(client, operation, v1::QueryRequest { from_seq, from_ms: period_ms.start, ..steps.clone() }).await?,
            );
        }
    }
    records.sort_by_key(|record| record.seq);
    let mut replay = Replay::new(period_ms);
    for mut record in records {
        if record.operation == MOVE {
            let mut exported = export::stream_records(client, record.seq, record.seq).await?;
            let moved = exported.next().await.transpose().context(error_context)?;
            record.moved_to = moved.and_then(|moved| destination(&Leaf::decode(&moved.leaf).ok()?));
        }
        replay.add(record);
    }
    Ok(replay.finish(oldest))
}

/// All successful records of one operation that match the filter, oldest first.
pub(crate) async fn query(client: &Client, operation: &'static str, filter: v1::QueryRequest) -> Result<Vec<Record>, Failure> {
    let mut request = v1::QueryRequest {
        operation: operation.to_owned(),
        outcome: "done".to_owned(),
        limit: PAGE_RECORDS,
        oldest_first: true,
        ..filter
    };
    let mut records = Vec::new();
    loop {
        let mut page = client.audit().query(request.clone()).await.context(error_context)?;
        let before = records.len();
        while let Some(found) = page.next().await.transpose().context(error_context)? {
            request.from_seq = found.seq + 1;
            records.push(Record {
                seq: found.seq,
                time_ms: found.stamp_ms,
                operation,
                actor: found.actor,
                has_token: !found.accessor.is_empty(),
                environment: found.environment,
                subject: found.subject,
                moved_to: None,
                version: found.version,
                secret: found.secret_id,
                call: found.request_id.to_vec(),
            });
        }
        if records.len() - before < PAGE_RECORDS as usize || request.from_seq > request.to_seq {
            return Ok(records);
        }
    }
}

fn error_context() -> String {
    "read the records that the report tests".to_owned()
}
