//! Parses JSON into a tree that preserves the digits of numbers.

use std::collections::HashMap;

use proto_text::character_hint;
use serde::de::IgnoredAny;

use super::{
    LineCursor, ParseError, code_fence_error,
    node::{Kind, Member, Node},
};

/// The maximum nesting depth of objects and lists.
const DEPTH_MAX: usize = 64;

/// Prefixes of `serde_json` errors, each with a user-friendly replacement.
const ERROR_MESSAGES: [(&str, &str); 12] = [
    ("trailing comma", "there is a comma before the closing bracket: remove it"),
    ("expected `,`", "a comma or a closing bracket is missing here"),
    ("expected `:`", "a colon is missing after the name"),
    ("key must be a string", "a name must be in double quotes"),
    ("expected value", "a value is missing here, or a string lacks its double quotes"),
    ("expected ident", "a string must be in double quotes"),
    ("EOF while parsing", "the file ends too early: a quote or a bracket is not closed"),
    ("control character", "there is a line break or tab inside quotes: write \\n or \\t"),
    ("invalid escape", "a backslash must be written twice in JSON"),
    ("trailing characters", "there is text after the end of the document"),
    ("invalid number", "this is not a valid number: a string must be in double quotes"),
    ("number out of range", "this number is out of range: put it in double quotes"),
];

/// Parses one document.
///
/// # Errors
/// If it is not JSON, or an object has a duplicate key.
pub(crate) fn read(text: &str) -> Result<Node, ParseError> {
    serde_json::from_str::<IgnoredAny>(text)
        .map_err(|error| code_fence_error(text).unwrap_or_else(|| syntax_error(text, &error)))?;
    Parser { text, offset: 0, positions: LineCursor::new(text) }.parse_node(0)
}

fn syntax_error(text: &str, error: &serde_json::Error) -> ParseError {
    // `serde_json` counts columns in bytes, and only line feeds as line endings.
    let before: usize = text.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len).sum();
    let offset = text.floor_char_boundary(before + error.column().saturating_sub(1));
    let message = error.to_string();
    let fallback =
        ERROR_MESSAGES.iter().find(|(start, _)| message.starts_with(start)).map_or("this is not JSON", |(_, cause)| cause);
    let (before, rest) = text.split_at(offset);
    let cause = match rest.as_bytes() {
        [b'}' | b']', ..] if before.trim_end().ends_with(',') => ERROR_MESSAGES[0].1,
        [b'/' | b'#', ..] => "JSON has no comments: remove this one",
        _ if text.trim().is_empty() => "the document is empty",
        _ => character_hint(rest).unwrap_or(fallback),
    };
    let (line, column) = LineCursor::new(text).position(offset);
    ParseError::new(line, column, cause)
}

/// Parses JSON whose syntax is already validated. Only duplicate keys, depth and unpaired surrogates remain to be checked.
struct Parser<'a> {
    text: &'a str,
    offset: usize,
    positions: LineCursor<'a>,
}

impl<'a> Parser<'a> {
    fn parse_node(&mut self, depth: usize) -> Result<Node, ParseError> {
        let first = self.peek_byte();
        let (line, column) = self.positions.position(self.offset);
        let kind = match first {
            b'{' | b'[' if depth == DEPTH_MAX => {
                return Err(ParseError::new(line, column, format!("objects and lists can be nested at most {DEPTH_MAX} deep")));
            }
            b'{' => Kind::Object(self.parse_object(depth)?),
            b'[' => Kind::List(self.parse_array(depth)?),
            b'"' => Kind::Text(self.parse_string()?),
            _ => match self.parse_bare_token() {
                "null" => Kind::Null,
                word => Kind::Plain(word.to_owned()),
            },
        };
        Ok(Node { line, column, kind })
    }

    fn parse_object(&mut self, depth: usize) -> Result<Vec<Member>, ParseError> {
        let mut members: Vec<Member> = Vec::new();
        let mut lines = HashMap::new();
        self.offset += 1;
        while self.peek_byte() != b'}' {
            self.skip(b',');
            let (line, column) = self.positions.position(self.offset);
            let name = self.parse_string()?;
            if let Some(first) = lines.insert(name.clone(), line) {
                return Err(ParseError::new(line, column, format!("{name} is already defined on line {first}")));
            }
            self.skip(b':');
            members.push(Member { name, line, column, value: self.parse_node(depth + 1)? });
        }
        self.offset += 1;
        Ok(members)
    }

    fn parse_array(&mut self, depth: usize) -> Result<Vec<Node>, ParseError> {
        let mut items = Vec::new();
        self.offset += 1;
        while self.peek_byte() != b']' {
            self.skip(b',');
            items.push(self.parse_node(depth + 1)?);
        }
        self.offset += 1;
        Ok(items)
    }

    fn parse_string(&mut self) -> Result<String, ParseError> {
        let start = self.offset;
        let mut bytes = self.text.as_bytes()[start + 1..].iter();
        let mut length = 2;
        while let Some(byte) = bytes.next().filter(|byte| **byte != b'"') {
            // An escaped quote does not end the string.
            length += if *byte == b'\\' { bytes.next().map_or(1, |_| 2) } else { 1 };
        }
        self.offset = (start + length).min(self.text.len());
        serde_json::from_str(&self.text[start..self.offset]).map_err(|_| {
            let (line, column) = self.positions.position(start);
            ParseError::new(line, column, "this string contains an unpaired surrogate (\\ud800 to \\udfff): write both halves")
        })
    }

    fn parse_bare_token(&mut self) -> &'a str {
        let rest = &self.text[self.offset..];
        let end = rest.find(|ch: char| ch.is_ascii_whitespace() || ",]}".contains(ch)).unwrap_or(rest.len());
        self.offset += end;
        &rest[..end]
    }

    /// Skips whitespace and returns the next byte without consuming it; 0 at the end.
    fn peek_byte(&mut self) -> u8 {
        let bytes = self.text.as_bytes();
        while bytes.get(self.offset).is_some_and(u8::is_ascii_whitespace) {
            self.offset += 1;
        }
        bytes.get(self.offset).copied().unwrap_or_default()
    }

    /// Skips an optional separator and the whitespace around it.
    fn skip(&mut self, separator: u8) {
        if self.peek_byte() == separator {
            self.offset += 1;
            self.peek_byte();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::node::tests::values, *};
    use proptest::prelude::*;

    fn parse_error(text: &str) -> ParseError {
        read(text).err().unwrap_or_else(|| panic!("{text} was read"))
    }

    #[test]
    fn numbers_keep_their_digits() {
        let text = r#"{"account":123456789012345678901234567890,"list":[1E5,-0],"version":1.10}"#;
        assert_eq!(read(text).unwrap_or_else(|error| panic!("{error}")).json(), text);
    }

    #[test]
    fn a_parse_error_names_its_cause_and_position_and_no_value() {
        let cases = [
            ("{\n\"a\": \"hunter2\",\n}", 3, "comma"),
            ("{\n\"a\": hunter2 }", 2, "double quotes"),
            ("// hunter2\n{}", 1, "no comments"),
            ("{\"a\": 1, # hunter2\n\"b\": 1}", 1, "no comments"),
            ("{'a': 1}", 1, "double quotes"),
            ("{\"a\": \"hunter2\" \"b\": 1}", 1, "comma"),
            ("{\"a\": \"C:\\Users\"}", 1, "backslash"),
            ("{\"a\": \"hunter2", 1, "ends too early"),
            ("{\"a\": 1} hunter2", 1, "after the end"),
            ("{\"a\": 007}", 1, "not a valid number"),
            ("{\"a\": \"hunter2\",\n \"b\": {\"c\": 1,\n \"c\": 2}}", 3, "c is already defined on line 2"),
            ("{\"a\": \"\\ud800\"}", 1, "unpaired surrogate"),
            ("{\n\u{a0}\u{a0}\"a\": \"hunter2\"}", 2, "invisible character"),
            ("{“a”: \"hunter2\"}", 1, "typographic quote"),
            ("{\"a\": “hunter2”}", 1, "typographic quote"),
            (" \n", 2, "is empty"),
        ];
        for (text, line, named) in cases {
            let error = parse_error(text);
            assert_eq!(error.line, line, "{text}: {error}");
            assert!(error.reason.contains(named) && !error.reason.contains("hunter2"), "{text}: {error}");
        }
        let deep = "[".repeat(100_000) + &"]".repeat(100_000);
        assert!(parse_error(&deep).reason.contains("deep"));
    }

    proptest! {
        #[test]
        fn what_the_library_writes_is_read_the_same(value in values()) {
            for text in [value.to_string(), serde_json::to_string_pretty(&value).unwrap()] {
                prop_assert_eq!(read(&text).map_err(|error| TestCaseError::fail(error.to_string()))?.json(), value.to_string());
            }
        }

        #[test]
        fn no_text_makes_the_reader_panic(text in "[\\[\\]{}:,\"\\\\ue1a \n-]{0,40}") {
            let _ = read(&text);
        }
    }
}
