//! The CSV files of a report.

use serde_json::Value;

use crate::output::{mask::sanitize, spreadsheet::text_cell};

/// Increment this when the same report produces different tables, so that `audit verify` does not flag older ones as edited.
pub(super) const VERSION: u32 = 3;
const IDENTITY_COLUMNS: [&str; 16] = [
    "kind",
    "name",
    "status",
    "second_factor",
    "administrator",
    "policies",
    "roles",
    "groups",
    "conditions",
    "created",
    "created_by",
    "display_name",
    "email",
    "accessor",
    "expires",
    "last_activity",
];
const CONTROL_COLUMNS: [&str; 11] = [
    "control",
    "title",
    "question",
    "result",
    "records",
    "exceptions",
    "note",
    "not_covered",
    "requirement",
    "assertion",
    "verdict",
];
const RECORD_COLUMNS: [&str; 11] =
    ["seq", "time", "actor", "source", "operation", "environment", "subject", "version", "outcome", "reason", "proof"];
/// Without this mark, Excel does not read the file as UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";

pub(super) fn render(report: &Value) -> Vec<(&'static str, String)> {
    let mut controls = vec![header(&CONTROL_COLUMNS)];
    let mut evidence = vec![header(&[&["control", "question", "exception"][..], &RECORD_COLUMNS, &["actor_name"]].concat())];
    for control in items(&report["controls"]) {
        let not_covered: Vec<&str> = items(&control["not_covered"]).iter().filter_map(Value::as_str).collect();
        for id in items(&control["questions"]) {
            let id = id.as_str().unwrap_or_default();
            let question = &report["questions"][id];
            let result = cells(question, &["text", "result", "count", "exceptions", "note"]);
            let scope = vec![text_cell(&not_covered.join(" ")).into_owned(), cell(&control["requirements"][id])];
            controls.push([cells(control, &["id", "title"]), result, scope, cells(question, &["assertion", "verdict"])].concat());
            let context = vec![cell(&control["id"]), cell(&question["text"]), cell(&question["test"]["exception"])];
            for seq in items(&question["evidence"]) {
                let record = &report["evidence"][seq.to_string()];
                let name = cell(&report["names"][record["actor"].as_str().unwrap_or_default()]);
                evidence.push([context.clone(), cells(record, &RECORD_COLUMNS), vec![name]].concat());
            }
        }
    }
    vec![
        ("controls.csv", to_csv(&controls)),
        ("evidence.csv", to_csv(&evidence)),
        ("operations.csv", list_to_csv(&report["operations"], &["operation", "outcome", "count"])),
        ("copies.csv", list_to_csv(&report["copies"], &["environment", "store", "route", "state", "count"])),
        ("users.csv", list_to_csv(&report["identities"], &IDENTITY_COLUMNS)),
        ("permissions.csv", list_to_csv(&report["permissions"], &["policy", "rules"])),
    ]
}

/// Encodes a list of objects as CSV for spreadsheets, with a line of column names.
pub(crate) fn list_to_csv(list: &Value, columns: &[&str]) -> String {
    to_csv(&std::iter::once(header(columns)).chain(items(list).iter().map(|item| cells(item, columns))).collect::<Vec<_>>())
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn header(columns: &[&str]) -> Vec<String> {
    columns.iter().map(|title| (*title).to_owned()).collect()
}

fn cells(item: &Value, columns: &[&str]) -> Vec<String> {
    columns.iter().map(|column| cell(&item[*column])).collect()
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text_cell(&sanitize(text)).into_owned(),
        Value::Array(texts) => cell(&texts.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" | ").into()),
        other => other.to_string(),
    }
}

/// Encodes rows as CSV. Every cell is quoted.
fn to_csv(rows: &[Vec<String>]) -> String {
    let mut writer = csv::WriterBuilder::new().quote_style(csv::QuoteStyle::Always).from_writer(Vec::new());
    for row in rows {
        writer.write_record(row).expect("all rows have the same columns, and memory takes every byte");
    }
    let bytes = writer.into_inner().expect("memory takes every byte");
    format!("{BYTE_ORDER_MARK}{}", String::from_utf8_lossy(&bytes))
}
