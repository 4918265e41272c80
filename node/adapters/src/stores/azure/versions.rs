//! Finds the current version without reading a value. Key Vault lists versions in no order, with times in whole seconds.

use std::collections::HashMap;

use parking_lot::Mutex;
use serde_json::{Map, Value};

use super::KeyVault;
use crate::stores::http::{items, next_page, required};
use crate::stores::limits::VERSION_PAGES_MAX;
use crate::stores::store::OWNER_TAG;
use crate::stores::{StoreError, Version};

/// The tag of our versions: the write's token, a colon, and how many versions the secret had before.
pub(super) const WRITE_TAG: &str = "holdfast-write";
const TIE_BREAKS_MAX: usize = 50_000;

/// For secrets whose newest versions are from the same second: their number of versions, and the id of the current one.
pub(super) type TieBreaks = Mutex<HashMap<String, (usize, String)>>;

/// One version, without its value.
#[derive(Clone)]
pub(super) struct VersionItem {
    pub(super) version: Version,
    pub(super) is_enabled: bool,
    /// It belongs to a certificate.
    pub(super) is_managed: bool,
    pub(super) tags: Map<String, Value>,
    pub(super) content_type: Option<String>,
    pub(super) not_before_s: Option<u64>,
    pub(super) expires_s: Option<u64>,
}

impl VersionItem {
    pub(super) fn parse(item: &Value) -> Result<VersionItem, StoreError> {
        let id = required(item, "id")?.rsplit('/').next().unwrap_or_default().to_owned();
        let attributes = &item["attributes"];
        Ok(VersionItem {
            version: Version { id, created_ms: attributes["created"].as_u64().map(|seconds| seconds.saturating_mul(1000)) },
            is_enabled: attributes["enabled"] != false,
            is_managed: item["managed"] == true,
            tags: item["tags"].as_object().cloned().unwrap_or_default(),
            content_type: item["contentType"].as_str().map(str::to_owned),
            not_before_s: attributes["nbf"].as_u64(),
            expires_s: attributes["exp"].as_u64(),
        })
    }

    pub(super) fn owner(&self) -> Option<String> {
        self.tags.get(OWNER_TAG)?.as_str().map(str::to_owned)
    }

    /// The two parts of [`WRITE_TAG`].
    pub(super) fn write_tag(&self) -> Option<(&str, usize)> {
        let (token, earlier) = self.tags.get(WRITE_TAG)?.as_str()?.split_once(':')?;
        Some((token, earlier.parse().ok()?))
    }
}

impl KeyVault {
    /// All versions of a secret, oldest first as far as that is known.
    pub(super) async fn list_items(&self, name: &str) -> Result<Vec<VersionItem>, StoreError> {
        let path = format!("secrets/{name}/versions");
        let mut link = None;
        let mut all = Vec::new();
        for _ in 0..VERSION_PAGES_MAX {
            let body = self.page(&path, link.as_deref()).await?;
            for item in items(&body["value"]) {
                all.push(VersionItem::parse(item)?);
            }
            link = next_page(&body["nextLink"]);
            if link.is_none() {
                let order = |item: &VersionItem| (item.version.created_ms, item.write_tag().map(|(_, earlier)| earlier));
                all.sort_by_cached_key(|item| (order(item), item.version.id.clone()));
                // A version that is added during the listing can shift another onto a second page.
                all.dedup_by(|left, right| left.version.id == right.version.id);
                return Ok(all);
            }
        }
        Err(StoreError::invalid(format!("{name} has too many versions to list")))
    }

    /// The current version, given all of them. `None`: there is none, or it is disabled.
    pub(super) async fn current_of(&self, name: &str, all: &[VersionItem]) -> Result<Option<VersionItem>, StoreError> {
        let Some(last) = all.last() else { return Ok(None) };
        let tied: Vec<&VersionItem> = all.iter().filter(|item| item.version.created_ms == last.version.created_ms).collect();
        let remembered = self.tie_breaks.lock().get(name).filter(|(count, _)| *count == all.len()).map(|(_, id)| id.clone());
        // Versions cannot be deleted, so one that was written after all others were seen is the newest.
        let is_newest = |item: &&&VersionItem| {
            tied.len() == 1
                || item.write_tag().is_some_and(|(_, earlier)| earlier == all.len() - 1)
                || remembered.as_ref() == Some(&item.version.id)
        };
        if let Some(newest) = tied.iter().find(is_newest) {
            return Ok(newest.is_enabled.then(|| (*newest).clone()));
        }
        let Some(current) = self.bundle(name, None).await?.as_ref().map(VersionItem::parse).transpose()? else { return Ok(None) };
        let mut tie_breaks = self.tie_breaks.lock();
        if tie_breaks.len() >= TIE_BREAKS_MAX {
            tie_breaks.clear();
        }
        tie_breaks.insert(name.to_owned(), (all.len(), current.version.id.clone()));
        Ok(Some(current))
    }
}
