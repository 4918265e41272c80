//! Records of any age: from this node's disk, and older ones from the backup store.

use crate::request::ServiceContext;
use node_core::archive::{Reader, Unreached};
use node_core::status::Refused;
use std::sync::Arc;
use storage::journal::StoredRecord;

/// Reads records one after another for one caller.
pub(super) struct Reading {
    door: Arc<ServiceContext>,
    archive: Reader,
}

impl Reading {
    pub(super) fn new(door: Arc<ServiceContext>) -> Reading {
        let archive = Reader::strict(door.archive.clone());
        Reading { door, archive }
    }

    /// Records from `from` on, so many or what is nearest to that; none at the head.
    pub(super) async fn read(&mut self, from: u64, count: usize) -> Result<Vec<StoredRecord>, Refused> {
        let is_held = || from >= self.door.journal.first_seq();
        if is_held() {
            let read = self.door.read_journal(from, count).await;
            // Unless this node has let go of them meanwhile.
            if read.is_ok() || is_held() {
                self.archive.leave();
                return read;
            }
        }
        let mut records = self.archive.around(from).await.map_err(|why| unreached(&why))?;
        records.retain(|record| record.seq >= from);
        Ok(records)
    }
}

/// Why records of the backup store were not read. A part of the journal that is missing there is damage to it.
pub fn unreached(why: &Unreached) -> Refused {
    tracing::warn!(%why, "archived audit records could not be read");
    match why {
        Unreached::Missing(_) | Unreached::Changed { .. } | Unreached::Journal(_) => Refused::data_loss(why.to_string()),
        Unreached::Away { .. } | Unreached::Backup(_) => Refused::Later(why.to_string()),
        Unreached::NoBackup => Refused::failed_precondition(why.to_string()),
        Unreached::Busy => Refused::resource_exhausted(why.to_string()),
        Unreached::Nowhere(_) => Refused::out_of_range(why.to_string()),
    }
}
