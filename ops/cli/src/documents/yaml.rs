//! Parses YAML into a tree that preserves the text of every scalar.
//!
//! Interpreting an unquoted scalar (as a number, date or boolean) is left to the caller. Aliases and merge keys are resolved.
//! Syntax that is probably a value with missing quotes (`&x`, `*x`, `!x`, `#x`) is rejected.

use std::collections::{BTreeMap, HashMap, HashSet};

use base64::{Engine, engine::general_purpose::STANDARD};
use granit_parser::{ErrorKind, Event, Parser, Placement, ScalarStyle, ScanError, Span, StrInput, Tag, options};
use proto_text::{character_hint, find_invisible, is_typographic_quote};

use super::{
    ParseError, TYPOGRAPHIC_QUOTE, Warning, Warnings, code_fence_error,
    node::{Kind, Member, Node},
};

/// The maximum nesting depth of mappings and lists.
const DEPTH_MAX: usize = 64;
/// The maximum key length, in characters. YAML specifies 1024 to bound a parser's lookahead; this parser allows more.
const NAME_MAX: usize = 1 << 20;
/// The maximum size of alias expansions, in bytes: a few nested aliases can expand to any size.
const COPIED_BYTES_MAX: usize = 16 << 20;

/// Parses one document into a tree and warnings.
///
/// # Errors
/// If it is not YAML, a mapping has a duplicate key, or there are several documents.
pub(crate) fn read(text: &str) -> Result<(Node, Warnings), ParseError> {
    let options = options! {
        flow_nesting_limit: DEPTH_MAX,
        block_nesting_limit: DEPTH_MAX,
        simple_key_max_lookahead: NAME_MAX,
        max_buffered_comment_events: usize::MAX,
        block_scalar_eof_without_line_feed: true,
    };
    let mut reader = Reader {
        text,
        events: Parser::new_from_str_with_options(text, options),
        anchored: HashMap::new(),
        unused_anchors: BTreeMap::new(),
        copied_bytes: 0,
        depth: 0,
        comments: Vec::new(),
        plain_ends: HashSet::new(),
        empty_keys: HashMap::new(),
    };
    let node = reader.parse_document()?;
    let warnings = reader.finish()?;
    Ok((node, warnings))
}

type Position = (usize, usize);

struct Reader<'a> {
    text: &'a str,
    events: Parser<'a, StrInput<'a>>,
    /// Anchored nodes by anchor id.
    anchored: HashMap<usize, Node>,
    /// Scalar anchors that no alias has referenced yet.
    unused_anchors: BTreeMap<usize, Position>,
    copied_bytes: usize,
    depth: usize,
    /// Lines with a trailing comment, and whether its `#` is followed by whitespace, another `#` or nothing.
    comments: Vec<(usize, bool)>,
    /// Lines on which a value without quotes ends.
    plain_ends: HashSet<usize>,
    /// Keys without a value, by line.
    empty_keys: HashMap<usize, String>,
}

impl<'a> Reader<'a> {
    fn parse_document(&mut self) -> Result<Node, ParseError> {
        let mut node = None;
        loop {
            let (event, span) = self.next_event()?;
            let (line, column) = span_position(&span);
            match event {
                Event::StreamStart { .. } | Event::DocumentEnd { .. } => {}
                Event::DocumentStart { .. } if node.is_some() => {
                    return Err(ParseError::new(line, column, "a second document begins here: put each into a separate file"));
                }
                Event::DocumentStart { .. } => {
                    let (event, span) = self.next_event()?;
                    node = Some(self.parse_node(event, &span)?);
                }
                Event::StreamEnd { .. } => return node.ok_or_else(|| ParseError::new(1, 0, "the document is empty")),
                _ => return Err(ParseError::new(line, column, NOT_YAML)),
            }
        }
    }

    /// Returns the next event that is not a comment.
    fn next_event(&mut self) -> Result<(Event<'a>, Span), ParseError> {
        loop {
            match self.events.next() {
                Some(Ok((Event::Comment { value, placement, .. }, span))) => {
                    if placement == Placement::Right {
                        self.comments.push((span.start.line(), value.is_empty() || value.starts_with([' ', '\t', '#'])));
                    }
                }
                Some(Ok(event)) => return Ok(event),
                Some(Err(error)) => {
                    let specific = code_fence_error(self.text).or_else(|| no_break_space_error(self.text));
                    return Err(specific.unwrap_or_else(|| convert_error(&error)));
                }
                None => return Err(ParseError::new(0, 0, NOT_YAML)),
            }
        }
    }

    fn parse_node(&mut self, event: Event<'a>, span: &Span) -> Result<Node, ParseError> {
        let (line, column) = span_position(span);
        let invalid = |reason: &str| ParseError::new(line, column, reason);
        match event {
            Event::Scalar { value, style, anchor_id, tag, .. } => {
                if matches!(style, ScalarStyle::Plain { implicit: false, .. }) {
                    let lines = span.slice(self.text).map_or(0, |text| text.trim_end().matches('\n').count());
                    self.plain_ends.insert(line + lines);
                }
                let kind = parse_scalar(value.into_owned(), &style, tag.as_deref()).map_err(|reason| invalid(&reason))?;
                if anchor_id > 0 && kind == Kind::Empty {
                    return Err(invalid("a value that begins with & needs quotes"));
                }
                let node = Node { line, column, kind };
                self.unused_anchors.extend((anchor_id > 0).then_some((anchor_id, (line, column))));
                Ok(self.record_anchor(anchor_id, node))
            }
            Event::SequenceStart { tag, .. } | Event::MappingStart { tag, .. }
                if tag.as_ref().is_some_and(|tag| !matches!(tag.core_suffix(), Some("seq" | "map"))) =>
            {
                Err(invalid(NEEDS_QUOTES))
            }
            Event::SequenceStart { .. } | Event::MappingStart { .. } if self.depth == DEPTH_MAX => Err(invalid(TOO_DEEP)),
            Event::SequenceStart { anchor_id, .. } => {
                self.depth += 1;
                let kind = Kind::List(self.parse_sequence()?);
                self.depth -= 1;
                Ok(self.record_anchor(anchor_id, Node { line, column, kind }))
            }
            Event::MappingStart { anchor_id, .. } => {
                self.depth += 1;
                let kind = Kind::Object(self.parse_mapping()?);
                self.depth -= 1;
                Ok(self.record_anchor(anchor_id, Node { line, column, kind }))
            }
            Event::Alias { anchor_id, .. } => {
                self.unused_anchors.remove(&anchor_id);
                let Some(target) = self.anchored.get(&anchor_id) else {
                    return Err(invalid("this alias refers to the node that contains it"));
                };
                if self.depth + height(target) > DEPTH_MAX {
                    return Err(invalid(TOO_DEEP));
                }
                self.copied_bytes += size_bytes(target);
                if self.copied_bytes > COPIED_BYTES_MAX {
                    return Err(invalid(
                        "aliases expand to a document that is too large: write out the values that they refer to",
                    ));
                }
                Ok(Node { line, column, kind: target.kind.clone() })
            }
            _ => Err(invalid(NOT_YAML)),
        }
    }

    fn record_anchor(&mut self, anchor: usize, node: Node) -> Node {
        if anchor > 0 {
            self.anchored.insert(anchor, node.clone());
        }
        node
    }

    fn parse_sequence(&mut self) -> Result<Vec<Node>, ParseError> {
        let mut items = Vec::new();
        loop {
            match self.next_event()? {
                (Event::SequenceEnd { .. }, _) => return Ok(items),
                (event, span) => items.push(self.parse_node(event, &span)?),
            }
        }
    }

    fn parse_mapping(&mut self) -> Result<Vec<Member>, ParseError> {
        let mut members = Vec::<Member>::new();
        let mut merged = Vec::new();
        let mut lines = HashMap::new();
        loop {
            let (event, span) = self.next_event()?;
            let (line, column) = span_position(&span);
            let (name, style) = match event {
                Event::MappingEnd { .. } => break,
                Event::Scalar { style: ScalarStyle::Plain { implicit: true, .. }, .. } => {
                    return Err(ParseError::new(line, column, "a name is missing before the colon"));
                }
                Event::Scalar { value, style, anchor_id, .. } => {
                    let name = value.into_owned();
                    if let Some(reason) = invalid_key_reason(&name).filter(|_| matches!(style, ScalarStyle::Plain { .. })) {
                        return Err(ParseError::new(line, column, reason));
                    }
                    self.record_anchor(anchor_id, Node { line, column, kind: Kind::Text(name.clone()) });
                    (name, style)
                }
                _ => {
                    return Err(ParseError::new(
                        line,
                        column,
                        "a name must be a plain word or string: if this is a value, put it in quotes",
                    ));
                }
            };
            let (event, span) = self.next_event()?;
            let value = self.parse_node(event, &span)?;
            if name == "<<" && matches!(style, ScalarStyle::Plain { .. }) {
                merged.extend(members_to_merge(value)?);
                continue;
            }
            match &value.kind {
                Kind::Empty => drop(self.empty_keys.insert(line, name.clone())),
                Kind::Plain(text) if value.line > line && lacks_space_after_colon(text) => {
                    return Err(ParseError::new(value.line, value.column, "a space is missing after the colon"));
                }
                _ => {}
            }
            if let Some(first) = lines.insert(name.clone(), line) {
                return Err(ParseError::new(line, column, format!("{name} is already defined on line {first}")));
            }
            members.push(Member { name, line, column, value });
        }
        // Explicit keys override merged ones, and earlier merges override later ones.
        for member in merged {
            if !lines.contains_key(&member.name) {
                lines.insert(member.name.clone(), member.line);
                members.push(member);
            }
        }
        Ok(members)
    }

    /// Runs the checks that need the whole document: unused anchors, and comments that truncate a value.
    fn finish(self) -> Result<Warnings, ParseError> {
        if let Some((line, column)) = self.unused_anchors.into_values().next() {
            let reason = "nothing refers to this anchor: a value that begins with & needs quotes";
            return Err(ParseError::new(line, column, reason));
        }
        let mut warnings = Warnings::new();
        for (line, is_spaced) in self.comments {
            match self.empty_keys.get(&line) {
                Some(name) if !is_spaced => {
                    let reason =
                        format!("{name} has no value, because # begins a comment: a value that begins with # needs quotes");
                    return Err(ParseError::new(line, 0, reason));
                }
                None if self.plain_ends.contains(&line) => warnings.push((Warning::Comment, line)),
                _ => {}
            }
        }
        Ok(warnings)
    }
}

fn span_position(span: &Span) -> Position {
    (span.start.line(), span.start.col() + 1)
}

/// YAML reads `port:5432` on its own line as a string, but the author meant a key and a value.
fn lacks_space_after_colon(text: &str) -> bool {
    let (name, value) = text.split_once(':').unwrap_or_default();
    let is_name = !name.is_empty() && name.chars().all(|ch| ch.is_alphanumeric() || "_.-".contains(ch));
    is_name && !value.starts_with("//")
}

/// Detects no-break spaces and typographic quotes in a key copied from a web page, which would become part of the key.
fn invalid_key_reason(name: &str) -> Option<&'static str> {
    const INVISIBLE: &str = "this name contains an invisible character, such as a no-break space: retype this line";
    character_hint(name).or_else(|| find_invisible(name).map(|_| INVISIBLE))
}

/// Detects a no-break space after a colon. Word processors and web pages insert them, and they look like normal spaces.
fn no_break_space_error(text: &str) -> Option<ParseError> {
    let (line, column) = super::line_column(text, text.find(":\u{a0}")?);
    Some(ParseError::new(line, column, "there is a no-break space after this colon: replace it with a normal space"))
}

/// Estimates the size of a copy of the node.
fn size_bytes(node: &Node) -> usize {
    size_of::<Node>()
        + match &node.kind {
            Kind::Empty | Kind::Null => 0,
            Kind::Plain(text) | Kind::Text(text) => text.len(),
            Kind::Bytes(bytes) => bytes.len(),
            Kind::List(items) => items.iter().map(size_bytes).sum(),
            Kind::Object(members) => members.iter().map(|member| member.name.len() + size_bytes(&member.value)).sum(),
        }
}

/// Returns the nesting depth of mappings and lists, including the node itself.
fn height(node: &Node) -> usize {
    match &node.kind {
        Kind::List(items) => 1 + items.iter().map(height).max().unwrap_or(0),
        Kind::Object(members) => 1 + members.iter().map(|member| height(&member.value)).max().unwrap_or(0),
        _ => 0,
    }
}

fn parse_scalar(value: String, style: &ScalarStyle, tag: Option<&Tag>) -> Result<Kind, String> {
    let is_plain = matches!(style, ScalarStyle::Plain { .. });
    let Some(tag) = tag else {
        return Ok(match value.as_str() {
            _ if !is_plain => Kind::Text(value),
            _ if matches!(style, ScalarStyle::Plain { implicit: true, .. }) => Kind::Empty,
            "null" | "Null" | "NULL" | "~" => Kind::Null,
            text if text.starts_with(is_typographic_quote) => return Err(TYPOGRAPHIC_QUOTE.to_owned()),
            _ => Kind::Plain(value),
        });
    };
    if value.starts_with("$ANSIBLE_VAULT;") {
        // The importer rejects this value later, and explains how to decrypt it.
        return Ok(Kind::Text(value));
    }
    match (tag.core_suffix(), tag.suffix_in_namespace("tag:yaml.org,2002:").as_deref()) {
        (Some("str"), _) => Ok(Kind::Text(value)),
        (Some("int" | "float" | "bool"), _) | (_, Some("timestamp")) => Ok(Kind::Plain(value)),
        (Some("null"), _) => Ok(Kind::Null),
        (_, Some("binary")) => {
            let encoded: String = value.split_whitespace().collect();
            STANDARD.decode(encoded).map(Kind::Bytes).map_err(|_| "the value after !!binary is not base64".to_owned())
        }
        _ => Err(NEEDS_QUOTES.to_owned()),
    }
}

/// Returns the members that a `<<` key merges: those of one mapping, or of a list of mappings.
fn members_to_merge(node: Node) -> Result<Vec<Member>, ParseError> {
    match node.kind {
        Kind::Object(members) => Ok(members),
        Kind::List(items) => items.into_iter().map(members_to_merge).collect::<Result<Vec<_>, _>>().map(|lists| lists.concat()),
        _ => Err(ParseError::new(node.line, node.column, "<< merges mappings: to use it as a name, put it in quotes")),
    }
}

const NOT_YAML: &str = "this is not YAML: a value with special characters needs quotes";
const TOO_DEEP: &str = "mappings and lists can be nested at most 64 deep";
const NEEDS_QUOTES: &str = "a value that begins with ! needs quotes";

fn convert_error(error: &ScanError) -> ParseError {
    use ErrorKind as E;
    let reason = match error.kind() {
        E::TabNotAllowed | E::TabInBlockIndentation | E::TabAtBlockScalarStart | E::TabInIndentation | E::TabInPlainScalar => {
            "there is a tab here: YAML must be indented with spaces"
        }
        E::UnknownAnchor | E::MissingAnchorOrAliasName => "a value that begins with * or & needs quotes",
        E::UnexpectedCharacter { .. } => "a value that begins with @, % or ` needs quotes",
        E::UndeclaredTagHandle | E::InvalidTagTerminator | E::MissingTagUri | E::ExpectedTagBang | E::UnclosedVerbatimTag => {
            NEEDS_QUOTES
        }
        E::MappingValueNotAllowed | E::InvalidColonPlacement => {
            "unexpected colon: a value that contains a colon followed by a space needs quotes"
        }
        E::SimpleKeyExpected | E::ExpectedBlockMappingKey | E::InvalidSimpleKey | E::ExpectedBlockSequenceEntry => {
            "expected NAME: followed by a space, indented like the lines above"
        }
        E::InvalidIndentation | E::InvalidBlockScalarIndent | E::InvalidQuotedScalarIndent | E::InvalidFlowScalarIndent => {
            "the indentation does not match the lines above"
        }
        E::UnclosedQuotedScalar | E::DocumentIndicatorInQuotedScalar => "a quote is not closed",
        E::InvalidTrailingSingleQuotedScalar | E::InvalidTrailingDoubleQuotedScalar => "there is text after the closing quote",
        E::UnknownQuotedScalarEscape | E::InvalidQuotedScalarHexEscape | E::InvalidUnicodeEscape => {
            "this backslash is not a valid escape in double quotes: use single quotes to keep it"
        }
        E::UnclosedFlowCollection { .. }
        | E::MismatchedFlowCollectionEnd { .. }
        | E::MisplacedFlowCollectionEnd
        | E::ExpectedFlowMappingSeparator
        | E::ExpectedFlowSequenceSeparator => "the brackets do not close: a value that begins with [ or { needs quotes",
        E::RecursionLimitExceeded => TOO_DEEP,
        _ => NOT_YAML,
    };
    let marker = error.marker();
    ParseError::new(marker.line(), marker.col() + 1, reason)
}

#[cfg(test)]
mod tests {
    use super::{super::node::tests::values, *};
    use proptest::prelude::*;

    fn json(text: &str) -> String {
        read(text).unwrap_or_else(|error| panic!("{text}: {error}")).0.json()
    }

    fn parse_error(text: &str) -> ParseError {
        read(text).err().unwrap_or_else(|| panic!("{text} was read"))
    }

    #[test]
    fn a_scalar_is_its_own_text() {
        let words =
            "1.10 +15551234567 0x1F 81111e1 1_000 12:30:45 2024-01-05 no True 007 .5 1e400 123456789012345678901234567890 a#b";
        for word in words.split(' ') {
            let (node, remarks) = read(&format!("A: {word}\n")).unwrap_or_else(|error| panic!("{word}: {error}"));
            let Kind::Object(members) = node.kind else { panic!("{word}") };
            assert!(members[0].value.kind == Kind::Plain(word.to_owned()), "{word}");
            assert!(remarks.is_empty(), "{word}");
        }
    }

    #[test]
    fn quotes_blocks_and_brackets_are_understood() {
        assert_eq!(json("a: 'it''s'\nb: \"x\\ty\"\nc: |\n  one\n  two\n"), r#"{"a":"it's","b":"x\ty","c":"one\ntwo\n"}"#);
        assert_eq!(json("{a: [1, no, ~], b: {}}"), r#"{"a":[1,"no",null],"b":{}}"#);
        assert_eq!(json("a: !!str 12\nb: !!int 12\n"), r#"{"a":"12","b":12}"#);
        assert_eq!(json("a: |\n  one"), r#"{"a":"one"}"#);
        assert_eq!(json("a:\n  https://b\n"), r#"{"a":"https://b"}"#);
    }

    #[test]
    fn references_and_merge_keys_are_followed() {
        let text = "base: &base\n  host: a\n  port: 1\nmain:\n  <<: *base\n  port: 2\nalso: *base\n";
        assert_eq!(json(text), r#"{"also":{"host":"a","port":1},"base":{"host":"a","port":1},"main":{"host":"a","port":2}}"#);
        let text = "a: &a {x: 1}\nb: &b {x: 2, y: 2}\nc:\n  <<: [*a, *b]\n  z: 3\n";
        assert!(json(text).ends_with(r#""c":{"x":1,"y":2,"z":3}}"#));
        assert_eq!(json("\"<<\": 1\n"), r#"{"<<":1}"#);
    }

    #[test]
    fn what_may_lack_its_quotes_is_refused_and_not_quoted() {
        let cases = [
            ("A: 1\nP: &hunter2\n", 2, "&"),
            ("A: 1\nP: &hunter2 x\n", 2, "&"),
            ("A: 1\nP: *hunter2\n", 2, "*"),
            ("A: 1\nP: !hunter2\n", 2, "!"),
            ("A: 1\nP: !hunter2 x\n", 2, "!"),
            ("A: 1\nP: #hunter2\n", 2, "#"),
            ("A: 1\nP: @hunter2\n", 2, "@"),
            ("A: 1\nP: “hunter2”\n", 2, "typographic quote"),
            ("A: 1\nP: %hunter2\n", 2, "%"),
            ("A: 1\nP: `hunter2\n", 2, "`"),
            ("A: 1\nP: [hunter2\n", 2, "["),
            ("A: 1\nP: {hunter2\n", 2, "{"),
            ("A: 1\nP: 'hunter2\n", 2, "quote"),
            ("A: 1\nP: 'x' hunter2\n", 2, "quote"),
            ("A: 1\nP: x: hunter2\n", 2, "colon"),
            ("A:\n\tb: hunter2\n", 2, "tab"),
            ("A: 1\nB: 2\nA: hunter2\n", 3, "A is already defined on line 1"),
            ("A: 1\n---\nA: hunter2\n", 2, "second document"),
            ("A: \"C:\\Users\"\n", 1, "backslash"),
            ("A: 1\nB:\u{a0}hunter2\nC: 1\n", 2, "no-break space"),
            ("A:\n  b:\u{a0}hunter2\n", 2, "a space is missing"),
            ("A:\n  b:hunter2\n", 2, "a space is missing"),
            ("A:\n\u{a0}\u{a0}b: hunter2\n", 2, "invisible character"),
            ("A: 1\n“B”: hunter2\n", 2, "typographic quote"),
            ("", 1, "empty"),
        ];
        for (text, line, named) in cases {
            let error = parse_error(text);
            assert!(error.reason.contains(named) && !error.reason.contains("hunter2"), "{text:?}: {error}");
            assert!(error.line >= line && error.line <= line + 1, "{text:?}: {error}");
        }
    }

    #[test]
    fn a_comment_behind_a_value_is_remarked() {
        let text = "# top\na: 1 # cut\nb: 'x' # whole\nc: # nothing\nd: # below\n  e: 2\nf: two\n  lines # cut\n";
        let (_, remarks) = read(text).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(remarks, [(Warning::Comment, 2), (Warning::Comment, 8)]);
        let many = "# a\n".repeat(500) + "a: 1\n";
        assert!(read(&many).is_ok());
    }

    #[test]
    fn references_do_not_grow_without_bound() {
        let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for level in 1..12 {
            let names = vec![format!("*a{}", level - 1); 10].join(", ");
            text += &format!("a{level}: &a{level} [{names}]\n");
        }
        assert!(parse_error(&text).reason.contains("too large"));
        assert!(parse_error(&("[".repeat(5000) + &"]".repeat(5000))).reason.contains("deep"));
        assert!(read("a: &a\n  b: *a\n").is_err());
    }

    proptest! {
        #[test]
        fn json_is_yaml(value in values()) {
            // Raw line separators and control characters are for JSON alone.
            let text = value.to_string();
            prop_assume!(text.chars().all(|sign| !sign.is_control() && !"\u{85}\u{2028}\u{2029}\u{feff}".contains(sign)));
            prop_assume!(value.is_object());
            prop_assert_eq!(json(&text), text);
        }

        #[test]
        fn no_text_makes_the_reader_panic(text in "[a1:\\-\\[\\]{}&*!|>'\"%@`#,?<~ \n\t]{0,40}") {
            let _ = read(&text);
        }
    }
}
