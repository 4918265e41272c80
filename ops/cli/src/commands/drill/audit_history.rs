//! Checks that the scratch cluster recovers the audit records from before the restore point.

use std::time::{Duration, Instant};

use futures::StreamExt;
use proto_client::{Client, v1};
use proto_record::chain::{self, Link};
use storage_backup::audit::AuditScope;
use storage_crypto::{Key, hex};

use super::{
    report::Report,
    scratch::{AuditHistory, RestoreOutput},
};
use crate::{
    commands::snapshot::{open_for_reading, store_failure},
    exit::{ErrorContext, Failure},
    settings::Session,
};

const STEP: &str = "the audit log from before the restore is reattached, and its hash chain leads to the snapshot";
/// How long the node may go without reattaching a record.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Runs the checks of `snapshot verify` on the records that are not archived. Returns `false` if they find a problem.
pub(super) async fn verify(
    from: &str,
    identity_key: &Key,
    restored: &RestoreOutput,
    report: &mut Report,
) -> Result<bool, Failure> {
    let scope = AuditScope::up_to(&restored.cluster, restored.revision, &restored.chain, Some(identity_key));
    let (Some(history), Some(scope)) = (&restored.audit, scope) else { return Ok(true) };
    let first = if history.complete { history.first } else { history.first - 1 };
    let verdict = open_for_reading(from)?.verify_audit(AuditScope { first, ..scope }).await.map_err(store_failure)?;
    let Some(problem) = verdict.and_then(|verdict| verdict.problem) else { return Ok(true) };
    report.fail(STEP, &problem);
    if let Some(restorable) = &mut report.restorable {
        restorable.problem.get_or_insert(problem);
    }
    Ok(false)
}

/// Checks that the restored node, which `client` connects to, reattaches the earlier records with an intact hash chain.
pub(super) async fn check(
    session: &Session,
    client: &Client,
    restored: &RestoreOutput,
    report: &mut Report,
) -> Result<(), Failure> {
    let Some(AuditHistory { first, complete }) = restored.audit else {
        session.out.warn("this location has no audit backup, so the restored cluster has no earlier audit records; the nodes write one to backup.to");
        return Ok(());
    };
    if !complete {
        report.fail(STEP, &format!("the audit backup lacks record {}", first - 1));
    } else if let Some(why) = wait_for_reattach(client, first).await? {
        report.fail(STEP, &why);
    } else {
        let (is_intact, last) = (is_chain_intact(client, first, restored).await?, restored.revision);
        report.record_check(STEP, is_intact, format!("records {first} to {last}"));
        report.audit_records = if is_intact { last + 1 - first } else { 0 };
    }
    Ok(())
}

/// Waits until the node's journal reaches back to record `first`. Returns the reason if that fails.
async fn wait_for_reattach(client: &Client, first: u64) -> Result<Option<String>, Failure> {
    let (mut oldest, mut last_progress) = (u64::MAX, Instant::now());
    loop {
        let head = client.audit().head(v1::HeadRequest {}).await.context(|| "read the journal".to_owned())?;
        if head.held_seq <= first {
            return Ok(None);
        }
        if head.held_seq < oldest {
            (oldest, last_progress) = (head.held_seq, Instant::now());
        }
        let health =
            client.cluster().health(v1::HealthRequest::default()).await.context(|| "read the node's health".to_owned())?;
        // Scratch nodes write no audit backup, so they have this indicator only if they cannot read one.
        if let Some(indicator) = health.indicators.iter().find(|indicator| indicator.name == "audit-backup") {
            return Ok(Some(indicator.says.clone()));
        }
        if last_progress.elapsed() > STALL_TIMEOUT {
            return Ok(Some(format!("the records before {oldest} were not reattached")));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Recomputes the chain from record `first` to the restore point.
async fn is_chain_intact(client: &Client, first: u64, restored: &RestoreOutput) -> Result<bool, Failure> {
    if first > restored.revision {
        return Ok(true);
    }
    let request = v1::ExportRequest { from_seq: first, to_seq: restored.revision };
    let mut records = client.audit().export(request).await.context(|| "read the journal".to_owned())?;
    let cluster = hex::decode(&restored.cluster).ok().and_then(|cluster| <[u8; 16]>::try_from(cluster).ok());
    let mut link: Option<Link> = cluster.filter(|_| first == 1).map(|cluster| chain::genesis(&cluster));
    while let Some(record) = records.next().await {
        let record = record.context(|| "read the journal".to_owned())?;
        link = link.map(|before| chain::next(&before, &record.leaf)).or_else(|| record.chain.as_ref().try_into().ok());
    }
    Ok(link.is_some_and(|link| hex::encode(&link) == restored.chain))
}
