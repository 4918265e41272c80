//! Values whose name is not beside them: it is the name of their file, or the heading of their column.

use std::ops::Range;

use crate::{
    names::{self, Kind},
    origin::Origin,
};

/// Each such value in the text, and what its name announces.
pub(crate) fn named_values(text: &[u8], origin: Origin) -> Vec<(Kind, Range<usize>)> {
    if origin.is_table { cells(text) } else { origin.named.and_then(|kind| whole_file(text, kind)).into_iter().collect() }
}

fn whole_file(text: &[u8], kind: Kind) -> Option<(Kind, Range<usize>)> {
    let span = trimmed(text, 0..text.len());
    let value = &text[span.clone()];
    let has_fields = value.contains(&b':') || value.windows(2).any(|pair| pair[0] == b'=' && pair[1] != b'=');
    (kind != Kind::BareKey && !has_fields).then_some((kind, span))
}

/// The cells below headings such as `password`, in a table with commas, semicolons or tabs.
fn cells(text: &[u8]) -> Vec<(Kind, Range<usize>)> {
    let mut rows = split(text, 0..text.len(), b'\n');
    let Some(header) = rows.next() else { return Vec::new() };
    let delimiter = text[header.clone()].iter().copied().find(|byte| b",;\t".contains(byte)).unwrap_or(b',');
    let kinds: Vec<Option<Kind>> = split(text, header, delimiter)
        .map(|heading| names::classify(&text[heading]).filter(|kind| !matches!(kind, Kind::NamedKey | Kind::BareKey)))
        .collect();
    if kinds.iter().all(Option::is_none) {
        return Vec::new();
    }
    let cells = rows.flat_map(|row| kinds.iter().zip(split(text, row, delimiter)));
    cells.filter_map(|(kind, cell)| Some(((*kind)?, trimmed(text, cell)))).collect()
}

/// Splits at a delimiter that is not within quotes.
fn split(text: &[u8], span: Range<usize>, delimiter: u8) -> impl Iterator<Item = Range<usize>> {
    let mut start = span.start;
    let mut is_quoted = false;
    let parts = text[span].split(move |byte| {
        is_quoted ^= *byte == b'"';
        *byte == delimiter && !is_quoted
    });
    parts.map(move |part| {
        start += part.len() + 1;
        start - part.len() - 1..start - 1
    })
}

/// The span without the blanks and quotes around it.
fn trimmed(text: &[u8], span: Range<usize>) -> Range<usize> {
    let is_padding = |byte: &&u8| byte.is_ascii_whitespace() || **byte == b'"';
    let start = span.start + text[span.clone()].iter().take_while(is_padding).count();
    start..span.end - text[start..span.end].iter().rev().take_while(is_padding).count()
}
