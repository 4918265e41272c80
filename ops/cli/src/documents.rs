//! Parsers and writers for user-supplied documents: text, dotenv, JSON, YAML, TOML.
//!
//! Values are preserved as written: nothing is rounded, resolved or interpolated. Parse errors include their position.
//!
//! # These modules never
//! quote a value in an error, because it may be a secret. Names are quoted.

// The paths are explicit because the fuzz targets (`chaos/fuzz`) include this file with `#[path]`.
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

/// An error in a document, with its position. Never contains a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ParseError {
    /// 1-based; 0 if the position is unknown.
    pub(crate) line: usize,
    /// 1-based; 0 if the error applies to the whole line.
    pub(crate) column: usize,
    pub(crate) reason: String,
}

impl ParseError {
    pub(crate) fn new(line: usize, column: usize, reason: impl Into<String>) -> ParseError {
        ParseError { line, column, reason: reason.into() }
    }

    /// Sets the position, unless the error already has one.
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

/// A parsing result that the document's author may not expect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Warning {
    /// Text after an unquoted value was treated as a comment.
    Comment,
    /// An unquoted value begins with `#`, which other parsers treat as a comment.
    NumberSign,
    /// A backslash joins a line of a value with the next.
    LineContinuation,
    /// `${NAME}` or a template placeholder is kept unexpanded.
    Reference,
    /// A list is stored as JSON text.
    List,
    /// Only the data of a Kubernetes Secret is imported.
    Manifest,
    /// A value begins or ends with shell or list syntax.
    ShellSyntax,
    /// A quoted value spans lines that look like further assignments.
    SpansEntries,
    /// A value contains an invisible character.
    Invisible,
    /// A value looks like a long number that a spreadsheet has rounded.
    Rounded,
    /// A value was unwrapped from a text formula, such as `="007"`.
    Formula,
    /// A table has more columns than a name and a value.
    ExtraColumns,
    /// A value looks like a redaction placeholder.
    Masked,
    /// A single-line value ends with a line break, as YAML's `|` produces.
    TrailingNewline,
    /// A PEM key contains a literal `\n` instead of line breaks.
    EscapedNewline,
    /// A value has a line break or tab where a backslash was probably meant, as in a Windows path.
    LostBackslash,
    /// A value looks encrypted by dotenvx.
    Dotenvx,
}

/// Warnings with their line numbers.
pub(crate) type Warnings = Vec<(Warning, usize)>;

/// The names defined so far in a line-based document, with their line numbers.
#[derive(Default)]
pub(crate) struct Names(HashMap<String, usize>);

impl Names {
    /// # Errors
    /// If the name is already defined.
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

/// The error for a value in the curly quotes of a word processor or web page.
const TYPOGRAPHIC_QUOTE: &str = "the value begins with a typographic quote: write ' or \" around it";

/// Whether the text contains a placeholder (shell, Compose, Spring, Jinja, Helm, ERB), or is a secret reference (1Password, vals,
/// Vault's operators, Azure).
pub(crate) fn has_reference(text: &str) -> bool {
    let delimiters = [("${", "}"), ("$(", ")"), ("{{", "}}"), ("<%", "%>")];
    delimiters.iter().any(|(open, close)| text.split_once(open).is_some_and(|(_, rest)| rest.contains(close)))
        || is_foreign_reference(text)
}

/// Whether the text refers to a secret in another product.
pub(crate) fn is_foreign_reference(text: &str) -> bool {
    ["op://", "ref+", "vault:secret/", "@Microsoft.KeyVault("].iter().any(|start| text.starts_with(start))
}

/// Whether single-line text ends with a line break, which is rarely intended. Multi-line text, such as a key, usually does and is
/// exempt.
pub(crate) fn has_stray_newline(text: &str) -> bool {
    text.ends_with('\n') && !text.trim_matches(['\r', '\n']).contains('\n')
}

/// Returns an error if the text starts with a Markdown code fence, left over from copying it.
fn code_fence_error(text: &str) -> Option<ParseError> {
    text.trim_start()
        .starts_with("```")
        .then(|| ParseError::new(1, 0, "a Markdown fence (```) is not part of the document: remove these lines"))
}
