//! Resolves drift by keeping Holdfast's value ("ours") or the store's ("theirs").
//!
//! The store is only read here. Values that are not chosen are first saved as versions in Holdfast, and a later push overwrites
//! the store.

use super::job::{Job, Outcome, drift_without_value, invalid};
use super::value::Plaintext;
use super::{inspect, pull};
use node_adapters::stores::{RemoteState, Secret, StoreError};
use node_domain::areas::stores::{CopyStep, CopyUpdate, Direction, DriftKind, Keep, StoreCopy};
use node_domain::sealed::Sealed;
use storage_crypto::secret_bytes::SecretBytes;

pub(super) async fn resolve(job: &Job, keep: Keep) -> Outcome {
    let old = &job.copy;
    let is_pull = job.route.direction == Direction::Pull;
    let current = job.link.read(&old.name, None).await?;
    let foreign = foreign_values(job, current.as_ref()).await?;
    let mut copy = StoreCopy { drift: None, resolution: None, ..job.row() };
    let state = match &current {
        Some(current) => RemoteState::Present(current.version.clone()),
        None => job.link.describe(&old.name).await?.state,
    };
    let missing = drift_without_value(&state);
    let was_deleted = old.drift.as_ref().is_some_and(|drift| matches!(drift.kind, DriftKind::Deleted | DriftKind::Disabled));
    // Never re-enable a disabled remote secret automatically. That needs a user's resolution of drift that was reported as
    // deleted or disabled.
    if missing == DriftKind::Disabled && !(was_deleted && old.resolution.is_some()) {
        return Ok(job.drifted(StoreCopy { resolution: None, ..job.row() }, missing, None));
    }
    match (keep, current.is_none() && foreign.is_empty()) {
        (Keep::Theirs, true) if was_deleted => return Ok(Some(job.update(CopyStep::DeletionAccepted, copy))),
        // The user chose the store's value, which has since been deleted. Report new drift instead of accepting the deletion.
        (Keep::Theirs, true) => return Ok(job.drifted(copy, DriftKind::Deleted, None)),
        (Keep::Ours, true) if is_pull => return Ok(Some(job.update(CopyStep::Released, copy))),
        _ => {}
    }
    let values = new_versions(job, &foreign, keep).await?;
    copy.digest = current.as_ref().map_or(0, |current| {
        if is_pull { pull::digest(job, &Plaintext::parse(&current.value)) } else { inspect::digest(job, &current.value) }
    });
    copy.remote_created_ms = current.as_ref().and_then(|current| current.version.created_ms).unwrap_or(0);
    let disabled = if let RemoteState::Disabled(version) = state { Some(version.id) } else { None };
    copy.remote = current.map(|current| current.version.id);
    copy.other_remote = disabled;
    copy.version = 0;
    copy.intent = 0;
    copy.is_from_backup = false;
    copy.is_marked &= copy.remote.is_some();
    if is_pull {
        job.set_current(&mut copy);
    }
    Ok(Some(CopyUpdate { values, ..job.update(CopyStep::Resolved, copy) }))
}

/// The values in the store that Holdfast did not write, oldest first.
async fn foreign_values(job: &Job, current: Option<&Secret>) -> Result<Vec<SecretBytes>, StoreError> {
    let old = &job.copy;
    let mut values = Vec::new();
    for id in old.drift.as_ref().map_or(&[][..], |drift| &drift.displaced) {
        values.extend(job.link.read(&old.name, Some(id)).await?.map(|found| found.value));
    }
    let is_foreign =
        |current: &&Secret| job.route.direction == Direction::Pull || Some(&current.version.id) != old.remote.as_ref();
    values.extend(current.filter(is_foreign).map(|current| SecretBytes::from(current.value.expose().to_vec())));
    Ok(values)
}

/// Returns the versions to add, with the chosen value last. If Holdfast's value is chosen, it is added again after the others, so
/// that it stays current.
async fn new_versions(job: &Job, foreign: &[SecretBytes], keep: Keep) -> Result<Vec<Sealed>, StoreError> {
    let (ours, local) = job.local_value().await?.ok_or_else(|| invalid("it has no value in Holdfast"))?;
    let is_ours = |value: &SecretBytes| local.is_rendered_as(job.link.kind, &job.route.field, value);
    let winner = foreign.last().filter(|last| keep == Keep::Theirs && !is_ours(last));
    let losers = &foreign[..foreign.len() - usize::from(winner.is_some())];
    let mut values = Vec::new();
    for value in losers.iter().filter(|value| !is_ours(value)) {
        values.push(job.seal(&local.with_remote(&job.route.field, value), false)?);
    }
    match winner {
        Some(value) => values.push(job.seal(&local.with_remote(&job.route.field, value), true)?),
        None if !values.is_empty() => values.push(ours),
        None => {}
    }
    Ok(values)
}
