//! A marker file in which a restore or recovery tells the new cluster's first leader why it may take over the backup location.

use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use storage::Disk;
use storage_backup::Owner;

/// In the data directory.
const FILE: &str = "takeover";

/// Why a new timeline may take the location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant, reason = "a process has one")]
pub enum Takeover {
    /// The operator requested the takeover, even if the owner is still running.
    Explicit,
    /// There was no owner (`None`), or the given owner had stopped.
    OwnerGone(Option<Owner>),
}

impl Takeover {
    /// Notes it in the data directory of the node that starts `epoch`.
    pub fn write(&self, disk: &dyn Disk, data: &Path, epoch: u32) -> io::Result<()> {
        storage::disk::replace(disk, &data.join(FILE), &serde_json::to_vec(&(epoch, self))?)
    }

    /// The note and its epoch. Without one, the leader waits to see whether the owner runs.
    pub(super) fn read(data: &Path) -> Option<(u32, Takeover)> {
        serde_json::from_slice(&std::fs::read(data.join(FILE)).ok()?).ok()
    }
}
