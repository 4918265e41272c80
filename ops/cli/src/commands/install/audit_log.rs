//! Decides whether a restored node has its audit log back. `install --restore` and `drill` share this verdict.
//!
//! The evidence is what the running node can read. The names of files in the backup are none: the service may lack the
//! permissions or credentials of whoever ran the restore, and a file may be damaged.

use std::{
    fmt,
    time::{Duration, Instant},
};

use futures::StreamExt;
use proto_client::{Client, v1};
use serde::{Deserialize, Serialize};

use super::POLL_INTERVAL;
use crate::exit::{ErrorContext, Failure};

/// How long a node may go without getting back a record or reporting why.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);
/// The health indicator in which a node reports records that it cannot get back.
const INDICATOR: &str = "audit-backup";

/// The records that the node must be able to read, according to the restore.
#[derive(Serialize, Deserialize)]
pub(in crate::commands) struct ExpectedAudit {
    /// The location that was restored.
    pub(super) location: String,
    /// The oldest record that belongs on the node's disk. Earlier ones are archived, or precede an earlier restore.
    pub(in crate::commands) first: u64,
    /// The restore point.
    pub(in crate::commands) last: u64,
    /// The first and last record of the archived segments to test, oldest first.
    archive_samples: Vec<[u64; 2]>,
    /// Whether the location has any file of the audit backup.
    pub(in crate::commands) has_files: bool,
    /// Whether the cluster copied its audit log to its backup location.
    pub(in crate::commands) is_copied: bool,
}

/// The audit log of a restored node, up to the restore point.
#[derive(Serialize)]
pub(in crate::commands) struct AuditLog {
    /// The oldest record that the node offers.
    pub(in crate::commands) first: u64,
    /// The oldest record on its disk.
    pub(in crate::commands) held: u64,
    /// The restore point.
    pub(in crate::commands) last: u64,
    /// `None` only if every expected record is back.
    pub(in crate::commands) missing: Option<MissingRecords>,
}

#[derive(Serialize)]
pub(in crate::commands) struct MissingRecords {
    first: u64,
    last: u64,
    why: String,
}

impl fmt::Display for MissingRecords {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "audit records {} to {} were not restored ({})", self.first, self.last, self.why)
    }
}

impl AuditLog {
    /// Waits until the node has the expected records, or cannot get them. A problem that its health reports counts only after
    /// `grace_period` without progress.
    pub(in crate::commands) async fn wait(
        root: &Client,
        expected: &ExpectedAudit,
        grace_period: Duration,
    ) -> Result<AuditLog, Failure> {
        let stalled = wait_for_records(root, expected.first, grace_period).await?;
        let head = head(root).await?;
        let missing = match stalled.filter(|_| head.held_seq > expected.first) {
            // Archived records can be read only if the node's own continue them.
            Some(why) => {
                let first = expected.archive_samples.first().map_or(expected.first, |[first, _]| *first);
                Some(MissingRecords { first, last: head.held_seq - 1, why })
            }
            None => unreadable_archive(root, &expected.archive_samples, head.first_seq).await,
        };
        Ok(AuditLog { first: head.first_seq, held: head.held_seq, last: expected.last, missing })
    }

    /// A warning if nothing is missing, but the log does not reach back to the cluster's first record.
    pub(in crate::commands) fn earlier_gap(&self) -> Option<String> {
        (self.missing.is_none() && self.first > 1)
            .then(|| format!("audit records 1 to {} precede an earlier restore, and this backup lacks them", self.first - 1))
    }
}

/// Waits until the node's disk has record `first`. Returns the reason if it gives up.
async fn wait_for_records(root: &Client, first: u64, grace_period: Duration) -> Result<Option<String>, Failure> {
    let mut oldest = u64::MAX;
    let mut last_progress = Instant::now();
    loop {
        let held = head(root).await?.held_seq;
        if (1..=first).contains(&held) {
            return Ok(None);
        }
        if held < oldest {
            oldest = held;
            last_progress = Instant::now();
        }
        let health = root.cluster().health(v1::HealthRequest {}).await.context(|| "read the node's health".to_owned())?;
        let problem = health
            .indicators
            .into_iter()
            .find(|indicator| indicator.name == INDICATOR && indicator.status() != Some(v1::HealthStatus::Pass));
        if let Some(problem) = problem.filter(|_| last_progress.elapsed() >= grace_period) {
            return Ok(Some(problem.says));
        }
        if last_progress.elapsed() > STALL_TIMEOUT {
            return Ok(Some(format!("the node has read none of them for {} s", STALL_TIMEOUT.as_secs())));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Reads a record of each sampled segment. Returns the range from the oldest to the newest one that fails.
async fn unreadable_archive(root: &Client, samples: &[[u64; 2]], offered_from: u64) -> Option<MissingRecords> {
    let mut missing: Option<MissingRecords> = None;
    for &[first, last] in samples.iter().filter(|[_, last]| *last >= offered_from) {
        if let Err(failure) = read_record(root, last).await {
            let why = format!("{}; copy the old backup's journal folder into backup.to", failure.why());
            missing.get_or_insert(MissingRecords { first, last, why }).last = last;
        }
    }
    missing
}

async fn read_record(root: &Client, record: u64) -> Result<(), Failure> {
    let request = v1::ExportRequest { from_seq: record, to_seq: record };
    let mut records = root.audit().export(request).await.context(|| "read the audit log".to_owned())?;
    records.next().await.transpose().context(|| "read the audit log".to_owned()).map(drop)
}

async fn head(root: &Client) -> Result<v1::HeadResponse, Failure> {
    root.audit().head(v1::HeadRequest {}).await.context(|| "read the audit log".to_owned())
}
