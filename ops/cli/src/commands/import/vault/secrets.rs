//! Copies KV secrets with their versions from a Vault mount to the Holdfast mount at the same path.

use std::{cell::RefCell, collections::BTreeSet};

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{
    api::{ApiError, ListedItem, VaultApi},
    metadata::{KvMetadata, VersionState},
    report::Outcome,
    source::Source,
    target::Target,
};
use crate::transfer::join_truncated;

/// Maximum number of attempts for a secret that is modified concurrently (a check-and-set conflict).
const ATTEMPTS_MAX: usize = 4;

/// Imports the secrets of one KV mount.
pub(super) struct KvImporter<'a> {
    pub(super) source: &'a Source,
    pub(super) target: &'a Target,
    /// The mount path, ending in `/`.
    pub(super) mount: &'a str,
    /// Whether Vault's value replaces a different existing one.
    pub(super) overwrite: bool,
    /// Collects the overwritten secrets. Their version numbers refer to other values than in Vault.
    pub(super) renumbered: &'a RefCell<BTreeSet<String>>,
}

/// The predicted outcome for an item, and any part of it that would not be imported.
pub(super) struct Preview {
    pub(super) outcome: Outcome,
    pub(super) omission: Option<String>,
}

/// How the versions in Holdfast relate to those in Vault.
enum Comparison {
    Same,
    /// An interrupted import has not destroyed the placeholder with this number.
    Placeholder(u64),
    Different(String),
}

/// The value that reserves the number of a rejected version. An empty value would be indistinguishable from one that a user
/// wrote.
fn placeholder() -> Value {
    json!({ "holdfast_import": "placeholder for a refused value" })
}

impl KvImporter<'_> {
    /// Predicts the outcome from the secret's metadata on both servers. Reads no values.
    pub(super) async fn preview(&self, name: &ListedItem) -> Result<Preview, ApiError> {
        let unchanged = Preview { outcome: Outcome::Unchanged, omission: None };
        let Some(source) = self.metadata(self.source, &name.path).await? else { return Ok(unchanged) };
        let found = if name.in_target { self.metadata(self.target, &name.path).await? } else { None };
        let is_new = found.is_none();
        let target = found.unwrap_or_else(KvMetadata::empty);
        if let Some(why) = source.version_conflict(&target).filter(|_| !self.overwrite) {
            return Ok(Preview { outcome: Outcome::Skipped(why), omission: None });
        }
        let is_same = source.newest == target.newest
            && source.settings == target.settings
            && source.removed_versions(&target).next().is_none();
        let outcome = match is_same {
            _ if is_new => Outcome::New,
            true => Outcome::Unchanged,
            false => Outcome::Updated,
        };
        let unreadable = source.unreadable(&target);
        let deleted = (!unreadable.is_empty()).then(|| {
            format!(
                "the value of version {}, which is deleted: `vault kv undelete` makes it readable",
                join_truncated(&unreadable)
            )
        });
        let expiring = source.expiring.iter().filter(|(number, _)| **number > target.newest || target.is_live(**number));
        let expiring =
            expiring.map(|(number, time)| format!("the expiry of version {number} at {time}: here it expires later or never"));
        let omissions: Vec<String> = deleted.into_iter().chain(expiring).chain(source.unsupported.iter().cloned()).collect();
        Ok(Preview { outcome, omission: (!omissions.is_empty()).then(|| omissions.join("; ")) })
    }

    /// Imports a KV v2 secret, and retries on check-and-set conflicts.
    pub(super) async fn import(&self, name: &ListedItem) -> Result<Outcome, ApiError> {
        let mut name = name.clone();
        let mut attempts = 1;
        loop {
            match self.try_import(&name).await {
                Err(ApiError::Refused(why)) if attempts < ATTEMPTS_MAX && why.contains("check-and-set") => {
                    name.in_target = true;
                    attempts += 1;
                }
                result => return result,
            }
        }
    }

    async fn try_import(&self, name: &ListedItem) -> Result<Outcome, ApiError> {
        let path = name.path.as_str();
        let Some(source) = self.metadata(self.source, path).await? else { return Ok(Outcome::Unchanged) };
        let found = if name.in_target { self.metadata(self.target, path).await? } else { None };
        let is_new = found.is_none();
        let mut target = found.unwrap_or_else(KvMetadata::empty);
        let mut refused = Vec::new();
        match self.compare(path, &source, &target).await? {
            Comparison::Same => {}
            Comparison::Placeholder(number) => {
                self.write("destroy", path, &json!({ "versions": [number] })).await?;
                target.versions.insert(number, VersionState::Destroyed);
                refused.extend(source.is_live(number).then(|| format!("version {number} was refused in an earlier import")));
            }
            Comparison::Different(_) if self.overwrite => return self.replace(path, &source, &target).await,
            Comparison::Different(why) => return Ok(Outcome::Skipped(why)),
        }
        let first = target.newest + 1;
        if target.newest == 0 && source.expiring.contains_key(&first) {
            // A version's expiry comes from the settings in effect when it is written.
            self.write("metadata", path, &source.settings).await?;
        }
        if target.newest == 0 && source.newest > 0 {
            refused.extend(self.add_version(path, first, &source).await?);
        }
        // Set `max_versions` before the remaining versions are written.
        let writes_metadata = source.settings != target.settings || (is_new && source.newest == 0);
        if writes_metadata {
            self.write("metadata", path, &source.settings).await?;
        }
        for number in first.max(2)..=source.newest {
            refused.extend(self.add_version(path, number, &source).await?);
        }
        let mut has_removed = false;
        for (number, state) in source.removed_versions(&target) {
            self.remove_version(path, number, state).await?;
            has_removed = true;
        }
        if refused.is_empty() && source.newest == target.newest && source.is_live(source.newest) && !target.is_live(target.newest)
        {
            refused.push(format!("version {} is deleted or destroyed here, and was left that way", target.newest));
        }
        Ok(match (refused.is_empty(), writes_metadata || has_removed || source.newest > target.newest) {
            (false, _) => Outcome::Skipped(refused.join("; ")),
            _ if is_new => Outcome::New,
            (true, true) => Outcome::Updated,
            (true, false) => Outcome::Unchanged,
        })
    }

    async fn metadata(&self, server: &impl VaultApi, path: &str) -> Result<Option<KvMetadata>, ApiError> {
        let response = server.read(&format!("{}metadata/{path}", self.mount)).await?;
        Ok(response.map(|response| KvMetadata::parse(&response, Timestamp::now())))
    }

    /// Reads the value of a version. Returns `None` if the server has none.
    async fn value(&self, server: &impl VaultApi, path: &str, number: u64) -> Result<Option<Value>, ApiError> {
        let response = server.read_version(&format!("{}data/{path}", self.mount), number).await?;
        Ok(response.map(|mut response| Some(response["data"].take()).filter(|data| !data.is_null()).unwrap_or_else(|| json!({}))))
    }

    async fn write(&self, operation: &str, path: &str, body: &Value) -> Result<(), ApiError> {
        self.target.write(&format!("{}{operation}/{path}", self.mount), body).await
    }

    async fn compare(&self, path: &str, source: &KvMetadata, target: &KvMetadata) -> Result<Comparison, ApiError> {
        if let Some(why) = source.version_conflict(target) {
            return Ok(Comparison::Different(why));
        }
        let Some(number) = source.version_to_compare(target) else { return Ok(Comparison::Same) };
        let Some(existing) = self.value(self.target, path, number).await? else { return Ok(Comparison::Same) };
        let incoming = if source.is_live(number) { self.value(self.source, path, number).await? } else { None };
        let is_pruned = !source.versions.contains_key(&number);
        Ok(match incoming {
            Some(incoming) if incoming == existing => Comparison::Same,
            _ if existing == placeholder() || (is_pruned && existing == json!({})) => Comparison::Placeholder(number),
            Some(_) => Comparison::Different(format!("version {number} has a different value here")),
            // An empty filler from an interrupted import. `remove_version` destroys it.
            None if existing == json!({}) => Comparison::Same,
            None => Comparison::Different(format!(
                "version {number} is here, and cannot be compared: Vault does not show its value any more"
            )),
        })
    }

    /// Writes a version under its original number. If its value is unreadable or rejected, a filler takes the number and is
    /// destroyed at once. Returns the reason if Holdfast rejected the value.
    async fn add_version(&self, path: &str, number: u64, source: &KvMetadata) -> Result<Option<String>, ApiError> {
        let put = |value: Value| json!({ "data": value, "options": { "cas": number - 1 } });
        let value = if source.is_live(number) { self.value(self.source, path, number).await? } else { None };
        let mut refusal = None;
        if let Some(value) = value {
            match self.write("data", path, &put(value)).await {
                Err(ApiError::Refused(why)) if !why.contains("check-and-set") => {
                    refusal = Some(format!("version {number}: {why}"))
                }
                result => return result.map(|()| None),
            }
        }
        let filler = if refusal.is_some() { placeholder() } else { json!({}) };
        match self.write("data", path, &put(filler)).await {
            // A value rule may refuse the placeholder too.
            Err(ApiError::Refused(_)) if refusal.is_some() => self.write("data", path, &put(json!({}))).await?,
            result => result?,
        }
        self.write("destroy", path, &json!({ "versions": [number] })).await?;
        Ok(refusal)
    }

    /// Deletes or destroys a version that is live in Holdfast but not in Vault. An empty value is always destroyed.
    async fn remove_version(&self, path: &str, number: u64, state: VersionState) -> Result<(), ApiError> {
        let is_empty = self.value(self.target, path, number).await? == Some(json!({}));
        let operation = if state == VersionState::Destroyed || is_empty { "destroy" } else { "delete" };
        self.write(operation, path, &json!({ "versions": [number] })).await
    }

    /// Writes Vault's latest value as a new version on top of the existing ones, unless it is already current.
    async fn replace(&self, path: &str, source: &KvMetadata, target: &KvMetadata) -> Result<Outcome, ApiError> {
        let value = if source.is_live(source.newest) { self.value(self.source, path, source.newest).await? } else { None };
        let Some(value) = value else {
            return Ok(Outcome::Skipped("its newest version is deleted in Vault, and has a value here".into()));
        };
        self.renumbered.borrow_mut().insert(format!("{}{path}", self.mount));
        if target.is_live(target.newest) && self.value(self.target, path, target.newest).await?.as_ref() == Some(&value) {
            return Ok(Outcome::Unchanged);
        }
        self.write("data", path, &json!({ "data": value, "options": { "cas": target.newest } })).await?;
        Ok(Outcome::Updated)
    }

    /// Like `preview`, for KV v1. There is no metadata, so the values are compared.
    pub(super) async fn preview_v1(&self, name: &ListedItem) -> Result<Preview, ApiError> {
        Ok(Preview { outcome: self.compare_v1(name).await?.0, omission: None })
    }

    /// Like `import`, for KV v1.
    pub(super) async fn import_v1(&self, name: &ListedItem) -> Result<Outcome, ApiError> {
        let (outcome, value) = self.compare_v1(name).await?;
        if matches!(outcome, Outcome::New | Outcome::Updated) {
            self.target.write(&format!("{}{}", self.mount, name.path), &value).await?;
        }
        Ok(outcome)
    }

    /// Compares a KV v1 secret. Returns the outcome and its value in Vault.
    async fn compare_v1(&self, name: &ListedItem) -> Result<(Outcome, Value), ApiError> {
        let path = format!("{}{}", self.mount, name.path);
        let Some(source) = self.source.read(&path).await? else { return Ok((Outcome::Unchanged, Value::Null)) };
        let target = if name.in_target { self.target.read(&path).await? } else { None };
        let outcome = match target {
            None => Outcome::New,
            Some(target) if target == source => Outcome::Unchanged,
            Some(_) if self.overwrite => Outcome::Updated,
            Some(_) => Outcome::Skipped("it has a different value here".to_owned()),
        };
        Ok((outcome, source))
    }
}
