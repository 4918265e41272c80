//! Documents that people and other programs write: text, dotenv, JSON, YAML, TOML.
//!
//! A value stays what was typed: nothing is rounded, resolved or filled in. What cannot be read is refused with its place.
//!
//! # These modules never
//! quote a value in an error, because it may be a secret. Names are quoted.

// With their places, because the fuzz targets (`chaos/fuzz`) take this file from where it is.
#[path = "documents/deserialize.rs"]
pub(crate) mod deserialize;
#[path = "documents/dotenv.rs"]
pub(crate) mod dotenv;
#[path = "documents/env_lines.rs"]
pub(crate) mod env_lines;
#[path = "documents/json.rs"]
pub(crate) mod json;
#[path = "documents/node.rs"]
pub(crate) mod node;
#[cfg(test)]
#[path = "documents/readers_tests.rs"]
mod readers_tests;
#[path = "documents/text.rs"]
pub(crate) mod text;
#[path = "documents/toml.rs"]
pub(crate) mod toml;
#[path = "documents/yaml.rs"]
pub(crate) mod yaml;
#[path = "documents/yaml_writer.rs"]
pub(crate) mod yaml_writer;

use std::{collections::HashMap, fmt};

pub(crate) use proto_text::{LineCursor, line_column, nearest};

/// Why a document cannot be used, and where. Holds no value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ParseError {
    /// From 1; 0 where the place is not known.
    pub(crate) line: usize,
    /// From 1; 0 where the whole line is meant.
    pub(crate) column: usize,
    pub(crate) reason: String,
}

impl ParseError {
    pub(crate) fn new(line: usize, column: usize, reason: impl Into<String>) -> ParseError {
        ParseError { line, column, reason: reason.into() }
    }

    /// The flaw at a place, unless it has one already.
    pub(crate) fn or_at(self, line: usize, column: usize) -> ParseError {
        if self.line == 0 { ParseError { line, column, ..self } } else { self }
    }
}

impl fmt::Display for ParseError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.line, self.column) {
            (0, _) => {}
            (line, 0) => write!(formatter, "line {line}: ")?,
            (line, column) => write!(formatter, "line {line}, column {column}: ")?,
        }
        formatter.write_str(&self.reason)
    }
}

impl std::error::Error for ParseError {}

/// What a reader of documents does that its writer may not expect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Warning {
    /// Text behind a value without quotes was taken for a comment.
    Comment,
    /// A value without quotes begins with `#`, which other readers take for a comment.
    NumberSign,
    /// A backslash joins a line of a value with the next.
    LineContinuation,
    /// `${NAME}`, or the mark of a template, is kept as it is.
    Reference,
    /// A list is kept as the text of its JSON.
    List,
    /// Of a Kubernetes Secret only the data are taken.
    Manifest,
    /// A value ends or begins as only a shell or a list has it.
    ShellSyntax,
    /// A value in quotes goes on over what look like further names with values.
    SpansEntries,
    /// A value holds a sign that nobody sees.
    Invisible,
    /// A value looks like what a spreadsheet makes of a long number.
    Rounded,
    /// A value stood in a formula that only keeps it a text.
    Formula,
    /// A table has more columns than a name and a value.
    ExtraColumns,
    /// A value looks like what is shown in the place of one.
    Masked,
    /// One line ends with a line break, as YAML's `|` gives it.
    TrailingNewline,
    /// A key has `\n` as two signs where its line breaks belong.
    EscapedNewline,
    /// A line break or a tab stands where a Windows path has a backslash.
    LostBackslash,
}

/// A remark and its line.
pub(crate) type Warnings = Vec<(Warning, usize)>;

/// The names of a document of lines, each with its line.
#[derive(Default)]
pub(crate) struct Names(HashMap<String, usize>);

impl Names {
    /// # Errors
    /// When the name stands somewhere already.
    pub(crate) fn add(&mut self, name: &str, line: usize) -> Result<(), ParseError> {
        match self.0.insert(name.to_owned(), line) {
            Some(first) => Err(ParseError::new(line, 0, format!("{name} is already defined on line {first}"))),
            None => Ok(()),
        }
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }
}

/// Why a value is refused that a word processor or a web page has put quotes around.
const TYPOGRAPHIC_QUOTE: &str = "the value begins with a typographic quote: write ' or \" around it";

/// Whether some program would fill in a part of the text: a shell, Compose, Spring, Jinja, Helm or ERB. Or all of it: 1Password, vals, Vault's
/// operators, Azure.
pub(crate) fn has_reference(text: &str) -> bool {
    let delimiters = [("${", "}"), ("$(", ")"), ("{{", "}}"), ("<%", "%>")];
    delimiters.iter().any(|(open, close)| text.split_once(open).is_some_and(|(_, rest)| rest.contains(close)))
        || ["op://", "ref+", "vault:secret/", "@Microsoft.KeyVault("].iter().any(|start| text.starts_with(start))
}

/// Whether a text of one line ends with line breaks, which few people mean. Longer texts, such as keys, usually end so and do not count.
pub(crate) fn has_stray_newline(text: &str) -> bool {
    text.ends_with('\n') && !text.trim_matches(['\r', '\n']).contains('\n')
}

/// What a text on a page leaves around a document that was copied from it: the fence of a block of code.
fn code_fence_error(text: &str) -> Option<ParseError> {
    text.trim_start()
        .starts_with("```")
        .then(|| ParseError::new(1, 0, "a Markdown fence (```) is not part of the document: remove these lines"))
}
