//! `holdfast audit query --format`: one line for each record, printed as it arrives.

use std::io::{self, BufWriter, Write};

use proto_client::v1;
use serde_json::Value;

use super::{matches, records::to_json};
use crate::{
    exit::Failure,
    output::{mask::sanitize, spreadsheet::text_cell},
    settings::Session,
};

/// The CSV columns, which are also keys of the JSON format. Those of [`Columns`] are appended on request.
const COLUMNS: [&str; 16] = [
    "seq",
    "time",
    "actor",
    "source",
    "program",
    "operation",
    "environment",
    "subject",
    "version",
    "outcome",
    "reason",
    "request_id",
    "secret_id",
    "accessor",
    "policies",
    "epoch",
];

/// The optional columns.
#[derive(Clone, Copy)]
pub(super) struct Columns {
    pub(super) detail: bool,
    /// `actor_name` and `subject_name`, which JSON always has.
    pub(super) names: bool,
}

/// A format with one line for each record.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum LineFormat {
    /// One JSON object on each line.
    Jsonl,
    /// Comma-separated values with a header line.
    Csv,
}

/// Prints the records of a query in constant memory, and returns what they cover.
pub(super) async fn print(
    session: &Session,
    request: &v1::QueryRequest,
    format: LineFormat,
    optional: Columns,
) -> Result<v1::Coverage, Failure> {
    if !session.out.is_default_format() {
        return Err(Failure::usage("cannot use both --format and -o", "each of them chooses the output format", "omit -o"));
    }
    let names = ["actor_name", "subject_name"].into_iter().filter(|_| optional.names);
    let columns: Vec<&str> = COLUMNS.into_iter().chain(optional.detail.then_some("detail")).chain(names).collect();
    let mut out = BufWriter::new(io::stdout());
    // A search that is refused prints no header.
    let mut header = if format == LineFormat::Csv { csv_line(&columns) } else { Vec::new() };
    let print = |record: v1::AuditRecord| {
        out.write_all(&std::mem::take(&mut header))?;
        let mut document = to_json(&record, optional.detail);
        document["epoch"] = record.epoch.into();
        document["program"] = record.program.into();
        match format {
            LineFormat::Jsonl => writeln!(out, "{document}")?,
            LineFormat::Csv => out.write_all(&csv_line(columns.iter().map(|column| cell(&document[*column]))))?,
        }
        Ok(())
    };
    let coverage = matches::for_each(session, request, print).await?;
    out.write_all(&header)?;
    out.flush()?;
    Ok(coverage)
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text_cell(&sanitize(text)).into_owned(),
        other => other.to_string(),
    }
}

/// Encodes one CSV line. Non-numeric cells are always quoted.
fn csv_line(cells: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<u8> {
    let mut writer = csv::WriterBuilder::new().quote_style(csv::QuoteStyle::NonNumeric).from_writer(Vec::new());
    writer.write_record(cells).expect("a vector takes every byte");
    writer.into_inner().expect("a vector takes every byte")
}
