//! Cells of CSV files that people open in a spreadsheet.

use std::borrow::Cow;

/// The text, with an apostrophe in front if a spreadsheet would evaluate it as a formula.
pub(crate) fn text_cell(text: &str) -> Cow<'_, str> {
    let is_formula = text != "-" && (text.trim_start().starts_with(['=', '+', '-', '@']) || text.starts_with(['\t', '\r']));
    if is_formula { Cow::Owned(format!("'{text}")) } else { Cow::Borrowed(text) }
}
