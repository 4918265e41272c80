//! Defines what the regular expressions in a schema mean, by translating them for the `fancy-regex` engine.
//!
//! The library's own translation changes between its versions. Ours must not: a stored rule has to give the same verdicts after an
//! upgrade, and on every member during one. `reference/file-formats.md` describes the syntax.

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use regex_syntax::ast::{ErrorKind, parse::Parser};
use serde_json::Value;

/// What `\s` matches in ECMA-262.
const SPACES: &str = r"\t-\r\x20\x{a0}\x{1680}\x{2000}-\x{200a}\x{2028}\x{2029}\x{202f}\x{205f}\x{3000}\x{feff}";
/// Replaces an invalid pattern, so that the schema fails only if it uses that pattern.
const INVALID: &str = "(";

/// Translates every pattern in `schema`. Unknown keywords are searched too, since a reference can point into them.
pub(super) fn translate_all(schema: &mut Value) {
    let keywords = match schema {
        Value::Object(keywords) => keywords,
        Value::Array(schemas) => return schemas.iter_mut().for_each(translate_all),
        _ => return,
    };
    for (keyword, value) in keywords {
        match (keyword.as_str(), value) {
            ("const" | "enum", _) => {}
            ("pattern", Value::String(pattern)) => *pattern = translate(pattern),
            ("$ref" | "$dynamicRef", Value::String(reference)) => *reference = translate_reference(reference),
            ("patternProperties", Value::Object(schemas)) => {
                *schemas = std::mem::take(schemas).into_iter().map(|(key, schema)| (translate_key(&key), schema)).collect();
                schemas.values_mut().for_each(translate_all);
            }
            ("properties" | "$defs" | "definitions" | "dependentSchemas" | "dependencies", Value::Object(schemas)) => {
                schemas.values_mut().for_each(translate_all);
            }
            (_, other) => translate_all(other),
        }
    }
}

/// Keeps `\d` and `[0-9]` apart, by a comment with the hash of the original.
fn translate_key(pattern: &str) -> String {
    format!("(?#{}){}", blake3::hash(pattern.as_bytes()), translate(pattern))
}

/// A JSON pointer may lead through a key of `patternProperties`.
fn translate_reference(reference: &str) -> String {
    let mut segments: Vec<String> = reference.split('/').map(str::to_owned).collect();
    for index in 2..segments.len() {
        if segments[index - 1] == "patternProperties" && !matches!(&*segments[index - 2], "properties" | "$defs" | "definitions")
        {
            let key = percent_decode_str(&segments[index]).decode_utf8_lossy().replace("~1", "/").replace("~0", "~");
            let escaped = translate_key(&key).replace('~', "~0").replace('/', "~1");
            segments[index] = utf8_percent_encode(&escaped, NON_ALPHANUMERIC).to_string();
        }
    }
    segments.join("/")
}

fn translate(pattern: &str) -> String {
    let unicode = rewrite(pattern, false);
    match Parser::new().parse(&unicode) {
        Ok(_) => rewrite(pattern, true),
        Err(error) if matches!(error.kind(), ErrorKind::UnsupportedLookAround | ErrorKind::UnsupportedBackreference) => unicode,
        Err(_) => INVALID.to_owned(),
    }
}

/// The place in a character class.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    Outside,
    ItemStart,
    AfterItem,
    RangeEnd,
}

impl Place {
    fn after_item(self) -> Place {
        match self {
            Place::Outside => Place::Outside,
            Place::ItemStart | Place::AfterItem => Place::AfterItem,
            Place::RangeEnd => Place::ItemStart,
        }
    }
}

/// Escapes what the engine would read as an operator inside a class, and replaces `\cX`. With `is_ecma`, also replaces `\d`, `\w`
/// and `\s`, which the engine extends to all of Unicode.
fn rewrite(pattern: &str, is_ecma: bool) -> String {
    let mut text = String::new();
    let mut place = Place::Outside;
    let mut characters = pattern.chars().peekable();
    while let Some(character) = characters.next() {
        let next = characters.peek().copied();
        place = match character {
            '\\' => {
                characters.next();
                let class = next.and_then(ecma_class);
                if let Some(letter) = characters.next_if(|letter| next == Some('c') && letter.is_ascii_alphabetic()) {
                    text.push(char::from(letter as u8 % 32));
                } else if let Some(class) = class.as_ref().filter(|_| is_ecma) {
                    text.push_str(class);
                } else if is_ecma && next == Some('a') && place == Place::Outside {
                    return INVALID.to_owned();
                } else {
                    text.extend([character].into_iter().chain(next));
                }
                // A class cannot begin a range, so both hyphens in `[\w--z]` are literal.
                if class.is_some() && place != Place::Outside && characters.clone().take(2).eq(['-', '-']) {
                    characters.nth(1);
                    text.push_str(r"\-\-");
                    place = place.after_item();
                }
                place.after_item()
            }
            '[' if place == Place::Outside => {
                text.extend([character].into_iter().chain(characters.next_if_eq(&'^')));
                Place::ItemStart
            }
            _ if character == ']' || place == Place::Outside => {
                text.push(character);
                Place::Outside
            }
            '-' if place == Place::AfterItem && next != Some(']') => {
                text.push(character);
                Place::RangeEnd
            }
            _ => {
                if matches!(character, '[' | '&' | '~') || (character == '-' && (text.ends_with('-') || next == Some('-'))) {
                    text.push('\\');
                }
                text.push(character);
                place.after_item()
            }
        };
    }
    text
}

/// The class that the escape `\name` stands for in ECMA-262.
fn ecma_class(name: char) -> Option<String> {
    let items = match name.to_ascii_lowercase() {
        'd' => "0-9",
        'w' => "A-Za-z0-9_",
        's' => SPACES,
        _ => return None,
    };
    Some(format!("[{}{items}]", if name.is_ascii_uppercase() { "^" } else { "" }))
}
