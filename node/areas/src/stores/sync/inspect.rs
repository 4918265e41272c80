//! Compares a secret in the external store with its row (`StoreCopy`), the last recorded sync state.
//!
//! An unknown remote version is identified by its value: it is foreign if Holdfast did not write that value. The owner mark is
//! metadata on the remote secret that names the cluster, environment and route.

use super::job::{Job, Outcome, drift_without_value, inconsistent, invalid};
use super::value::canonical;
use node_adapters::stores::{ErrorKind, RemoteState, Secret, StoreError, StoreKind, Version};
use node_domain::areas::stores::{CopyStep, CopyUpdate, Drift, DriftKind, StoreCopy};
use node_domain::limits;
use std::time::Duration;
use storage_crypto::secret_bytes::SecretBytes;

/// A store that may lag is asked again after this long, before a new secret is reported as deleted.
const RECHECK_DELAY: Duration = Duration::from_secs(1);

/// Suffix of the owner mark of a secret that Holdfast did not create. The mark outlasts the row.
pub(super) const ADOPTED: &str = "/adopted";

pub(super) fn digest(job: &Job, value: &SecretBytes) -> u64 {
    job.digest(canonical(job.link.kind, value).as_ref().unwrap_or(value).expose())
}

/// Compares the remote secret with the row, and reads its value only if its current version is unknown.
///
/// `may_have_landed` means that an earlier write got no reply, and so may have succeeded.
pub(super) async fn inspect(job: &Job, may_have_landed: bool) -> Outcome {
    let link = &job.link;
    let old = &job.copy;
    let mut copy = job.row();
    let mut found = link.describe(&old.name).await?;
    if found.state.current().is_none() && old.drift.is_none() && job.may_lag() {
        tokio::time::sleep(RECHECK_DELAY).await;
        found = link.describe(&old.name).await?;
    }
    let Some(current) = found.state.current() else {
        let is_disabled = matches!(found.state, RemoteState::Disabled(_)) && !job.may_enable();
        return Ok(match (old.remote.is_some() || is_disabled, &old.drift) {
            (true, _) => job.drifted(copy, drift_without_value(&found.state), None),
            // The conflicting remote secret no longer exists.
            (false, Some(_)) => Some(job.update(CopyStep::Confirmed, StoreCopy { drift: None, resolution: None, ..copy })),
            (false, None) => None,
        });
    };
    let id = Some(&current.id);
    if id == old.remote.as_ref() {
        let has_passed = |time_ms: Option<u64>| time_ms.is_some_and(|ms| ms <= job.leader.context.clock.now().as_ms());
        if old.drift.is_none() && has_passed(found.expires_ms) && !has_passed(job.expires_ms().map(|ms| ms - ms % 1000)) {
            return Err(invalid("its copy has expired in the store. Write a new version, or change the date there"));
        }
        copy.drift = copy.drift.filter(|drift| !drift.displaced.is_empty());
        mark_owner(job, &mut copy).await?;
        return Ok(job.if_changed(CopyStep::Confirmed, copy));
    }
    if old.drift.as_ref().is_some_and(|drift| drift.remote.as_ref() == id) {
        return Ok(job.if_changed(CopyStep::Drifted, copy));
    }
    if id == old.other_remote.as_ref() && job.may_lag() {
        return if old.is_marked && old.error.is_empty() { Ok(None) } else { Err(inconsistent()) };
    }
    examine(job, link.read(&old.name, Some(&current.id)).await?.ok_or_else(inconsistent)?, may_have_landed).await
}

/// Classifies an unknown remote version. It is adopted if its value is known to Holdfast, and otherwise reported as drift.
pub(super) async fn examine(job: &Job, found: Secret, may_have_landed: bool) -> Outcome {
    let link = &job.link;
    let old = &job.copy;
    let mut copy = job.row();
    let digest = digest(job, &found.value);
    let is_newest =
        job.local_value().await?.is_some_and(|(_, plain)| plain.is_rendered_as(link.kind, &job.route.field, &found.value));
    let was_sent = old.digests.contains(&digest);
    let mut displaced = copy.drift.take().map(|drift| drift.displaced).unwrap_or_default();
    if may_have_landed || (was_sent && old.intent == 0) {
        let found = displaced_before(job, &found.version).await?;
        displaced.extend(found.into_iter().filter(|id| old.drift.iter().all(|known| !known.displaced.contains(id))));
    }
    let owner = if old.remote.is_none() { link.call(|| link.client.owner(&old.name)).await? } else { None };
    let kind = match &old.remote {
        _ if owner.as_ref().is_some_and(|owner| owner.starts_with("holdfast/") && !owner.starts_with(&owner_prefix(job))) => {
            Some(DriftKind::Owned)
        }
        _ if is_newest || was_sent => None,
        Some(_) => (digest != old.digest).then_some(DriftKind::Edited),
        None => Some(DriftKind::Exists),
    };
    if let Some(kind) = kind {
        copy.drift = Some(drift(kind, found.version.id, displaced));
        return Ok(Some(job.update(CopyStep::Drifted, copy)));
    }
    copy.version = 0;
    if is_newest {
        job.set_current(&mut copy);
    }
    mark_owner(job, &mut copy).await?;
    Ok(Some(track_version(job, copy, found.version, digest, displaced)))
}

/// Returns the foreign versions between the row's version and `current`. Azure and Google have no conditional writes, so a push
/// may have displaced (written over) them.
async fn displaced_before(job: &Job, current: &Version) -> Result<Vec<String>, StoreError> {
    let link = &job.link;
    let old = &job.copy;
    if !matches!(link.kind, StoreKind::Azure | StoreKind::Gcp) {
        return Ok(Vec::new());
    }
    let versions = link.call(|| link.client.versions(&old.name)).await?;
    let known_at = versions.iter().position(|version| Some(&version.id) == old.remote.as_ref());
    let known_ms = known_at.and_then(|at| versions[at].created_ms).unwrap_or(old.remote_created_ms);
    let may_be_later = |(at, version): &(usize, Version)| {
        // Azure's times are whole seconds, so a version from the same second as the known one may be later.
        let is_later =
            if link.kind == StoreKind::Azure { version.created_ms.is_none_or(|ms| ms >= known_ms) } else { Some(*at) > known_at };
        is_later && ![old.remote.as_ref(), old.other_remote.as_ref(), Some(&current.id)].contains(&Some(&version.id))
    };
    Ok(foreign_versions(job, versions.into_iter().enumerate().filter(may_be_later).map(|(_, version)| version).collect()).await)
}

fn drift(kind: DriftKind, remote: String, mut displaced: Vec<String>) -> Drift {
    displaced.drain(..displaced.len().saturating_sub(limits::COPY_DISPLACED_MAX));
    Drift { kind, remote: Some(remote), displaced }
}

/// Builds the update that points the row at another remote version.
pub(super) fn track_version(job: &Job, mut copy: StoreCopy, version: Version, digest: u64, displaced: Vec<String>) -> CopyUpdate {
    // After a drift resolution (`version` is 0), the previous remote version is foreign. Do not keep it in `other_remote`, which
    // a later push may retire.
    copy.other_remote = copy.remote.replace(version.id.clone()).filter(|_| job.copy.version > 0);
    copy.remote_created_ms = version.created_ms.unwrap_or(0);
    copy.digest = digest;
    copy.intent = 0;
    if displaced.is_empty() {
        return job.update(CopyStep::Confirmed, copy);
    }
    job.update(CopyStep::Drifted, StoreCopy { drift: Some(drift(DriftKind::Displaced, version.id, displaced)), ..copy })
}

/// Returns the ids of versions with values that Holdfast has neither sent nor stored. An unreadable version is treated as
/// foreign.
pub(super) async fn foreign_versions(job: &Job, versions: Vec<Version>) -> Vec<String> {
    let mut foreign = Vec::new();
    for version in versions {
        let is_ours = match job.link.read(&job.copy.name, Some(&version.id)).await {
            Ok(Some(found)) => job.copy.digests.contains(&digest(job, &found.value)) || job.has_version_with(&found.value).await,
            Ok(None) | Err(_) => false,
        };
        if !is_ours {
            foreign.push(version.id);
        }
    }
    foreign
}

/// Sets the owner mark on the remote secret. If the store rejects the mark, it is not retried: an unmarked copy still syncs,
/// although Holdfast never deletes it.
async fn mark_owner(job: &Job, copy: &mut StoreCopy) -> Result<(), StoreError> {
    let link = &job.link;
    let owner = owner_mark(job, copy.is_created);
    if !copy.is_marked {
        match link.change(|| link.client.set_owner(&job.copy.name, &owner)).await {
            Err(error) if !matches!(error.kind, ErrorKind::Denied | ErrorKind::Invalid) => return Err(error),
            _ => copy.is_marked = true,
        }
    }
    Ok(())
}

/// What the marks of all routes of this environment start with. A copy keeps its mark when another route takes it over.
pub(super) fn owner_prefix(job: &Job) -> String {
    format!("holdfast/{}/{}/", storage_crypto::hex::encode(job.view.state.cluster()), job.environment)
}

pub(super) fn owner_mark(job: &Job, is_created: bool) -> String {
    owner_prefix(job) + &job.route.name.as_str().replace('@', "_") + if is_created { "" } else { ADOPTED }
}
