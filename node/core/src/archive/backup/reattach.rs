//! Reads the records that precede this node's journal from the audit backup.
//!
//! They are looked for in `backup.to`, in the location that the node was restored from, and in a copy in its data directory.
//! While a restored node lacks any of them, its health names them and the cause.

use super::file::{AuditFile, list_branch};
use super::{Listing, RESTORED_FROM};
use crate::archive::Archive;
use node_domain::areas::archive::ArchivedSegment;
use proto_record::chain::Link;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;
use storage::journal::Block;
use storage_backup::Store;
use tokio::time::Instant;

/// A journal without a backup retries every few seconds, indefinitely. The stores are listed at most this often.
const LISTING_AGE_MAX: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(600);
const LOCATION_BYTES_MAX: u64 = 8192;
/// A folder of the data directory. `holdfast install --restore` copies the audit backup there if only its caller can read it.
const LOCAL_COPY: &str = "restored-audit";

/// The files of all locations that answer.
pub(super) struct Readable {
    pub(super) files: Vec<(Store, AuditFile)>,
    /// Why another location could not be listed.
    pub(super) failure: Option<String>,
}

impl Archive {
    /// Reads from the audit backup as many of the records `from..first` as chain to `link` without a gap. `None` if the backup
    /// lacks the last of them.
    pub(crate) async fn read_before(&self, from: u64, first: u64, link: Link) -> Result<Option<Block>, String> {
        let read = tokio::time::timeout(TIMEOUT, self.read_backwards(from, first, link)).await;
        let read = read.unwrap_or_else(|_| Err("the backup store does not answer".to_owned()));
        let missing = self.missing_since_restore(first);
        // The copy may be newer than the listing.
        if read.is_err() || (matches!(read, Ok(None)) && missing.is_some() && self.data_dir.join(LOCAL_COPY).is_dir()) {
            *self.backup.readable.lock() = None;
        }
        let why = match &read {
            Ok(Some(_)) => None,
            Ok(None) => missing.as_ref().map(|_| format!("the audit backup lacks record {}", first - 1)),
            Err(why) => Some(why.clone()),
        };
        self.backup.status.lock().reattach_error = why.map(|why| match missing {
            Some(missing) => format!("records {} to {} are missing since the restore: {why}", missing.start, missing.end - 1),
            None => why,
        });
        read
    }

    /// The records that a journal which starts at `first` has yet to get back, if a restore created this node. Records from before
    /// an earlier restore may never have been in this cluster's backups.
    fn missing_since_restore(&self, first: u64) -> Option<Range<u64>> {
        self.disk.open(&self.data_dir.join(RESTORED_FROM)).ok()?;
        let view = self.engine.view();
        let mut starts =
            view.state.recovery().timelines().iter().filter(|timeline| timeline.anew).map(|timeline| timeline.after.0 + 1);
        let restored = starts.next_back()?;
        let is_missing = first == restored || (first < restored && starts.all(|start| start != first));
        Some(view.state.areas().archive.newest().0 + 1..first).filter(|missing| is_missing && !missing.is_empty())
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
        let at = cached.as_ref().map_or_else(Instant::now, |listing| listing.at);
        let Readable { files, failure } = match cached {
            Some(listing) => Readable { files: listing.files, failure: None },
            None => self.all_files().await?,
        };
        // A location that fails matters only while it may have records that a restore has left out.
        let failure = failure.filter(|_| self.missing_since_restore(first).is_some());
        *self.backup.readable.lock() = failure.is_none().then(|| Listing { at, files: files.clone() });
        let mut parts = Vec::new();
        let mut start = first;
        let mut before = link;
        while start > from {
            let part = match self.part_before(&files, start, before).await {
                Ok(Some(part)) => part,
                Err(why) if parts.is_empty() => return Err(why),
                // The next call starts here, and reports the cause.
                Ok(None) | Err(_) => break,
            };
            start = part.first_seq;
            before = part.chain_before;
            parts.push(part.leaves);
        }
        if let Some(why) = failure.filter(|_| parts.is_empty()) {
            return Err(format!("no readable location has record {}, and one cannot be read: {why}", first - 1));
        }
        let leaves: Vec<_> = parts.into_iter().rev().flatten().collect();
        Ok((!leaves.is_empty()).then_some(Block { first_seq: start, leaves, chain_before: before, chain_after: link }))
    }

    /// Includes the files of branches, which begin before the fork if the promoted standbys lacked older records.
    async fn all_files(&self) -> Result<Readable, String> {
        let nodes: Vec<u64> =
            self.engine.view().state.recovery().failbacks().iter().flat_map(|failback| &failback.nodes).copied().collect();
        let mut listing = self.list_readable(None).await?;
        for node in nodes {
            // The listing above has the failure of a location.
            listing.files.extend(self.readable_files(Some(node)).await.unwrap_or_default());
        }
        Ok(listing)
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

    /// The files of [`list_readable`](Self::list_readable), for a caller that notices a missing one itself.
    pub(super) async fn readable_files(&self, branch_of: Option<u64>) -> Result<Vec<(Store, AuditFile)>, String> {
        self.list_readable(branch_of).await.map(|listing| listing.files)
    }

    /// Lists all locations, sorted by file. Fails only if one of them does, and the others have no file.
    pub(super) async fn list_readable(&self, branch_of: Option<u64>) -> Result<Readable, String> {
        let mut stores = Vec::new();
        if self.has_location() {
            stores.push(self.location.store().await.map_err(|error| error.to_string()));
        }
        stores.extend(self.restored_from().await);
        let local_copy = self.data_dir.join(LOCAL_COPY);
        if local_copy.is_dir() {
            stores.push(open_store(local_copy.display().to_string()).await);
        }
        stores.dedup_by(|one, other| one.as_ref().map(Store::location) == other.as_ref().map(Store::location));
        let mut files = Vec::new();
        let mut error = None;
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
            failure => Ok(Readable { files, failure }),
        }
    }

    /// The store that `holdfastd restore` read, if it ran on this node.
    async fn restored_from(&self) -> Option<Result<Store, String>> {
        let marker = self.disk.open(&self.data_dir.join(RESTORED_FROM)).ok()?;
        let location = String::from_utf8(storage::disk::read_all(&*marker, LOCATION_BYTES_MAX).ok()?).ok()?;
        drop(marker);
        let location = location.trim_end().to_owned();
        // A single snapshot has no audit records.
        let path = PathBuf::from(&location);
        if raft::offload(move || path.is_file()).await.unwrap_or(false) {
            return None;
        }
        Some(open_store(location).await)
    }
}

async fn open_store(location: String) -> Result<Store, String> {
    let open = move || {
        // Opening a missing directory would create it.
        if !location.contains("://") && !Path::new(&location).is_dir() {
            return Err(format!("the node cannot reach {location}: copy the old backup's audit folder into backup.to"));
        }
        Store::open(&location).map_err(|error| error.to_string())
    };
    raft::offload(open).await.unwrap_or_else(|error| Err(error.to_string()))
}
