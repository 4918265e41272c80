//! Reads and writes histories as JSON Lines, with one operation per line.

use crate::operation::Operation;

/// A line that cannot be parsed as an operation.
#[derive(Debug, thiserror::Error)]
#[error("line {line} is not a valid operation: {cause}")]
pub struct InvalidLine {
    /// The line number, starting at 1.
    pub line: usize,
    /// The parse error.
    pub cause: serde_json::Error,
}

/// Serializes an operation as one line, without the trailing newline.
///
/// # Panics
/// Never: every operation can be represented in JSON.
#[must_use]
pub fn to_json_line(operation: &Operation) -> String {
    serde_json::to_string(operation).expect("an operation contains only strings, numbers and booleans")
}

/// Parses a history, skipping empty lines.
///
/// # Errors
/// Fails at the first invalid line. That includes the truncated last line that a killed run leaves behind: the user has to remove
/// it, so that no operation is dropped silently.
pub fn parse_history(text: &str) -> Result<Vec<Operation>, InvalidLine> {
    let lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
    lines.map(|(index, line)| serde_json::from_str(line).map_err(|cause| InvalidLine { line: index + 1, cause })).collect()
}
