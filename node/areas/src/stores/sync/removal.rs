//! Removing the copy of one secret. It needs proof that Holdfast created the copy, and that nothing else depends on it.

use super::inspect::{foreign_versions, owner_prefix};
use super::job::{Job, Outcome, inconsistent};
use super::planner::Task;
use crate::stores::names::pulled_path;
use node_adapters::stores::{RemoteState, StoreError, Version};
use node_domain::State;
use node_domain::areas::stores::{CopyStep, Direction, Store, StoreCopy, StoreKind};
use node_domain::ids::EnvironmentName;
use std::collections::HashSet;
use std::sync::Arc;

/// How far a store's clock may be behind.
const CLOCK_SKEW_MS: u64 = 60_000;
const CHANGED: &str = "someone has changed it in the store";
const NOT_CREATED: &str = "Holdfast did not create it, or cannot be sure that it did";

/// A row of any store and environment that has the remote name of a copy that is to be removed.
pub(super) type SameNameRow = (EnvironmentName, Arc<StoreCopy>);

/// Finds the rows that share a remote name with a copy that this batch removes.
///
/// The same server can be configured as several stores, so this scans all rows of the cluster, once per batch.
pub(super) async fn find_same_name(jobs: &[Job]) -> Vec<SameNameRow> {
    let names: HashSet<String> =
        jobs.iter().filter(|job| job.task == Task::Remove).map(|job| job.copy.name.to_ascii_lowercase()).collect();
    let Some(view) = jobs.first().filter(|_| !names.is_empty()).map(|job| job.view.clone()) else { return Vec::new() };
    let walk = move || {
        let mut found = Vec::new();
        for (environment, stores) in view.state.areas().stores.environments() {
            let rows = stores.all_copies().filter(|copy| names.contains(&copy.name.to_ascii_lowercase()));
            found.extend(rows.map(|copy| (environment.clone(), copy.clone())));
        }
        found
    };
    raft::offload(walk).await.expect("listing rows does not panic")
}

/// Deletes the remote secret if that is safe. Otherwise leaves it in the store and stops tracking it, and an alert gives the
/// reason.
pub(super) async fn remove(job: &Job, same_name_rows: &[SameNameRow]) -> Outcome {
    let link = &job.link;
    let name = &job.copy.name;
    let found = link.describe(name).await?;
    let reason = match &found.state {
        RemoteState::Absent | RemoteState::Empty | RemoteState::Deleted => None,
        RemoteState::Disabled(_) => Some("someone has disabled it in the store".to_owned()),
        RemoteState::Present(_) if found.is_rotated_by_store => Some("the store rotates it".to_owned()),
        RemoteState::Present(current) => reason_to_keep(job, current, same_name_rows).await?,
    };
    if let Some(error) = reason {
        let released = job.update(CopyStep::Released, StoreCopy { error, ..job.row() });
        return if link.is_down() { Err(inconsistent()) } else { Ok(Some(released)) };
    }
    if let Some(current) = found.state.current() {
        link.change(|| link.client.delete(name, &current.id)).await?;
    }
    Ok(Some(job.update(CopyStep::Removed, job.row())))
}

/// Why the copy must stay, if it must.
async fn reason_to_keep(job: &Job, current: &Version, same_name_rows: &[SameNameRow]) -> Result<Option<String>, StoreError> {
    let link = &job.link;
    let old = &job.copy;
    let is_unchanged = Some(&current.id) == old.remote.as_ref() || foreign_versions(job, vec![current.clone()]).await.is_empty();
    if !old.is_created {
        return Ok(Some(NOT_CREATED.to_owned()));
    }
    if !is_unchanged || old.drift.is_some() {
        return Ok(Some(CHANGED.to_owned()));
    }
    if is_pulled(job)
        || same_name_rows.iter().any(|(environment, other)| {
            is_same_secret(job, current, environment, other) && is_in_use(&job.view.state, environment, other)
        })
    {
        return Ok(Some("another route uses it".to_owned()));
    }
    // A missing owner mark is acceptable if it has not been set yet: large batches defer Vault's marks.
    let owner = link.call(|| link.client.owner(&old.name)).await?;
    if owner.map_or(old.is_marked, |owner| !owner.starts_with(&owner_prefix(job))) {
        return Ok(Some("it does not have the owner mark of this environment".to_owned()));
    }
    // Release 0.2.0 recorded every secret without a value as created, so the row alone is no proof.
    let attributes = link.call(|| link.client.attributes(&old.name)).await?;
    let times = attributes.created_ms.zip(job.secret.as_ref().filter(|secret| secret.id == old.secret));
    let predates_secret = times.is_some_and(|(copy_ms, secret)| copy_ms.saturating_add(CLOCK_SKEW_MS) < secret.created.as_ms());
    Ok(if attributes.is_foreign || predates_secret {
        Some(NOT_CREATED.to_owned())
    } else if !attributes.aliases.is_empty() {
        Some(format!("readers may use its aliases {:?}", attributes.aliases))
    } else if !attributes.replicas.is_empty() {
        Some(format!("someone replicates it to {:?}", attributes.replicas))
    } else {
        None
    })
}

/// Whether a pull route covers the remote name. Checking rows is not enough, because such a route creates its row only in its
/// next scan.
fn is_pulled(job: &Job) -> bool {
    job.view.state.areas().stores.environments().any(|(environment, stores)| {
        let is_here = |store: &Arc<Store>| is_same_backend(&job.link.store, store, *environment == job.environment);
        stores.routes.values().filter(|route| route.direction == Direction::Pull).any(|route| {
            route.stores().filter_map(|name| stores.stores.get(name)).any(is_here)
                && pulled_path(route, job.link.kind, &job.copy.name).is_some()
        })
    })
}

/// Whether another row refers to the same remote secret. Version ids are unique, so a shared id proves that even if the stores
/// have different addresses.
fn is_same_secret(job: &Job, current: &Version, environment: &EnvironmentName, other: &StoreCopy) -> bool {
    let own = &job.copy;
    let store = &job.link.store;
    let stores = job.view.state.areas().stores.of(environment);
    let is_own_row = *environment == job.environment && (&other.store, &other.path) == (&own.store, &own.path);
    let is_same_name = other.name == own.name || (store.kind == StoreKind::Azure && other.name.eq_ignore_ascii_case(&own.name));
    if is_own_row || !is_same_name {
        return false;
    }
    let ids = [Some(&current.id), own.other_remote.as_ref()];
    other.remote.iter().chain(&other.other_remote).any(|id| ids.contains(&Some(id)))
        || stores.stores.get(&other.store).is_some_and(|entry| is_same_backend(store, entry, *environment == job.environment))
}

/// Whether two stores point at the same backend. At AWS and Google, the credential determines the account unless `role` or
/// `project` is set.
fn is_same_backend(first: &Store, other: &Store, is_same_environment: bool) -> bool {
    let is_same = |option: &str| first.options.get(option) == other.options.get(option);
    let is_same_login = first.credential == other.credential && (is_same_environment || first.credential.is_none());
    let is_same_account = |option: &str| is_same(option) && (first.options.contains_key(option) || is_same_login);
    first.kind == other.kind
        && ["endpoint", "region", "mount", "namespace"].into_iter().all(is_same)
        && match first.kind {
            StoreKind::Vault | StoreKind::Azure => true,
            StoreKind::Aws => is_same_account("role"),
            StoreKind::Gcp => is_same_account("project"),
        }
}

/// Whether another row's route still needs the remote secret. It does not if it never synced the secret, or is removing its copy
/// too.
fn is_in_use(state: &State, environment: &EnvironmentName, copy: &StoreCopy) -> bool {
    let secret = state.environment(environment).ok().and_then(|env| env.secrets.get(&copy.path));
    let route = state.areas().stores.of(environment).routes.get(&copy.route);
    (copy.remote.is_some() || copy.version > 0 || (copy.intent != 0 && !copy.has_problem()))
        && route.is_some_and(|route| !route.removes_copy_of(secret.map(Arc::as_ref)))
}
