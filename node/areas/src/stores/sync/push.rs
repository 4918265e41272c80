//! Sending, inspecting and removing the copy of one secret.
//!
//! Every write is conditional on the version that the row names. When the store has another one, its value says whose it is.

use super::job::{Job, Outcome, invalid, unsettled};
use super::planner::DAY_MS;
use super::value::canonical;
use node_adapters::stores::{ErrorKind, Secret, StoreError, StoreKind, Version, Write};
use node_domain::areas::stores::{CopyStep, CopyUpdate, Drift, DriftKind, StoreCopy};
use node_domain::limits;
use std::sync::atomic::{AtomicU32, Ordering};
use storage_crypto::secret_bytes::SecretBytes;

/// For this long after a write, a store that reports the version before it is lagging, and has not been rolled back.
const LAG_MS_MAX: u64 = 60_000;

/// A value in the form in which it is sent.
pub(super) struct Outgoing {
    value: SecretBytes,
    digest: u64,
    /// An earlier attempt has no recorded outcome.
    is_retry: bool,
}

pub(super) enum Prepared {
    /// The intent, which must be recorded first.
    Send(CopyUpdate, Outgoing),
    /// The store has this value already.
    Unchanged(CopyUpdate),
}

pub(super) fn digest(job: &Job, value: &SecretBytes) -> u64 {
    job.digest(canonical(job.link.kind, value).as_ref().unwrap_or(value).expose())
}

pub(super) async fn prepare(job: &Job) -> Result<Prepared, StoreError> {
    let (_, plain) = job.local().await?.ok_or_else(|| invalid("it has no value"))?;
    let value = plain.render(&job.route.field).map_err(invalid)?;
    job.link.kind.check_value(value.expose())?;
    let (digest, is_retry) = (digest(job, &value), job.copy.intent != 0);
    if job.copy.remote.is_some() && digest == job.copy.digest && !is_retry {
        let mut copy = job.row();
        job.set_current(&mut copy);
        return Ok(Prepared::Unchanged(job.update(CopyStep::Confirmed, copy)));
    }
    // Twice is enough to remember a lost attempt beside the one that will succeed.
    let mut copy = job.copy.clone();
    if copy.digests.iter().filter(|known| **known == digest).count() < 2 {
        copy.remember(digest);
    }
    Ok(Prepared::Send(job.update(CopyStep::Sending, copy), Outgoing { value, digest, is_retry }))
}

pub(super) async fn send(job: &Job, outgoing: &Outgoing, marks_at_once: bool) -> Outcome {
    let (link, old, attempts) = (&job.link, &job.copy, AtomicU32::new(0));
    let (owner, token) = (owner_mark(job), format!("{}-{}-{:016x}", job.view.state.epoch(), old.intent, outgoing.digest));
    let owner = Some(owner.as_str()).filter(|_| marks_at_once || link.kind != StoreKind::Vault);
    let write = Write { name: &old.name, value: &outgoing.value, expected: old.remote.as_deref(), token: &token, owner };
    let attempt = || {
        attempts.fetch_add(1, Ordering::Relaxed);
        link.client.write(&write)
    };
    let written = match link.change(attempt).await {
        Ok(written) => written,
        Err(error) if error.kind == ErrorKind::Conflict => return inspect(job).await?.ok_or_else(unsettled).map(Some),
        Err(error) => return Err(error),
    };
    let is_repeated = attempts.load(Ordering::Relaxed) > 1;
    // It was there before the first attempt, so it is someone else's, and may have their mark.
    if written.is_repeat && old.remote.is_none() && !outgoing.is_retry && !is_repeated {
        let mut copy = job.row();
        copy.forget(outgoing.digest);
        return examine(job, copy, Secret { version: written.version, value: outgoing.value.expose().to_vec().into() }).await;
    }
    let mut copy =
        StoreCopy { is_marked: old.is_marked || (old.remote.is_none() && owner.is_some() && !written.is_repeat), ..job.row() };
    if !is_repeated {
        copy.forget(outgoing.digest);
    }
    let (now, (since, count)) = (job.leader.now(), old.writes);
    copy.writes = if now < since.plus_ms(DAY_MS) { (since, count.saturating_add(1)) } else { (now, 1) };
    copy.is_created |= old.remote.is_none();
    job.set_current(&mut copy);
    // Readers may still use the previous version, so the one before it goes. Google bills for each.
    if let Some(retired) = old.other_remote.as_deref().filter(|_| old.is_created && link.kind == StoreKind::Gcp) {
        let _ = link.change(|| link.client.retire(&old.name, retired)).await;
    }
    let displaced = foreign_among(job, written.displaced).await;
    Ok(Some(moved_to(job, copy, (written.version, outgoing.digest), displaced)))
}

/// Compares the store's current version with the row. It reads a value only if that version is unknown.
pub(super) async fn inspect(job: &Job) -> Outcome {
    let (link, old, mut copy) = (&job.link, &job.copy, job.row());
    let Some(current) = link.current(&old.name).await? else {
        let was_there = old.remote.is_some() || old.drift.is_some();
        return Ok(match &old.remote {
            Some(_) => job.drifted(copy, DriftKind::Deleted, None),
            // What stood in the way is gone.
            None if was_there => job.if_changed(CopyStep::Confirmed, StoreCopy { drift: None, ..copy }),
            None => None,
        });
    };
    let id = Some(&current.id);
    if id == old.remote.as_ref() {
        copy.drift = copy.drift.filter(|drift| !drift.displaced.is_empty());
        mark(job, &mut copy).await?;
        return Ok(job.if_changed(CopyStep::Confirmed, if old.intent == 0 { copy } else { old.clone() }));
    }
    if old.drift.as_ref().is_some_and(|drift| drift.remote.as_ref() == id) {
        return Ok(job.if_changed(CopyStep::Drifted, copy));
    }
    // Vault is consistent, and moving AWS's label back is how people roll back there. Google alone lags this way.
    if id == old.other_remote.as_ref() && link.kind == StoreKind::Gcp && job.leader.now() < old.synced.plus_ms(LAG_MS_MAX) {
        return if old.is_marked && old.error.is_empty() { Ok(None) } else { Err(unsettled()) };
    }
    examine(job, copy, link.read(&old.name, Some(&current.id)).await?.ok_or_else(unsettled)?).await
}

/// Finds out whose an unknown version is. One that has a value of ours is adopted, and any other is drift.
async fn examine(job: &Job, mut copy: StoreCopy, found: Secret) -> Outcome {
    let (link, old, digest) = (&job.link, &job.copy, digest(job, &found.value));
    let local = job.local().await?;
    let is_newest = local.is_some_and(|(_, plain)| plain.is_rendered_as(link.kind, &job.route.field, &found.value));
    let was_sent = copy.digests.contains(&digest);
    if old.remote.is_none() {
        let owner = link.call(|| link.client.owner(&old.name)).await?;
        if owner.is_some_and(|owner| owner.starts_with("holdfast/") && !owner.starts_with(&owner_prefix(job))) {
            return Ok(job.drifted(copy, DriftKind::Owned, Some(found.version.id)));
        }
    }
    if !is_newest && !was_sent && (old.remote.is_none() || digest != old.digest) {
        let kind = if old.remote.is_some() { DriftKind::Edited } else { DriftKind::Exists };
        return Ok(job.drifted(copy, kind, Some(found.version.id)));
    }
    let mut displaced = copy.drift.take().map(|drift| drift.displaced).unwrap_or_default();
    // A write of ours arrived without a reply. Where writes are not conditional, it may have landed on a foreign one.
    if let Some(known) = old.remote.as_ref().filter(|_| was_sent && matches!(link.kind, StoreKind::Azure | StoreKind::Gcp)) {
        let versions = link.call(|| link.client.versions(&old.name)).await?;
        let between = versions.into_iter().skip_while(|version| version.id != *known).skip(1);
        displaced.extend(foreign_among(job, between.filter(|version| version.id != found.version.id).collect()).await);
    }
    copy.version = 0;
    if is_newest {
        job.set_current(&mut copy);
    }
    mark(job, &mut copy).await?;
    Ok(Some(moved_to(job, copy, (found.version, digest), displaced)))
}

/// The row names another version of the store from now on.
fn moved_to(job: &Job, mut copy: StoreCopy, (version, digest): (Version, u64), mut displaced: Vec<String>) -> CopyUpdate {
    copy.other_remote = copy.remote.replace(version.id.clone());
    (copy.remote_created_ms, copy.digest, copy.intent) = (version.created_ms, digest, 0);
    if displaced.is_empty() {
        return job.update(CopyStep::Confirmed, copy);
    }
    displaced.drain(..displaced.len().saturating_sub(limits::COPY_DISPLACED_MAX));
    copy.drift = Some(Drift { kind: DriftKind::Displaced, remote: Some(version.id), displaced });
    job.update(CopyStep::Drifted, copy)
}

/// The ids of the versions whose values we did not send. One that cannot be read now is taken to be foreign.
async fn foreign_among(job: &Job, versions: Vec<Version>) -> Vec<String> {
    let mut foreign = Vec::new();
    for version in versions {
        let found = job.link.read(&job.copy.name, Some(&version.id)).await;
        if !found.is_ok_and(|found| found.is_some_and(|found| job.copy.digests.contains(&digest(job, &found.value)))) {
            foreign.push(version.id);
        }
    }
    foreign
}

/// The mark only informs others, so a store that refuses it is not asked again.
async fn mark(job: &Job, copy: &mut StoreCopy) -> Result<(), StoreError> {
    let (link, owner) = (&job.link, owner_mark(job));
    if !copy.is_marked {
        match link.change(|| link.client.set_owner(&job.copy.name, &owner)).await {
            Err(error) if !matches!(error.kind, ErrorKind::Denied | ErrorKind::Invalid) => return Err(error),
            _ => copy.is_marked = true,
        }
    }
    Ok(())
}

/// Deletes the copy if Holdfast created it and its current value is ours. Otherwise it stays, and is no longer tracked.
pub(super) async fn remove(job: &Job) -> Outcome {
    let (link, old) = (&job.link, &job.copy);
    let Some(current) = link.current(&old.name).await? else { return Ok(Some(job.update(CopyStep::Removed, job.row()))) };
    let is_unchanged = Some(&current.id) == old.remote.as_ref() || foreign_among(job, vec![current.clone()]).await.is_empty();
    let why = if !is_unchanged || old.drift.is_some() {
        "someone has changed it in the store"
    } else if !old.is_created && old.remote.is_some() {
        "Holdfast did not create it"
    } else {
        link.change(|| link.client.delete(&old.name, &current.id)).await?;
        return Ok(Some(job.update(CopyStep::Removed, job.row())));
    };
    if link.is_down() {
        return Err(unsettled());
    }
    Ok(Some(job.update(CopyStep::Released, StoreCopy { error: why.to_owned(), ..job.row() })))
}

fn owner_prefix(job: &Job) -> String {
    format!("holdfast/{}/{}/", storage_crypto::hex::encode(job.view.state.cluster()), job.environment)
}

fn owner_mark(job: &Job) -> String {
    owner_prefix(job) + &job.route.name.as_str().replace('@', "_")
}
