//! What is known of secrets besides their values, and which there are.

use super::secret::{Known, Marks};
use super::values::is_of_state;
use super::{Target, client, settings};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::Place;
use crate::vault::paths::{folder_to_holdfast, to_vault};
use crate::vault::reply::{Answer, Refusal};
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

pub(super) async fn read(target: &Target<'_>) -> Result<Answer, Refusal> {
    let asked = v1::HistoryRequest { environment: target.environment.clone(), path: target.path.clone() };
    let told = client!(target.call.asker(), secrets_client::SecretsClient).history(asked).await;
    told.map_err(|status| if is_of_state(&status) { Refusal::missing() } else { status.into() })?;
    target.known().filter(Known::is_there).map(|known| Answer::data(known.whole())).ok_or_else(Refusal::missing)
}

/// Custom metadata as the client sends it: all of it, or with PATCH what changes.
fn custom(call: &Call, before: BTreeMap<String, String>) -> Result<BTreeMap<String, String>, Refusal> {
    let sent = match call.raw("custom_metadata") {
        None | Some(Value::Null) => return Ok(before),
        Some(Value::Object(sent)) => sent,
        Some(_) => return Err(Refusal::bad("error converting input for field \"custom_metadata\": expected a map")),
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
            _ => return Err(Refusal::bad(format!("custom_metadata validation failed: {name:?} is not a string"))),
        };
        custom.insert(name.clone(), text);
    }
    Ok(custom)
}

pub(super) async fn write(target: &Target<'_>) -> Result<Answer, Refusal> {
    let call = target.call;
    if call.field("metadata_cas").is_some() || call.is_on("metadata_cas_required")? {
        return Err(Refusal::bad("metadata_cas and metadata_cas_required are not supported by Holdfast"));
    }
    let max_versions = call.number_u32("max_versions")?;
    let (ttl_ms, cas_required) = (call.duration_ms("delete_version_after")?, call.flag("cas_required")?);
    // A request with wrong metadata is refused before anything is made for it.
    custom(call, BTreeMap::new())?;
    if call.verb == Verb::Patch && !call.is_merge_patch {
        return Err(Refusal::bad("PATCH requires Content-Type of application/merge-patch+json"));
    }
    if !target.known().is_some_and(|known| known.is_there()) {
        if call.verb == Verb::Patch {
            check_may_set(target).await?;
            return Err(missing_but_asked(target).await);
        }
        make(target).await?;
    }
    let known = target.known().ok_or_else(Refusal::missing)?;
    let own = known.own();
    let own = (max_versions.unwrap_or(own.0), ttl_ms.map_or(own.1, |ms| u64::try_from(ms).unwrap_or(0)));
    let wanted = target.settings.with(own);
    let marks = Marks {
        is_kept: known.newest() == 0,
        cas_required: cas_required.unwrap_or(known.marks.cas_required),
        own: (wanted != own).then_some(own),
        ..known.marks.clone()
    };
    let entries = marks.within(known.secret.id, custom(call, known.custom())?).into_iter().collect();
    let about = &known.secret.about;
    let metadata = v1::Metadata {
        custom: Some(v1::Custom { entries }),
        max_versions: (wanted.0 != about.max_versions).then_some(wanted.0),
        ttl_ms: (wanted.1 != about.ttl_ms.unwrap_or(0)).then_some(wanted.1),
        ..Default::default()
    };
    match set(target, metadata).await {
        // The metadata may exceed a limit only because of what is there already. Callers without the right to change it must not learn
        // that, so they are refused for the missing right.
        Err(status) if status.code() == Code::InvalidArgument => {
            check_may_set(target).await?;
            Err(status.into())
        }
        done => done.map(|()| Answer::Nothing).map_err(Refusal::from),
    }
}

async fn missing_but_asked(target: &Target<'_>) -> Refusal {
    read(target).await.err().unwrap_or_else(Refusal::missing)
}

async fn set(target: &Target<'_>, metadata: v1::Metadata) -> Result<(), Status> {
    let asked =
        v1::SetMetadataRequest { environment: target.environment.clone(), path: target.path.clone(), metadata: Some(metadata) };
    client!(target.call.asker(), secrets_client::SecretsClient).set_metadata(asked).await?;
    Ok(())
}

/// Refuses whoever may not set metadata, before anything is done that needs it afterwards: the description is set to what it is.
async fn check_may_set(target: &Target<'_>) -> Result<(), Refusal> {
    if target.known().is_none() {
        // It may be new: once the caller's record is known here, so is everything before it.
        target.vault.recognize(target.call).await?;
    }
    let description = target.known().map(|known| known.secret.about.description.clone()).unwrap_or_default();
    match set(target, v1::Metadata { description: Some(description), ..Default::default() }).await {
        Err(status) if !is_of_state(&status) => Err(status.into()),
        _ => Ok(()),
    }
}

/// Metadata without a value stands beside an empty version, which clients of Vault are not shown.
async fn make(target: &Target<'_>) -> Result<(), Refusal> {
    check_may_set(target).await?;
    let newest = target.known().map_or(0, |known| known.secret.newest);
    let put = v1::PutRequest {
        environment: target.environment.clone(),
        path: target.path.clone(),
        value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields::default())) }),
        expect: Some(v1::Expectation { kind: Some(v1::expectation::Kind::Version(newest)) }),
        metadata: None,
    };
    match client!(target.call.asker(), secrets_client::SecretsClient).put(put).await {
        Ok(made) => hide(target, made.into_inner().version).await,
        // Somebody else has made it meanwhile.
        Err(status) if is_of_state(&status) => Ok(()),
        Err(status) => Err(status.into()),
    }
}

async fn hide(target: &Target<'_>, made: u64) -> Result<(), Refusal> {
    let known = target.known().ok_or_else(Refusal::missing)?;
    let marks = Marks { after: made, is_kept: true, ..Marks::default() };
    let entries = marks.within(known.secret.id, BTreeMap::new()).into_iter().collect();
    set(target, v1::Metadata { custom: Some(v1::Custom { entries }), ..Default::default() }).await?;
    Ok(())
}

/// Takes a secret away with all its versions: values and keys go for good, and clients of Vault find nothing there.
pub(in crate::vault) async fn remove(target: &Target<'_>) -> Result<Answer, Refusal> {
    check_may_set(target).await?;
    let asked = v1::VersionsRequest {
        environment: target.environment.clone(),
        path: target.path.clone(),
        versions: Vec::new(),
        all: true,
    };
    let destroyed = client!(target.call.asker(), secrets_client::SecretsClient).destroy(asked).await;
    match destroyed {
        Ok(destroyed) => target.call.warn_all(destroyed.into_inner().warning),
        Err(status) if !is_of_state(&status) => return Err(status.into()),
        Err(_) => {}
    }
    let Some(known) = target.known().filter(Known::is_there) else { return Ok(Answer::Nothing) };
    // What somebody has put meanwhile is his, and stays.
    let first_kept = known.secret.versions.iter().find(|version| version.state != VersionState::Destroyed);
    let after = first_kept.map_or(known.secret.newest, |version| version.number - 1);
    let entries = Marks { after, ..Marks::default() }.within(known.secret.id, BTreeMap::new()).into_iter().collect();
    let about = &known.secret.about;
    let metadata = v1::Metadata {
        description: (!about.description.is_empty()).then(String::new),
        owner: (!about.owner.is_empty()).then(String::new),
        tags: (!about.tags.is_empty()).then(v1::Tags::default),
        custom: Some(v1::Custom { entries }),
        max_versions: (about.max_versions > 0).then_some(0),
        ttl_ms: about.ttl_ms.filter(|ms| *ms > 0).map(|_| 0),
        ..Default::default()
    };
    set(target, metadata).await?;
    Ok(Answer::Nothing)
}

/// The folder that a listing is about, as Holdfast writes it: empty, or ends in `/`.
fn folder(place: &Place, path: &str) -> String {
    format!("{}{}", place.folder, folder_to_holdfast(path))
}

/// In Vault whoever is denied a name cannot list the folder of that name, either, whether he writes a slash behind it or not.
async fn check_not_denied(vault: &Vault, call: &Call, place: &Place, path: &str) -> Result<(), Refusal> {
    let folder = folder(place, path);
    let name = (!path.is_empty()).then(|| folder.trim_end_matches('/').to_owned());
    for asked in name.into_iter().chain([folder]) {
        vault.check_not_denied(call, &place.environment, &[("list", asked)]).await?;
    }
    Ok(())
}

pub(super) async fn list(vault: &Vault, call: &Call, place: &Place, path: &str) -> Result<Answer, Refusal> {
    let listed = listed(vault, call, place, path, |_| Value::Null).await?;
    Answer::keys(listed.into_iter().map(|(name, _)| name).collect())
}

/// As `list`, with the metadata of each secret.
pub(super) async fn list_in_detail(vault: &Vault, call: &Call, place: &Place, path: &str) -> Result<Answer, Refusal> {
    let listed = listed(vault, call, place, path, Known::whole).await?;
    if listed.is_empty() {
        return Err(Refusal::missing());
    }
    let names: Vec<&String> = listed.iter().map(|(name, _)| name).collect();
    let info: Map<String, Value> = listed.iter().filter(|(name, _)| !name.ends_with('/')).cloned().collect();
    Ok(Answer::data(json!({ "keys": names, "key_info": info })))
}

/// The names that clients of Vault see in a folder, each with what `tell` says of its secret. A scan has those of all depths.
async fn listed(
    vault: &Vault,
    call: &Call,
    place: &Place,
    path: &str,
    tell: fn(&Known) -> Value,
) -> Result<Vec<(String, Value)>, Refusal> {
    check_not_denied(vault, call, place, path).await?;
    let folder = folder(place, path);
    let asked = v1::ListRequest {
        environment: place.environment.clone(),
        prefix: folder.clone(),
        limit: u32::try_from(PAGE_ENTRIES_MAX).unwrap_or(u32::MAX),
        recursive: call.is_scan,
        include_deleted: true,
        names_only: true,
        ..Default::default()
    };
    let entries = list_all(call, asked).await;
    let mut entries = entries.map_err(|status| if is_of_state(&status) { Refusal::missing() } else { status.into() })?;
    if call.is_scan {
        drop_denied_folders(vault, call, place, &folder, &mut entries);
    }
    let home = vault.environment(&place.environment);
    let named = |entry: &v1::ListEntry| {
        let told = visible(home.as_ref()?, &entry.path, tell)?;
        Some((to_vault(&entry.path[folder.len()..]), told))
    };
    let names: BTreeMap<String, Value> = entries.iter().filter_map(named).collect();
    let after = call.text("after")?.unwrap_or_default();
    let limit = call.number("limit")?.filter(|limit| *limit > 0).and_then(|limit| usize::try_from(limit).ok());
    Ok(names.into_iter().filter(|(name, _)| *name > after || after.is_empty()).take(limit.unwrap_or(usize::MAX)).collect())
}

/// A scan of `folder` leaves out each folder below it that [`check_not_denied`] keeps the caller from listing.
fn drop_denied_folders(vault: &Vault, call: &Call, place: &Place, folder: &str, entries: &mut Vec<v1::ListEntry>) {
    let mut judged: BTreeMap<String, bool> = BTreeMap::new();
    let mut is_denied = |path: &str| {
        *judged.entry(path.to_owned()).or_insert_with(|| vault.is_denied(call, &place.environment, &[("list", path.to_owned())]))
    };
    entries.retain(|entry| {
        let mut slashes = entry.path.match_indices('/').map(|(at, _)| at).filter(|at| *at >= folder.len());
        !slashes.any(|at| is_denied(&entry.path[..at]) || is_denied(&entry.path[..=at]))
    });
}

/// What `tell` says of the secret at a path, if clients of Vault see it. They see a folder as long as they see anything in it.
fn visible(home: &Environment, path: &str, tell: fn(&Known) -> Value) -> Option<Value> {
    if path.ends_with('/') {
        let folder = Folder::parse(path).ok()?;
        return home.under(&folder, "").any(|secret| Known::new(secret.clone()).is_there()).then_some(Value::Null);
    }
    home.secrets.get(path).cloned().map(Known::new).filter(Known::is_there).map(|known| tell(&known))
}

/// Removes everything of a mount that is taken away.
pub(in crate::vault) async fn remove_all(vault: &Vault, call: &Call, mount: &mounts::Mount) -> Result<(), Refusal> {
    let home = vault.environment(&mount.place.environment);
    let (Some(home), Ok(folder)) = (home, Folder::parse(&mount.place.folder)) else { return Ok(()) };
    for secret in home.under(&folder, "") {
        if Known::new(secret.clone()).is_there() {
            remove(&Target::at(vault, call, &mount.place.environment, secret.path.as_str())).await?;
        }
    }
    settings::forget(vault, call, &mount.place).await
}
