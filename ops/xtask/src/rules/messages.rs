//! Refuses code that searches the text of Holdfast's own errors, alerts or hints, so that those texts can be reworded safely.
//!
//! Tokens have no types, so a search is recognized in two ways: by the name of the value that it searches, or by a phrase that product
//! code also writes. Code that must match stored texts belongs in the crate's module `stored`.

mod exemptions;

use crate::{
    finding::Finding,
    source::{Source, Token},
    workspace::Workspace,
};
use exemptions::{EXEMPTIONS, Exemption};

const RULE: &str = "messages";
const TABLE: &str = "ops/xtask/src/rules/messages/exemptions.rs";
const PRODUCT: [&str; 6] = ["node/", "storage/", "raft/", "proto/", "ops/cli/", "ops/scan/"];
/// The last words of names that hold a message, as in `why` or `manual_reason`.
const MESSAGE_NAMES: &str =
    "advice cause detail error errors explanation failure fix hint message reason refusal says warning why";
/// The values whose field `text` is a message.
const TEXT_OWNERS: &str = "alert error failure finding indicator";
/// Methods that return their receiver's text.
const CONVERSIONS: &str = "as_deref as_ref as_str clone to_lowercase to_owned to_string trim unwrap_or_default";

/// A search in a text, or a comparison with one.
struct Search<'a> {
    source: &'a Source,
    /// The index of the token that is searched for: a literal, a constant or a variable.
    pattern: usize,
    /// Whether the receiver is named like a message.
    is_in_message: bool,
}

impl Search<'_> {
    fn token(&self) -> &Token {
        &self.source.tokens[self.pattern]
    }

    /// The pattern as it is written, without quotes.
    fn pattern_text(&self) -> &str {
        literal(&self.token().text).unwrap_or(&self.token().text)
    }

    fn is_exempted_by(&self, exemption: &Exemption, pattern: &str) -> bool {
        self.source.path == exemption.file && self.pattern_text() == pattern
    }
}

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    check_with(workspace, EXEMPTIONS)
}

fn check_with(workspace: &Workspace, exemptions: &[Exemption]) -> Vec<Finding> {
    let mut searches = Vec::new();
    let mut written = String::new();
    for source in workspace.product_sources().filter(|source| is_product(&source.path)) {
        let found = searches_in(source);
        written.extend(product_phrases(source, &found).flat_map(|text| [text, "\n"]));
        if !source.is_in_module("stored") {
            searches.extend(found);
        }
    }
    let exempted: Vec<(&Exemption, &str)> =
        exemptions.iter().flat_map(|exemption| exemption.patterns.iter().map(move |pattern| (exemption, *pattern))).collect();
    let mut findings = Vec::new();
    for search in &searches {
        let is_exempted = exempted.iter().any(|(exemption, pattern)| search.is_exempted_by(exemption, pattern));
        if !is_exempted && (search.is_in_message || is_product_phrase(&search.token().text, &written)) {
            let advice = format!(
                "searches a message for {}: match an enum variant or a field that is set where the failure is created. Stored text \
                 belongs in `stored/`, and another system's message in {TABLE}",
                search.token().text
            );
            findings.push(Finding::new(RULE, &search.source.path, search.token().line, advice));
        }
    }
    for (exemption, pattern) in exempted {
        if !searches.iter().any(|search| search.is_exempted_by(exemption, pattern)) {
            let advice =
                format!("{} no longer searches {} for `{pattern}`: remove the exemption", exemption.file, exemption.text);
            findings.push(Finding::new(RULE, TABLE, 0, advice));
        }
    }
    findings
}

fn is_product(path: &str) -> bool {
    PRODUCT.iter().any(|folder| path.starts_with(folder)) && !path.contains("/examples/")
}

/// The searches outside tests that are in a message, or for a string literal.
fn searches_in(source: &Source) -> Vec<Search<'_>> {
    let mut searches = Vec::new();
    for (index, pair) in source.tokens.windows(2).enumerate() {
        let search = match pair[0].text.as_bytes() {
            [b'.'] => method_search(source, index),
            [b'=' | b'!'] if pair[1].text == "=" => comparison(source, index),
            _ => None,
        };
        searches.extend(search.filter(|search| !source.is_test_line(search.token().line)));
    }
    searches
}

/// The search by the method that follows the token `dot`.
fn method_search(source: &Source, dot: usize) -> Option<Search<'_>> {
    let tokens = &source.tokens;
    // The other methods also cut or redact a message at a variable, which does not depend on its wording.
    let is_test_of_content = match text_at(tokens, dot + 1) {
        "contains" | "starts_with" | "ends_with" | "strip_prefix" | "strip_suffix" => true,
        "find" | "rfind" | "matches" | "replace" | "replacen" | "split" | "rsplit" | "split_once" | "rsplit_once"
        | "trim_start_matches" | "trim_end_matches" => false,
        _ => return None,
    };
    if text_at(tokens, dot + 2) != "(" || text_at(tokens, dot + 3) == "char" {
        return None;
    }
    let pattern = pattern_at(tokens, dot + 3);
    let text = text_at(tokens, pattern);
    let is_variable = is_test_of_content && text.starts_with(|first: char| first.is_ascii_lowercase());
    let is_in_message = (is_literal_or_constant(text) || is_variable) && message_name(&tokens[..dot]).is_some();
    (is_in_message || literal(text).is_some()).then_some(Search { source, pattern, is_in_message })
}

/// The comparison of a message by the `==` or `!=` that begins at the token `operator`.
fn comparison(source: &Source, operator: usize) -> Option<Search<'_>> {
    let pattern = pattern_at(&source.tokens, operator + 2);
    let text = text_at(&source.tokens, pattern);
    if !is_literal_or_constant(text) {
        return None;
    }
    let name = message_name(&source.tokens[..operator])?;
    // A reason of one word is a code, such as `conflict`.
    let is_code = name == "reason" && literal(text).is_some_and(|word| !word.contains(' '));
    (!is_code).then_some(Search { source, pattern, is_in_message: true })
}

/// The index of the token that identifies the expression at `start`, after any `&`, `Some(`, `format!(` or module path.
fn pattern_at(tokens: &[Token], start: usize) -> usize {
    let mut index = start;
    while matches!(text_at(tokens, index), "&" | "*" | "Some" | "(" | "format" | "!") {
        index += 1;
    }
    while text_at(tokens, index + 1) == ":" && text_at(tokens, index + 2) == ":" {
        index += 3;
    }
    index
}

/// The word that shows that the expression at the end of `tokens` is a message, if there is one.
fn message_name(tokens: &[Token]) -> Option<&str> {
    match tokens {
        [rest @ .., last] if last.text == "?" => message_name(rest),
        [rest @ .., open, close] if open.text == "(" && close.text == ")" => message_name(rest),
        [rest @ .., dot, method] if dot.text == "." && is_among(CONVERSIONS, &method.text) => message_name(rest),
        [.., owner, dot, field] if dot.text == "." && field.text == "text" => {
            is_among(TEXT_OWNERS, &owner.text).then_some("text")
        }
        [.., name] => name.text.rsplit('_').next().filter(|word| is_among(MESSAGE_NAMES, word)),
        [] => None,
    }
}

/// The string literals of several words that a file has outside tests, except the patterns of its searches.
fn product_phrases<'a>(source: &'a Source, searches: &'a [Search<'a>]) -> impl Iterator<Item = &'a str> {
    source.tokens.iter().enumerate().filter_map(move |(index, token)| {
        let text = literal(&token.text).filter(|text| text.contains(' '))?;
        (!source.is_test_line(token.line) && searches.iter().all(|search| search.pattern != index)).then_some(text)
    })
}

/// Whether a token is a phrase of prose that is a part of one of the `written` lines. Keywords such as `Bearer ` are not prose.
fn is_product_phrase(token: &str, written: &str) -> bool {
    let Some(phrase) = literal(token).filter(|text| text.contains(' ') && !text.contains(['=', '\\'])) else { return false };
    let is_word = |word: &str| word.len() > 1 && word.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_part = |start: usize| {
        let is_at_start = start == 0 || written[..start].ends_with('\n');
        !is_at_start || !written[start + phrase.len()..].starts_with('\n')
    };
    phrase.split([' ', ':', ',']).any(is_word) && written.match_indices(phrase).any(|(start, _)| is_part(start))
}

/// Whether a token is a string literal that is not empty, or the name of a constant.
fn is_literal_or_constant(token: &str) -> bool {
    let is_constant = token.len() > 1
        && token.starts_with(|first: char| first.is_ascii_uppercase())
        && !token.contains(|character: char| character.is_ascii_lowercase());
    is_constant || literal(token).is_some_and(|text| !text.is_empty())
}

/// The content of a string literal.
fn literal(token: &str) -> Option<&str> {
    matches!(token.as_bytes(), [b'"', .., b'"']).then(|| &token[1..token.len() - 1])
}

fn is_among(words: &str, word: &str) -> bool {
    words.split(' ').any(|known| known == word)
}

fn text_at(tokens: &[Token], index: usize) -> &str {
    tokens.get(index).map_or("", |token| token.text.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    const FILE: &str = "node/src/a.rs";

    /// The findings for `expression` in a workspace that also writes two messages.
    fn findings(path: &str, expression: &str, exemptions: &[Exemption]) -> Vec<Finding> {
        let writer = source("node/src/b.rs", r#"fn b() { ["it was pulled from store {name}", "send Bearer {token}"] }"#);
        check_with(&Workspace::of(vec![source(path, &format!("fn a() {{ {expression} }}")), writer]), exemptions)
    }

    #[test]
    fn a_search_in_a_message_is_found() {
        for expression in [
            r#"error.message.contains("fewer")"#,
            r#"failure.why().split_once(" expired at ")"#,
            r#"error.to_string().replace("--ca-cert", "--ca")"#,
            r#"alert.text.contains(&format!(" {path} "))"#,
            r#"status.message() == "no rule""#,
            r#"item.manual_reason.as_deref() != Some("it is pinned")"#,
            "why.ends_with(session::BUSY_ADVICE)",
            "why != NO_RULE",
            "PREFIXES.iter().any(|prefix| hint.starts_with(prefix))",
        ] {
            assert_eq!(findings(FILE, expression, &[]).len(), 1, "{expression}");
        }
    }

    #[test]
    fn a_search_for_a_phrase_that_the_product_writes_is_found_under_any_name() {
        assert_eq!(findings(FILE, r#"found.starts_with("pulled from store ")"#, &[]).len(), 1);
        assert_eq!(findings(FILE, r#"found.strip_prefix("store ")"#, &[]).len(), 1);
        assert!(findings(FILE, r#"found.starts_with("pushed to store ")"#, &[]).is_empty());
    }

    #[test]
    fn ordinary_string_handling_passes() {
        for expression in [
            r#"path.starts_with("store")"#,
            r#"header.strip_prefix("Bearer ")"#,
            r#"line.text.contains("://")"#,
            r#"a.contains("no such user") || b.contains("no such user here")"#,
            r#"message == """#,
            r#"reason == "conflict""#,
            "message.split('`')",
            "message.contains(char::is_control)",
            "message.replace(secret, MASK)",
            "error.kind == ErrorKind::Denied",
            "error == previous",
        ] {
            assert!(findings(FILE, expression, &[]).is_empty(), "{expression}");
        }
    }

    #[test]
    fn readers_of_stored_data_tests_and_tools_may_search_messages() {
        for path in ["node/src/stored.rs", "node/src/stored/alerts.rs", "node/tests/a.rs", "chaos/src/a.rs"] {
            assert!(findings(path, r#"why.contains("sealed")"#, &[]).is_empty(), "{path}");
        }
        let tested = source(FILE, "#[cfg(test)]\nmod tests {\n    fn a() { why.contains(\"sealed\") }\n}\n");
        assert!(check_with(&Workspace::of(vec![tested]), &[]).is_empty());
    }

    #[test]
    fn an_exemption_covers_only_its_patterns_and_must_be_in_use() {
        let redis = [Exemption { file: FILE, text: "Redis's errors", patterns: &["NOPERM"] }];
        assert!(findings(FILE, r#"message.starts_with("NOPERM")"#, &redis).is_empty());
        let paths = |found: Vec<Finding>| found.into_iter().map(|finding| finding.path).collect::<Vec<_>>();
        assert_eq!(paths(findings(FILE, r#"message.starts_with("sealed")"#, &redis)), [FILE, TABLE]);
        assert_eq!(paths(findings("node/src/c.rs", r#"message.starts_with("NOPERM")"#, &redis)), ["node/src/c.rs", TABLE]);
    }
}
