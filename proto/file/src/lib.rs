//! Keeps files with secrets private, and out of Git.
//!
//! A new file comes from [`create_new`]. Code that renames a file into place calls [`exclude_from_git`] for its final path first.
//!
//! # This crate never
//! sees a secret, or changes a file that Git tracks: its rules go into the repository's `info/exclude`.

mod git;

use std::{
    fs::{self, File, Permissions},
    io,
    os::{
        fd::AsFd,
        unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt},
    },
    path::{Path, PathBuf},
};

pub use self::git::{Committable, could_be_committed, exclude_from_git};

/// Only the owner can read and write the file.
pub const MODE_PRIVATE: u32 = 0o600;

/// Creates an empty file for a secret. Only this user can read it, and Git ignores it.
///
/// # Errors
/// If the path exists, even as a dangling link, or as [`exclude_from_git`]. No new file remains.
pub fn create_new(path: &Path) -> io::Result<File> {
    let file = File::options().write(true).create_new(true).mode(MODE_PRIVATE).open(path)?;
    exclude_from_git(path).map(|()| file).inspect_err(|_| drop(fs::remove_file(path)))
}

/// Prepares an open file, such as a redirected standard output, for a secret. Does nothing unless it is a regular file.
///
/// # Errors
/// As [`exclude_from_git`].
pub fn protect_open(file: &impl AsFd) -> io::Result<()> {
    let file = File::from(file.as_fd().try_clone_to_owned()?);
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Ok(());
    }
    if let Some(path) = path_of(&file).filter(|path| path.is_file()) {
        exclude_from_git(&path)?;
    }
    // A file that only a special group can read was set up like that, for example for a service.
    let is_shared_on_purpose = metadata.mode() & 0o007 == 0 && metadata.gid() != rustix::process::getegid().as_raw();
    if metadata.mode() & 0o077 != 0 && !is_shared_on_purpose {
        // This fails for a file of another user, who then decides who reads it, and on file systems without modes.
        let _ = file.set_permissions(Permissions::from_mode(metadata.mode() & 0o700));
    }
    Ok(())
}

#[cfg(not(target_vendor = "apple"))]
fn path_of(file: &File) -> Option<PathBuf> {
    fs::read_link(format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(file))).ok()
}

#[cfg(target_vendor = "apple")]
fn path_of(file: &File) -> Option<PathBuf> {
    rustix::fs::getpath(file).ok()?.into_string().ok().map(PathBuf::from)
}
