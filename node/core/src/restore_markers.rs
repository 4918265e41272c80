//! Marker files that reveal an interrupted restore or recovery in a data directory.

use std::io;
use std::path::Path;

/// Exists in the data directory while a restore writes to it.
pub(crate) const RESTORING: &str = "restoring";
/// Exists while a recovery replaces parts of the data directory, and records where the old ones are.
pub(crate) const RECOVERING: &str = "recovering";

/// Fails if a restore or a recovery was interrupted, which leaves the node's data incomplete.
pub(crate) fn check_finished(data_dir: &Path) -> io::Result<()> {
    if data_dir.join(RECOVERING).exists() {
        return Err(io::Error::other("a recovery of this node was cut short: run it again (holdfastd recover)"));
    }
    check_not_restoring(data_dir)
}

/// Fails if a restore was interrupted.
pub(crate) fn check_not_restoring(data_dir: &Path) -> io::Result<()> {
    if data_dir.join(RESTORING).exists() {
        return Err(io::Error::other("a restore into this directory was cut short: run it again, or empty the directory"));
    }
    Ok(())
}
