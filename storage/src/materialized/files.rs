//! Syncs sled's files and checks for free space, which sled does not do itself.

use std::{fs::File, io, path::Path};

use super::{MaterializedError, is_data_loss};

/// Minimum free space for any write: twice sled's write buffer.
const FREE_BYTES_MIN: u64 = 1 << 20;
/// The action reported when a file could not be opened, so no sync was attempted.
const OPENING: &str = "opening";

/// Returns `ENOSPC` before sled hits a full disk, because sled can block forever after a failed write (see [`super::is_stuck`]).
pub(super) fn check_free_space(dir: &Path, bytes: usize) -> Result<(), MaterializedError> {
    if crate::disk::free_bytes(dir).is_none_or(|free| free >= FREE_BYTES_MIN + bytes as u64) {
        return Ok(());
    }
    Err(MaterializedError::Io { action: "writing", path: dir.to_owned(), source: rustix::io::Errno::NOSPC.into() })
}

/// Makes the files of a database durable. sled's `flush` only passes the data to the operating system.
pub(super) fn sync(dir: &Path) -> Result<(), MaterializedError> {
    sync_all_files(dir).map_err(|error| match error {
        // If a file cannot be opened now, it was not synced, and nothing is lost.
        MaterializedError::Io { action: OPENING, .. } => error,
        // After a failed sync, the contents of the file are unknown.
        _ => MaterializedError::Unusable { path: dir.to_owned(), why: error.to_string() },
    })
}

fn sync_all_files(dir: &Path) -> Result<(), MaterializedError> {
    for name in ["db", "conf"] {
        sync_file(&dir.join(name))?;
    }
    sync_files_starting_with(dir, "snap.")?;
    // Values too long for a page have their own files.
    let blobs = dir.join("blobs");
    if blobs.is_dir() {
        sync_files_starting_with(&blobs, "")?;
        sync_file(&blobs)?;
    }
    sync_file(dir)?;
    dir.parent().filter(|parent| !parent.as_os_str().is_empty()).map_or(Ok(()), sync_file)
}

fn sync_files_starting_with(dir: &Path, prefix: &str) -> Result<(), MaterializedError> {
    let io = |source| open_error(dir, source);
    for entry in std::fs::read_dir(dir).map_err(io)? {
        let entry = entry.map_err(io)?;
        if entry.file_name().to_string_lossy().starts_with(prefix) {
            sync_file(&entry.path())?;
        }
    }
    Ok(())
}

/// A file that is gone was removed by sled since it was listed, and needs no sync.
fn sync_file(path: &Path) -> Result<(), MaterializedError> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(open_error(path, error)),
        Ok(file) => file.sync_all().map_err(|source| MaterializedError::Io { action: "syncing", path: path.to_owned(), source }),
    }
}

/// The error for a file or directory that could not be opened for syncing.
fn open_error(path: &Path, source: io::Error) -> MaterializedError {
    let action = if is_data_loss(&source) { "reading" } else { OPENING };
    MaterializedError::Io { action, path: path.to_owned(), source }
}
