//! Verifies a backup file against its manifest.

use crate::entry::{Entry, file_name};
use std::path::Path;
use storage::{
    Disk, RealDisk,
    snapshot::{self, CheckedSnapshot, SnapshotError, SnapshotReader},
};
use storage_crypto::{Key, PublicKey, hex};

/// Returns the snapshot key for a root key version, if it is available.
pub type KeyLookup<'a> = &'a dyn Fn(u32) -> Option<Key>;

/// A file that is intact and matches its manifest.
#[derive(Clone, Debug)]
pub struct CheckedEntry {
    /// The result of the checks that need no key.
    pub checked: CheckedSnapshot,
    /// The number of records, if the file was decrypted.
    pub records: Option<u64>,
}

/// Why a backup file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// It is damaged, or was encrypted with another key.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// It is intact, but does not match its manifest.
    #[error("{file} does not match its manifest: {what} differs")]
    Mismatch {
        /// The file.
        file: String,
        /// The property that differs.
        what: &'static str,
    },
    /// It is signed by an unexpected key.
    #[error("{file} is signed by {found}, not by {expected}")]
    Signer {
        /// The file.
        file: String,
        /// The actual signer.
        found: PublicKey,
        /// The expected signer.
        expected: PublicKey,
    },
    /// The root key version that decrypts it is not available.
    #[error("{file} is sealed by version {version} of the root key, which the seal file does not hold")]
    NoKey {
        /// The file.
        file: String,
        /// The version.
        version: u32,
    },
}

/// Checks a local file without a key. `progress` receives the number of bytes read so far.
///
/// # Errors
/// If the file is unreadable or corrupt.
pub fn check_file(path: &Path, progress: impl FnMut(u64)) -> Result<CheckedSnapshot, SnapshotError> {
    snapshot::check(&RealDisk, path, progress)
}

/// Reads the whole file at `path` and compares it with its manifest. With `keys` it is also decrypted, and with `signer` it must
/// be signed by that key. `progress` receives the number of bytes read so far.
///
/// # Errors
/// If the file is corrupt, does not match the manifest or the signer, or needs a key that `keys` lacks.
pub fn check_entry(
    disk: &dyn Disk,
    path: &Path,
    entry: &Entry,
    signer: Option<PublicKey>,
    keys: Option<KeyLookup<'_>>,
    progress: impl FnMut(u64),
) -> Result<CheckedEntry, CheckError> {
    let checked = snapshot::check(disk, path, progress)?;
    let mismatch = |what| CheckError::Mismatch { file: entry.file.clone(), what };
    let expected = Entry { is_continuous: entry.is_continuous, ..Entry::new(&checked, entry.log_index) };
    if (expected.kind, &expected.digest) != (entry.kind, &entry.digest) {
        return Err(mismatch(if expected.kind == entry.kind { "its digest" } else { "its kind" }));
    }
    if file_name(&checked) != entry.file {
        return Err(mismatch("its name"));
    }
    if expected != *entry {
        return Err(mismatch("its state summary"));
    }
    if let Some(expected) = signer.filter(|expected| *expected != checked.signer) {
        return Err(CheckError::Signer { file: entry.file.clone(), found: checked.signer, expected });
    }
    let Some(keys) = keys else { return Ok(CheckedEntry { checked, records: None }) };
    let version = checked.header.key_version;
    let key = keys(version).ok_or_else(|| CheckError::NoKey { file: entry.file.clone(), version })?;
    let summary = SnapshotReader::open(disk, path, &key)?.verify()?;
    if hex::encode(&summary.digest) != entry.digest {
        return Err(mismatch("its digest"));
    }
    Ok(CheckedEntry { checked, records: Some(summary.records) })
}
