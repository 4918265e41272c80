//! `metadata/`: reads, writes and deletes KV metadata, and lists secrets.

use super::secret::{KvAttributes, KvSecret};
use super::values::is_state_error;
use super::{Target, client, settings};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::Location;
use crate::vault::paths::{folder_to_holdfast, to_vault};
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::list_all;
use crate::vault::{Vault, mounts};
use node_domain::folder::Folder;
use node_domain::limits::PAGE_ENTRIES_MAX;
use node_domain::secret::VersionState;
use node_domain::state::Environment;
use proto::v1;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use tonic::{Code, Status};

pub(super) async fn read(target: &Target<'_>) -> Result<Reply, Refusal> {
    let request = v1::HistoryRequest { environment: target.environment.clone(), path: target.path.clone() };
    let result = client!(target.call.requester(), secrets_client::SecretsClient).history(request).await;
    result.map_err(|status| if is_state_error(&status) { Refusal::not_found() } else { status.into() })?;
    target.stored().filter(KvSecret::exists).map(|stored| Reply::data(stored.full_metadata())).ok_or_else(Refusal::not_found)
}

/// Applies the request's `custom_metadata`, which replaces `before` or, with PATCH, is merged into it.
fn merge_custom(call: &Call, before: BTreeMap<String, String>) -> Result<BTreeMap<String, String>, Refusal> {
    let sent = match call.raw("custom_metadata") {
        None | Some(Value::Null) => return Ok(before),
        Some(Value::Object(sent)) => sent,
        Some(_) => return Err(Refusal::invalid("error converting input for field \"custom_metadata\": expected a map")),
    };
    let mut custom = if call.verb == Verb::Patch { before } else { BTreeMap::new() };
    for (name, value) in sent {
        let text = match value {
            Value::Null => {
                custom.remove(name);
                continue;
            }
            Value::String(text) => text.clone(),
            Value::Number(_) | Value::Bool(_) => value.to_string(),
            _ => return Err(Refusal::invalid(format!("custom_metadata validation failed: {name:?} is not a string"))),
        };
        custom.insert(name.clone(), text);
    }
    Ok(custom)
}

pub(super) async fn write(target: &Target<'_>) -> Result<Reply, Refusal> {
    let call = target.call;
    if call.field("metadata_cas").is_some() || call.is_on("metadata_cas_required")? {
        return Err(Refusal::invalid("metadata_cas and metadata_cas_required are not supported by Holdfast"));
    }
    let max_versions = call.number_u32("max_versions")?;
    let ttl_ms = call.signed_duration_ms("delete_version_after")?;
    let cas_required = call.flag("cas_required")?;
    // Validate the metadata before anything is created.
    merge_custom(call, BTreeMap::new())?;
    if call.verb == Verb::Patch && !call.is_merge_patch {
        return Err(Refusal::invalid("PATCH requires Content-Type of application/merge-patch+json"));
    }
    if !target.stored().is_some_and(|stored| stored.exists()) {
        if call.verb == Verb::Patch {
            check_may_set(target).await?;
            return Err(audited_not_found(target).await);
        }
        create_empty(target).await?;
    }
    let stored = target.stored().ok_or_else(Refusal::not_found)?;
    let own = stored.own_retention();
    let own = (max_versions.unwrap_or(own.0), ttl_ms.map_or(own.1, |ms| u64::try_from(ms).unwrap_or(0)));
    let effective = target.settings.combine(own.0, own.1);
    let attrs = KvAttributes {
        is_metadata_only: stored.newest() == 0,
        cas_required: cas_required.unwrap_or(stored.attrs.cas_required),
        own_retention: (effective != own).then_some(own),
        ..stored.attrs.clone()
    };
    let entries = attrs.embed(stored.secret.id, merge_custom(call, stored.custom())?).into_iter().collect();
    let current = &stored.secret.about;
    let metadata = v1::Metadata {
        custom: Some(v1::Custom { entries }),
        max_versions: (effective.0 != current.max_versions).then_some(effective.0),
        ttl_ms: (effective.1 != current.ttl_ms.unwrap_or(0)).then_some(effective.1),
        ..Default::default()
    };
    match set(target, metadata).await {
        // Existing metadata may be what exceeds a limit. Callers without permission to change it must not learn that, so they are
        // denied instead.
        Err(status) if status.code() == Code::InvalidArgument => {
            check_may_set(target).await?;
            Err(status.into())
        }
        result => result.map(|()| Reply::NoContent).map_err(Refusal::from),
    }
}

async fn audited_not_found(target: &Target<'_>) -> Refusal {
    read(target).await.err().unwrap_or_else(Refusal::not_found)
}

async fn set(target: &Target<'_>, metadata: v1::Metadata) -> Result<(), Status> {
    let request =
        v1::SetMetadataRequest { environment: target.environment.clone(), path: target.path.clone(), metadata: Some(metadata) };
    client!(target.call.requester(), secrets_client::SecretsClient).set_metadata(request).await?;
    Ok(())
}

/// Checks permission to set metadata before any step that depends on it, by setting the description to its current value.
async fn check_may_set(target: &Target<'_>) -> Result<(), Refusal> {
    if target.stored().is_none() {
        // The secret may have just been created through another node. Authenticating commits an audit record, which brings this
        // node's state up to date.
        target.vault.authenticate(target.call).await?;
    }
    let description = target.stored().map(|stored| stored.secret.about.description.clone()).unwrap_or_default();
    match set(target, v1::Metadata { description: Some(description), ..Default::default() }).await {
        Err(status) if !is_state_error(&status) => Err(status.into()),
        _ => Ok(()),
    }
}

/// Creates a metadata-only secret by writing an empty version that is hidden from Vault clients.
async fn create_empty(target: &Target<'_>) -> Result<(), Refusal> {
    check_may_set(target).await?;
    let newest = target.stored().map_or(0, |stored| stored.secret.newest);
    let put = v1::PutRequest {
        environment: target.environment.clone(),
        path: target.path.clone(),
        value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields::default())) }),
        expect: Some(v1::Expectation { kind: Some(v1::expectation::Kind::Version(newest)) }),
        allow_empty: true,
        ..Default::default()
    };
    match client!(target.call.requester(), secrets_client::SecretsClient).put(put).await {
        Ok(created) => hide(target, created.into_inner().version).await,
        // Another request created it concurrently.
        Err(status) if is_state_error(&status) => Ok(()),
        Err(status) => Err(status.into()),
    }
}

async fn hide(target: &Target<'_>, version: u64) -> Result<(), Refusal> {
    let stored = target.stored().ok_or_else(Refusal::not_found)?;
    let attrs = KvAttributes { version_offset: version, is_metadata_only: true, ..KvAttributes::default() };
    let entries = attrs.embed(stored.secret.id, BTreeMap::new()).into_iter().collect();
    set(target, v1::Metadata { custom: Some(v1::Custom { entries }), ..Default::default() }).await?;
    Ok(())
}

/// Destroys all versions of a secret permanently, clears its metadata and hides it from Vault clients.
pub(in crate::vault) async fn remove(target: &Target<'_>) -> Result<Reply, Refusal> {
    check_may_set(target).await?;
    let request = v1::VersionsRequest {
        environment: target.environment.clone(),
        path: target.path.clone(),
        versions: Vec::new(),
        all: true,
    };
    let destroyed = client!(target.call.requester(), secrets_client::SecretsClient).destroy(request).await;
    match destroyed {
        Ok(destroyed) => target.call.warn_all(destroyed.into_inner().warning),
        Err(status) if !is_state_error(&status) => return Err(status.into()),
        Err(_) => {}
    }
    let Some(stored) = target.stored().filter(KvSecret::exists) else { return Ok(Reply::NoContent) };
    // Keep versions that were written concurrently.
    let first_kept = stored.secret.versions.iter().find(|version| version.state != VersionState::Destroyed);
    let version_offset = first_kept.map_or(stored.secret.newest, |version| version.number - 1);
    let entries =
        KvAttributes { version_offset, ..KvAttributes::default() }.embed(stored.secret.id, BTreeMap::new()).into_iter().collect();
    let current = &stored.secret.about;
    let metadata = v1::Metadata {
        description: (!current.description.is_empty()).then(String::new),
        owner: (!current.owner.is_empty()).then(String::new),
        tags: (!current.tags.is_empty()).then(v1::Tags::default),
        custom: Some(v1::Custom { entries }),
        max_versions: (current.max_versions > 0).then_some(0),
        ttl_ms: current.ttl_ms.filter(|ms| *ms > 0).map(|_| 0),
        ..Default::default()
    };
    set(target, metadata).await?;
    Ok(Reply::NoContent)
}

/// Returns the native path of the folder to list, which is empty or ends in `/`.
fn folder(location: &Location, path: &str) -> String {
    format!("{}{}", location.folder, folder_to_holdfast(path))
}

/// In Vault, a denial on a name also denies listing the folder of that name, with or without a trailing slash.
async fn check_not_denied(vault: &Vault, call: &Call, location: &Location, path: &str) -> Result<(), Refusal> {
    let folder = folder(location, path);
    let name = (!path.is_empty()).then(|| folder.trim_end_matches('/').to_owned());
    for candidate in name.into_iter().chain([folder]) {
        vault.check_not_denied(call, &location.environment, &[("list", candidate)]).await?;
    }
    Ok(())
}

pub(super) async fn list(vault: &Vault, call: &Call, location: &Location, path: &str) -> Result<Reply, Refusal> {
    let listed = list_entries(vault, call, location, path, |_| Value::Null).await?;
    Reply::keys(listed.into_iter().map(|(name, _)| name).collect())
}

/// As `list`, with the metadata of each secret.
pub(super) async fn list_in_detail(vault: &Vault, call: &Call, location: &Location, path: &str) -> Result<Reply, Refusal> {
    let listed = list_entries(vault, call, location, path, KvSecret::full_metadata).await?;
    if listed.is_empty() {
        return Err(Refusal::not_found());
    }
    let names: Vec<&String> = listed.iter().map(|(name, _)| name).collect();
    let info: Map<String, Value> = listed.iter().filter(|(name, _)| !name.ends_with('/')).cloned().collect();
    Ok(Reply::data(json!({ "keys": names, "key_info": info })))
}

/// Returns the visible names in a folder, each with the result of `describe` for its secret. A scan is recursive.
async fn list_entries(
    vault: &Vault,
    call: &Call,
    location: &Location,
    path: &str,
    describe: fn(&KvSecret) -> Value,
) -> Result<Vec<(String, Value)>, Refusal> {
    check_not_denied(vault, call, location, path).await?;
    let folder = folder(location, path);
    let request = v1::ListRequest {
        environment: location.environment.clone(),
        prefix: folder.clone(),
        limit: u32::try_from(PAGE_ENTRIES_MAX).unwrap_or(u32::MAX),
        recursive: call.is_scan,
        include_deleted: true,
        names_only: true,
        ..Default::default()
    };
    let entries = list_all(call, request).await;
    let mut entries = entries.map_err(|status| if is_state_error(&status) { Refusal::not_found() } else { status.into() })?;
    if call.is_scan {
        drop_denied_folders(vault, call, location, &folder, &mut entries);
    }
    let env = vault.environment(&location.environment);
    let to_item = |entry: &v1::ListEntry| {
        let details = describe_visible(env.as_ref()?, &entry.path, describe)?;
        Some((to_vault(&entry.path[folder.len()..]), details))
    };
    let names: BTreeMap<String, Value> = entries.iter().filter_map(to_item).collect();
    let after = call.text("after")?.unwrap_or_default();
    let limit = call.number("limit")?.filter(|limit| *limit > 0).and_then(|limit| usize::try_from(limit).ok());
    Ok(names.into_iter().filter(|(name, _)| *name > after || after.is_empty()).take(limit.unwrap_or(usize::MAX)).collect())
}

/// Removes from a scan of `folder` every subfolder that [`check_not_denied`] would not let the caller list.
fn drop_denied_folders(vault: &Vault, call: &Call, location: &Location, folder: &str, entries: &mut Vec<v1::ListEntry>) {
    let mut cache: BTreeMap<String, bool> = BTreeMap::new();
    let mut is_denied = |path: &str| {
        *cache
            .entry(path.to_owned())
            .or_insert_with(|| vault.is_denied(call, &location.environment, &[("list", path.to_owned())]))
    };
    entries.retain(|entry| {
        let mut slashes = entry.path.match_indices('/').map(|(at, _)| at).filter(|at| *at >= folder.len());
        !slashes.any(|at| is_denied(&entry.path[..at]) || is_denied(&entry.path[..=at]))
    });
}

/// Applies `describe` to the secret at `path` if Vault clients can see it. A folder yields null if anything in it is visible.
fn describe_visible(env: &Environment, path: &str, describe: fn(&KvSecret) -> Value) -> Option<Value> {
    if path.ends_with('/') {
        let folder = Folder::parse(path).ok()?;
        return env.under(&folder, "").any(|secret| KvSecret::new(secret.clone()).exists()).then_some(Value::Null);
    }
    env.secrets.get(path).cloned().map(KvSecret::new).filter(KvSecret::exists).map(|stored| describe(&stored))
}

/// Removes all secrets and the KV settings of a mount that is being disabled.
pub(in crate::vault) async fn remove_all(vault: &Vault, call: &Call, mount: &mounts::Mount) -> Result<(), Refusal> {
    let env = vault.environment(&mount.location.environment);
    let (Some(env), Ok(folder)) = (env, Folder::parse(&mount.location.folder)) else { return Ok(()) };
    for secret in env.under(&folder, "") {
        if KvSecret::new(secret.clone()).exists() {
            remove(&Target::at(vault, call, &mount.location.environment, secret.path.as_str())).await?;
        }
    }
    settings::delete(vault, call, &mount.location).await
}
