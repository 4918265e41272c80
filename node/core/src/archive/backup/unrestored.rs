//! Searches the records that an earlier epoch wrote after the point from which the cluster was restored.
//!
//! They show who read what shortly before a disaster. The journal reuses their numbers, so they cannot be reattached.

use super::coverage::Lineage;
use super::file::AuditFile;
use super::reattach::Readable;
use crate::archive::{Archive, ArchiveError};
use bytes::Bytes;
use proto_record::leaf::Leaf;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use storage_backup::Store;
use tokio::sync::OwnedSemaphorePermit;

/// Whether a record is wanted.
type Filter = Box<dyn Fn(&Leaf<'_>) -> bool + Send + Sync>;

/// A resumable search.
pub struct UnrestoredSearch {
    archive: Arc<Archive>,
    /// The files that are left, each with the first of its records that no other one has.
    files: VecDeque<(Store, AuditFile, u64)>,
    found: VecDeque<(u64, Bytes)>,
    filter: Filter,
    oldest_first: bool,
    _permit: OwnedSemaphorePermit,
}

impl UnrestoredSearch {
    /// # Errors
    /// When this node has no backup store, or cannot list it.
    pub async fn new(archive: Arc<Archive>, filter: Filter, oldest_first: bool) -> Result<UnrestoredSearch, ArchiveError> {
        let permit = archive.readers.clone().try_acquire_owned().map_err(|_| ArchiveError::Busy)?;
        let Readable { files: mut listed, failure } = archive.list_readable(None).await.map_err(ArchiveError::Backup)?;
        listed.sort_by_key(|(_, file)| (file.epoch, file.first));
        let view = archive.engine.view();
        let lineage = Lineage::from_state(&view.state);
        let mut taken = BTreeMap::new();
        let mut files = Vec::new();
        for branch in view.state.recovery().failbacks().iter().filter_map(|failback| failback.branch.as_ref()) {
            let own = archive.branch_files(branch).await.map_err(|why| ArchiveError::Backup(why.to_string()))?;
            files.extend(own.into_iter().map(|(store, file)| (store, file, branch.after.0 + 1)));
            taken.insert(branch.epoch, branch.head.revision.0.max(lineage.shared_with(branch.epoch).unwrap_or(0)));
        }
        // A new `backup.to` has only this epoch's files, which say nothing about what the unreadable location has.
        let has_earlier = listed.iter().any(|(_, file)| lineage.shared_with(file.epoch).is_some());
        if let Some(why) = failure.filter(|_| !has_earlier && taken.is_empty()) {
            return Err(ArchiveError::Backup(why));
        }
        if listed.is_empty() && taken.is_empty() {
            return Err(ArchiveError::NoBackup);
        }
        for (store, file) in listed {
            let Some(shared) = lineage.shared_with(file.epoch) else { continue };
            let last: &mut u64 = taken.entry(file.epoch).or_insert(shared);
            if file.last > *last {
                files.push((store, file, std::mem::replace(last, file.last) + 1));
            }
        }
        files.sort_by_key(|(_, file, _)| (file.epoch, file.last));
        if !oldest_first {
            files.reverse();
        }
        Ok(UnrestoredSearch { archive, files: files.into(), found: VecDeque::new(), filter, oldest_first, _permit: permit })
    }

    /// Returns up to `limit` more matching records, possibly none yet. `None` at the end.
    ///
    /// # Errors
    /// When a file cannot be read.
    pub async fn next(&mut self, limit: usize) -> Result<Option<Vec<(u64, Bytes)>>, ArchiveError> {
        if self.found.is_empty() {
            let Some((store, file, from)) = self.files.pop_front() else { return Ok(None) };
            let block = self.archive.read_copy(&store, file).await.map_err(ArchiveError::Backup)?;
            for (seq, bytes) in (block.first_seq..).zip(block.leaves).filter(|(seq, _)| *seq >= from) {
                let leaf = Leaf::decode(&bytes).map_err(|error| ArchiveError::Backup(format!("record {seq}: {error}")))?;
                match ((self.filter)(&leaf), self.oldest_first) {
                    (true, true) => self.found.push_back((seq, bytes)),
                    (true, false) => self.found.push_front((seq, bytes)),
                    (false, _) => {}
                }
            }
        }
        Ok(Some(self.found.drain(..limit.min(self.found.len())).collect()))
    }
}
