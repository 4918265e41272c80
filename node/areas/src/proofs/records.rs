//! Reads records in bulk, from this node's disk or from the archive.

use bytes::Bytes;
use node_core::archive::{ArchiveError, Reader};
use node_core::status::Refused;
use node_services::request::ServiceContext;
use proto_proof::merkle::{Hash, leaf_hash};
use std::ops::Range;
use std::sync::Arc;
use storage::journal::{Journal, JournalError};

/// One read returns at most this many records, and stops after this many bytes.
const READ_RECORDS: u64 = 8_192;
const READ_BYTES: usize = 4 << 20;

pub(super) struct Records {
    services: Arc<ServiceContext>,
    archive: Reader,
}

impl Records {
    pub(super) fn new(services: &Arc<ServiceContext>) -> Records {
        Records { services: services.clone(), archive: Reader::new(services.archive.clone()) }
    }

    /// Reads the first records of a non-empty range: at least one.
    pub(super) async fn read(&mut self, range: Range<u64>) -> Result<Vec<Bytes>, Refused> {
        let range = range.start..range.end.min(range.start + READ_RECORDS);
        let journal = self.services.journal.clone();
        let wanted = range.clone();
        match offload(move || read_blocks(&journal, wanted)).await? {
            Ok(leaves) if leaves.is_empty() => {
                Err(Refused::unavailable(format!("this node does not have record {} yet", range.start)))
            }
            Ok(leaves) => {
                self.archive.release();
                Ok(leaves)
            }
            Err(JournalError::NotKept { .. }) => {
                let records = self.archive.read_around(range.start).await.map_err(|why| self.refusal(&why))?;
                Ok(records.into_iter().filter(|record| range.contains(&record.seq)).map(|record| record.leaf).collect())
            }
            Err(error) => Err(Refused::data_loss(format!("the journal of this node is damaged: {error}"))),
        }
    }

    /// The bytes of one record.
    pub(super) async fn read_one(&mut self, record: u64) -> Result<Bytes, Refused> {
        let leaf = self.read(record..record + 1).await?.pop();
        leaf.ok_or_else(|| self.refusal(&ArchiveError::NotFound(record)))
    }

    /// The leaf hash of each record in a range.
    pub(super) async fn hashes(&mut self, range: Range<u64>) -> Result<Vec<Hash>, Refused> {
        let mut hashes = Vec::new();
        let mut next = range.start;
        while next < range.end {
            let leaves = self.read(next..range.end).await?;
            next += leaves.len() as u64;
            hashes.extend(offload(move || leaves.iter().map(|leaf| leaf_hash(leaf)).collect::<Vec<_>>()).await?);
        }
        Ok(hashes)
    }

    fn refusal(&self, why: &ArchiveError) -> Refused {
        match why {
            ArchiveError::Missing(_) | ArchiveError::Changed { .. } | ArchiveError::Journal(_) => {
                Refused::data_loss(why.to_string())
            }
            ArchiveError::Unavailable { .. } | ArchiveError::Backup(_) | ArchiveError::NoBackup => {
                Refused::RetryLater(why.to_string())
            }
            ArchiveError::Busy => Refused::resource_exhausted(why.to_string()),
            ArchiveError::NotFound(_) => {
                self.services.missing_records().map_or_else(|| Refused::unavailable(why.to_string()), Refused::from)
            }
        }
    }
}

/// Runs blocking work off the async threads.
pub(super) async fn offload<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Refused> {
    raft::offload(work).await.map_err(|error| Refused::fault("read the journal", &error))
}

/// Blocks are authenticated when they are decrypted, so the hash chain is not recomputed.
fn read_blocks(journal: &Journal, range: Range<u64>) -> Result<Vec<Bytes>, JournalError> {
    let mut leaves = Vec::new();
    let mut bytes = 0;
    let mut next = range.start;
    while next < range.end
        && bytes < READ_BYTES
        && let Some(block) = journal.block(next)?
    {
        for (_, leaf) in (block.first_seq..range.end).zip(&block.leaves).filter(|(record, _)| *record >= next) {
            bytes += leaf.len();
            leaves.push(leaf.clone());
        }
        next = block.next_seq();
    }
    Ok(leaves)
}
