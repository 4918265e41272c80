//! Parses CSV from a spreadsheet or another secrets manager: a name column, and either a value column or one column per field.

use csv::ReaderBuilder;

use crate::documents::{LineCursor, Names, ParseError, Warning, Warnings, dotenv::Entry, node::Node};

/// Recognized headers of the name column and, in a two-column table, of the value column.
const NAME_HEADERS: [&str; 6] = ["name", "key", "variable", "secret", "path", "title"];
const VALUE_HEADERS: [&str; 3] = ["value", "password", "token"];

/// A non-empty row with its line number.
struct Row {
    line: usize,
    cells: Vec<String>,
    /// Whether a cell was unwrapped from a text formula, such as `="007"`.
    is_formula: bool,
}

/// The errors with which a spreadsheet replaces a password such as `=abc` or `-abc`.
const FORMULA_ERRORS: [&str; 7] = ["#NAME?", "#VALUE!", "#REF!", "#DIV/0!", "#NULL!", "#NUM!", "#N/A"];

/// Parses a table. A structured secret is returned as JSON, as in a dotenv file.
///
/// # Errors
/// If a row lacks a name or a value, a name appears twice, or the columns cannot be identified.
pub(super) fn read(text: &str) -> Result<(Vec<Entry>, Warnings), ParseError> {
    let rows = parse_rows(text)?;
    let Some((headers, body)) = rows.split_first() else { return Ok((Vec::new(), Warnings::new())) };
    let width = rows.iter().map(|row| row.cells.len()).max().unwrap_or_default();
    let column = |known: &[&str]| headers.cells.iter().position(|header| known.contains(&header.trim().to_lowercase().as_str()));
    let names = column(&NAME_HEADERS);
    let values = column(&VALUE_HEADERS);
    let (name_at, value_at, rows) = match (width, names, values) {
        (2, Some(name), Some(value)) => (name, Some(value), body),
        // A secret may be named `key`, and a value may be `password`, so this row may or may not be a header.
        (2, Some(_), None) | (2, None, Some(1)) => {
            return Err(ParseError::new(headers.line, 0, "the header is ambiguous: name the two columns `name` and `value`"));
        }
        (2, ..) => (0, Some(1), rows.as_slice()),
        (3.., Some(name), _) => (name, None, body),
        (0 | 1, ..) => return Err(ParseError::new(headers.line, 0, "a table needs a column of names and a column of values")),
        _ => {
            return Err(ParseError::new(
                headers.line,
                0,
                "the first line must contain the column headers, and one of them must be `name`",
            ));
        }
    };
    let is_header = |row: &&Row| matches!(&*row.cells, [left, right] if is_header_pair(left, right));
    if let Some(row) = rows.iter().find(is_header).filter(|_| names.is_none() || values.is_none()) {
        return Err(ParseError::new(row.line, 0, "the column headers are on this line: remove the lines above it"));
    }
    let mut warnings = Warnings::new();
    // A column called `value` is most likely meant as the whole secret, and not as one of its fields.
    let has_value = headers.cells.iter().any(|header| header.trim().eq_ignore_ascii_case("value"));
    warnings.extend((value_at.is_none() && has_value).then_some((Warning::ExtraColumns, headers.line)));
    for row in rows {
        warnings.extend(row.cells.iter().any(|cell| is_rounded(cell)).then_some((Warning::Rounded, row.line)));
        warnings.extend(row.is_formula.then_some((Warning::Formula, row.line)));
        if row.cells.iter().any(|cell| FORMULA_ERRORS.contains(&cell.as_str())) {
            let reason = "this value is a spreadsheet formula error: format the column as text, and enter the value again";
            return Err(ParseError::new(row.line, 0, reason));
        }
    }
    let mut known = Names::default();
    let entry = |row: &Row| -> Result<Entry, ParseError> {
        let invalid = |reason: &str| ParseError::new(row.line, 0, reason);
        let name = row.cells.get(name_at).map(|name| name.trim().to_owned()).filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| invalid("this row has a value but no name"))?;
        known.add(&name, row.line)?;
        let value = match value_at {
            Some(at) => row.cells.get(at).cloned().ok_or_else(|| invalid("this row has a name but no value"))?,
            None => fields_json(&headers.cells, &row.cells, name_at).map_err(invalid)?,
        };
        Ok(Entry { name, value, line: row.line, has_fields: value_at.is_none() })
    };
    Ok((rows.iter().map(entry).collect::<Result<_, _>>()?, warnings))
}

fn is_header_pair(left: &str, right: &str) -> bool {
    let [left, right] = [left, right].map(|header| header.trim().to_lowercase());
    let is_known = |known: &[&str], header: &String| known.contains(&header.as_str());
    (is_known(&NAME_HEADERS, &left) && is_known(&VALUE_HEADERS, &right))
        || (is_known(&VALUE_HEADERS, &left) && is_known(&NAME_HEADERS, &right))
}

fn parse_rows(text: &str) -> Result<Vec<Row>, ParseError> {
    // Excel may declare the separator in the first line, and PowerShell the row type.
    let first_line = text.split_once('\n').map(|(line, rest)| (line.to_lowercase(), rest));
    let (separator, body, line_offset) = match first_line {
        Some((line, rest)) if line.starts_with("sep=") => (line.as_bytes().get(4).copied().unwrap_or(b','), rest, 1),
        Some((line, rest)) if line.starts_with("#type ") => (detect_separator(rest), rest, 1),
        _ => (detect_separator(text), text, 0),
    };
    if !body.matches('"').count().is_multiple_of(2) {
        return Err(ParseError::new(0, 0, "a quote is not closed in this table: inside quotes, write a quote twice"));
    }
    let mut reader = ReaderBuilder::new().delimiter(separator).has_headers(false).flexible(true).from_reader(body.as_bytes());
    let mut rows = Vec::new();
    let mut positions = LineCursor::new(body);
    for record in reader.records() {
        let record = record.map_err(|_| ParseError::new(0, 0, "this is not a CSV table"))?;
        let start = record.position().map_or(0, |position| usize::try_from(position.byte()).unwrap_or_default());
        // Skip the empty lines before the row.
        let skipped = body[start..].bytes().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
        let line = positions.position(start + skipped).0 + line_offset;
        let mut cells: Vec<String> = record.iter().map(str::to_owned).collect();
        // Spreadsheets pad every row to the length of the longest.
        while cells.len() > 2 && cells.last().is_some_and(String::is_empty) {
            cells.pop();
        }
        if cells.iter().skip(1).any(|cell| cell.starts_with(" \"")) {
            let reason = "there is a space before a quote, so the quotes would become part of the value: remove the space";
            return Err(ParseError::new(line, 0, reason));
        }
        let mut is_formula = false;
        for cell in &mut cells {
            if let Some(text) = cell.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"')).map(str::to_owned) {
                *cell = text;
                is_formula = true;
            }
        }
        if cells.iter().any(|cell| !cell.trim().is_empty()) {
            rows.push(Row { line, cells, is_formula });
        }
    }
    // A hand-written table that starts with `name, value` has a space after each comma.
    if rows
        .first()
        .is_some_and(|headers| headers.cells.len() > 1 && headers.cells.iter().skip(1).all(|header| header.starts_with(' ')))
    {
        for cell in rows.iter_mut().flat_map(|row| row.cells.iter_mut().skip(1)) {
            if let Some(rest) = cell.strip_prefix(' ') {
                *cell = rest.to_owned();
            }
        }
    }
    Ok(rows)
}

/// Returns the most frequent separator in the first line, or a comma if there is none.
fn detect_separator(text: &str) -> u8 {
    let first = text.trim_start().lines().next().unwrap_or_default();
    let count = |candidate: &u8| first.bytes().filter(|byte| byte == candidate).count();
    b"\t;,".iter().copied().max_by_key(count).unwrap_or(b',')
}

/// Whether the cell looks like a long number that a spreadsheet, which keeps 15 digits, has rounded: `1.23457E+11`, `3E+11` or
/// `1234567890123450`.
fn is_rounded(cell: &str) -> bool {
    const DIGITS: usize = 15;
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number(cell) {
        return cell.len() > DIGITS && cell[DIGITS..].bytes().all(|digit| digit == b'0');
    }
    cell.split_once("E+").is_some_and(|(mantissa, exponent)| {
        let (whole, rest) = mantissa.split_once(['.', ',']).unwrap_or((mantissa, "0"));
        is_number(exponent) && is_number(whole) && is_number(rest)
    })
}

/// Returns a JSON object of the non-empty cells other than the name, keyed by column header.
fn fields_json(headers: &[String], cells: &[String], name_at: usize) -> Result<String, &'static str> {
    let mut members: Vec<(String, Node)> = Vec::new();
    for (at, cell) in cells.iter().enumerate().filter(|(at, cell)| *at != name_at && !cell.is_empty()) {
        let header = headers.get(at).map(|header| header.trim()).filter(|header| !header.is_empty());
        let header = header.ok_or("there is a value in a column without a header")?;
        if members.iter().any(|(known, _)| known == header) {
            return Err("this row has two values in columns with the same header: give each column its own");
        }
        members.push((header.to_owned(), Node::from(cell.as_str())));
    }
    Ok(members.into_iter().collect::<Node>().json())
}

/// Why CSV export is not supported: opening and saving the file in a spreadsheet changes values.
pub(super) const NO_EXPORT_REASON: &str = "a spreadsheet would change values such as 007 and 1.10";

#[cfg(test)]
mod tests {
    use super::super::{Contents, FileFormat};
    use crate::documents::text;
    use proto_text::samples::variants;

    fn read(text: &str) -> Contents {
        FileFormat::Csv.parse(text).unwrap_or_else(|failure| panic!("{text}: {failure}"))
    }

    fn texts(text: &str) -> Vec<(String, String)> {
        let entries = read(text).entries.into_iter();
        entries.map(|(name, plain)| (name, String::from_utf8(plain.raw().to_vec()).unwrap())).collect()
    }

    #[test]
    fn names_and_values_are_read_however_a_spreadsheet_saves_them() {
        let expected = [("A", "x;y"), ("B", "007"), ("C", "say \"hi\""), ("D", "")].map(|(a, b)| (a.to_owned(), b.to_owned()));
        for table in [
            "name,value\nA,x;y\nB,007\nC,\"say \"\"hi\"\"\"\nD,\n",
            "Value\tKey\nx;y\tA\n007\tB\n\"say \"\"hi\"\"\"\tC\n\tD\n",
            "A;\"x;y\"\nB;007\nC;\"say \"\"hi\"\"\"\nD;\n",
            "name, value\nA, x;y\nB, 007\nC,\"say \"\"hi\"\"\"\nD,\n",
            "#TYPE Selected.Entry\n\"Name\",\"Value\"\n\"A\",\"x;y\"\n\"B\",\"007\"\n\"C\",\"say \"\"hi\"\"\"\n\"D\",\"\"\n",
            "name,value\nA,x;y\nB,\"=\"\"007\"\"\"\nC,\"say \"\"hi\"\"\"\nD,\n",
            "sep=;\nName;Value;;\nA;\"x;y\";;\n;;;\nB;007;;\nC;\"say \"\"hi\"\"\";;\nD;;;\n",
        ] {
            assert_eq!(texts(table), expected, "{table}");
        }
        let table = "name,value\nA,ü\nB,\"a,b\"\n";
        let whole = texts(table);
        for bytes in variants(table) {
            let saved = text::decode(&bytes).unwrap();
            // Blanks at the end belong to a cell.
            if !saved.contains("  ") {
                assert_eq!(texts(&saved), whole, "{:?}", saved.as_str());
            }
        }
    }

    #[test]
    fn more_columns_are_fields() {
        let entries = read("url,name,username,password\nhttps://a,bank,ana,\"x,1\"\n,mail,,y\n").entries;
        assert_eq!(entries[0].1.field_names(), ["password", "url", "username"]);
        assert_eq!(entries[0].1.field("password").unwrap().as_slice(), b"x,1");
        assert_eq!((entries[1].0.as_str(), entries[1].1.field_names()), ("mail", vec!["password"]));
        let commented = read("name,value,comment\nA,1,of the shop\n");
        assert!(commented.warnings[0].contains("each column becomes a field"), "{:?}", commented.warnings);
        assert!(read("name,value,\nA,1,\n").entries[0].1 == crate::value::Plain::bytes("1"), "an empty column is none");
    }

    #[test]
    fn what_a_table_does_not_say_is_not_guessed() {
        for (table, named) in [
            ("A,1,2\nB,hunter2,3\n", "line 1: the first line must contain"),
            ("A\nB\n", "a column of names"),
            ("key,hunter2\nB,1\n", "line 1: the header is ambiguous"),
            ("username,password\nana,hunter2\n", "line 1: the header is ambiguous"),
            ("name,password,password\nana,hunter2,x\n", "line 2: this row has two values in columns with the same header"),
            ("name,value\n\n\nA,1\n\n,hunter2\n", "line 6: this row has a value but no"),
            ("A,1\nB\n", "line 2: this row has a name but no value"),
            ("name,value\n,hunter2\n", "line 2: this row has a value but no name"),
            ("name,value\nA,1\nA,hunter2\n", "line 3: A is already defined on line 2"),
            ("name,value\nA,\"hunter2\nB,1\n", "a quote is not closed"),
            ("name,user,\nA,b,hunter2\n", "line 2: there is a value in a column without a header"),
            ("Secrets of the shop,\nname,value\nA,hunter2\n", "line 2: the column headers are on this line"),
            ("name, value\nA, \"hunter2\"\n", "line 2: there is a space before a quote"),
            ("name,value\nA,1\nB,#NAME?\n", "line 3: this value is a spreadsheet formula error"),
        ] {
            let message = FileFormat::Csv.parse(table).err().unwrap_or_else(|| panic!("{table} was read")).to_string();
            assert!(message.contains(named) && !message.contains("hunter2"), "{message}");
        }
        for number in ["1.23457E+11", "3E+11", "1234567890123450"] {
            assert!(read(&format!("A,{number}\n")).placeholders[0].contains("rounded"), "{number}");
        }
        assert!(read("A,1234567890123456\nB,100\npassword,x\n").placeholders.is_empty());
        assert!(read("A,\"=\"\"007\"\"\"\n").warnings[0].contains("as a spreadsheet shows it"));
        assert!(FileFormat::Csv.format(&[]).err().unwrap().to_string().contains("007"));
    }
}
