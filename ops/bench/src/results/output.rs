//! Reports go to people on the terminal, and to a machine as JSON where a file is named.

use std::{
    io::{self, Write},
    path::Path,
};

use serde::Serialize;

use crate::error::Fault;

/// Writes a report to the terminal by `write`, and to the file `json`.
pub(crate) fn show<R: Serialize>(
    report: &R,
    write: impl FnOnce(&R, &mut dyn Write) -> io::Result<()>,
    json: Option<&Path>,
) -> Result<(), Fault> {
    write(report, &mut io::stdout().lock()).map_err(Fault::io("write the report to", Path::new("the terminal")))?;
    let Some(path) = json else { return Ok(()) };
    let text = serde_json::to_vec_pretty(report).map_err(|error| Fault::Unexpected(format!("write JSON: {error}")))?;
    std::fs::write(path, text).map_err(Fault::io("write", path))
}
