//! Pulling one secret from its store or from the backup, and having the store rotate it.

use super::job::{Job, Outcome, drift_without_value, inconsistent, invalid};
use super::link::is_outage;
use super::value::Plaintext;
use crate::stored::store_errors;
use crate::stores::client::primary_kind;
use crate::stores::names::counterpart;
use node_adapters::stores::{ErrorKind, Secret, StoreError, Version};
use node_domain::areas::stores::{CopyStep, CopyUpdate, DriftKind, OnDrift, StoreCopy};
use node_domain::limits;

/// A rotation has failed if the store has no new version after this long.
const ROTATION_MS_MAX: u64 = 15 * 60 * 1000;
/// A scheduled rotation that has failed is tried again after this long, or after its interval if that is shorter.
const ROTATION_RETRY_MS: u64 = 60 * 60 * 1000;

pub(super) async fn pull(job: &Job) -> Outcome {
    if job.link.store.name != job.route.store {
        return from_backup(job).await;
    }
    let link = &job.link;
    let old = &job.copy;
    let copy = job.row();
    let state = link.describe(&old.name).await?.state;
    let Some(current) = state.current().cloned() else {
        return Ok(match old.version {
            0 if old.turn == 0 => None,
            0 => Some(job.update(CopyStep::Released, copy)),
            _ => job.drifted(copy, drift_without_value(&state), None),
        });
    };
    let id = Some(&current.id);
    let is_stopped = old.drift.as_ref().is_some_and(|drift| drift.remote.as_ref() == id);
    if is_stopped && job.route.on_drift == OnDrift::Stop {
        return Ok(job.if_changed(CopyStep::Drifted, copy));
    }
    if id == old.remote.as_ref() && !old.is_from_backup {
        return match job.if_changed(CopyStep::Confirmed, StoreCopy { drift: None, ..copy }) {
            None => rotate(job, &current).await,
            recovered => Ok(recovered),
        };
    }
    let found = link.read(&old.name, Some(&current.id)).await?.ok_or_else(inconsistent)?;
    let (plain, is_same) = compare(job, &found).await?;
    let is_older = found.version.created_ms.is_some_and(|ms| ms < old.remote_created_ms);
    if !is_same && job.may_lag() && is_older && !old.is_from_backup && old.digests.last() == Some(&digest(job, &plain)) {
        return Ok(None);
    }
    let has_local = job.secret.as_ref().is_some_and(|secret| secret.live().is_some());
    // The primary store is behind the value pulled from the backup. Report drift even with `overwrite`, so that readers never go
    // back to the older value.
    if !is_same && (id == old.remote.as_ref() || (old.is_from_backup && is_older)) {
        return Ok(job.drifted(copy, DriftKind::Behind, Some(current.id)));
    }
    if !is_same && has_local && old.version == 0 && job.route.on_drift == OnDrift::Stop {
        return Ok(job.drifted(copy, DriftKind::Exists, Some(current.id)));
    }
    let remote_created_ms = found.version.created_ms.unwrap_or(0);
    let mut copy = StoreCopy { remote: Some(current.id), remote_created_ms, is_from_backup: false, ..copy };
    if copy.rotation.started.take().is_some() {
        copy.rotation.failure = None;
    }
    let mut update = accept(job, copy, &plain, is_same)?;
    if !is_same && has_local && old.version == 0 {
        update.step = CopyStep::Resolved;
    }
    Ok(Some(update))
}

/// Pulls from the backup store. It may lag, so a value older than Holdfast's is rejected, and Holdfast's value is reported as
/// unconfirmed.
async fn from_backup(job: &Job) -> Outcome {
    let link = &job.link;
    let old = &job.copy;
    let stores = job.view.state.areas().stores.of(&job.environment);
    let primary = primary_kind(stores, &job.route).unwrap_or(link.kind);
    let name = job.listed_name.clone().unwrap_or_else(|| counterpart(&job.route, &old.name, primary, link.kind));
    let unconfirmed = |why: &str| StoreCopy { error: format!("the backup store {} {why}", link.store.name), ..old.clone() };
    if old.drift.is_some() {
        return Ok(None);
    }
    let Some(current) = link.describe(&name).await?.state.current().cloned() else {
        return Ok(job.if_changed(CopyStep::Failed, unconfirmed("does not have it")).filter(|_| old.version > 0));
    };
    // A rejection persists until the value changes, unlike a failure of the primary store.
    let is_rejected = stores.is_backup_value_rejected(old) || store_errors::is_backup_value_rejected(old);
    if Some(&current.id) == old.other_remote.as_ref() && (old.error.is_empty() || is_rejected) {
        return Ok(None);
    }
    let found = link.read(&name, Some(&current.id)).await?.ok_or_else(inconsistent)?;
    let (plain, is_same) = compare(job, &found).await?;
    let is_older = old.digests.contains(&digest(job, &plain)) || may_be_older(job, &found.version);
    let is_foreign = old.version == 0 && job.secret.as_ref().is_some_and(|secret| secret.live().is_some());
    if !is_same && (is_older || is_foreign) {
        let why = if is_older { "has an older value" } else { "has another value than Holdfast" };
        let step = if job.view.state.has_typed_facts() { CopyStep::BackupValueRejected } else { CopyStep::Failed };
        let copy = StoreCopy { other_remote: Some(current.id), ..unconfirmed(&format!("{why}, which is not used")) };
        return Ok(Some(job.update(step, copy)));
    }
    let remote_created_ms = found.version.created_ms.filter(|_| !is_same).unwrap_or(old.remote_created_ms);
    let copy = StoreCopy {
        remote_created_ms,
        other_remote: Some(current.id),
        is_from_backup: old.is_from_backup || !is_same,
        ..job.row()
    };
    accept(job, copy, &plain, is_same).map(Some)
}

/// Whether the backup's version may be older than the value that Holdfast has. A version without a creation time is assumed to be
/// older.
///
/// If the row has no remote creation time, as release 0.2.0 wrote for AWS, the time of Holdfast's newest version is used.
fn may_be_older(job: &Job, version: &Version) -> bool {
    let Some(newest) = job.secret.as_ref().and_then(|secret| secret.live()).filter(|_| job.copy.version > 0) else {
        return false;
    };
    let known_ms = if job.copy.remote_created_ms == 0 { newest.created.as_ms() } else { job.copy.remote_created_ms };
    version.created_ms.is_none_or(|ms| ms < known_ms)
}

pub(super) fn digest(job: &Job, plain: &Plaintext) -> u64 {
    job.digest(plain.bytes.expose())
}

/// The store's value as Holdfast would keep it, and whether the newest version has it already.
async fn compare(job: &Job, found: &Secret) -> Result<(Plaintext, bool), StoreError> {
    let plain = Plaintext::parse(&found.value);
    // After `keep ours` the two sides differ on purpose, until the store's value changes.
    let is_known = job.copy.version > 0 && digest(job, &plain) == job.copy.digest;
    let is_same =
        is_known || job.local_value().await?.is_some_and(|(_, local)| local.is_rendered_as(job.link.kind, "", &found.value));
    Ok((plain, is_same))
}

/// Makes the value current. It becomes a new version unless the newest one has it.
fn accept(job: &Job, mut copy: StoreCopy, plain: &Plaintext, is_same: bool) -> Result<CopyUpdate, StoreError> {
    let superseded = std::mem::replace(&mut copy.digest, digest(job, plain));
    copy.drift = None;
    copy.resolution = None;
    if copy.version > 0 && superseded != copy.digest {
        copy.remember(superseded);
    }
    // Forget which backup version was last checked, because it was compared with the value that is now being replaced.
    if !is_same && !copy.is_from_backup {
        copy.other_remote = None;
    }
    if is_same {
        job.set_current(&mut copy);
        return Ok(job.update(CopyStep::Confirmed, copy));
    }
    Ok(CopyUpdate { values: vec![job.seal(plain, true)?], ..job.update(CopyStep::Pulled, copy) })
}

/// Performs the next step of a rotation by the store. Holdfast already has the `current` version.
async fn rotate(job: &Job, current: &Version) -> Outcome {
    let link = &job.link;
    let old = &job.copy;
    let now = job.leader.now();
    let Some((record, started)) = old.rotation.started else {
        return Ok((old.rotation.is_wanted || is_due(job)).then(|| job.update(CopyStep::RotationStarted, job.row())));
    };
    let token = format!("rotate-{}-{record}", job.view.state.epoch());
    let error = if now > started.plus_ms(ROTATION_MS_MAX) {
        invalid(format!("it has no new version after {} minutes", ROTATION_MS_MAX / 60_000))
    } else {
        match link.change(|| link.client.rotate(&old.name, &current.id, &token)).await {
            Ok(()) => return Ok(None),
            Err(error) if is_outage(&error) || error.kind == ErrorKind::Throttled => return Err(error),
            Err(error) => error,
        }
    };
    let mut copy = job.row();
    copy.rotation.started = None;
    copy.rotation.failure = Some((now, limits::truncate(error.to_string(), limits::STORE_ERROR_BYTES_MAX)));
    Ok(Some(job.update(CopyStep::RotationFailed, copy)))
}

/// Whether a scheduled rotation is due. The interval is measured from the creation of the newest version.
fn is_due(job: &Job) -> bool {
    let rotation = &job.copy.rotation;
    let now = job.leader.now();
    let newest = job.secret.as_ref().and_then(|secret| secret.live());
    rotation.every_ms > 0
        && newest.is_some_and(|newest| now >= newest.created.plus_ms(rotation.every_ms))
        && rotation.failure.as_ref().is_none_or(|(at, _)| now >= at.plus_ms(rotation.every_ms.min(ROTATION_RETRY_MS)))
}
