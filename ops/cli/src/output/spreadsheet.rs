//! Cells of CSV files that people open in a spreadsheet.

use std::borrow::Cow;

/// Prevents formula injection by prefixing an apostrophe to text that a spreadsheet would evaluate. Each part after a semicolon
/// is escaped too: where that is the list separator, it starts a new cell, even inside the quotes of a comma-separated cell.
pub(crate) fn text_cell(text: &str) -> Cow<'_, str> {
    if text == "-" || !text.split(';').any(is_formula) {
        return Cow::Borrowed(text);
    }
    let parts: Vec<String> =
        text.split(';').map(|part| if is_formula(part) { format!("'{part}") } else { part.to_owned() }).collect();
    Cow::Owned(parts.join(";"))
}

fn is_formula(text: &str) -> bool {
    let start = text.trim_start_matches(|character: char| character.is_whitespace() || character == '"');
    start.starts_with(['=', '+', '-', '@']) || text.starts_with(['\t', '\r'])
}
