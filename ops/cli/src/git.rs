//! Asks Git about files of a working tree.

use std::{
    path::Path,
    process::{Command, Stdio},
};

/// Whether Git tracks `file` or does not ignore it. False outside a repository, or if Git is not installed.
pub(crate) fn could_be_committed(root: &Path, file: &Path) -> bool {
    let mut git = Command::new("git");
    git.args(["-c", "core.fsmonitor=false", "check-ignore", "--quiet", "--"]).arg(file).current_dir(root).stderr(Stdio::null());
    git.status().is_ok_and(|status| status.code() == Some(1))
}
