//! The body of a write. Tags, dates and the content type belong to one version, so those that others have set are carried over.

use data_encoding::BASE64;
use serde_json::{Map, Value, json};

use super::versions::{VersionItem, WRITE_TAG};
use super::{BINARY, KeyVault};
use crate::stores::store::OWNER_TAG;
use crate::stores::{StoreError, Write};

/// The tag that marks an expiry date as set by Holdfast: `OURS:REPLACED`, in Unix seconds. `REPLACED` is the later, externally
/// set date that it overrode, or empty.
const EXPIRY_TAG: &str = "holdfast-expiry";
const TAGS_MAX: usize = 15;
const DAY_S: u64 = 24 * 60 * 60;
/// Keeps a date within a policy's maximum validity when the node's clock is ahead of Azure's.
const CLOCK_SKEW_S: u64 = 300;
const JSON: &str = "application/json";
const TEXT: &str = "text/plain";

impl KeyVault {
    pub(super) fn body(&self, write: &Write<'_>, write_tag: String, previous: Option<&VersionItem>) -> Result<Value, StoreError> {
        let mut tags = previous.map(|item| item.tags.clone()).unwrap_or_default();
        tags.remove(EXPIRY_TAG);
        tags.insert(WRITE_TAG.to_owned(), write_tag.into());
        tags.extend(write.owner.map(|owner| (OWNER_TAG.to_owned(), owner.into())));
        if tags.len() > TAGS_MAX {
            let message = format!("{} has too many tags: Key Vault allows {TAGS_MAX}, and Holdfast needs 2", write.name);
            return Err(StoreError::invalid(message));
        }
        let now_s = u64::try_from(self.node.now().as_second()).unwrap_or(0);
        let foreign_s = previous.and_then(|item| foreign_expiry_s(item, now_s));
        let limit_s = self.expiry_days.map(|days| now_s + days * DAY_S - CLOCK_SKEW_S);
        let mut attributes = Map::new();
        if let Some(expires_s) = [foreign_s, limit_s, write.expires_ms.map(|ms| ms / 1000)].into_iter().flatten().min() {
            attributes.insert("exp".to_owned(), expires_s.into());
            if foreign_s != Some(expires_s) && tags.len() < TAGS_MAX {
                let replaced = foreign_s.map(|seconds| seconds.to_string()).unwrap_or_default();
                tags.insert(EXPIRY_TAG.to_owned(), format!("{expires_s}:{replaced}").into());
            }
        }
        attributes.extend(previous.and_then(|item| item.not_before_s).map(|seconds| ("nbf".to_owned(), seconds.into())));
        let value = write.value.expose();
        let content_type = content_type(value, previous.and_then(|item| item.content_type.as_deref()));
        Ok(json!({ "value": encode(value), "contentType": content_type, "tags": tags, "attributes": attributes }))
    }
}

/// A value as text.
pub(super) fn encode(value: &[u8]) -> String {
    std::str::from_utf8(value).map_or_else(|_| BASE64.encode(value), str::to_owned)
}

/// The expiry date that was set outside Holdfast, if any. If it has passed, the new value gets the lifetime that the old one had,
/// and at least a day.
fn foreign_expiry_s(previous: &VersionItem, now_s: u64) -> Option<u64> {
    let expires_s: u64 = match previous.tags.get(EXPIRY_TAG).and_then(|tag| tag.as_str()?.split_once(':')) {
        Some((own, replaced)) if own.parse::<u64>().ok() == previous.expires_s => replaced.parse().ok()?,
        _ => previous.expires_s?,
    };
    let lifetime_s = previous.version.created_ms.map_or(0, |ms| expires_s.saturating_sub(ms / 1000));
    Some(if expires_s > now_s { expires_s } else { now_s + lifetime_s.max(DAY_S) })
}

/// The previous type stays, unless it is one of Holdfast's own and no longer describes the value.
fn content_type<'a>(value: &[u8], previous: Option<&'a str>) -> &'a str {
    let json = serde_json::from_slice::<Value>(value).ok();
    match previous {
        _ if std::str::from_utf8(value).is_err() => BINARY,
        Some(JSON) if json.is_some() => JSON,
        Some(foreign) if !["", BINARY, JSON, TEXT].contains(&foreign) => foreign,
        _ if json.as_ref().is_some_and(Value::is_object) => JSON,
        _ => TEXT,
    }
}
