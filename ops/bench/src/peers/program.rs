//! The program of another system.

use std::{path::Path, process::Command};

use crate::error::Fault;

/// Runs `program` in `directory` with the settings that it is shipped with: nothing in the environment of the bench changes them.
pub(super) fn command(program: &Path, directory: &Path) -> Result<Command, Fault> {
    std::fs::create_dir(directory).map_err(Fault::io("make", directory))?;
    // A bare name is looked up on the PATH. Any other is meant from here, not from `directory`.
    let is_bare = program.components().count() == 1;
    let place = if is_bare { Ok(program.to_owned()) } else { program.canonicalize() };
    let mut command = Command::new(place.map_err(Fault::io("find", program))?);
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path))).current_dir(directory);
    Ok(command)
}
