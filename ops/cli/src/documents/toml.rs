//! Parses TOML into a tree that preserves the text of every number.

use proto_text::{normalize_newlines, toml_hint};
use toml::de::{DeTable, DeValue};

use super::{
    LineCursor, ParseError, line_column,
    node::{Kind, Member, Node},
};

/// Reads one document.
///
/// # Errors
/// When it is not TOML.
pub(crate) fn read(text: &str) -> Result<Node, ParseError> {
    let text = &normalize_newlines(text);
    let table = DeTable::parse(text).map_err(|error| {
        let start = error.span().map_or(0, |span| span.start);
        let (line, column) = line_column(text, start);
        let rest = text.get(start..).unwrap_or_default();
        ParseError::new(line, column, format!("this is not TOML: {}", toml_hint(error.message(), rest)))
    })?;
    let mut kind = convert_table(text, table.into_inner());
    // Tables are sorted by name. To scan the text only once, positions are looked up afterwards, in ascending order.
    let mut places = Vec::new();
    collect_places(&mut kind, &mut places);
    places.sort_unstable_by_key(|place| *place.column);
    let mut cursor = LineCursor::new(text);
    for place in places {
        (*place.line, *place.column) = cursor.position(*place.column);
    }
    Ok(Node { line: 1, column: 1, kind })
}

/// The position of a name or a value. Until it is looked up, `column` holds the offset in the text.
struct Place<'a> {
    line: &'a mut usize,
    column: &'a mut usize,
}

fn collect_places<'a>(kind: &'a mut Kind, places: &mut Vec<Place<'a>>) {
    let mut nodes = Vec::new();
    match kind {
        Kind::List(items) => nodes.extend(items.iter_mut()),
        Kind::Object(members) => {
            for Member { line, column, value, .. } in members {
                places.push(Place { line, column });
                nodes.push(value);
            }
        }
        _ => {}
    }
    for Node { line, column, kind } in nodes {
        places.push(Place { line, column });
        collect_places(kind, places);
    }
}

fn convert_table(text: &str, table: DeTable<'_>) -> Kind {
    let member = |(name, value): (toml::Spanned<_>, toml::Spanned<_>)| {
        let column = name.span().start;
        Member { name: String::from(name.into_inner()), line: 0, column, value: convert_value(text, value) }
    };
    Kind::Object(table.into_iter().map(member).collect())
}

fn convert_value(text: &str, value: toml::Spanned<DeValue<'_>>) -> Node {
    let span = value.span();
    let column = span.start;
    let kind = match value.into_inner() {
        DeValue::String(string) => Kind::Text(string.into_owned()),
        DeValue::Array(items) => Kind::List(items.into_iter().map(|item| convert_value(text, item)).collect()),
        DeValue::Table(table) => convert_table(text, table),
        DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) | DeValue::Datetime(_) => {
            Kind::Plain(text.get(span).unwrap_or_default().to_owned())
        }
    };
    Node { line: 0, column, kind }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_read_with_its_places() {
        for line_end in ["\n", "\r\n", "\r"] {
            let text = "a = 'x'\n[b]\nc = [1_000, true]\n".replace('\n', line_end);
            let node = read(&text).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(node.json(), r#"{"a":"x","b":{"c":["1_000",true]}}"#);
            let Kind::Object(members) = node.kind else { panic!("a document is a table") };
            assert_eq!((members[1].name.as_str(), members[1].line), ("b", 2));
        }
        for value in ["hunter2", "127.0.0.1:8601", "01", "“hunter2”", "\"C:\\Program\""] {
            let error = read(&format!("a = 'x'\nb = {value}\n")).err().unwrap();
            assert!(error.line == 2 && !error.reason.contains(value) && !error.reason.contains("expected"), "{error}");
        }
    }
}
