//! Versions by number. The alias `latest` can lag, so it is only a starting point.

use data_encoding::BASE64;
use reqwest::Method;
use serde_json::{Value, json};
use storage_crypto::SecretBytes;

use super::{SecretManager, into_body, status};
use crate::stores::http::{integer, required};
use crate::stores::{ErrorKind, StoreError, Version, version_id};

/// How many consecutive versions are fetched one by one.
pub(super) const WALK_MAX: u64 = 64;

/// One version, without its value.
pub(super) struct VersionItem {
    pub(super) number: u64,
    pub(super) version: Version,
    pub(super) is_enabled: bool,
    /// Also true while destruction is scheduled, when Google reports the version as disabled.
    pub(super) is_destroyed: bool,
    etag: Value,
}

impl VersionItem {
    pub(super) fn parse(item: &Value) -> Result<VersionItem, StoreError> {
        let number = required(item, "name")?.rsplit('/').next().and_then(|number| number.parse::<u32>().ok());
        let number = number.ok_or_else(|| StoreError::malformed("version number"))?.into();
        let version = version_id::numbered(number, &item["createTime"])?;
        let is_destroyed = item["state"] == "DESTROYED" || item["scheduledDestroyTime"].is_string();
        Ok(VersionItem { number, version, is_destroyed, is_enabled: item["state"] == "ENABLED", etag: item["etag"].clone() })
    }
}

impl SecretManager {
    pub(super) async fn item(&self, name: &str, number: u64) -> Result<Option<VersionItem>, StoreError> {
        self.fetch(&format!("{name}/versions/{number}")).await?.as_ref().map(VersionItem::parse).transpose()
    }

    pub(super) async fn item_with_id(&self, name: &str, id: &str) -> Result<Option<VersionItem>, StoreError> {
        let Some(number) = version_id::number(id) else { return Ok(None) };
        Ok(self.item(name, number).await?.filter(|item| item.version.id == id))
    }

    /// The version with the highest number, in any state.
    pub(super) async fn newest(&self, name: &str) -> Result<Option<VersionItem>, StoreError> {
        let mut newest = self.fetch(&format!("{name}/versions/latest")).await?.as_ref().map(VersionItem::parse).transpose()?;
        for _ in 0..WALK_MAX {
            match self.item(name, newest.as_ref().map_or(1, |item| item.number + 1)).await? {
                Some(next) => newest = Some(next),
                None => return Ok(newest),
            }
        }
        Err(StoreError::new(ErrorKind::Throttled, format!("{name} is changing too fast to find its newest version")))
    }

    /// The value of a version. `None`: it does not exist, or is disabled or destroyed.
    pub(super) async fn access(&self, name: &str, number: u64) -> Result<Option<SecretBytes>, StoreError> {
        let response = self.session.send(Method::GET, &self.url(&format!("{name}/versions/{number}:access")), None).await?;
        // A disabled KMS key is a failed precondition too, and must not look like a deletion.
        if status(&response) == "NOT_FOUND"
            || (status(&response) == "FAILED_PRECONDITION" && self.item(name, number).await?.is_none_or(|item| !item.is_enabled))
        {
            return Ok(None);
        }
        let body = into_body(response)?;
        let payload = &body["payload"];
        let value = BASE64.decode(required(payload, "data")?.as_bytes()).map_err(|_| StoreError::malformed("value"))?;
        if integer(&payload["dataCrc32c"]).is_some_and(|checksum| checksum != u64::from(crc32c(&value))) {
            return Err(StoreError::new(ErrorKind::Unavailable, format!("the value of {name} was damaged in transit")));
        }
        Ok(Some(value.into()))
    }

    /// The etag keeps this from hitting another version with the same number.
    pub(super) async fn destroy(&self, name: &str, item: &VersionItem) -> Result<(), StoreError> {
        let url = self.url(&format!("{name}/versions/{}:destroy", item.number));
        let response = self.session.send(Method::POST, &url, Some(&json!({ "etag": item.etag }))).await?;
        match status(&response) {
            "NOT_FOUND" => Ok(()),
            "FAILED_PRECONDITION" => Err(StoreError::conflict(name, Some(&item.version.id))),
            _ => into_body(response).map(drop),
        }
    }
}

pub(super) fn crc32c(bytes: &[u8]) -> u32 {
    static CRC: crc::Crc<u32> = crc::Crc::<u32>::new(&crc::CRC_32_ISCSI);
    CRC.checksum(bytes)
}
