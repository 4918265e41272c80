//! A write that is checked before, and verified after.

use std::time::Duration;

use reqwest::Method;

use super::properties::encode;
use super::versions::VersionItem;
use super::{KeyVault, has_code, into_body, is_missing};
use crate::stores::http::Response;
use crate::stores::{ErrorKind, Origin, StoreError, Version, Write, WriteResult, version_id};

/// Recovery is asynchronous, and takes seconds.
const RECOVERY_POLL: Duration = Duration::from_millis(300);
const RECOVERY_POLLS_MAX: u32 = 40;

impl KeyVault {
    pub(super) async fn write_value(&self, write: &Write<'_>) -> Result<WriteResult, StoreError> {
        let name = write.name;
        let token = version_id::from_token(write.name, write.token);
        let mut before = self.list_items(name).await?;
        if let Some(written) = self.find_earlier_attempt(write, &token, &before).await.map_err(StoreError::after_change)? {
            return Ok(written);
        }
        let current = self.current_of(name, &before).await?;
        let is_disabled = current.is_none() && !before.is_empty();
        if current.as_ref().map(|item| item.version.id.as_str()) != write.expected || (is_disabled && !write.may_enable) {
            return Err(StoreError::conflict(name, write.expected));
        }
        if current.as_ref().is_some_and(|item| item.is_managed) {
            return Err(StoreError::rotated_by_store(name));
        }
        let mut origin = if before.is_empty() { Origin::Created } else { Origin::Existing };
        let mut response = self.put(write, &token, &before, current.as_ref()).await?;
        if has_code(&response, "ObjectIsDeletedButRecoverable") {
            if write.expected.is_some() {
                return Err(StoreError::conflict(name, write.expected));
            }
            (before, response) = self.recover_and_put(write, &token).await?;
            origin = Origin::Restored { owner: before.last().and_then(VersionItem::owner) };
        }
        let version = VersionItem::parse(&into_body(response)?).map_err(StoreError::after_change)?.version;
        let after = self.list_items(name).await.map_err(StoreError::after_change)?;
        let is_new = |item: &VersionItem| before.iter().all(|known| known.version.id != item.version.id);
        let displaced = self.displaced(name, &after, &version, &is_new).await.map_err(StoreError::after_change)?;
        Ok(WriteResult {
            version,
            is_repeat: false,
            origin: if displaced.is_empty() { origin } else { Origin::Existing },
            displaced,
        })
    }

    async fn find_earlier_attempt(
        &self,
        write: &Write<'_>,
        token: &str,
        all: &[VersionItem],
    ) -> Result<Option<WriteResult>, StoreError> {
        let tagged: Vec<&VersionItem> =
            all.iter().filter(|item| item.write_tag().is_some_and(|(tag_token, _)| tag_token == token)).collect();
        for item in &tagged {
            // A tool that copies tags gives its own version our token.
            if tagged.len() > 1 {
                let bundle = self.bundle(write.name, Some(&item.version.id)).await?.unwrap_or_default();
                if bundle["value"] != encode(write.value.expose()) {
                    continue;
                }
            }
            let earlier = item.write_tag().map_or(0, |(_, earlier)| earlier);
            // Only the number of versions before the write is known. A version from the same second may be older or newer than
            // ours.
            let since_ms = all.get(earlier).map_or(Some(u64::MAX), |first| first.version.created_ms);
            let is_new = |other: &VersionItem| {
                let is_known_before = other.write_tag().is_some_and(|(_, position)| position < earlier)
                    && all.iter().filter(|peer| peer.write_tag() == other.write_tag()).count() == 1;
                other.version.created_ms >= since_ms && Some(other.version.id.as_str()) != write.expected && !is_known_before
            };
            let is_alone = all.len() <= earlier.saturating_add(1);
            let displaced = if is_alone { Vec::new() } else { self.displaced(write.name, all, &item.version, &is_new).await? };
            let origin = if earlier == 0 && displaced.is_empty() { Origin::Created } else { Origin::Existing };
            return Ok(Some(WriteResult { version: item.version.clone(), is_repeat: true, displaced, origin }));
        }
        Ok(None)
    }

    /// New versions other than ours and the current one. A foreign current version is drift, which the next scan finds.
    async fn displaced(
        &self,
        name: &str,
        all: &[VersionItem],
        ours: &Version,
        is_new: &(dyn Fn(&VersionItem) -> bool + Sync),
    ) -> Result<Vec<Version>, StoreError> {
        let foreign = all.iter().filter(|item| item.version.id != ours.id && is_new(item));
        let mut foreign: Vec<Version> = foreign.map(|item| item.version.clone()).collect();
        if !foreign.is_empty()
            && let Some(current) = self.current_of(name, all).await?
        {
            foreign.retain(|version| version.id != current.version.id);
        }
        Ok(foreign)
    }

    async fn put(
        &self,
        write: &Write<'_>,
        token: &str,
        before: &[VersionItem],
        current: Option<&VersionItem>,
    ) -> Result<Response, StoreError> {
        let body = self.body(write, format!("{token}:{}", before.len()), current.or(before.last()))?;
        self.session.send(Method::PUT, &self.url(&format!("secrets/{}", write.name)), Some(&body)).await
    }

    /// Recovers a soft-deleted secret, and writes as soon as that has finished. Also returns the recovered versions.
    async fn recover_and_put(&self, write: &Write<'_>, token: &str) -> Result<(Vec<VersionItem>, Response), StoreError> {
        let url = self.url(&format!("deletedsecrets/{}/recover", write.name));
        let response = self.session.send(Method::POST, &url, None).await?;
        if is_missing(&response) {
            return Err(StoreError::new(ErrorKind::Throttled, format!("{} was recovered or purged just now", write.name)));
        }
        let deleted = VersionItem::parse(&into_body(response)?)?.version;
        for _ in 0..RECOVERY_POLLS_MAX {
            let recovered = self.list_items(write.name).await?;
            if self.current_of(write.name, &recovered).await?.is_some_and(|current| current.version.id != deleted.id) {
                return Err(StoreError::conflict(write.name, None));
            }
            if !recovered.is_empty() {
                let response = self.put(write, token, &recovered, None).await?;
                if response.status != 409 {
                    return Ok((recovered, response));
                }
            }
            tokio::time::sleep(RECOVERY_POLL).await;
        }
        Err(StoreError::new(ErrorKind::Throttled, format!("Azure Key Vault is still recovering {}", write.name)))
    }
}
