//! The paths of a repository's development sessions in the user's state directory.

use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::state_home;
use crate::{journal::hex, secret_file::FileId};

/// Whether a session of the repository at `root` has ever ended on this machine.
pub(crate) fn has_ended_in(root: &Path) -> bool {
    marker_paths(root, FileId::at(root)).iter().any(|marker| marker.exists())
}

/// Whether the repository at `root` has a session on this machine.
pub(super) fn has_session_in(root: &Path) -> bool {
    session_dir(root).is_some_and(|folder| folder.exists())
}

/// Whether the repository at `root` has a session on this machine, or ever had one.
pub(crate) fn was_started_in(root: &Path) -> bool {
    has_ended_in(root) || has_session_in(root)
}

/// Returns the markers of an ended session: one keyed by path, which SDKs read too, and one by file id, which survives a move.
pub(crate) fn marker_paths(root: &Path, id: Option<FileId>) -> Vec<PathBuf> {
    let by_path = session_dir(root).and_then(|folder| Some(folder.file_name()?.to_str()?.to_owned()));
    let names = by_path.into_iter().chain(id.and_then(|id| id.unique_name()));
    names.filter_map(|name| Some(state_home()?.join("projects").join(name))).collect()
}

/// Returns the directory of a repository's session. Its name is a SHA-256 prefix, because every SDK's standard library has that
/// hash.
pub(crate) fn session_dir(root: &Path) -> Option<PathBuf> {
    let hash = Sha256::digest(root.as_os_str().as_encoded_bytes());
    Some(state_home()?.join("sessions").join(hex(&hash[..16])))
}
