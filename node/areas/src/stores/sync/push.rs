//! Pushes one secret to a store. Every write expects the remote version in the secret's row (`StoreCopy`), its last recorded sync
//! state.

use super::inspect::{ADOPTED, digest, examine, foreign_versions, inspect, owner_mark, owner_prefix, track_version};
use super::job::{Job, Outcome, inconsistent, invalid};
use super::planner::DAY_MS;
use node_adapters::stores::{ErrorKind, Origin, Secret, StoreError, StoreKind, Write};
use node_core::engine::View;
use node_domain::areas::stores::{CopyStep, CopyUpdate, StoreCopy};
use std::sync::atomic::{AtomicU32, Ordering};
use storage_crypto::secret_bytes::SecretBytes;

/// A value in the form in which it is sent.
pub(super) struct Outgoing {
    value: SecretBytes,
    digest: u64,
    /// An earlier attempt has no recorded outcome.
    is_retry: bool,
}

impl Outgoing {
    /// Decrypts the value to send. `recorded` must contain the committed send intent, while `job.copy` must still be the row from
    /// before that commit.
    pub(super) async fn load(job: &Job, recorded: &View) -> Result<Outgoing, StoreError> {
        let value = job.outgoing(recorded).await?;
        Ok(Outgoing { digest: digest(job, &value), value, is_retry: job.copy.intent != 0 })
    }
}

pub(super) enum PreparedPush {
    /// The intent, which must be recorded first.
    Send(CopyUpdate),
    /// The store has this value already.
    Unchanged(CopyUpdate),
}

pub(super) async fn prepare(job: &Job) -> Result<PreparedPush, StoreError> {
    let (_, plain) = job.local_value().await?.ok_or_else(|| invalid("it has no value"))?;
    let value = plain.render(&job.route.field).map_err(invalid)?;
    job.link.kind.check_value(value.expose())?;
    let digest = digest(job, &value);
    let is_retry = job.copy.intent != 0;
    if job.copy.remote.is_some() && digest == job.copy.digest && !is_retry && !renews_expiry(job) {
        let mut copy = job.row();
        job.set_current(&mut copy);
        return Ok(PreparedPush::Unchanged(job.update(CopyStep::Confirmed, copy)));
    }
    // Store the digest at most twice: once for this attempt, and once for an earlier attempt that got no reply and may still take
    // effect.
    let mut copy = job.copy.clone();
    if copy.digests.iter().filter(|known| **known == digest).count() < 2 {
        copy.remember(digest);
    }
    Ok(PreparedPush::Send(job.update(CopyStep::Sending, copy)))
}

pub(super) async fn send(job: &Job, outgoing: &Outgoing, marks_at_once: bool) -> Outcome {
    let link = &job.link;
    let old = &job.copy;
    let attempts = AtomicU32::new(0);
    let owner = owner_mark(job, old.is_created || old.remote.is_none());
    let token = format!("{}-{}-{:016x}", job.view.state.epoch(), old.intent, outgoing.digest);
    let owner = (marks_at_once || link.kind != StoreKind::Vault).then_some(owner.as_str());
    let write = Write {
        name: &old.name,
        value: &outgoing.value,
        expected: old.remote.as_deref(),
        token: &token,
        owner,
        expires_ms: job.expires_ms(),
        may_enable: job.may_enable(),
    };
    let attempt = || {
        attempts.fetch_add(1, Ordering::Relaxed);
        link.client.write(&write)
    };
    let written = link.change(attempt).await;
    let is_repeated = attempts.load(Ordering::Relaxed) > 1;
    let may_have_landed = outgoing.is_retry || is_repeated;
    let written = match written {
        Ok(written) => written,
        Err(error) if error.kind == ErrorKind::Conflict => {
            return inspect(job, may_have_landed).await?.ok_or_else(inconsistent).map(Some);
        }
        Err(error) => return Err(error),
    };
    // Vault and Google store no idempotency token, so an existing secret with the same value may be a third party's. Adopt it,
    // which means that it is never deleted.
    if written.is_repeat && old.remote.is_none() && matches!(link.kind, StoreKind::Vault | StoreKind::Gcp) {
        return examine(
            job,
            Secret { version: written.version, value: outgoing.value.expose().to_vec().into() },
            may_have_landed,
        )
        .await;
    }
    let mut copy =
        StoreCopy { is_marked: old.is_marked || (old.remote.is_none() && owner.is_some() && !written.is_repeat), ..job.row() };
    if !is_repeated {
        copy.forget(outgoing.digest);
    }
    let now = job.leader.now();
    let (since, count) = old.writes;
    copy.writes = if now < since.plus_ms(DAY_MS) { (since, count.saturating_add(1)) } else { (now, 1) };
    if old.remote.is_none() {
        copy.is_created = is_created(job, &written.origin);
        // The write marked the secret as created by Holdfast. If it was adopted instead, it must be marked again.
        copy.is_marked &= copy.is_created;
    }
    job.set_current(&mut copy);
    // Google bills for each version, so retire old ones. Readers may still use the previous version, so retire the one before it.
    if let Some(retired) =
        old.other_remote.as_deref().filter(|_| old.remote.is_some() && old.is_created && link.kind == StoreKind::Gcp)
    {
        let _ = link.change(|| link.client.retire(&old.name, retired)).await;
    }
    let displaced = foreign_versions(job, written.displaced).await;
    Ok(Some(track_version(job, copy, written.version, outgoing.digest, displaced)))
}

/// At Azure, a new version with the same value is still sent if it may change the copy's expiry date.
fn renews_expiry(job: &Job) -> bool {
    let Some(secret) = job.secret.as_deref().filter(|_| job.link.kind == StoreKind::Azure && job.copy.version > 0) else {
        return false;
    };
    job.link.store.options.contains_key("expiry-days")
        || !job.copy.error.is_empty()
        || secret.versions.iter().any(|version| secret.expires_at(version).is_some())
}

/// Whether Holdfast created the remote secret. A secret that this write undeleted qualifies if it has this environment's owner
/// mark, unless the row or the mark shows that it was adopted.
fn is_created(job: &Job, origin: &Origin) -> bool {
    match origin {
        Origin::Created => true,
        Origin::Restored { owner: Some(owner) } => {
            owner.starts_with(&owner_prefix(job))
                && (job.copy.is_created || (job.copy.synced.as_ms() == 0 && !owner.ends_with(ADOPTED)))
        }
        Origin::Restored { owner: None } | Origin::Existing => false,
    }
}
