//! The CSV files of a report.

use serde_json::Value;

use super::folder::Folder;
use crate::output::{mask::harmless, spreadsheet::text_cell};

const RECORD_COLUMNS: [&str; 11] =
    ["seq", "time", "actor", "source", "operation", "environment", "subject", "version", "outcome", "reason", "proof"];
/// Without this mark, Excel does not read the file as UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";

pub(super) fn add(report: &Value, folder: &mut Folder) {
    let mut controls = vec![titles(&["control", "title", "question", "result", "records", "exceptions", "note", "not_covered"])];
    let mut evidence = vec![titles(&[&["control", "question", "exception"][..], &RECORD_COLUMNS].concat())];
    for control in items(&report["controls"]) {
        let not_covered: Vec<&str> = items(&control["not_covered"]).iter().filter_map(Value::as_str).collect();
        for id in items(&control["questions"]) {
            let question = &report["questions"][id.as_str().unwrap_or_default()];
            let answer = cells(question, &["text", "result", "count", "exceptions", "note"]);
            controls
                .push([cells(control, &["id", "title"]), answer, vec![text_cell(&not_covered.join(" ")).into_owned()]].concat());
            let about = vec![cell(&control["id"]), cell(&question["text"]), (question["result"] == "exceptions").to_string()];
            for seq in items(&question["evidence"]) {
                evidence.push([about.clone(), cells(&report["evidence"][seq.to_string()], &RECORD_COLUMNS)].concat());
            }
        }
    }
    folder.add("controls.csv", text(&controls));
    folder.add("evidence.csv", text(&evidence));
    folder.add("operations.csv", listing(&report["operations"], &["operation", "outcome", "count"]));
    folder.add("copies.csv", listing(&report["copies"], &["environment", "store", "route", "state", "count"]));
}

fn listing(list: &Value, columns: &[&str]) -> String {
    text(&std::iter::once(titles(columns)).chain(items(list).iter().map(|item| cells(item, columns))).collect::<Vec<_>>())
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn titles(columns: &[&str]) -> Vec<String> {
    columns.iter().map(|title| (*title).to_owned()).collect()
}

fn cells(item: &Value, columns: &[&str]) -> Vec<String> {
    columns.iter().map(|column| cell(&item[*column])).collect()
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text_cell(&harmless(text)).into_owned(),
        other => other.to_string(),
    }
}

/// Every cell is quoted.
fn text(rows: &[Vec<String>]) -> String {
    let mut writer = csv::WriterBuilder::new().quote_style(csv::QuoteStyle::Always).from_writer(Vec::new());
    for row in rows {
        writer.write_record(row).expect("all rows have the same columns, and memory takes every byte");
    }
    let bytes = writer.into_inner().expect("memory takes every byte");
    format!("{BYTE_ORDER_MARK}{}", String::from_utf8_lossy(&bytes))
}
