//! Human-readable tables. They have no borders, so that a column can be selected with a mouse.

use std::{
    io::{self, Write},
    sync::OnceLock,
};

use comfy_table::{ContentArrangement, Table, presets};

use super::mask::sanitize;

/// Between two columns.
const GAP: &str = "  ";
/// Before the cells that continue a row.
const INDENT: &str = "    ";

/// The width of standard output, if it is a terminal that has one.
static WIDTH: OnceLock<Option<usize>> = OnceLock::new();

/// Makes later tables fit standard output, if that is a terminal.
pub(super) fn fit_to_terminal() {
    WIDTH.get_or_init(|| {
        rustix::termios::tcgetwinsize(io::stdout()).ok().map(|size| size.ws_col.into()).filter(|width| *width > 0)
    });
}

/// Writes rows below a line of titles.
pub(crate) fn rows<R>(out: &mut dyn Write, titles: &[&str], rows: impl IntoIterator<Item = R>) -> io::Result<()>
where
    R: IntoIterator<Item = String>,
{
    let rows: Vec<Vec<String>> = rows.into_iter().map(|row| row.into_iter().map(|cell| sanitize(&cell)).collect()).collect();
    write_rows(out, titles, &rows, WIDTH.get().copied().flatten())
}

/// Columns that exceed `width` move below their row, as `title: cell`. No cell is cut or broken, so that each can be copied.
fn write_rows(out: &mut dyn Write, titles: &[&str], rows: &[Vec<String>], width: Option<usize>) -> io::Result<()> {
    let mut full_table = borderless();
    full_table.set_header(titles).add_rows(rows);
    let widths: Vec<usize> =
        full_table.column_max_content_widths().into_iter().map(|width| usize::from(width) + GAP.len()).collect();
    let Some(width) = width.filter(|width| widths.iter().sum::<usize>() > width + GAP.len()) else {
        return write_trimmed(out, &full_table);
    };
    let cell = |row: &[String], column: usize| row.get(column).cloned().unwrap_or_default();
    let is_used = |column: &usize| *column == 0 || rows.is_empty() || rows.iter().any(|row| !cell(row, *column).is_empty());
    let mut remaining = width + GAP.len();
    let (kept, moved): (Vec<usize>, Vec<usize>) = (0..titles.len()).filter(is_used).partition(|&column| {
        let fits = column == 0 || widths[column] <= remaining;
        remaining = if fits { remaining.saturating_sub(widths[column]) } else { remaining };
        fits
    });
    let mut table = borderless();
    table.set_header(kept.iter().map(|&column| titles[column]));
    table.add_rows(rows.iter().map(|row| kept.iter().map(|&column| cell(row, column)).collect::<Vec<_>>()));
    // The header line comes first, and has no overflow cells.
    for (line, row) in table.lines().zip(std::iter::once(&Vec::new()).chain(rows)) {
        writeln!(out, "{}", trim_line(&line))?;
        let cells = moved.iter().map(|&column| (titles[column], cell(row, column))).filter(|(_, cell)| !cell.is_empty());
        write_packed(out, cells.map(|(title, cell)| format!("{}: {cell}", title.to_lowercase())), width)?;
    }
    Ok(())
}

/// Writes as many cells on each indented line as fit.
fn write_packed(out: &mut dyn Write, cells: impl Iterator<Item = String>, width: usize) -> io::Result<()> {
    let mut lines: Vec<String> = Vec::new();
    for cell in cells {
        match lines.last_mut() {
            // The length in bytes is an upper bound on the display width.
            Some(line) if line.len() + GAP.len() + cell.len() <= width => line.extend([GAP, cell.as_str()]),
            _ => lines.push(format!("{INDENT}{cell}")),
        }
    }
    lines.iter().try_for_each(|line| writeln!(out, "{line}"))
}

/// Writes a two-column table of names and values, omitting empty values.
pub(crate) fn key_values<'a>(out: &mut dyn Write, pairs: impl IntoIterator<Item = (&'a str, String)>) -> io::Result<()> {
    let mut table = borderless();
    for (name, value) in pairs.into_iter().filter(|(_, value)| !value.is_empty()) {
        table.add_row([sanitize(name), sanitize(&value)]);
    }
    write_trimmed(out, &table)
}

fn borderless() -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    table
}

fn write_trimmed(out: &mut dyn Write, table: &Table) -> io::Result<()> {
    table.lines().try_for_each(|line| writeln!(out, "{}", trim_line(&line)))
}

/// Removes the padding before the first column, and trailing whitespace.
fn trim_line(line: &str) -> &str {
    line.strip_prefix(' ').unwrap_or(line).trim_end()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_aligned_and_lines_end_without_blanks() {
        let mut out = Vec::new();
        rows(&mut out, &["PATH", "V"], [vec!["db/password".to_owned(), "2".to_owned()], vec!["a".to_owned(), String::new()]])
            .unwrap();
        assert_eq!(String::from_utf8(out).unwrap(), "PATH         V\ndb/password  2\na\n");
    }

    #[test]
    fn a_table_fits_every_width_and_keeps_each_cell_whole() {
        let rows = [["1", "run this command", "", "0198f2c1"], ["2", "", "", "ab"]].map(|row| row.map(str::to_owned).to_vec());
        let text = |width| {
            let mut out = Vec::new();
            write_rows(&mut out, &["ID", "FIX", "EMPTY", "KEY"], &rows, width).unwrap();
            String::from_utf8(out).unwrap()
        };
        assert_eq!(text(Some(37)), text(None));
        assert_eq!(text(Some(25)), "ID  FIX\n1   run this command\n    key: 0198f2c1\n2\n    key: ab\n");
        for width in 1..40 {
            let text = text(Some(width));
            assert!(rows.iter().flatten().all(|cell| text.contains(cell)), "{text}");
            assert!(width < 20 || text.lines().all(|line| line.len() <= width), "{width}: {text}");
        }
    }

    #[test]
    fn facts_without_content_are_left_out() {
        let mut out = Vec::new();
        key_values(&mut out, [("path", "db".to_owned()), ("owner", String::new())]).unwrap();
        assert_eq!(String::from_utf8(out).unwrap(), "path  db\n");
    }
}
