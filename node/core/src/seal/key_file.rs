//! Replaces a node's `seal.key_file` after a rekey, so that the node can restart.
//!
//! Two files cannot change atomically. The new key is staged beside the old one, then the seal file changes, and then the staged key takes
//! the place of the old one. After a crash in between, the staged key opens the seal.

use super::unseal::open_with_key_at;
use std::io;
use std::path::{Path, PathBuf};
use storage::disk::{self, Disk};
use storage_crypto::hex;
use storage_crypto::seal_file::{SealFile, SealKind};
use storage_crypto::seal_key::SealKey;
use zeroize::Zeroizing;

/// The path of the staged key: beside the target of a symbolic link, which may be on another volume on purpose.
pub(super) fn staged_path(path: &Path) -> io::Result<PathBuf> {
    Ok(path.canonicalize()?.with_added_extension("staged"))
}

/// Stages `key` if `path` holds the key of `current`. Nothing is written unless the operator already keeps the key there.
///
/// The old key is saved first. This may be its only copy, and a backup of the seal file, or another node or cluster that shares
/// the key file, still needs it.
pub(super) fn stage(disk: &dyn Disk, path: &Path, current: &SealFile, key: &SealKey) {
    if key.kind() == SealKind::KeyFile
        && current.open(key).is_err()
        && let Ok(old) = open_with_key_at(path, current)
    {
        let written = staged_path(path).and_then(|staged| {
            write_key(disk, &staged.with_extension(format!("old-{}", current.generation())), &old.key)?;
            write_key(disk, &staged, key)
        });
        report(path, written);
    }
}

/// Moves a staged key into place if it opens `current`.
pub(super) fn commit(disk: &dyn Disk, path: &Path, current: &SealFile) {
    let Some(staged) = staged_path(path).ok().filter(|staged| open_with_key_at(staged, current).is_ok()) else { return };
    let moved = disk.rename(&staged, &staged.with_extension(""));
    report(path, moved.and_then(|()| staged.parent().map_or(Ok(()), |directory| disk.sync_dir(directory))));
}

fn write_key(disk: &dyn Disk, path: &Path, key: &SealKey) -> io::Result<()> {
    let text = Zeroizing::new(hex::encode(key.key().expose()));
    disk::replace(disk, path, text.as_bytes())
}

/// A read-only key file, such as a Kubernetes Secret, must not prevent the rekey. The `seals` indicator reports it.
fn report(path: &Path, result: io::Result<()>) {
    if let Err(error) = result {
        tracing::warn!(path = %path.display(), %error, "seal.key_file could not be replaced: copy the new key there before a restart");
    }
}
