//! The rules that say which requests a proxy allows.

use super::ProxyRequest;
use super::request::{SEPARATORS, check_method, check_path, decode, find_placeholder, is_method};
use crate::limits;
use serde::{Deserialize, Serialize};
use std::fmt;

const ANY: &str = "*";
const FORM: &str = "write METHOD PATH, such as 'POST /v1/*' or 'GET,HEAD /repos/*/issues'";

/// `METHOD[,METHOD…] PATH`. The method `*` is any. A final `*` matches any rest, and `*` as a whole inner segment matches one segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllowRule(String);

impl AllowRule {
    /// Parses a rule. Methods may be in lower case.
    ///
    /// # Errors
    /// Why it is invalid, without quoting it.
    pub fn parse(text: &str) -> Result<AllowRule, String> {
        let max = limits::PROXY_RULE_BYTES_MAX;
        if text.len() > max {
            return Err(format!("it has more than {max} bytes"));
        }
        let (methods, path) = text.trim().rsplit_once(' ').ok_or(FORM)?;
        let methods: Vec<String> = methods.split(',').map(|method| method.trim().to_ascii_uppercase()).collect();
        if methods != [ANY] && !methods.iter().all(|method| is_method(method)) {
            return Err(FORM.to_owned());
        }
        methods.iter().try_for_each(|method| check_method(method))?;
        check_pattern(path)?;
        Ok(AllowRule(format!("{} {path}", methods.join(","))))
    }

    /// The text, with its methods in capitals.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the method and the path match. `ProxySettings::rule_for` also refuses what no rule can allow.
    pub(super) fn matches(&self, request: &ProxyRequest) -> bool {
        self.has_method(request.method()) && matches_path(self.parts().1, request.path())
    }

    /// Whether this rule matches every request that `narrow` does.
    #[must_use]
    pub fn covers(&self, narrow: &AllowRule) -> bool {
        let (methods, path) = narrow.parts();
        let pattern = self.parts().1;
        // The narrow pattern is matched as if it were a path: its `*` then matches only a wildcard.
        methods.split(',').all(|method| self.has_method(method)) && matches_path(pattern, path)
    }

    fn has_method(&self, method: &str) -> bool {
        self.parts().0.split(',').any(|own| own == ANY || own == method)
    }

    fn parts(&self) -> (&str, &str) {
        self.0.split_once(' ').unwrap_or_default()
    }
}

impl fmt::Display for AllowRule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

fn check_pattern(path: &str) -> Result<(), &'static str> {
    if !path.starts_with('/') {
        return Err("its path must begin with /, without the host. /* matches every path");
    }
    if path.contains(['?', '#']) {
        return Err("a rule cannot match a query: leave it out");
    }
    if !path.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err("percent-encode the characters of its path that are not printable ASCII");
    }
    if find_placeholder(path).is_some() {
        return Err("{name}, <name> and :name are not placeholders here: write * for the whole segment, as in /repos/*/issues");
    }
    let (folders, last) = path.rsplit_once('/').unwrap_or_default();
    let has_stray = folders.split('/').any(|segment| segment != ANY && segment.contains('*'));
    if has_stray || last.strip_suffix('*').unwrap_or(last).contains('*') {
        return Err("* is either a whole segment, or the last character, where it matches any rest");
    }
    check_path(path)
}

/// Literal text must match as it was sent, so it also matches once it is decoded.
fn matches_path(pattern: &str, path: &str) -> bool {
    let (folders, last) = pattern.rsplit_once('/').unwrap_or_default();
    let mut rest = path;
    for expected in folders.split('/') {
        let Some((segment, after)) = rest.split_once('/') else { return false };
        let is_match = if expected == ANY { is_one_segment(segment) } else { is_same_text(expected, segment) };
        if !is_match {
            return false;
        }
        rest = after;
    }
    match last.strip_suffix('*') {
        Some(start) => rest.get(..start.len()).is_some_and(|own| is_same_text(start, own)),
        None => is_same_text(last, rest),
    }
}

/// Whether every server takes it for exactly one segment, after which the path continues.
fn is_one_segment(segment: &str) -> bool {
    decode(segment)
        .is_ok_and(|text| !text.is_empty() && !text.starts_with(';') && !text.contains(SEPARATORS) && !text.contains(['?', '#']))
}

/// Only the digits of a percent-encoded byte may differ in case.
fn is_same_text(expected: &str, text: &str) -> bool {
    let is_escaped = |at: usize| expected.as_bytes()[at.saturating_sub(2)..at].contains(&b'%');
    expected.eq_ignore_ascii_case(text)
        && expected.bytes().zip(text.bytes()).enumerate().all(|(at, (own, other))| own == other || is_escaped(at))
}
