//! Checks that the backup location under test is not a stale copy.

use std::time::Duration;

use proto_client::v1;
use tokio::time::{Instant, sleep};

use super::{report::Report, scratch::RestoreOutput};
use crate::{
    exit::{ErrorContext, Failure},
    output::time,
    settings::Session,
};

pub(super) const STEP: &str = "the backup is up to date";
const SAME_HISTORY: &str = "the restored record has the same chain hash in the running cluster";
/// How long to wait for failing backups to recover. An election or one slow upload must not fail a drill, because that raises an
/// alert.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
const RECOVERY_POLL: Duration = Duration::from_secs(3);

/// Lists the running cluster's snapshots. Call this before the restore, so that a snapshot saved meanwhile does not make the
/// restored backup look stale.
pub(super) async fn fetch_snapshots(session: &Session) -> Result<v1::ListSnapshotsResponse, Failure> {
    let client = session.client().await?;
    let deadline = Instant::now() + RECOVERY_TIMEOUT;
    loop {
        let listed = client.snapshots().list(v1::ListSnapshotsRequest {}).await;
        let listed = listed.context(|| "ask the cluster for its newest snapshot".to_owned())?;
        if !listed.failing || deadline <= Instant::now() {
            return Ok(listed);
        }
        sleep(RECOVERY_POLL).await;
    }
}

/// Compares the restored record with the cluster's snapshots, and its age with `max_age`.
pub(super) fn check(
    session: &Session,
    cluster: Option<&v1::ListSnapshotsResponse>,
    max_age: Option<Duration>,
    report: &mut Report,
) {
    let Some(restored) = &mut report.restorable else { return };
    if let Some(cluster) = cluster.filter(|cluster| cluster.epoch == restored.epoch) {
        restored.known_revision = restored.known_revision.max(cluster.revision);
    }
    let epoch = restored.epoch;
    let revision = restored.revision;
    let age_ms = report.made_ms.saturating_sub(restored.stamp_us / 1000);
    let in_location = cluster
        .and_then(|cluster| cluster.restorable.as_ref())
        .filter(|found| found.problem.is_none())
        .map(|found| found.revision);
    let stale = match (cluster, max_age) {
        (None, None) => {
            return session.out.note("whether the backup is up to date was not checked: add --report-to-cluster or --max-age");
        }
        (Some(cluster), _) if cluster.epoch != epoch => {
            Some(format!("it is of epoch {epoch}, but the cluster is at epoch {}", cluster.epoch))
        }
        (_, Some(max_age)) => {
            // An idle cluster writes no records, so an old backup is not stale if it has everything that the cluster has saved.
            let has_everything =
                cluster.is_some_and(|cluster| !cluster.failing) && in_location.is_some_and(|saved| revision >= saved);
            (Duration::from_millis(age_ms) > max_age && !has_everything)
                .then(|| format!("its newest record is {} old", time::span(age_ms)))
        }
        (Some(cluster), None) if cluster.failing => {
            Some("the cluster fails to save its changes; `holdfast cluster health` says why".to_owned())
        }
        (Some(cluster), None) => {
            // A snapshot that a caller has just downloaded may be ahead of the backup location.
            let expected = cluster.saved_revision.min(in_location.unwrap_or(u64::MAX));
            (revision < expected).then(|| {
                format!("it ends at record {revision}, but the cluster has saved record {expected}; --max-age allows a delay")
            })
        }
    };
    if let Some(saved) = in_location.filter(|saved| stale.is_none() && revision < *saved) {
        session
            .out
            .warn(&format!("this copy ends at record {revision}, while the cluster's backup location reaches record {saved}"));
    }
    report.record_check(STEP, stale.is_none(), stale.map(|why| format!("it is stale: {why}")).unwrap_or_default());
}

/// Compares the restored chain hash with the running cluster's. Record numbers repeat after machines are reverted or cloned, so
/// only the hash shows which history the backup belongs to.
pub(super) async fn check_history(session: &Session, restored: &RestoreOutput, report: &mut Report) -> Result<(), Failure> {
    let record = restored.revision;
    let client = session.client().await?;
    let cluster = client.snapshots().get_chain_hash(v1::GetChainHashRequest { record }).await;
    let cluster = cluster.context(|| "ask the cluster for its chain hash".to_owned())?;
    if cluster.chain == restored.chain {
        report.record_check(SAME_HISTORY, true, "");
    } else if !cluster.chain.is_empty() || (1..record).contains(&cluster.revision) {
        let why = format!("the backup ends at a record {record} that the cluster does not have: it belongs to another history");
        report.fail(SAME_HISTORY, &why);
    } else {
        session.out.warn(&format!("the chain hash was not compared: the node lacks record {record}"));
    }
    Ok(())
}
