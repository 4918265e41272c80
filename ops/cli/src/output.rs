//! All output goes through this module: tables for humans, JSON and YAML for programs, raw bytes for pipes.

pub(crate) mod consent;
pub(crate) mod coverage;
pub(crate) mod display_names;
pub(crate) mod document;
pub(crate) mod edits;
pub(crate) mod entry;
pub(crate) mod long_list;
pub(crate) mod mask;
pub(crate) mod missing_records;
pub(crate) mod page;
pub(crate) mod report_file;
pub(crate) mod spreadsheet;
pub(crate) mod table;
pub(crate) mod time;

use std::io::{self, IsTerminal, Write};

use serde::Serialize;

use crate::{
    documents::{node::Node, yaml_writer},
    exit::Failure,
};

/// The output formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// For people; values are masked unless `--reveal`.
    Table,
    /// A document with `"schema": "holdfast/v1"`.
    Json,
    /// The same document as YAML.
    Yaml,
    /// The exact bytes of a value.
    Raw,
    /// `NAME=value` lines for a shell.
    Env,
}

/// Prints a command's result in the selected format.
#[derive(Clone)]
pub(crate) struct Output {
    format: Option<Format>,
    quiet: bool,
    pub(crate) is_terminal: bool,
    /// Narrows a list result to one entry.
    pub(crate) entry: Option<entry::EntrySelector>,
    /// Set for a command that edits objects.
    pub(crate) edits: Option<std::sync::Arc<edits::EditLog>>,
}

impl Output {
    pub(crate) fn new(format: Option<Format>, quiet: bool) -> Output {
        Output { format, quiet, is_terminal: io::stdout().is_terminal(), entry: None, edits: None }
    }

    /// Whether the command's edits are only previewed.
    pub(crate) fn is_dry_run(&self) -> bool {
        self.edits.as_ref().is_some_and(|log| log.mode == edits::Mode::DryRun)
    }

    /// The requested format; a table by default.
    pub(crate) fn format(&self) -> Format {
        self.format.unwrap_or(Format::Table)
    }

    /// The format for a single value: as requested, or else a table on a terminal and raw bytes otherwise.
    pub(crate) fn value_format(&self) -> Format {
        self.format.unwrap_or(if self.is_terminal { Format::Table } else { Format::Raw })
    }

    /// Whether no format was requested.
    pub(crate) fn is_default_format(&self) -> bool {
        self.format.is_none()
    }

    /// Prints `result` as JSON or YAML, or calls `write_text` for the table format.
    pub(crate) fn show(
        &self,
        result: &impl Serialize,
        write_text: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), Failure> {
        if let Some(entry) = &self.entry {
            return entry.show(self, &serde_json::json!(result));
        }
        let reports = self.edits.as_ref().map(|log| log.take()).unwrap_or_default();
        let result = &document::ResultWithEdits { answer: result, edits: reports.iter().map(edits::to_json).collect() };
        let write_text = |out: &mut dyn Write| {
            write_text(out)?;
            self.edits.iter().filter(|_| !self.quiet || self.is_dry_run()).try_for_each(|log| log.write(out, &reports))
        };
        self.write(write_text, |is_yaml| if is_yaml { document::yaml(result) } else { document::json(result) + "\n" })
    }

    /// Prepares standard output for a secret: a file becomes private, and is excluded from Git.
    pub(crate) fn for_secret(&self) -> Result<&Output, Failure> {
        let protected = proto_file::protect_open(&io::stdout());
        protected.map(|()| self).map_err(|error| Failure::io("cannot write a secret to the file on standard output", &error))
    }

    /// Like `show`, for a result that contains secret values.
    pub(crate) fn show_values(
        &self,
        result: Node,
        write_text: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), Failure> {
        self.for_secret()?.write(write_text, |is_yaml| {
            let document = document::with_schema(result);
            if is_yaml { yaml_writer::write(&document) } else { document.pretty_json() + "\n" }
        })
    }

    /// Calls `write_text` for the table format. Otherwise prints the result of `serialize`, which takes `true` for YAML and
    /// `false` for JSON.
    fn write(
        &self,
        write_text: impl FnOnce(&mut dyn Write) -> io::Result<()>,
        serialize: impl FnOnce(bool) -> String,
    ) -> Result<(), Failure> {
        let mut out = anstream::stdout().lock();
        match self.format() {
            Format::Table => {
                table::fit_to_terminal();
                write_text(&mut out)?;
            }
            Format::Json => out.write_all(serialize(false).as_bytes())?,
            Format::Yaml => out.write_all(serialize(true).as_bytes())?,
            Format::Raw | Format::Env => return Err(unsupported_format()),
        }
        Ok(out.flush()?)
    }

    /// Prints one item of a stream: as `line`, one line of JSON, or one YAML document.
    pub(crate) fn show_item(&self, item: &impl Serialize, line: &str) -> Result<(), Failure> {
        let mut out = anstream::stdout().lock();
        match self.format() {
            Format::Table => writeln!(out, "{line}")?,
            Format::Json => writeln!(out, "{}", document::json_line(item))?,
            Format::Yaml => write!(out, "---\n{}", document::yaml(item))?,
            Format::Raw | Format::Env => return Err(unsupported_format()),
        }
        Ok(out.flush()?)
    }

    /// Reports success: `message` in the table format, `result` in JSON and YAML.
    pub(crate) fn done(&self, result: &impl Serialize, message: &str) -> Result<(), Failure> {
        self.show(result, |out| {
            if self.quiet || self.is_dry_run() { Ok(()) } else { writeln!(out, "{}", mask::sanitize_lines(message)) }
        })
    }

    /// Writes bytes as they are: no color is stripped, no newline added.
    pub(crate) fn raw(&self, bytes: &[u8]) -> Result<(), Failure> {
        let mut out = io::stdout().lock();
        out.write_all(bytes)?;
        Ok(out.flush()?)
    }

    /// Writes text verbatim.
    pub(crate) fn text(&self, text: &str) -> Result<(), Failure> {
        self.raw(text.as_bytes())
    }

    /// Prints a note to standard error, unless `--quiet` is set.
    pub(crate) fn note(&self, text: &str) {
        if !self.quiet {
            self.note_always(text);
        }
    }

    /// Prints a note even with `--quiet`, for something that is intended but changes the result.
    pub(crate) fn note_always(&self, text: &str) {
        to_stderr(&format!("note: {}", mask::sanitize_lines(text)));
    }

    /// Prints a warning to standard error, even with `--quiet`.
    pub(crate) fn warn(&self, text: &str) {
        to_stderr(&format!("warning: {}", mask::sanitize_lines(text)));
    }

    /// Returns a progress bar, which is visible only on a terminal.
    pub(crate) fn progress(&self, length: u64, what: &'static str) -> indicatif::ProgressBar {
        let hidden = self.quiet || !io::stderr().is_terminal();
        if hidden {
            return indicatif::ProgressBar::hidden();
        }
        let style = indicatif::ProgressStyle::with_template("{msg} {bar:30} {pos}/{len} ({eta} left)");
        let bar = indicatif::ProgressBar::new(length).with_message(what);
        // Fall back to the default style if the template is invalid.
        style.map(|style| bar.clone().with_style(style)).unwrap_or(bar)
    }
}

fn unsupported_format() -> Failure {
    Failure::usage("cannot print this as raw or env", "these formats are only for secret values", "use -o table, json or yaml")
}

/// Writes a line to standard error. Failures are ignored, because they cannot be reported.
pub(crate) fn to_stderr(text: &str) {
    let _ = writeln!(anstream::stderr().lock(), "{text}");
}
