//! The method and path of a call, and the requests that no rule can allow.
//!
//! Servers differ in how often they decode a path, and in what they take for a separator. A path is therefore examined in every form
//! that a server could see, and is sent unchanged.

use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt;

/// TRACE and TRACK send the request back with its key, and CONNECT opens a tunnel.
const FORBIDDEN_METHODS: [&str; 3] = ["TRACE", "TRACK", "CONNECT"];
/// What some server takes for `/`, with the full-width forms that Unicode normalization replaces.
pub(super) const SEPARATORS: [char; 4] = ['/', '\\', '\u{ff0f}', '\u{ff3c}'];
/// The same for `.`.
const DOTS: [char; 5] = ['.', '\u{2024}', '\u{2025}', '\u{fe52}', '\u{ff0e}'];

/// What a proxy's rules are matched against. It is never recorded, and `Debug` omits the path.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProxyRequest {
    method: String,
    path: String,
}

impl ProxyRequest {
    /// Takes the method and the target of an HTTP request line. The query is dropped.
    ///
    /// # Errors
    /// If either is malformed or too long. The error does not quote them.
    pub fn parse(method: &str, target: &str) -> Result<ProxyRequest, Rejection> {
        let max = limits::PROXY_TARGET_BYTES_MAX;
        if !is_method(method) {
            let max = limits::PROXY_METHOD_BYTES_MAX;
            return Err(Rejection::invalid(format!("the request's method must have 1 to {max} capital letters, such as GET")));
        }
        if target.len() > max {
            return Err(Rejection::invalid(format!("the request's path and query have at most {} KiB", max >> 10)));
        }
        if !target.starts_with('/') || !target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#') {
            return Err(Rejection::invalid(
                "the request's path must begin with /. Percent-encode spaces, # and characters outside ASCII",
            ));
        }
        let path = target.split_once('?').map_or(target, |(path, _)| path);
        Ok(ProxyRequest { method: method.to_owned(), path: path.to_owned() })
    }

    /// The HTTP method.
    #[must_use]
    pub fn method(&self) -> &str {
        &self.method
    }

    /// The path as the caller sent it, without the query.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Why no rule can allow this request, if that is so.
    #[must_use]
    pub fn forbidden(&self) -> Option<&'static str> {
        check_method(&self.method).and_then(|()| check_path(&self.path)).err()
    }

    /// The narrowest rule that allows this request, such as `GET /v1/models`. It contains the path, so it must not be recorded.
    #[must_use]
    pub fn allowing_rule(&self) -> Option<String> {
        if self.forbidden().is_some() {
            return None;
        }
        let rule = format!("{} {}", self.method, self.path);
        // A rule cannot contain a literal `*` or a placeholder, and its length is limited.
        let ends = [rule.find('*'), find_placeholder(&rule).map(|at| at + 1)];
        let end = ends.into_iter().flatten().min().unwrap_or(rule.len());
        if end == rule.len() && end <= limits::PROXY_RULE_BYTES_MAX {
            return Some(rule);
        }
        let start = &rule[..end.min(limits::PROXY_RULE_BYTES_MAX - 1)];
        // The cut may have split an encoded character.
        let start = if start.len() < end { start.split('%').next().unwrap_or(start) } else { start };
        Some(format!("{start}*"))
    }
}

impl fmt::Debug for ProxyRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ProxyRequest").field("method", &self.method).finish_non_exhaustive()
    }
}

pub(super) fn is_method(text: &str) -> bool {
    text.len() <= limits::PROXY_METHOD_BYTES_MAX
        && text.starts_with(|first: char| first.is_ascii_uppercase())
        && text.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'-')
}

pub(super) fn check_method(method: &str) -> Result<(), &'static str> {
    if FORBIDDEN_METHODS.contains(&method) { Err("TRACE, TRACK and CONNECT are always refused") } else { Ok(()) }
}

/// Refuses a path that a server could resolve to another one.
pub(super) fn check_path(path: &str) -> Result<(), &'static str> {
    if path.starts_with("//") || path.contains('\\') {
        return Err("a path that begins with // or contains a backslash is always refused");
    }
    if path.match_indices('%').any(|(at, _)| escaped_byte(&path.as_bytes()[at..]).is_none()) {
        return Err("a path in which % is not followed by two hexadecimal digits is always refused");
    }
    // Decoding never removes a dot segment or a control character, so the last form has those of all others.
    let decoded = decode(path)?;
    if decoded.contains(char::is_control) {
        return Err("a path with an encoded control character is always refused");
    }
    if decoded.split(SEPARATORS).any(is_dot_segment) {
        return Err("a path with a dot segment (. or ..) is always refused, however it is encoded");
    }
    Ok(())
}

/// Where the first `{name}`, `<name>` or `/:name` opens, as API manuals write variables. A colon inside a segment is ordinary text.
pub(super) fn find_placeholder(path: &str) -> Option<usize> {
    let mut start = 0;
    for segment in path.split('/') {
        let is_named = segment
            .strip_prefix(':')
            .is_some_and(|name| name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_'));
        let enclosed = |open: char, close: char| segment.find(open).filter(|at| segment[*at..].contains(close));
        if let Some(at) = [is_named.then_some(0), enclosed('{', '}'), enclosed('<', '>')].into_iter().flatten().min() {
            return Some(start + at);
        }
        start += segment.len() + 1;
    }
    None
}

/// Percent-decodes until nothing changes.
pub(super) fn decode(path: &str) -> Result<Cow<'_, str>, &'static str> {
    if !path.contains('%') {
        return Ok(Cow::Borrowed(path));
    }
    let mut bytes = path.as_bytes().to_vec();
    for _ in 0..=limits::PROXY_ENCODINGS_MAX {
        let decoded = decode_once(&bytes);
        if decoded.len() == bytes.len() {
            // Overlong forms of UTF-8 can hide dots and slashes.
            return String::from_utf8(decoded).map(Cow::Owned).map_err(|_| "a path that is not UTF-8 is always refused");
        }
        bytes = decoded;
    }
    Err("a path that is percent-encoded more than three times is always refused")
}

fn decode_once(mut rest: &[u8]) -> Vec<u8> {
    let mut decoded = Vec::with_capacity(rest.len());
    while let Some(first) = rest.first() {
        let escaped = escaped_byte(rest);
        decoded.push(escaped.unwrap_or(*first));
        rest = &rest[if escaped.is_some() { 3 } else { 1 }..];
    }
    decoded
}

/// The byte of the `%XX` with which `text` begins.
fn escaped_byte(text: &[u8]) -> Option<u8> {
    let [b'%', high, low, ..] = *text else { return None };
    u8::try_from(char::from(high).to_digit(16)? * 16 + char::from(low).to_digit(16)?).ok()
}

/// Java servers drop `;parameters`, a gateway that decodes ends the path at `?` or `#`, and Windows ignores final dots and spaces.
fn is_dot_segment(segment: &str) -> bool {
    let name = segment.split([';', '?', '#']).next().unwrap_or(segment);
    name.contains(DOTS) && name.chars().all(|character| DOTS.contains(&character) || character.is_whitespace())
}
