//! Cells of CSV files that people open in a spreadsheet.

use std::borrow::Cow;

/// The text, with an apostrophe in front of what a spreadsheet would evaluate as a formula. Where the list separator is a semicolon, a
/// spreadsheet begins a new cell after each one, also inside the quotes of a comma-separated cell.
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
