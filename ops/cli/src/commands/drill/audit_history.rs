//! Checks that the scratch node recovers the audit records from before the restore point.

use std::time::Duration;

use futures::StreamExt;
use proto_client::{Client, v1};
use proto_record::chain::{self, Link};
use storage_backup::audit::AuditScope;
use storage_crypto::{Key, hex};

use super::{report::Report, scratch::RestoreOutput};
use crate::{
    commands::{
        install::audit_log::AuditLog,
        snapshot::{open_for_reading, store_failure},
    },
    exit::{ErrorContext, Failure},
    settings::Session,
};

const STEP: &str = "the audit log from before the restore is reattached, and its hash chain leads to the snapshot";

/// Records whether the node, which `client` connects to, has its audit log back. Returns `false` if records are missing.
pub(super) async fn check(
    session: &Session,
    client: &Client,
    restored: &RestoreOutput,
    report: &mut Report,
) -> Result<bool, Failure> {
    let Some(expected) = &restored.expected_audit else {
        report.fail(STEP, "the restore did not say which records to expect");
        return Ok(false);
    };
    // A downloaded snapshot has no audit records, and a cluster may be set up to back up none.
    if !expected.has_files && !expected.is_copied {
        let last = expected.last;
        let gap = format!("this location has no audit backup, so a restore lacks audit records 1 to {last}");
        if session.yes {
            session.out.note(&gap);
        } else {
            report.gap = Some(format!("{gap}: test the cluster's backup.to, or pass --yes if you only need the secrets"));
        }
        return Ok(true);
    }
    let log = AuditLog::wait(client, expected, Duration::ZERO).await?;
    if let Some(missing) = &log.missing {
        report.fail(STEP, &missing.to_string());
        return Ok(false);
    }
    log.earlier_gap().iter().for_each(|warning| session.out.warn(warning));
    let is_intact = is_chain_intact(client, expected.first, restored).await?;
    report.record_check(STEP, is_intact, format!("records {} to {}", expected.first, expected.last));
    report.audit_records = if is_intact { expected.last + 1 - expected.first } else { 0 };
    Ok(true)
}

/// Adds the problem that `snapshot verify` finds in the audit backup to the report.
pub(super) async fn name_damaged_file(
    from: &str,
    identity_key: &Key,
    restored: &RestoreOutput,
    report: &mut Report,
) -> Result<(), Failure> {
    let scope = AuditScope::up_to(&restored.cluster, restored.revision, &restored.chain, Some(identity_key));
    let Some(scope) = scope else { return Ok(()) };
    let verdict = open_for_reading(from)?.verify_audit(scope).await.map_err(store_failure)?;
    if let Some(restorable) = report.restorable.as_mut().filter(|restorable| restorable.problem.is_none()) {
        restorable.problem = verdict.and_then(|verdict| verdict.problem);
    }
    Ok(())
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
