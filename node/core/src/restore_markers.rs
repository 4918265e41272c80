//! Marks in a data directory that a restore or a recovery was cut short there.

use std::io;
use std::path::Path;

/// Stands in the data directory while a restore writes into it.
pub(crate) const RESTORING: &str = "restoring";
/// Stands there while a recovery replaces parts of it; says where the old ones are.
pub(crate) const RECOVERING: &str = "recovering";

/// A restore or a recovery that was cut short left less than a node behind.
pub(crate) fn check_finished(data_dir: &Path) -> io::Result<()> {
    if data_dir.join(RECOVERING).exists() {
        return Err(io::Error::other("a recovery of this node was cut short: run it again (holdfastd recover)"));
    }
    check_not_restoring(data_dir)
}

/// Whether a restore was cut short here.
pub(crate) fn check_not_restoring(data_dir: &Path) -> io::Result<()> {
    if data_dir.join(RESTORING).exists() {
        return Err(io::Error::other("a restore into this directory was cut short: run it again, or empty the directory"));
    }
    Ok(())
}
