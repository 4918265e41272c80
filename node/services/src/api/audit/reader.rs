//! Records of any age: from this node's disk, and older ones from the backup store.

use crate::request::ServiceContext;
use node_core::archive::{ArchiveError, Reader};
use node_core::status::Refused;
use std::sync::Arc;
use storage::journal::StoredRecord;

/// Reads records one after another for one caller.
pub(super) struct RecordReader {
    services: Arc<ServiceContext>,
    archive: Reader,
}

impl RecordReader {
    pub(super) fn new(services: Arc<ServiceContext>) -> RecordReader {
        let archive = Reader::strict(services.archive.clone());
        RecordReader { services, archive }
    }

    /// Records from `from` on, so many or what is nearest to that; none at the head.
    pub(super) async fn read(&mut self, from: u64, count: usize) -> Result<Vec<StoredRecord>, Refused> {
        let is_on_disk = || from >= self.services.journal.first_seq();
        if is_on_disk() {
            let read = self.services.read_journal(from, count).await;
            // Unless this node has let go of them meanwhile.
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

/// Why records of the backup store were not read. A part of the journal that is missing there is damage to it.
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
