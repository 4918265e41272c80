//! Runs the `holdfastd` binary, for local operations while no node is running.

use std::{
    path::{Path, PathBuf},
    process::{Command, Output},
};

use crate::exit::{Exit, Failure};

/// Returns the path of `holdfastd`: `explicit` if given, else the one next to this executable, else the one on `PATH`.
pub(crate) fn program(explicit: Option<PathBuf>) -> Result<PathBuf, Failure> {
    if let Some(explicit) = explicit {
        return Ok(explicit);
    }
    let current = std::env::current_exe().map_err(|error| Failure::io("cannot find the path of this program", &error))?;
    let sibling = current.with_file_name("holdfastd");
    Ok(if sibling.exists() { sibling } else { PathBuf::from("holdfastd") })
}

/// Runs a command and returns its standard output.
///
/// # Errors
/// If it cannot be started, or fails. A failure includes the command's own error message.
pub(crate) fn run(command: &mut Command, exit: Exit) -> Result<Vec<u8>, Failure> {
    let program = Path::new(command.get_program()).to_owned();
    let output = command.output().map_err(|error| Failure::io(format!("cannot run {}", program.display()), &error))?;
    check_output(command, output, exit)
}

/// Like [`run`], for a command that has already exited.
pub(crate) fn check_output(command: &Command, output: Output, exit: Exit) -> Result<Vec<u8>, Failure> {
    let program = Path::new(command.get_program());
    let subcommand = command.get_args().next().unwrap_or_default().to_string_lossy();
    if output.status.success() {
        return Ok(output.stdout);
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let errors: Vec<&str> = stderr.lines().filter_map(|line| line.strip_prefix("error: ")).collect();
    let why = if errors.is_empty() { stderr.trim().to_owned() } else { errors.join("; ") };
    Err(Failure::new(exit, format!("{} {subcommand} failed", program.display()), why))
}
