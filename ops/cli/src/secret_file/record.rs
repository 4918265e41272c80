//! Metadata about the files that Holdfast has written.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, Metadata},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::SystemTime,
};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The paths of the secrets in each folder that a template requires, by `ENVIRONMENT:PREFIX`.
pub(crate) type FolderContents = BTreeMap<String, BTreeSet<String>>;

/// Identifies a file or directory across renames.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileId {
    pub(crate) device: u64,
    inode: u64,
    /// The creation time, which distinguishes the file from a later one that reuses its inode. Not every file system has it.
    created: Option<SystemTime>,
}

impl FileId {
    pub(crate) fn from_metadata(metadata: &Metadata) -> FileId {
        FileId { device: metadata.dev(), inode: metadata.ino(), created: metadata.created().ok() }
    }

    /// Returns an identifier that survives renames and reboots. `None` without a creation time, because the inode alone may be
    /// reused.
    pub(crate) fn unique_name(&self) -> Option<String> {
        Some(format!("{}-{}", self.inode, self.created?.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_nanos()))
    }

    /// Does not follow a symbolic link.
    pub(crate) fn at(path: &Path) -> Option<FileId> {
        path.symlink_metadata().ok().as_ref().map(FileId::from_metadata)
    }
}

/// The record of a written file. It is saved before the file is moved into place, so that after a crash the file can still be
/// cleaned up, and its hook command still runs.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FileRecord {
    pub(crate) path: PathBuf,
    pub(crate) id: FileId,
    /// User and group.
    pub(super) owner: (u32, u32),
    pub(super) has_configured_mode: bool,
    salt: Uuid,
    hash: String,
    pub(crate) folders: FolderContents,
    /// The file has changed since its command last succeeded.
    pub(crate) is_command_pending: bool,
}

impl FileRecord {
    pub(super) fn new(path: &Path, metadata: &Metadata, contents: &[u8], has_configured_mode: bool) -> FileRecord {
        let salt = Uuid::new_v4();
        FileRecord {
            path: std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
            id: FileId::from_metadata(metadata),
            owner: (metadata.uid(), metadata.gid()),
            has_configured_mode,
            salt,
            hash: hash(salt, contents),
            folders: FolderContents::new(),
            is_command_pending: false,
        }
    }

    /// Whether `path` is a regular file with the contents that were written.
    pub(crate) fn matches(&self, path: &Path) -> bool {
        path.symlink_metadata().is_ok_and(|found| found.is_file())
            && fs::read(path).is_ok_and(|contents| hash(self.salt, &contents) == self.hash)
    }
}

fn hash(salt: Uuid, contents: &[u8]) -> String {
    blake3::Hasher::new().update(salt.as_bytes()).update(contents).finalize().to_string()
}
