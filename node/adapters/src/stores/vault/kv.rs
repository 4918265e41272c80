//! Version 2 of the KV engine. Writes are conditional through `cas`.

use std::collections::BTreeMap;
use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::session::Session;
use super::{check, folder_of};
use crate::stores::http::{Effect, items};
use crate::stores::store::OWNER_TAG;
use crate::stores::{
    Access, Attributes, Cause, DeniedFolder, Entry, ErrorKind, Metadata, Origin, Page, Permissions, RemoteState, Reply, Secret,
    SecretStore, StoreError, Version, Write, WriteResult, vault_fields, version_id,
};

/// Vault lists one folder per request. A page takes as many as it can in this time.
const PAGE_TIME: Duration = Duration::from_secs(2);
const PAGE_ENTRIES: usize = 10_000;
/// The allowed clock skew. A deletion time further in the future was scheduled by `delete_version_after`, so the version is still
/// readable. A nearer one is treated as already passed.
const CLOCK_SKEW_S: i64 = 60;

pub(super) struct Kv(pub(super) Session);

/// The metadata of a secret.
#[derive(Default)]
struct History {
    /// The highest version number, deleted or not.
    newest: u64,
    /// The versions that are still known, and whether each is readable.
    versions: BTreeMap<u64, (Version, bool)>,
    owner: Option<String>,
    exists: bool,
    created_ms: Option<u64>,
    /// Its metadata was written before its first version. Otherwise both have the same creation time.
    was_created_empty: bool,
}

impl History {
    fn readable(&self, number: u64) -> Option<&Version> {
        self.versions.get(&number).filter(|(_, is_readable)| *is_readable).map(|(version, _)| version)
    }

    fn current(&self) -> Option<&Version> {
        self.readable(self.newest)
    }

    fn state(&self) -> RemoteState {
        match self.current() {
            Some(version) => RemoteState::Present(version.clone()),
            None if self.newest > 0 => RemoteState::Deleted,
            None if self.exists => RemoteState::Empty,
            None => RemoteState::Absent,
        }
    }

    fn is_at(&self, expected: Option<&str>) -> bool {
        self.current().map(|version| version.id.as_str()) == expected
    }

    /// The version that an earlier write with this condition would have created.
    fn successor(&self, expected: Option<&str>) -> Option<&Version> {
        let previous = match expected {
            Some(id) => {
                version_id::number(id).filter(|number| self.versions.get(number).is_some_and(|(known, _)| known.id == id))?
            }
            None => self.versions.iter().rev().find(|(_, (_, is_readable))| !is_readable).map_or(0, |(number, _)| *number),
        };
        self.readable(previous.saturating_add(1))
    }
}

impl Kv {
    async fn history(&self, name: &str) -> Result<History, StoreError> {
        let Some(data) = self.0.fetch(&self.0.path("metadata", name)).await? else { return Ok(History::default()) };
        let newest = data["current_version"].as_u64().ok_or_else(|| StoreError::malformed("current_version"))?;
        let horizon_s = self.0.node.now().as_second() + CLOCK_SKEW_S;
        let mut versions = BTreeMap::new();
        for (number, version) in data["versions"].as_object().into_iter().flatten() {
            let number = number.parse().map_err(|_| StoreError::malformed("version number"))?;
            let is_deleted = version_id::timestamp(&version["deletion_time"]).is_some_and(|time| time.as_second() <= horizon_s);
            let is_readable = !is_deleted && version["destroyed"] != true;
            versions.insert(number, (version_id::numbered(number, &version["created_time"])?, is_readable));
        }
        let owner = data["custom_metadata"][OWNER_TAG].as_str().map(str::to_owned);
        let times =
            version_id::timestamp(&data["created_time"]).zip(version_id::timestamp(&data["versions"]["1"]["created_time"]));
        Ok(History {
            newest,
            versions,
            owner,
            exists: true,
            created_ms: version_id::timestamp(&data["created_time"]).and_then(|time| time.as_millisecond().try_into().ok()),
            was_created_empty: times.is_some_and(|(secret, first)| secret < first),
        })
    }

    /// Adds a version if the highest version number is `cas`. Returns `None` on a check-and-set mismatch.
    async fn put(&self, write: &Write<'_>, cas: u64) -> Result<Option<WriteResult>, StoreError> {
        let mut body = json!({ "options": { "cas": cas } });
        body["data"] = vault_fields::encode(write.value.expose());
        let path = self.0.path("data", write.name);
        let response = match self.0.send(Method::POST, &path, Some(&body), Effect::Changes).await {
            // Integrated storage reports an entry over its size limit as a server error.
            Err(error) if error.cause == Some(Cause::ValueTooLarge) => return Err(StoreError::invalid(error.message)),
            other => other?,
        };
        if response.status == 400 && response.explanation().contains("check-and-set") {
            return Ok(None);
        }
        let data = response.into_body()?["data"].take();
        let custom = &data["custom_metadata"];
        let origin = match (write.expected, cas) {
            (None, 0) if custom.as_object().is_none_or(serde_json::Map::is_empty) => Origin::Created,
            (None, 1..) => Origin::Restored { owner: custom[OWNER_TAG].as_str().map(str::to_owned) },
            _ => Origin::Existing,
        };
        Ok(Some(WriteResult::new(version_of(&data).map_err(StoreError::after_change)?, false, origin)))
    }

    async fn write_value(&self, write: &Write<'_>) -> Result<WriteResult, StoreError> {
        // A new secret takes one request. An update reads the metadata first, because `cas` compares only the number.
        if write.expected.is_none()
            && let Some(written) = self.put(write, 0).await?
        {
            return Ok(written);
        }
        let mut history = self.history(write.name).await?;
        if history.is_at(write.expected) {
            if let Some(written) = self.put(write, history.newest).await? {
                return Ok(written);
            }
            history = self.history(write.name).await?;
        }
        if let Some(candidate) = history.successor(write.expected)
            && let Some(secret) = self.read(write.name, Some(&candidate.id)).await?
            && vault_fields::are_same(secret.value.expose(), write.value.expose())
        {
            return Ok(WriteResult::new(secret.version, true, Origin::Existing));
        }
        Err(StoreError::conflict(write.name, write.expected))
    }
}

fn version_of(metadata: &Value) -> Result<Version, StoreError> {
    let number = metadata["version"].as_u64().ok_or_else(|| StoreError::malformed("version number"))?;
    version_id::numbered(number, &metadata["created_time"])
}

impl SecretStore for Kv {
    fn check<'a>(&'a self, access: Access, prefix: &'a str) -> Reply<'a, Permissions> {
        Box::pin(async move {
            let mut permissions = check(&self.0, access, prefix).await?;
            // Capabilities on the prefix do not show a rule that denies one folder below it. Only a pull lists folders.
            if permissions.missing.is_empty() && !access.write {
                let mount = self.0.settings.mount();
                let denied = self.list(prefix, None).await?.denied;
                permissions.missing_in_folders =
                    denied.iter().map(|folder| format!("list on {mount}/metadata/{}", folder.prefix)).collect();
            }
            Ok(permissions)
        })
    }

    /// The page token is the folders that are still to be listed, one per line.
    fn list<'a>(&'a self, prefix: &'a str, page: Option<&'a str>) -> Reply<'a, Page> {
        Box::pin(async move {
            let mut folders: Vec<String> = page.unwrap_or(folder_of(prefix)).split('\n').map(str::to_owned).collect();
            let mut entries = Vec::new();
            let mut denied = Vec::new();
            let deadline = Instant::now() + PAGE_TIME;
            while let Some(folder) = folders.pop() {
                let data = match self.0.fetch(&format!("{}?list=true", self.0.path("metadata", &folder))).await {
                    Err(error) if error.kind == ErrorKind::Denied && folder != folder_of(prefix) => {
                        denied.push(DeniedFolder { prefix: folder.clone(), error });
                        Value::Null
                    }
                    listed => listed?.unwrap_or_default(),
                };
                let names = items(&data["keys"]).iter().filter_map(Value::as_str).map(|key| format!("{folder}{key}"));
                for name in names.filter(|name| name.starts_with(prefix) && *name != folder) {
                    match name.strip_suffix('/') {
                        Some(inner) if self.0.settings.kind.check_name(inner).is_ok() => folders.push(name),
                        // A folder that cannot be addressed is listed as a name, so that reading it fails visibly.
                        _ => entries.push(Entry { name, version: None }),
                    }
                }
                if entries.len() >= PAGE_ENTRIES || Instant::now() >= deadline {
                    break;
                }
            }
            Ok(Page { entries, denied, next: (!folders.is_empty()).then(|| folders.join("\n")) })
        })
    }

    fn describe<'a>(&'a self, name: &'a str) -> Reply<'a, Metadata> {
        Box::pin(async move { Ok(self.history(name).await?.state().into()) })
    }

    fn attributes<'a>(&'a self, name: &'a str) -> Reply<'a, Attributes> {
        Box::pin(async move {
            let History { was_created_empty, created_ms, .. } = self.history(name).await?;
            Ok(Attributes { is_foreign: was_created_empty, created_ms, ..Attributes::default() })
        })
    }

    fn versions<'a>(&'a self, name: &'a str) -> Reply<'a, Vec<Version>> {
        Box::pin(async move {
            let versions = self.history(name).await?.versions.into_values();
            Ok(versions.filter_map(|(version, is_readable)| is_readable.then_some(version)).collect())
        })
    }

    fn read<'a>(&'a self, name: &'a str, id: Option<&'a str>) -> Reply<'a, Option<Secret>> {
        Box::pin(async move {
            // Version 0 is the current one.
            let Some(number) = id.map_or(Some(0), version_id::number) else { return Ok(None) };
            let Some(data) = self.0.fetch(&format!("{}?version={number}", self.0.path("data", name))).await? else {
                return Ok(None);
            };
            let version = version_of(&data["metadata"])?;
            let is_wanted = id.is_none_or(|id| id == version.id) && data["data"].is_object();
            Ok(is_wanted.then(|| Secret { version, value: vault_fields::decode(&data["data"]).into() }))
        })
    }

    fn write<'a>(&'a self, write: &'a Write<'a>) -> Reply<'a, WriteResult> {
        Box::pin(async move {
            let written = self.write_value(write).await?;
            if let (Some(owner), None) = (write.owner, write.expected) {
                // An equal secret that was already there may belong to someone else.
                if !written.is_repeat || self.history(write.name).await.map_err(StoreError::after_change)?.owner.is_none() {
                    self.set_owner(write.name, owner).await.map_err(StoreError::after_change)?;
                }
            }
            Ok(written)
        })
    }

    fn delete<'a>(&'a self, name: &'a str, expected: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            let history = self.history(name).await?;
            if history.is_at(None) {
                return Ok(());
            }
            if !history.is_at(Some(expected)) {
                return Err(StoreError::conflict(name, Some(expected)));
            }
            // By number, so that a version that is added meanwhile stays.
            let body = json!({ "versions": [history.newest] });
            self.0.send(Method::POST, &self.0.path("delete", name), Some(&body), Effect::Changes).await?.into_body().map(drop)
        })
    }

    fn owner<'a>(&'a self, name: &'a str) -> Reply<'a, Option<String>> {
        Box::pin(async move { Ok(self.history(name).await?.owner) })
    }

    fn set_owner<'a>(&'a self, name: &'a str, owner: &'a str) -> Reply<'a, ()> {
        Box::pin(async move {
            let body = json!({ "custom_metadata": { OWNER_TAG: owner } });
            let response = self.0.send(Method::PATCH, &self.0.path("metadata", name), Some(&body), Effect::Changes).await?;
            if response.status == 404 { Err(StoreError::conflict(name, Some(""))) } else { response.into_body().map(drop) }
        })
    }
}
