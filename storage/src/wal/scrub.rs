//! Rereads closed segments to detect corruption.

use std::io;

use super::{Wal, WalError};
use crate::{
    disk::Disk,
    segment::{recovery, segment_path},
};

impl Wal {
    /// The ids of the segments that are no longer written to, oldest first.
    #[must_use]
    pub fn closed_segments(&self) -> Vec<u64> {
        let state = self.shared().state.lock();
        let mut segments: Vec<u64> = state.view.segments.keys().copied().collect();
        segments.pop();
        segments
    }

    /// Reads a closed segment through `disk` and verifies every frame up to the next segment. Returns the bytes read, or 0 if the
    /// segment has been removed.
    ///
    /// # Errors
    /// At the first corrupt frame, or on an I/O error.
    pub fn verify_segment(&self, segment: u64, disk: &dyn Disk) -> Result<u64, WalError> {
        let shared = self.shared();
        let is_closed = || self.closed_segments().contains(&segment);
        let next = {
            let state = shared.state.lock();
            state.view.segments.range(segment + 1..).next().map(|(id, _)| *id)
        };
        let Some(next) = next.filter(|_| is_closed()) else { return Ok(0) };
        let path = segment_path(&shared.dir, segment);
        let next_path = segment_path(&shared.dir, next);
        let result = recovery::verify_closed(disk, &shared.codec, segment, &path, next, &next_path);
        match result {
            // The segment was purged during the check, so it is no longer needed.
            Err(WalError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound && !is_closed() => Ok(0),
            result => result,
        }
    }
}
