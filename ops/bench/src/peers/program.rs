//! Builds the command for a binary of one of the compared systems.

use std::{path::Path, process::Command};

use crate::error::BenchError;

/// Creates `directory`, and returns a command that runs `program` in it. The environment is cleared, so that it cannot change the
/// program's defaults.
pub(super) fn command(program: &Path, directory: &Path) -> Result<Command, BenchError> {
    std::fs::create_dir(directory).map_err(BenchError::io("create", directory))?;
    // A bare name is looked up in `PATH`. Any other path is relative to the current directory, not to `directory`.
    let is_bare = program.components().count() == 1;
    let resolved = if is_bare { Ok(program.to_owned()) } else { program.canonicalize() };
    let mut command = Command::new(resolved.map_err(BenchError::io("find", program))?);
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path))).current_dir(directory);
    Ok(command)
}
