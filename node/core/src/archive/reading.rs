//! Reading records that lie in the store, one after another.

use super::{Archive, Opened, Unreached};
use bytes::Bytes;
use std::sync::Arc;
use storage::journal::StoredRecord;
use tokio::sync::OwnedSemaphorePermit;

/// Reads from the store for one caller. It keeps the file that it read from last, and fetches each file anew: whoever verifies the journal is
/// told what lies there now.
pub struct Reader {
    archive: Arc<Archive>,
    file: Option<Arc<Opened>>,
    /// Taken with the first file, and kept.
    seat: Option<OwnedSemaphorePermit>,
}

impl Reader {
    pub fn new(archive: Arc<Archive>) -> Reader {
        Reader { archive, file: None, seat: None }
    }

    /// A record and some of its neighbours, in their order.
    ///
    /// # Errors
    /// When the store does not give the file that holds it, or the file is not what was put there.
    pub async fn around(&mut self, record: u64) -> Result<Vec<StoredRecord>, Unreached> {
        let holds = |file: &&Arc<Opened>| (file.segment.first.0..=file.segment.last.0).contains(&record);
        let file = match self.file.as_ref().filter(holds) {
            Some(file) => file.clone(),
            None => self.next_file(record).await?,
        };
        let (segment, copy) = (file.segment, file);
        let read = raft::offload(move || copy.copy.records_around(record)).await;
        let changed = |why: String| Unreached::Changed { segment, why };
        let records = read.map_err(|error| changed(error.to_string()))?.map_err(|error| changed(error.to_string()))?;
        if records.is_empty() { Err(Unreached::Nowhere(record)) } else { Ok(records) }
    }

    /// Nothing more is read for now.
    pub fn leave(&mut self) {
        (self.file, self.seat) = (None, None);
    }

    async fn next_file(&mut self, record: u64) -> Result<Arc<Opened>, Unreached> {
        // One at a time on this node's disk.
        self.file = None;
        if self.seat.is_none() {
            self.seat = Some(self.archive.readers.clone().try_acquire_owned().map_err(|_| Unreached::Busy)?);
        }
        let file = Arc::new(self.archive.open(self.archive.segment(record)?).await?);
        self.file = Some(file.clone());
        Ok(file)
    }
}

impl Archive {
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
