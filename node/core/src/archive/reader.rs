//! Reading records that lie in the store, one after another.

use super::{Archive, Opened, Unreached};
use bytes::Bytes;
use node_domain::areas::archive::ArchivedSegment;
use proto_record::chain::{self, Link};
use std::sync::Arc;
use storage::journal::{JournalError, StoredRecord};
use tokio::sync::OwnedSemaphorePermit;

/// Records of the audit backup that one read returns.
const PAGE_RECORDS: usize = 512;

/// Reads from the store for one caller. It keeps the file that it read from last, and fetches each file anew: whoever verifies the journal is
/// told what lies there now.
pub struct Reader {
    archive: Arc<Archive>,
    file: Option<(ArchivedSegment, Source)>,
    is_strict: bool,
    /// Taken with the first file, and kept.
    seat: Option<OwnedSemaphorePermit>,
}

#[derive(Clone)]
enum Source {
    Segment(Arc<Opened>),
    AuditBackup(Arc<Vec<StoredRecord>>),
}

impl Reader {
    /// The records of a segment that cannot be read are taken from the audit backup, if they lead to the segment's chain hash.
    pub fn new(archive: Arc<Archive>) -> Reader {
        Reader { archive, file: None, is_strict: false, seat: None }
    }

    /// A reader that fails instead, for callers who verify the archive.
    pub fn strict(archive: Arc<Archive>) -> Reader {
        Reader { is_strict: true, ..Reader::new(archive) }
    }

    /// A record and some of its neighbours, in their order.
    ///
    /// # Errors
    /// When the store does not give the file that holds it, or the file is not what was put there.
    pub async fn around(&mut self, record: u64) -> Result<Vec<StoredRecord>, Unreached> {
        let held = self.file.clone().filter(|(segment, _)| (segment.first.0..=segment.last.0).contains(&record));
        let (segment, source) = match held {
            Some(file) => file,
            None => self.next_file(record).await?,
        };
        let copy = match source {
            Source::Segment(copy) => copy,
            Source::AuditBackup(records) => {
                let page = records.chunks(PAGE_RECORDS).nth((record - segment.first.0) as usize / PAGE_RECORDS);
                return page.map(<[StoredRecord]>::to_vec).ok_or(Unreached::Nowhere(record));
            }
        };
        let read = raft::offload(move || copy.copy.records_around(record)).await;
        let changed = |why: String| Unreached::Changed { segment, why };
        let records = read.map_err(|error| changed(error.to_string()))?.map_err(|error| changed(error.to_string()))?;
        if records.is_empty() { Err(Unreached::Nowhere(record)) } else { Ok(records) }
    }

    /// Nothing more is read for now.
    pub fn leave(&mut self) {
        (self.file, self.seat) = (None, None);
    }

    async fn next_file(&mut self, record: u64) -> Result<(ArchivedSegment, Source), Unreached> {
        // One at a time on this node's disk.
        self.file = None;
        if self.seat.is_none() {
            self.seat = Some(self.archive.readers.clone().try_acquire_owned().map_err(|_| Unreached::Busy)?);
        }
        let segment = self.archive.segment(record)?;
        let source = match self.archive.open(segment).await {
            Ok(opened) => Source::Segment(Arc::new(opened)),
            Err(why) if self.is_strict => return Err(why),
            Err(why) => Source::AuditBackup(Arc::new(Box::pin(self.archive.copied_records(segment)).await.ok_or(why)?)),
        };
        self.file = Some((segment, source.clone()));
        Ok((segment, source))
    }
}

impl Archive {
    /// One record, from this node's disk or from the store.
    pub async fn record(self: &Arc<Self>, record: u64) -> Result<StoredRecord, Unreached> {
        let journal = self.engine.journal.clone();
        let read = raft::offload(move || journal.read(record, 1, 0)).await;
        let records = match read.map_err(|error| Unreached::Journal(error.to_string()))? {
            Ok(records) => records,
            Err(JournalError::NotKept { .. }) => Reader::new(self.clone()).around(record).await?,
            Err(error) => return Err(Unreached::Journal(error.to_string())),
        };
        records.into_iter().find(|found| found.seq == record).ok_or(Unreached::Nowhere(record))
    }

    /// The chain hash after a record. The store is read only if this node does not know it.
    pub async fn chain_at(self: &Arc<Self>, record: u64) -> Result<Link, Unreached> {
        let of_segment = self.segment(record).ok().filter(|segment| segment.last.0 == record).map(|segment| segment.chain);
        match of_segment.or(self.held_chain_at(record).await) {
            Some(link) => Ok(link),
            None => Ok(self.record(record).await?.chain),
        }
    }

    pub(super) async fn held_chain_at(&self, record: u64) -> Option<Link> {
        let journal = self.engine.journal.clone();
        raft::offload(move || journal.link_before(record.saturating_add(1))).await.ok()?.ok()
    }

    async fn copied_records(&self, segment: ArchivedSegment) -> Option<Vec<StoredRecord>> {
        let block = self.copy_of(segment).await?;
        let chained = raft::offload(move || {
            let (mut link, mut records) = (block.chain_before, Vec::new());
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
    pub(crate) async fn leaves(self: &Arc<Self>, from: u64, to: u64) -> Result<Vec<Bytes>, Unreached> {
        let (mut reader, mut leaves, mut next) = (Reader::new(self.clone()), Vec::new(), from);
        while next < to {
            let records = reader.around(next).await?;
            let wanted = records.into_iter().filter(|record| (next..to).contains(&record.seq));
            leaves.extend(wanted.map(|record| record.leaf));
            next = from + leaves.len() as u64;
        }
        Ok(leaves)
    }
}
