//! Writes portable YAML: strings that a YAML 1.1 or 1.2 library would read as a number, date or boolean are quoted.

use super::node::{Kind, Member, Node, is_json_literal};

/// Words that YAML 1.1 libraries do not read as strings.
const RESERVED_WORDS: [&str; 11] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan", "inf"];

/// Serializes a document as YAML.
pub(crate) fn write(node: &Node) -> String {
    let mut text = String::new();
    match &node.kind {
        Kind::Object(members) if !members.is_empty() => write_members(&mut text, members, 0),
        Kind::List(items) if !items.is_empty() => write_items(&mut text, items, 0),
        _ => write_leaf(&mut text, node, 0),
    }
    text
}

fn write_members(text: &mut String, members: &[Member], depth: usize) {
    for Member { name, value, .. } in members {
        indent(text, depth);
        text.push_str(&inline_scalar(name));
        text.push(':');
        match &value.kind {
            Kind::Object(members) if !members.is_empty() => {
                text.push('\n');
                write_members(text, members, depth + 1);
            }
            Kind::List(items) if !items.is_empty() => {
                text.push('\n');
                write_items(text, items, depth);
            }
            _ => {
                text.push(' ');
                write_leaf(text, value, depth + 1);
            }
        }
    }
}

fn write_items(text: &mut String, items: &[Node], depth: usize) {
    for item in items {
        indent(text, depth);
        text.push_str("- ");
        let mut nested = String::new();
        match &item.kind {
            Kind::Object(members) if !members.is_empty() => write_members(&mut nested, members, depth + 1),
            Kind::List(items) if !items.is_empty() => write_items(&mut nested, items, depth + 1),
            _ => write_leaf(text, item, depth + 1),
        }
        // The first line follows the dash.
        text.push_str(nested.trim_start_matches(' '));
    }
}

fn indent(text: &mut String, depth: usize) {
    text.extend(std::iter::repeat_n("  ", depth));
}

/// Writes a scalar or an empty collection, and a newline. `depth` is the indentation of a block scalar's lines.
fn write_leaf(text: &mut String, node: &Node, depth: usize) {
    match &node.kind {
        Kind::Null => text.push_str("null"),
        Kind::List(_) => text.push_str("[]"),
        Kind::Object(_) => text.push_str("{}"),
        Kind::Plain(word) if is_json_literal(word) => text.push_str(word),
        Kind::Plain(word) | Kind::Text(word) if is_block(word) => {
            text.push_str(if word.ends_with('\n') { "|" } else { "|-" });
            for line in word.lines() {
                text.push('\n');
                indent(text, if line.is_empty() { 0 } else { depth.max(1) });
                text.push_str(line);
            }
        }
        Kind::Plain(word) | Kind::Text(word) => text.push_str(&inline_scalar(word)),
        Kind::Empty => text.push_str("''"),
        Kind::Bytes(bytes) => text.push_str(&inline_scalar(&String::from_utf8_lossy(bytes))),
    }
    text.push('\n');
}

/// Whether the text has multiple lines and round-trips as a block scalar.
fn is_block(text: &str) -> bool {
    text.contains('\n')
        && !text.starts_with([' ', '\n'])
        && !text.ends_with("\n\n")
        && text.lines().all(|line| !line.ends_with(' ') && line.chars().all(is_printable))
        && !text.contains('\r')
}

fn inline_scalar(text: &str) -> String {
    if is_plain(text) {
        return text.to_owned();
    }
    if text.chars().all(is_printable) {
        return format!("'{}'", text.replace('\'', "''"));
    }
    let mut quoted = String::from("\"");
    for ch in text.chars() {
        match ch {
            '"' | '\\' => quoted.extend(['\\', ch]),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            _ if is_printable(ch) => quoted.push(ch),
            _ => quoted.push_str(&match u32::from(ch) {
                code @ ..=0xff => format!("\\x{code:02x}"),
                code @ ..=0xffff => format!("\\u{code:04x}"),
                code => format!("\\U{code:08x}"),
            }),
        }
    }
    quoted.push('"');
    quoted
}

/// Whether the text is safe without quotes: it starts with a letter or `/`, has no special characters, and is not a reserved
/// word.
fn is_plain(text: &str) -> bool {
    let is_safe = |ch: char| ch.is_alphanumeric() || "_./@%+=~-".contains(ch);
    let mut chars = text.chars().peekable();
    let has_safe_start = chars.peek().is_some_and(|first| first.is_alphabetic() || *first == '/');
    while let Some(ch) = chars.next() {
        let between_words = matches!(ch, ' ' | ':') && chars.peek().copied().is_some_and(is_safe);
        if !is_safe(ch) && !between_words {
            return false;
        }
    }
    has_safe_start && !RESERVED_WORDS.contains(&text.to_lowercase().as_str())
}

/// Whether YAML accepts the character unescaped, which excludes control characters, line separators and byte-order marks.
fn is_printable(ch: char) -> bool {
    matches!(ch, ' '..='~' | '\u{a0}'..='\u{2027}' | '\u{202a}'..='\u{d7ff}' | '\u{e000}'..='\u{fefe}' | '\u{ff00}'..='\u{fffd}' | '\u{10000}'..)
}

#[cfg(test)]
mod tests {
    use super::{
        super::{node::tests::values, yaml},
        *,
    };
    use proptest::prelude::*;
    use serde_json::json;

    #[test]
    fn what_some_library_takes_for_something_else_stands_in_quotes() {
        let words = "no off Yes y ~ null 1_000 12:30:45 2024-01-05 0x1F 1.10 1e5 .inf = <<";
        for word in words.split(' ') {
            assert_eq!(write(&[("a".to_owned(), Node::from(word))].into_iter().collect()), format!("a: '{word}'\n"));
        }
        for text in ["- a", "a: b", "a #b", "@a", "!a", "&a", "*a", "[a", "{a", "%a", "`a", "a:", "", " a", "a ", "|", "? a"] {
            assert!(inline_scalar(text).starts_with('\''), "{text}");
        }
        for text in ["postgres://a:b@c/d", "correct horse", "grün", "sha256:0f", "a/b"] {
            assert_eq!(inline_scalar(text), text);
        }
    }

    #[test]
    fn a_document_reads_as_people_write_it() {
        let document = json!({ "a": { "b": [1, { "c": true, "d": [] }] }, "key": "one\ntwo\n", "e": {}, "none": null });
        let text = "a:\n  b:\n  - 1\n  - c: true\n    d: []\ne: {}\nkey: |\n  one\n  two\nnone: null\n";
        assert_eq!(write(&Node::from(&document)), text);
    }

    proptest! {
        #[test]
        fn what_is_written_reads_back_the_same_here_and_in_another_library(value in values()) {
            let text = write(&Node::from(&value));
            let (node, _) = yaml::read(&text).map_err(|error| TestCaseError::fail(format!("{error}\n{text}")))?;
            prop_assert_eq!(node.json(), value.to_string(), "{}", text);
            let other: serde_json::Value =
                serde_norway::from_str(&text).map_err(|error| TestCaseError::fail(format!("{error}\n{text}")))?;
            prop_assert_eq!(text_of_numbers(&other), text_of_numbers(&value), "{}", text);
        }
    }

    /// Libraries differ in which numbers are whole.
    fn text_of_numbers(value: &serde_json::Value) -> serde_json::Value {
        match value {
            serde_json::Value::Number(number) => number.as_f64().map(|number| number.to_string()).into(),
            serde_json::Value::Array(items) => items.iter().map(text_of_numbers).collect(),
            serde_json::Value::Object(members) => {
                members.iter().map(|(name, value)| (name.clone(), text_of_numbers(value))).collect()
            }
            other => other.clone(),
        }
    }
}
