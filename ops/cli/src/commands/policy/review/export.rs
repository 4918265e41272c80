//! Writes a recorded review to a CSV or JSON file.

use std::path::PathBuf;

use serde_json::{Value, json};

use super::render::{self, Shown};
use crate::{
    commands::audit::list_to_csv,
    exit::Failure,
    output::{document, report_file},
    settings::Session,
};

const COLUMNS: [&str; 16] = [
    "review",
    "review_finished",
    "name",
    "display_name",
    "kind",
    "logins",
    "policies",
    "last_used",
    "state",
    "note",
    "reviewer",
    "reviewer_display_name",
    "invited_reviewer",
    "reason",
    "decided",
    "record",
];

pub(super) struct ExportFile {
    path: PathBuf,
    is_csv: bool,
}

impl ExportFile {
    pub(super) fn new(path: PathBuf) -> Result<ExportFile, Failure> {
        let has_extension = |wanted: &str| path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case(wanted));
        let is_csv = has_extension("csv");
        if !is_csv && !has_extension("json") {
            let what = format!("cannot write the review to {}", path.display());
            return Err(Failure::usage(what, "a review is exported as CSV or JSON", "use the extension .csv or .json"));
        }
        Ok(ExportFile { path, is_csv })
    }

    pub(super) fn write(&self, session: &Session, shown: &Shown) -> Result<(), Failure> {
        let text = if self.is_csv { to_csv(shown) } else { document::json(&shown.to_json()) + "\n" };
        report_file::write(&self.path, &text)?;
        let file = self.path.display().to_string();
        session.out.done(&json!({ "file": file }), &format!("wrote {file}: {}", render::summary(&shown.review)))
    }
}

/// Each row says whether its review was finished, so that the file of an open review is not mistaken for a result.
fn to_csv(shown: &Shown) -> String {
    let review = render::review_to_json(&shown.review);
    let row = |entry| {
        let mut row = render::entry_to_json(entry);
        row["review"] = review["id"].clone();
        row["review_finished"] = review["finished"].clone();
        row
    };
    list_to_csv(&shown.entries.iter().map(row).collect::<Value>(), &COLUMNS)
}
