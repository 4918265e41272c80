//! Prints a report, and optionally saves it as JSON.

use std::{
    io::{self, Write},
    path::Path,
};

use serde::Serialize;

use crate::error::BenchError;

/// Prints `report` to standard output with `write`. If `json` is given, also writes it to that file.
pub(crate) fn show<R: Serialize>(
    report: &R,
    write: impl FnOnce(&R, &mut dyn Write) -> io::Result<()>,
    json: Option<&Path>,
) -> Result<(), BenchError> {
    write(report, &mut io::stdout().lock()).map_err(BenchError::io("write the report to", Path::new("the terminal")))?;
    let Some(path) = json else { return Ok(()) };
    let text = serde_json::to_vec_pretty(report).map_err(|error| BenchError::Unexpected(format!("write JSON: {error}")))?;
    std::fs::write(path, text).map_err(BenchError::io("write", path))
}
