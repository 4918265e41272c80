//! Segments that a paused node has moved to the store, and that the Raft log does not list yet.
//!
//! A paused node can neither commit nor write to its disk, so it stores a manifest beside each segment. The manifest is named after the
//! segment's last chain hash, with which the node's journal begins once the segment is deleted. From there the node finds all its
//! pending segments again, also after a crash, and never those of another history.
//!
//! The manifest is JSON, at `journal/NODE-CHAIN.manifest`.

use super::Archive;
use node_domain::areas::archive::ArchivedSegment;
use proto_record::chain::Link;
use proto_record::leaf::Leaf;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use storage_backup::{Store, StoreError};
use storage_crypto::hex;

const MANIFEST_BYTES_MAX: u64 = 4096;
/// The repair of the journal waits for this lookup.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
const COMMIT_RETRY: Duration = Duration::from_secs(1);

/// The contents of a manifest.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct PendingSegment {
    pub(crate) segment: ArchivedSegment,
    pub(crate) chain_before: Link,
}

impl PendingSegment {
    /// Uploads the segment and its manifest, and reads both back.
    pub(crate) async fn upload(&self, store: &Store, node: u64, contents: &[u8]) -> Result<(), String> {
        let manifest = serde_json::to_vec(self).map_err(|error| error.to_string())?;
        write_verified(store, &self.segment.file(), contents).await?;
        write_verified(store, &manifest_name(node, &self.segment.chain), &manifest).await
    }
}

impl Archive {
    /// Commits this node's pending segments, and returns whether there were any. It waits for a quorum.
    ///
    /// `has_gap` says whether records are missing between the archive and the given one.
    pub(crate) async fn commit_pending(&self, has_gap: impl Fn(u64) -> bool + Send) -> Result<bool, String> {
        let oldest = self.engine.journal.spans().into_iter().next();
        let Some(oldest) = oldest.filter(|_| self.config.archives() && self.has_location()) else { return Ok(false) };
        let mut first = oldest.first_seq;
        let mut link = oldest.chain_before;
        let mut found = Vec::<PendingSegment>::new();
        while has_gap(first) {
            let read = tokio::time::timeout(LOOKUP_TIMEOUT, self.read_manifest(link)).await;
            let manifest = read.map_err(|_| "the backup store does not answer".to_owned())??;
            match manifest.filter(|pending| pending.segment.chain == link && pending.segment.first.0 < first) {
                Some(pending) => {
                    first = pending.segment.first.0;
                    link = pending.chain_before;
                    found.push(pending);
                }
                None if found.is_empty() => break,
                None => return Err(format!("the records before {first} are not archived")),
            }
        }
        for pending in &found {
            self.check_location().await?;
            self.verify_pending(*pending).await?;
        }
        let has_found = !found.is_empty();
        while let Some(segment) = found.last().map(|pending| pending.segment) {
            if self.segment(segment.last.0).is_ok() {
                found.pop();
            } else if let Ok(outcome) = self.commit(segment).await {
                outcome?;
            } else {
                tokio::time::sleep(COMMIT_RETRY).await;
            }
        }
        Ok(has_found)
    }

    async fn read_manifest(&self, link: Link) -> Result<Option<PendingSegment>, String> {
        let store = self.location.store().await.map_err(|error| error.to_string())?;
        let name = manifest_name(self.engine.node_id, &link);
        let found = store.object_version(&name).await.map_err(|error| error.to_string())?;
        if found.is_none_or(|found| found.bytes > MANIFEST_BYTES_MAX) {
            return Ok(None);
        }
        let contents = store.read_object(&name).await.map_err(|error| error.to_string())?;
        serde_json::from_slice(&contents).map(Some).map_err(|error| format!("{name} is damaged: {error}"))
    }

    /// Verifies a manifest against its segment, because only the segment is authenticated.
    async fn verify_pending(&self, pending: PendingSegment) -> Result<(), String> {
        let PendingSegment { segment, chain_before } = pending;
        let opened = self.fetch(segment).await.map_err(|error| error.to_string())?;
        let read = raft::offload(move || {
            // Moves the temporary file into the closure, too.
            let file = &opened;
            let records = file.copy.records_around(segment.last.0).ok()?;
            let stamp_us = Leaf::decode(&records.last()?.leaf).ok()?.stamp_us;
            Some((file.copy.chain_before(), stamp_us))
        });
        if read.await.ok().flatten() == Some((chain_before, segment.stamp.0)) {
            return Ok(());
        }
        Err(format!("{} does not match its manifest", segment.file()))
    }
}

fn manifest_name(node: u64, last_link: &Link) -> String {
    format!("journal/{node}-{}.manifest", hex::encode(last_link))
}

/// An identical object is not written again, because an immutable store would refuse that.
async fn write_verified(store: &Store, name: &str, contents: &[u8]) -> Result<(), String> {
    if has_object(store, name, contents).await.map_err(|error| error.to_string())? {
        return Ok(());
    }
    store.write_object(name, contents.to_vec()).await.map_err(|error| error.to_string())?;
    let is_stored = has_object(store, name, contents).await.map_err(|error| error.to_string())?;
    if is_stored { Ok(()) } else { Err(format!("{name} differs from what was uploaded")) }
}

async fn has_object(store: &Store, name: &str, contents: &[u8]) -> Result<bool, StoreError> {
    let has_size = store.object_version(name).await?.is_some_and(|found| found.bytes == contents.len() as u64);
    Ok(has_size && store.read_object(name).await? == contents)
}
