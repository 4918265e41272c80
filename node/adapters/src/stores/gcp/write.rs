//! A write that is checked before, and verified by the number of its version.

use data_encoding::BASE64;
use reqwest::Method;
use serde_json::json;

use super::versions::{VersionItem, WALK_MAX, crc32c};
use super::{CREATED_TAG, SecretManager, into_body, status};
use crate::stores::store::OWNER_TAG;
use crate::stores::{ErrorKind, Origin, SecretStore as _, StoreError, Write, WriteResult, version_id};

impl SecretManager {
    pub(super) async fn write_value(&self, write: &Write<'_>) -> Result<WriteResult, StoreError> {
        let name = write.name;
        let value = write.value.expose();
        let newest = self.newest(name).await?;
        let checked = newest.as_ref().map_or(0, |item| item.number);
        if newest.as_ref().filter(|item| item.is_enabled).map(|item| item.version.id.as_str()) != write.expected {
            return self.find_earlier_attempt(write, checked).await?.ok_or_else(|| StoreError::conflict(name, write.expected));
        }
        let origin = match &newest {
            None => self.create(write).await?,
            Some(item) if item.is_enabled => Origin::Existing,
            Some(item) if item.is_destroyed => Origin::Restored { owner: self.owner(name).await? },
            Some(_) if write.may_enable => Origin::Existing,
            Some(_) => return Err(StoreError::conflict(name, None)),
        };
        if let Some(owner) = write.owner.filter(|_| write.expected.is_none() && origin != Origin::Created) {
            self.set_owner(name, owner).await?;
        }
        let body = json!({ "payload": { "data": BASE64.encode(value), "dataCrc32c": crc32c(value).to_string() } });
        let response = self.session.send(Method::POST, &self.url(&format!("{name}:addVersion")), Some(&body)).await?;
        if status(&response) == "NOT_FOUND" {
            return Err(StoreError::conflict(name, Some("")));
        }
        let ours = VersionItem::parse(&into_body(response)?).map_err(StoreError::after_change)?;
        // A number that is not higher means that the secret was deleted and created again since the check.
        let first = if ours.number > checked { checked + 1 } else { 1 };
        let mut displaced = Vec::new();
        for number in first.max(ours.number.saturating_sub(WALK_MAX))..ours.number {
            displaced.extend(self.item(name, number).await.map_err(StoreError::after_change)?.map(|item| item.version));
        }
        Ok(WriteResult { version: ours.version, is_repeat: false, displaced, origin })
    }

    /// Creates the secret without a version, unless it exists.
    async fn create(&self, write: &Write<'_>) -> Result<Origin, StoreError> {
        // An organization may deny the creation of a secret that infrastructure code has already created.
        if let Some(secret) = self.fetch(write.name).await? {
            let annotations = &secret["annotations"];
            let is_earlier_attempt = annotations[CREATED_TAG].is_string() && annotations[OWNER_TAG].as_str() == write.owner;
            return Ok(if is_earlier_attempt { Origin::Created } else { Origin::Existing });
        }
        let mut body = self.placement.clone();
        body["annotations"] = json!({ CREATED_TAG: "true" });
        if let Some(owner) = write.owner {
            body["annotations"][OWNER_TAG] = owner.into();
        }
        let response = self.session.send(Method::POST, &format!("{}?secretId={}", self.secrets, write.name), Some(&body)).await?;
        if response.explanation().contains("gcp.resourceLocations") {
            return Err(response.error(ErrorKind::Invalid, "does not allow this location. Set the store's --replica-locations"));
        }
        if status(&response) == "ALREADY_EXISTS" { Ok(Origin::Existing) } else { into_body(response).map(|_| Origin::Created) }
    }

    /// Looks for the value among the versions after the expected one. Versions have no tags that could hold a token.
    async fn find_earlier_attempt(&self, write: &Write<'_>, newest: u64) -> Result<Option<WriteResult>, StoreError> {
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
                return Ok(Some(WriteResult { version: item.version, is_repeat: true, displaced, origin: Origin::Existing }));
            }
            displaced.push(item.version);
        }
        Ok(None)
    }
}
