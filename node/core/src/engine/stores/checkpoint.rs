//! Checkpoints of the databases, which let a start skip writing most of the values that it replays.
//!
//! An environment's revision marker can reach the disk before its rows do. The system database has no rows, and its marker moves
//! only after all others were synced. So every value change up to that marker, the checkpoint, is durable.

use super::{DatabaseId, Stores};
use std::io;
use std::sync::atomic::Ordering;
use storage::materialized::MaterializedError;

/// Marker file, from the discovery of a damaged row until the next snapshot.
const DAMAGED: &str = ".damaged";

impl Stores {
    /// Syncs all databases, and then records that they contain every change up to `revision`.
    pub(crate) fn checkpoint(&self, revision: u64) -> Result<(), MaterializedError> {
        self.make_durable()?;
        self.write(&DatabaseId::System, Vec::new(), revision)?;
        let system = self.database(&DatabaseId::System)?;
        self.check_result(&system, system.make_durable()).map(drop)
    }

    /// Makes [`has_stored`](Stores::has_stored) rely on the previous run's checkpoint, unless that run found a damaged row.
    pub(crate) fn load_checkpoint(&self) {
        if self.directory.join(DAMAGED).try_exists().unwrap_or(true) {
            return;
        }
        let marker = self.database(&DatabaseId::System).ok().and_then(|system| system.marker());
        self.loaded_checkpoint.store(marker.unwrap_or(0), Ordering::Relaxed);
    }

    /// Whether the previous run has durably written a database's changes up to `revision`. Its own marker is checked too, because
    /// its directory may have been lost since.
    pub(crate) fn has_stored(&self, id: &DatabaseId, revision: u64) -> bool {
        revision <= self.loaded_checkpoint.load(Ordering::Relaxed) && self.have_reached(std::slice::from_ref(id), revision)
    }

    /// Makes this run and the next write every value that they replay. If no member can repair a row, the log may still have it.
    pub(crate) fn note_damage(&self) -> io::Result<()> {
        self.loaded_checkpoint.store(0, Ordering::Relaxed);
        if self.directory.join(DAMAGED).exists() { Ok(()) } else { self.write_marker_file(DAMAGED, "") }
    }

    /// Lets the next start use the checkpoint again, after a snapshot has read every value.
    pub(crate) fn forget_damage(&self) {
        // If the file stays, a start only takes longer.
        let _ = std::fs::remove_file(self.directory.join(DAMAGED));
    }
}
