//! Reads the records that precede this node's journal from the audit backup.

use super::file::{AuditFile, list_branch};
use super::{Listing, RESTORED_FROM};
use crate::archive::Archive;
use node_domain::areas::archive::ArchivedSegment;
use proto_record::chain::Link;
use std::path::Path;
use std::time::Duration;
use storage::journal::Block;
use storage_backup::Store;
use tokio::time::Instant;

/// A journal without a backup retries every few seconds, indefinitely. The stores are listed at most this often.
const LISTING_AGE_MAX: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(600);
const LOCATION_BYTES_MAX: u64 = 8192;

impl Archive {
    /// Reads from the audit backup as many of the records `from..first` as chain to `link` without a gap. `None` if the backup
    /// lacks the last of them.
    pub(crate) async fn read_before(&self, from: u64, first: u64, link: Link) -> Result<Option<Block>, String> {
        let read = tokio::time::timeout(TIMEOUT, self.read_backwards(from, first, link)).await;
        let read = read.unwrap_or_else(|_| Err("the backup store does not answer".to_owned()));
        self.backup.status.lock().reattach_error = read.as_ref().err().cloned();
        if read.is_err() {
            *self.backup.readable.lock() = None;
        }
        read
    }

    /// The records of an archived segment, and perhaps earlier ones. `None` unless the backup has all of them.
    pub(in crate::archive) async fn read_segment_copy(&self, segment: ArchivedSegment) -> Option<Block> {
        for _ in 0..2 {
            let read = self.read_backwards(segment.first.0, segment.last.0 + 1, segment.chain).await;
            if let Some(block) = read.ok().flatten().filter(|block| block.first_seq <= segment.first.0) {
                return Some(block);
            }
            // The listing may be out of date.
            self.backup.readable.lock().take()?;
        }
        None
    }

    /// Clears the error once the journal has got its older records from another source.
    pub(crate) fn forget_reattach_error(&self) {
        self.backup.status.lock().reattach_error = None;
    }

    async fn read_backwards(&self, from: u64, first: u64, link: Link) -> Result<Option<Block>, String> {
        let cached = self.backup.readable.lock().clone().filter(|listing| listing.at.elapsed() < LISTING_AGE_MAX);
        let listing = match cached {
            Some(listing) => listing,
            None => Listing { at: Instant::now(), files: self.all_files().await? },
        };
        *self.backup.readable.lock() = Some(listing.clone());
        let (mut parts, mut start, mut before) = (Vec::new(), first, link);
        while start > from {
            let part = match self.part_before(&listing.files, start, before).await {
                Ok(Some(part)) => part,
                Err(why) if parts.is_empty() => return Err(why),
                // The next call starts here, and reports the cause.
                Ok(None) | Err(_) => break,
            };
            (start, before) = (part.first_seq, part.chain_before);
            parts.push(part.leaves);
        }
        let leaves: Vec<_> = parts.into_iter().rev().flatten().collect();
        Ok((!leaves.is_empty()).then_some(Block { first_seq: start, leaves, chain_before: before, chain_after: link }))
    }

    /// Includes the files of branches, which begin before the fork if the promoted standbys lacked older records.
    async fn all_files(&self) -> Result<Vec<(Store, AuditFile)>, String> {
        let nodes: Vec<u64> =
            self.engine.view().state.recovery().failbacks().iter().flat_map(|failback| &failback.nodes).copied().collect();
        let mut files = self.readable_files(None).await?;
        for node in nodes {
            files.extend(self.readable_files(Some(node)).await?);
        }
        Ok(files)
    }

    /// The records before `next` from any one file, if they lead to `link`. Files of other epochs do not.
    async fn part_before(&self, files: &[(Store, AuditFile)], next: u64, link: Link) -> Result<Option<Block>, String> {
        let mut error = None;
        for (store, file) in files.iter().filter(|(_, file)| file.first < next && next <= file.last + 1) {
            let mut block = match self.read_copy(store, *file).await {
                Ok(block) => block,
                Err(why) => {
                    error = Some(why);
                    continue;
                }
            };
            block.leaves.truncate((next - file.first) as usize);
            let chained = raft::offload(move || Block::new(block.first_seq, block.chain_before, block.leaves));
            let part = chained.await.map_err(|error| error.to_string())?;
            if part.chain_after == link {
                return Ok(Some(part));
            }
        }
        error.map_or(Ok(None), Err)
    }

    /// The files in `backup.to` and in the location that this node was restored from, sorted. One location that answers is enough.
    pub(super) async fn readable_files(&self, branch_of: Option<u64>) -> Result<Vec<(Store, AuditFile)>, String> {
        let mut stores = Vec::new();
        if self.has_location() {
            stores.push(self.location.store().await.map_err(|error| error.to_string()));
        }
        stores.extend(self.restored_from().await);
        stores.dedup_by(|one, other| one.as_ref().map(Store::location) == other.as_ref().map(Store::location));
        let (mut files, mut error) = (Vec::new(), None);
        for store in stores {
            let listed = match &store {
                Ok(store) => {
                    list_branch(store, &self.engine.barrier.cluster(), branch_of).await.map_err(|error| error.to_string())
                }
                Err(why) => Err(why.clone()),
            };
            match (store, listed) {
                (Ok(store), Ok(listed)) => files.extend(listed.into_iter().map(|file| (store.clone(), file))),
                (_, listed) => error = listed.err(),
            }
        }
        files.sort_by_key(|(_, file)| *file);
        match error {
            Some(why) if files.is_empty() => Err(why),
            _ => Ok(files),
        }
    }

    /// The store that `holdfastd restore` read, if it ran on this node.
    async fn restored_from(&self) -> Option<Result<Store, String>> {
        let marker = self.disk.open(&self.data_dir.join(RESTORED_FROM)).ok()?;
        let location = String::from_utf8(storage::disk::read_all(&*marker, LOCATION_BYTES_MAX).ok()?).ok()?;
        drop(marker);
        let open = move || {
            let location = location.trim_end();
            // Opening a missing directory would create it.
            if !location.contains("://") && !Path::new(location).is_dir() {
                return Err(format!("{location} is not on this machine: set backup.to to the location of the old backups"));
            }
            Store::open(location).map_err(|error| error.to_string())
        };
        Some(raft::offload(open).await.unwrap_or_else(|error| Err(error.to_string())))
    }
}
