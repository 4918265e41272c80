//! The files that record that a node is fenced, and which fences were lifted.

use crate::stored::fence_marker::{BEFORE_SUCCESSOR, successor_epoch};
use std::io;
use std::path::Path;
use storage::Disk;
use storage_backup::{Revocation, Succession};

/// A line with the reason, and one with the revocation that would undo the fence. Release 0.3.0 wrote only the first.
pub(crate) const MARKER: &str = "superseded";
/// The revoked epochs, one on each line.
const REVOKED_FILE: &str = "revoked-epochs";
/// This file exists from the lifting of a fence until the journal has recorded that.
pub(super) const UNREPORTED_FILE: &str = "unfenced";

/// Why a node is fenced.
pub struct Marker {
    pub reason: String,
    pub(super) revocation: Option<Revocation>,
}

impl Marker {
    /// `None` if the node is not fenced.
    pub fn read(data: &Path) -> io::Result<Option<Marker>> {
        let text = match std::fs::read_to_string(data.join(MARKER)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        let (reason, rest) = text.split_once('\n').unwrap_or((text.as_str(), ""));
        Ok(Some(Marker { reason: reason.to_owned(), revocation: serde_json::from_str(rest).ok() }))
    }

    /// The epoch that fenced the node.
    pub(super) fn successor(&self) -> Option<u32> {
        self.revocation.as_ref().map(|revocation| revocation.epoch).or_else(|| successor_epoch(&self.reason))
    }
}

/// Refuses the data directory of a superseded node.
pub fn check_marker(data: &Path) -> Result<(), String> {
    let path = data.join(MARKER);
    match Marker::read(data) {
        Ok(Some(marker)) => Err(format!("{} says: {}", path.display(), marker.reason)),
        Ok(None) => Ok(()),
        Err(error) => Err(format!("read {}: {error}", path.display())),
    }
}

/// Keeps the node of `epoch` from serving again.
pub(crate) fn write_marker(disk: &dyn Disk, data: &Path, epoch: u32, successor: &Succession) -> io::Result<()> {
    let text = format!("{}\n{}\n", reason(epoch, successor), serde_json::to_string(&successor.revocation())?);
    storage::disk::replace(disk, &data.join(MARKER), text.as_bytes())
}

/// The epochs that cannot fence this node.
pub fn revoked_epochs(data: &Path) -> Vec<u32> {
    std::fs::read_to_string(data.join(REVOKED_FILE)).unwrap_or_default().lines().filter_map(|line| line.parse().ok()).collect()
}

/// Permanently lifts the fence set by epoch `successor`.
pub(super) fn lift(disk: &dyn Disk, data: &Path, successor: u32) -> io::Result<()> {
    let epochs: Vec<String> = revoked_epochs(data).into_iter().chain([successor]).map(|epoch| epoch.to_string()).collect();
    storage::disk::replace(disk, &data.join(REVOKED_FILE), epochs.join("\n").as_bytes())?;
    storage::disk::replace(disk, &data.join(UNREPORTED_FILE), b"")?;
    // The command may run as root. Fix the ownership first, because the node starts as soon as the marker is gone.
    crate::ownership::chown_to_owner(data)?;
    match disk.remove(&data.join(MARKER)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// The previous release finds the successor after [`BEFORE_SUCCESSOR`], if the operator goes back to it.
pub(super) fn reason(epoch: u32, successor: &Succession) -> String {
    format!(
        "this node is fenced: it holds data of epoch {epoch}, which was {BEFORE_SUCCESSOR}{} after record {}. Use the nodes of that \
         epoch, and run `holdfast cluster rejoin` on this machine. If that cluster is a mistake, stop it and run `holdfastd unfence` \
         instead (see operate/region-loss.md#a-node-is-fenced)",
        successor.epoch, successor.revision
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn successor_in(marker: &str) -> Option<u32> {
        let data = tempfile::tempdir().unwrap();
        std::fs::write(data.path().join(MARKER), marker).unwrap();
        Marker::read(data.path()).unwrap().unwrap().successor()
    }

    #[test]
    fn the_successor_does_not_depend_on_the_wording_of_the_reason() {
        assert_eq!(successor_in("fenced\n{\"cluster\":\"07\",\"epoch\":3,\"signer\":\"k\"}\n"), Some(3));
    }

    #[test]
    fn a_marker_of_one_line_has_its_successor_in_the_reason() {
        assert_eq!(successor_in("it holds data of epoch 1, which was superseded by epoch 2 after record 9\n"), Some(2));
    }
}
