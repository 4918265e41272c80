//! Installs the pre-commit hook.

use std::{
    fs::{self, OpenOptions},
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

use crate::{error::Error, git};

const COMMAND: &str = "holdfast scan --staged";

/// Writes a pre-commit hook that runs `holdfast scan --staged`, and returns its path. It follows `core.hooksPath`.
///
/// # Errors
/// If the directory is not in a repository, or another pre-commit hook exists. That hook is never changed.
pub fn install_hook(repository: &Path) -> Result<PathBuf, Error> {
    let directory = repository.join(git::line(repository, &["rev-parse", "--git-path", "hooks"])?);
    let path = directory.join("pre-commit");
    if let Ok(existing) = fs::read(&path) {
        let is_installed =
            String::from_utf8_lossy(&existing).lines().any(|line| line.contains(COMMAND) && !line.trim().starts_with('#'));
        return if is_installed {
            Ok(path)
        } else {
            Err(Error(format!("{} exists; add the line `{COMMAND} || exit` to it", path.display())))
        };
    }
    let script = format!("#!/bin/sh\n# Refuses a commit that adds a secret.\nexec {COMMAND}\n");
    let file =
        fs::create_dir_all(&directory).and_then(|()| OpenOptions::new().write(true).create_new(true).mode(0o755).open(&path));
    file.and_then(|mut file| file.write_all(script.as_bytes())).map_err(|error| Error(format!("{}: {error}", path.display())))?;
    Ok(path)
}
