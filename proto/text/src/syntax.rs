//! Actionable messages for TOML syntax errors.

use crate::character_hint;

const BACKSLASH: &str = "this backslash is not a valid escape in double quotes: use single quotes to keep it";

/// Prefixes of the parser's messages, each with the hint that replaces it.
const HINTS: [(&str, &str); 6] = [
    ("string values must be quoted", "strings must be in quotes, with only spaces around `=`"),
    ("key with no value", "this line is not a setting: write NAME = VALUE"),
    ("duplicate key", "this name appears twice in its table"),
    ("unexpected leading zero", "a number must not begin with 0, and a string must be in quotes"),
    ("missing escaped value", BACKSLASH),
    ("too few unicode value digits", BACKSLASH),
];

/// Returns a hint for the TOML parser's error `message`. `rest` starts at the error position.
#[must_use]
pub fn toml_hint(message: &str, rest: &str) -> &'static str {
    let known = HINTS.iter().find(|(prefix, _)| message.starts_with(prefix)).map(|(_, hint)| *hint);
    character_hint(rest).or(known).unwrap_or(
        "invalid TOML: put strings in quotes and lists in [ ], write numbers, true and false without quotes, and close \
             every quote and bracket",
    )
}
