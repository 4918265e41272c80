//! Reads journal records from this node's disk, and older ones from the backup store.

use crate::request::ServiceContext;
use node_core::archive::{ArchiveError, Reader};
use node_core::status::Refused;
use std::sync::Arc;
use storage::journal::StoredRecord;

/// Reads records sequentially for one caller.
pub(super) struct RecordReader {
    services: Arc<ServiceContext>,
    archive: Reader,
}

impl RecordReader {
    pub(super) fn new(services: Arc<ServiceContext>) -> RecordReader {
        let archive = Reader::strict(services.archive.clone());
        RecordReader { services, archive }
    }

    /// Reads records starting at `from`: up to `count` from disk, or one archived batch of any size. Returns none past the head.
    pub(super) async fn read(&mut self, from: u64, count: usize) -> Result<Vec<StoredRecord>, Refused> {
        let is_on_disk = || from >= self.services.journal.first_seq();
        if is_on_disk() {
            let read = self.services.read_journal(from, count).await;
            // Fall back to the archive if the records were removed from disk during the read.
            if read.is_ok() || is_on_disk() {
                self.archive.release();
                return read;
            }
        }
        let mut records = self.archive.read_around(from).await.map_err(|why| archive_error(&why))?;
        records.retain(|record| record.seq >= from);
        Ok(records)
    }
}

/// Logs an archive read error and converts it to an API error. Records missing from the archive are data loss.
pub fn archive_error(why: &ArchiveError) -> Refused {
    tracing::warn!(%why, "archived audit records could not be read");
    match why {
        ArchiveError::Missing(_) | ArchiveError::Changed { .. } | ArchiveError::Journal(_) => Refused::data_loss(why.to_string()),
        ArchiveError::Unavailable { .. } | ArchiveError::Backup(_) => Refused::RetryLater(why.to_string()),
        ArchiveError::NoBackup => Refused::failed_precondition(why.to_string()),
        ArchiveError::Busy => Refused::resource_exhausted(why.to_string()),
        ArchiveError::NotFound(_) => Refused::out_of_range(why.to_string()),
    }
}
