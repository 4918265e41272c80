//! Runs external programs, such as ip, mount and mkfs.ext4.

use std::{ffi::OsStr, process::Stdio};

use tokio::process::Command;

use crate::error::RunError;

/// Runs a program until it exits, and returns its standard output.
pub(crate) async fn run<S: AsRef<OsStr>>(program: &str, arguments: impl IntoIterator<Item = S>) -> Result<String, RunError> {
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null());
    output(command).await
}

/// Runs a prepared command. Dropping the future kills it.
pub(crate) async fn output(command: Command) -> Result<String, RunError> {
    output_accepting(command, &[0]).await
}

/// Like [`output`], for a command that may end with any of these exit codes.
pub(crate) async fn output_accepting(mut command: Command, codes: &[i32]) -> Result<String, RunError> {
    command.kill_on_drop(true);
    let command_line = format_command(&command);
    let failed = |reason: String| RunError::Program { command: command_line.clone(), reason };
    let output = command.output().await.map_err(|error| failed(error.to_string()))?;
    if output.status.code().is_some_and(|code| codes.contains(&code)) {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(failed(if stderr.is_empty() { output.status.to_string() } else { stderr }))
}

/// Runs a command line that is split at spaces, without a shell.
pub(crate) async fn words(line: &str) -> Result<String, RunError> {
    let mut words = line.split(' ');
    let program = words.next().unwrap_or_default();
    run(program, words).await
}

/// Runs an operator's command line with `sh -c`.
pub(crate) async fn line(line: &str) -> Result<String, RunError> {
    run("sh", ["-c", line]).await
}

fn format_command(command: &Command) -> String {
    let command = command.as_std();
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}
