//! The format of a report, and its file.

use std::path::Path;

use clap::ValueEnum;

use crate::exit::Failure;

#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum ReportFormat {
    #[value(alias = "md")]
    Markdown,
    Html,
    Json,
}

pub(crate) fn format_from_path(path: &Path) -> Result<ReportFormat, Failure> {
    match path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase().as_str() {
        "html" | "htm" => Ok(ReportFormat::Html),
        "json" => Ok(ReportFormat::Json),
        "" | "md" | "markdown" | "txt" => Ok(ReportFormat::Markdown),
        _ => Err(Failure::usage(
            format!("cannot write the report to {}", path.display()),
            "a report is HTML, Markdown or JSON",
            "use the extension .html, .md or .json, or give --format. For a PDF, print the HTML page",
        )),
    }
}

pub(crate) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    std::fs::write(path, text).map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))
}
