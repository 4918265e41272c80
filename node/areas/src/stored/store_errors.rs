//! Reads scans and copies that have their facts only in their error.

use node_domain::areas::stores::{ScanGaps, StoreCopy};

/// Starts the error of a scan that skipped names. The list of unlisted folders may follow, after a semicolon.
const NAMES_SKIPPED: &str = "names that cannot be paths in Holdfast were skipped";
const FOLDERS_UNLISTED: &str = "folders could not be listed";

/// A list of names in an error, with their total number.
#[derive(Default)]
struct QuotedList<'a> {
    count: u64,
    /// Still escaped.
    names: Vec<&'a str>,
    /// The text after the last complete name.
    rest: &'a str,
}

/// Whether the copy's error reports that the backup store's value was rejected.
pub(crate) fn is_backup_value_rejected(copy: &StoreCopy) -> bool {
    copy.error.ends_with(", which is not used")
}

/// Reads the gaps from a scan's error. Any other error has none. Only folders that it quotes in full and without escapes are named.
pub(crate) fn scan_gaps(error: &str) -> ScanGaps {
    let skipped = parse_quoted(NAMES_SKIPPED, error).unwrap_or_default();
    let rest = skipped.rest.strip_prefix("]; ").unwrap_or(error);
    let unlisted = parse_quoted(FOLDERS_UNLISTED, rest).unwrap_or_default();
    let prefixes = unlisted.names.into_iter().filter(|name| !name.contains('\\')).filter_map(|name| name.strip_suffix('*'));
    ScanGaps {
        skipped_name_count: skipped.count,
        unlisted_folder_count: unlisted.count,
        unlisted_folders: prefixes.map(str::to_owned).collect(),
    }
}

/// Parses the list at the start of `text`. Stored errors are truncated, so it may end anywhere.
fn parse_quoted<'a>(what: &str, text: &'a str) -> Option<QuotedList<'a>> {
    let (count, rest) = text.strip_prefix(what)?.strip_prefix(" (")?.split_once(" in all)")?;
    let mut list = QuotedList { count: count.parse().ok()?, names: Vec::new(), rest: rest.trim_start_matches([':', ' ', '[']) };
    while let Some((name, after)) = split_string_literal(list.rest) {
        list.names.push(name);
        list.rest = after.trim_start_matches([',', ' ']);
    }
    Some(list)
}

/// Returns the content of the string literal at the start of `text`, and the text after it.
fn split_string_literal(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    text.strip_prefix('"')?.split_once(|character: char| {
        let is_end = character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        is_end
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gaps(skipped_name_count: u64, unlisted_folder_count: u64, folders: &[&str]) -> ScanGaps {
        let unlisted_folders = folders.iter().copied().map(str::to_owned).collect();
        ScanGaps { skipped_name_count, unlisted_folder_count, unlisted_folders }
    }

    #[test]
    fn the_gaps_of_a_scan_are_read_from_its_stored_error() {
        let skipped = r#"names that cannot be paths in Holdfast were skipped (2 in all): ["a\"]; b*", "c\\"]"#;
        let unlisted = r#"folders could not be listed (4 in all): ["*", "a\tb/*", "c/*"]"#;
        assert_eq!(scan_gaps(skipped), gaps(2, 0, &[]));
        assert_eq!(scan_gaps(&format!("{unlisted}: denied")), gaps(0, 4, &["", "c/"]));
        assert_eq!(scan_gaps(&format!("{skipped}; {unlisted}: denied")), gaps(2, 4, &["", "c/"]));
        assert_eq!(scan_gaps(r#"folders could not be listed (2 in all): ["a/*", "b"#), gaps(0, 2, &["a/"]));
        assert_eq!(scan_gaps(&format!("the store answered: {unlisted}")), ScanGaps::default());
    }
}
