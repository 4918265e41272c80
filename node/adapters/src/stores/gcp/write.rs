//! A write that is checked before, and verified by the number of its version.

use data_encoding::BASE64;
use reqwest::Method;
use serde_json::json;

use super::versions::{Item, WALK_MAX, crc32c};
use super::{SecretManager, into_body, status};
use crate::stores::store::OWNER_TAG;
use crate::stores::{SecretStore as _, StoreError, Write, Written, version_id};

impl SecretManager {
    pub(super) async fn write_value(&self, write: &Write<'_>) -> Result<Written, StoreError> {
        let (name, value) = (write.name, write.value.expose());
        let newest = self.newest(name).await?;
        let checked = newest.as_ref().map_or(0, |item| item.number);
        if newest.as_ref().filter(|item| item.is_enabled).map(|item| item.version.id.as_str()) != write.expected {
            return self.find_earlier_attempt(write, checked).await?.ok_or_else(|| StoreError::conflict(name, write.expected));
        }
        let is_created = newest.is_none() && self.create(write).await?;
        if let (Some(owner), None, false) = (write.owner, write.expected, is_created) {
            self.set_owner(name, owner).await?;
        }
        let body = json!({ "payload": { "data": BASE64.encode(value), "dataCrc32c": crc32c(value).to_string() } });
        let response = self.session.send(Method::POST, &self.url(&format!("{name}:addVersion")), Some(&body)).await?;
        if status(&response) == "NOT_FOUND" {
            return Err(StoreError::conflict(name, Some("")));
        }
        let ours = Item::parse(&into_body(response)?).map_err(StoreError::after_change)?;
        // A number that is not higher means that the secret was deleted and created again since the check.
        let first = if ours.number > checked { checked + 1 } else { 1 };
        let mut displaced = Vec::new();
        for number in first.max(ours.number.saturating_sub(WALK_MAX))..ours.number {
            displaced.extend(self.item(name, number).await.map_err(StoreError::after_change)?.map(|item| item.version));
        }
        Ok(Written { version: ours.version, is_repeat: false, displaced })
    }

    /// Creates the secret without a version. False if it exists.
    async fn create(&self, write: &Write<'_>) -> Result<bool, StoreError> {
        let encryption =
            self.kms_key.as_ref().map_or(json!({}), |key| json!({ "customerManagedEncryption": { "kmsKeyName": key } }));
        // Regional secrets refuse a replication policy.
        let mut body = if self.is_regional { encryption } else { json!({ "replication": { "automatic": encryption } }) };
        if let Some(owner) = write.owner {
            body["annotations"] = json!({ OWNER_TAG: owner });
        }
        let response = self.session.send(Method::POST, &format!("{}?secretId={}", self.secrets, write.name), Some(&body)).await?;
        if status(&response) == "ALREADY_EXISTS" { Ok(false) } else { into_body(response).map(|_| true) }
    }

    /// Looks for the value among the versions after the expected one. Versions have no tags that could hold a token.
    async fn find_earlier_attempt(&self, write: &Write<'_>, newest: u64) -> Result<Option<Written>, StoreError> {
        let expected = match write.expected {
            Some(id) if self.item_with_id(write.name, id).await?.is_none() => return Ok(None),
            Some(id) => version_id::number(id).unwrap_or(0),
            None => 0,
        };
        let mut later = Vec::new();
        for number in (expected.max(newest.saturating_sub(WALK_MAX)) + 1..=newest).rev() {
            match self.item(write.name, number).await? {
                Some(item) if item.is_enabled => later.push(item),
                _ if write.expected.is_none() => break,
                _ => {}
            }
        }
        let mut displaced = Vec::new();
        for item in later.into_iter().rev() {
            if self.access(write.name, item.number).await?.as_ref() == Some(write.value) {
                return Ok(Some(Written { version: item.version, is_repeat: true, displaced }));
            }
            displaced.push(item.version);
        }
        Ok(None)
    }
}
