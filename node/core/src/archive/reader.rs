//! Reads archived records from the backup store.

use super::{Archive, ArchiveError, OpenSegment};
use bytes::Bytes;
use node_domain::areas::archive::ArchivedSegment;
use proto_record::chain::{self, Link};
use std::sync::Arc;
use storage::journal::{JournalError, StoredRecord};
use tokio::sync::OwnedSemaphorePermit;

/// Records of the audit backup that one read returns.
const PAGE_RECORDS: usize = 512;

/// Reads archived records for one caller. Only the current file is cached and each is downloaded afresh, so that a journal
/// verification sees what the store contains now.
pub struct Reader {
    archive: Arc<Archive>,
    file: Option<(ArchivedSegment, Source)>,
    is_strict: bool,
    /// Acquired with the first file, and held until `release`.
    permit: Option<OwnedSemaphorePermit>,
}

#[derive(Clone)]
enum Source {
    Segment(Arc<OpenSegment>),
    AuditBackup(Arc<Vec<StoredRecord>>),
}

impl Reader {
    /// Creates a reader that falls back to the audit backup if a segment cannot be read. The fallback records must match the
    /// segment's chain hash.
    pub fn new(archive: Arc<Archive>) -> Reader {
        Reader { archive, file: None, is_strict: false, permit: None }
    }

    /// Creates a reader without the fallback to the audit backup, for callers that verify the archive.
    pub fn strict(archive: Arc<Archive>) -> Reader {
        Reader { is_strict: true, ..Reader::new(archive) }
    }

    /// Reads a record and some of its neighbours, in order.
    ///
    /// # Errors
    /// If its file cannot be downloaded, or was changed or damaged.
    pub async fn read_around(&mut self, record: u64) -> Result<Vec<StoredRecord>, ArchiveError> {
        let cached = self.file.clone().filter(|(segment, _)| (segment.first.0..=segment.last.0).contains(&record));
        let (segment, source) = match cached {
            Some(file) => file,
            None => self.next_file(record).await?,
        };
        let copy = match source {
            Source::Segment(copy) => copy,
            Source::AuditBackup(records) => {
                let page = records.chunks(PAGE_RECORDS).nth((record - segment.first.0) as usize / PAGE_RECORDS);
                return page.map(<[StoredRecord]>::to_vec).ok_or(ArchiveError::NotFound(record));
            }
        };
        let read = raft::offload(move || copy.copy.records_around(record)).await;
        let changed = |why: String| ArchiveError::Changed { segment: Box::new(segment), why };
        let records = read.map_err(|error| changed(error.to_string()))?.map_err(|error| changed(error.to_string()))?;
        if records.is_empty() { Err(ArchiveError::NotFound(record)) } else { Ok(records) }
    }

    /// Releases the cached file and the reader permit.
    pub fn release(&mut self) {
        self.file = None;
        self.permit = None;
    }

    async fn next_file(&mut self, record: u64) -> Result<(ArchivedSegment, Source), ArchiveError> {
        // Keep at most one file per reader on disk.
        self.file = None;
        if self.permit.is_none() {
            self.permit = Some(self.archive.readers.clone().try_acquire_owned().map_err(|_| ArchiveError::Busy)?);
        }
        let segment = self.archive.segment(record)?;
        let source = match self.archive.open(segment).await {
            Ok(opened) => Source::Segment(Arc::new(opened)),
            Err(why) if self.is_strict => return Err(why),
            Err(why) => Source::AuditBackup(Arc::new(Box::pin(self.archive.read_from_backup(segment)).await.ok_or(why)?)),
        };
        self.file = Some((segment, source.clone()));
        Ok((segment, source))
    }
}

impl Archive {
    /// One record, from this node's disk or from the store.
    pub async fn record(self: &Arc<Self>, record: u64) -> Result<StoredRecord, ArchiveError> {
        let journal = self.engine.journal.clone();
        let read = raft::offload(move || journal.read(record, 1, 0)).await;
        let records = match read.map_err(|error| ArchiveError::Journal(error.to_string()))? {
            Ok(records) => records,
            Err(JournalError::NotKept { .. }) => Reader::new(self.clone()).read_around(record).await?,
            Err(error) => return Err(ArchiveError::Journal(error.to_string())),
        };
        records.into_iter().find(|found| found.seq == record).ok_or(ArchiveError::NotFound(record))
    }

    /// The chain hash after a record. The store is read only if this node does not know it.
    pub async fn chain_at(self: &Arc<Self>, record: u64) -> Result<Link, ArchiveError> {
        let from_segment = self.segment(record).ok().filter(|segment| segment.last.0 == record).map(|segment| segment.chain);
        match from_segment.or(self.local_chain_at(record).await) {
            Some(link) => Ok(link),
            None => Ok(self.record(record).await?.chain),
        }
    }

    pub(super) async fn local_chain_at(&self, record: u64) -> Option<Link> {
        let journal = self.engine.journal.clone();
        raft::offload(move || journal.chain_before(record.saturating_add(1))).await.ok()?.ok()
    }

    async fn read_from_backup(&self, segment: ArchivedSegment) -> Option<Vec<StoredRecord>> {
        let block = self.read_segment_copy(segment).await?;
        let chained = raft::offload(move || {
            let mut link = block.chain_before;
            let mut records = Vec::new();
            for (seq, leaf) in (block.first_seq..).zip(block.leaves) {
                link = chain::next(&link, &leaf);
                records.extend((seq >= segment.first.0).then_some(StoredRecord { seq, leaf, chain: link }));
            }
            records
        });
        chained.await.ok()
    }

    /// The leaves of records `from..to`.
    ///
    /// # Errors
    /// When one of them cannot be read from the store.
    pub(crate) async fn leaves(self: &Arc<Self>, from: u64, to: u64) -> Result<Vec<Bytes>, ArchiveError> {
        let mut reader = Reader::new(self.clone());
        let mut leaves = Vec::new();
        let mut next = from;
        while next < to {
            let records = reader.read_around(next).await?;
            let wanted = records.into_iter().filter(|record| (next..to).contains(&record.seq));
            leaves.extend(wanted.map(|record| record.leaf));
            next = from + leaves.len() as u64;
        }
        Ok(leaves)
    }
}
