//! Requires code to classify a rejection with `kind()` or `reason()`. A pattern such as `Rejection::Conflict { .. }` would miss the
//! conflicts that have a typed reason.

use crate::{
    finding::Finding,
    source::{Source, Token},
    workspace::Workspace,
};

/// The variants whose kind also has entries in the table of reasons.
const PARTIAL_VARIANTS: [&str; 8] = ["Conflict", "Denied", "Invalid", "Limit", "NotReadable", "Sealed", "Throttled", "Violation"];
/// These files handle the typed reasons as well as the variant.
const ALLOWED: [&str; 4] = [
    "node/domain/src/rejection",
    "node/domain/src/stored/rejections.rs",
    "node/domain/src/decide/guard/alerts.rs",
    "node/domain/src/decide/transact.rs",
];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let sources = workspace.product_sources().filter(|source| !ALLOWED.iter().any(|path| source.path.starts_with(path)));
    sources.filter(|source| source.text.contains("Rejection::")).flat_map(check_source).collect()
}

fn check_source(source: &Source) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (index, token) in source.tokens.iter().enumerate().filter(|(_, token)| token.text == "Rejection") {
        let [_, _, _, variant, rest @ ..] = &source.tokens[index..] else { continue };
        if PARTIAL_VARIANTS.contains(&variant.text.as_str()) && is_pattern(rest) && !source.is_test_line(token.line) {
            let advice =
                format!("Rejection::{} does not match every rejection of its kind: use `kind()` or `reason()`", variant.text);
            findings.push(Finding::new("rejections", &source.path, token.line, advice));
        }
    }
    findings
}

/// Whether the fields at the start of `tokens` are matched, and not constructed.
fn is_pattern(tokens: &[Token]) -> bool {
    let mut depth = 0;
    let close = tokens.iter().position(|token| {
        match token.text.as_str() {
            "(" | "{" => depth += 1,
            ")" | "}" => depth -= 1,
            _ => {}
        }
        depth <= 0
    });
    let Some(close) = close.filter(|close| *close > 0) else { return false };
    let next = tokens[close + 1..].iter().map(|token| token.text.as_str()).find(|text| *text != ")");
    matches!(tokens[close - 1].text.as_str(), "." | "_") || matches!(next, Some("=" | "|" | "if"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    fn findings(body: &str) -> usize {
        check_source(&source("node/src/a.rs", &format!("fn a() {{ {body} }}"))).len()
    }

    #[test]
    fn a_pattern_of_a_partial_variant_is_found() {
        for body in [
            "matches!(rejection, Rejection::Conflict { .. })",
            "matches!(rejection, Rejection::Limit(_))",
            "match result { Err(Rejection::Invalid(why)) => a(why), _ => {} }",
            "match result { Err(Rejection::Invalid(why)) if b => a(why), _ => {} }",
            "let Rejection::Sealed { what, hint } = rejection else { return };",
        ] {
            assert_eq!(findings(body), 1, "{body}");
        }
    }

    #[test]
    fn constructing_a_variant_and_matching_a_complete_kind_are_allowed() {
        for body in [
            "return Err(Rejection::Conflict { path, found: name(found), expected });",
            "if a { return Err(Rejection::Limit(why)) } if b { c() }",
            "parse(text).map_err(Rejection::Invalid)?;",
            "matches!(rejection, Rejection::NotFound { .. })",
        ] {
            assert_eq!(findings(body), 0, "{body}");
        }
    }
}
