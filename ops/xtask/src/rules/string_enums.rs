//! Requires an enum wherever code branches on a closed set of values, such as a `state` or a `kind`. The compiler cannot detect a
//! misspelled string.

use crate::{finding::Finding, source::Source, workspace::Workspace};

/// Fields whose values form a closed set.
const FIELDS: &[&str] = &[
    "action",
    "blocked",
    "breaker",
    "direction",
    "kind",
    "mode",
    "outcome",
    "phase",
    "reuse",
    "second_factor",
    "severity",
    "state",
    "status",
    "strategy",
    "timeline_role",
];
const ALLOWED: &[&str] = &[
    // The domain stores a seal's kind as a string, and may not depend on `storage-crypto`, which has the enum.
    "node/domain/src/decide/guard/event_alerts.rs",
    // Cargo defines the kinds of dependencies.
    "ops/xtask/src/rules/crate_deps.rs",
];
const ADVICE: &str = "a closed set is compared with a string: use an enum, as in `request.state() == Some(v1::RequestState::Open)`; \
                      the API's enums are in proto/src/sets";

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    workspace.product_sources().filter(|source| !ALLOWED.contains(&source.path.as_str())).flat_map(check_source).collect()
}

fn check_source(source: &Source) -> Vec<Finding> {
    let words: Vec<&str> = source.tokens.iter().map(|token| token.text.as_str()).collect();
    let found = (0..words.len()).filter(|at| is_comparison(&words[..*at], &words[*at..]));
    let lines = found.map(|at| source.tokens[at].line).filter(|line| !source.is_test_line(*line));
    lines.map(|line| Finding::new("string-enums", &source.path, line, ADVICE)).collect()
}

/// Whether `rest` starts with an operator, keyword or call that compares one of the fields with a string.
fn is_comparison(before: &[&str], rest: &[&str]) -> bool {
    match rest {
        ["=" | "!", "=", "Some", "(", right, ..] => is_field(before) && is_string(right),
        ["=" | "!", "=", right, ..] if is_string(right) => is_field(before),
        ["=" | "!", "=", right @ ..] => before.last().is_some_and(|left| is_string(left)) && is_field(operand(right)),
        ["]", ".", "contains", "(", argument @ ..] => {
            before.iter().rev().take(2).any(|item| is_string(item)) && is_field(tokens_until(argument, ")"))
        }
        ["matches", "!", "(", arguments @ ..] => {
            let arguments = tokens_until(arguments, ")");
            let matched = tokens_until(arguments, ",");
            is_matched_field(matched) && has_string(&arguments[matched.len()..])
        }
        ["match", expression @ ..] => {
            let matched = tokens_until(expression, "{");
            is_matched_field(matched)
                && expression.get(matched.len() + 1..).is_some_and(|arms| has_string_arm(tokens_until(arms, "}")))
        }
        _ => false,
    }
}

/// Whether an expression ends with one of the fields, or with a view of it as `&str`.
fn is_field(expression: &[&str]) -> bool {
    match expression {
        [.., ".", field, ".", "as_str" | "as_deref", "(", ")"] | [.., ".", field] => FIELDS.contains(field),
        _ => false,
    }
}

/// Like [`is_field`], but also looks into a tuple. There the field must be converted to `&str`, because it may be an enum next to a string.
fn is_matched_field(expression: &[&str]) -> bool {
    match expression {
        ["(", items @ .., ")"] => items.split(|word| *word == ",").any(|item| item.ends_with(&[")"]) && is_field(item)),
        _ => is_field(expression),
    }
}

/// Whether the pattern of any arm has a string.
fn has_string_arm(mut arms: &[&str]) -> bool {
    while !arms.is_empty() {
        let head = tokens_until(arms, ">");
        if has_string(head) {
            return true;
        }
        let length = match arms.get(head.len() + 1..).unwrap_or_default() {
            ["{", block @ ..] => tokens_until(block, "}").len() + 2,
            body => tokens_until(body, ",").len() + 1,
        };
        arms = arms.get(head.len() + 1 + length..).unwrap_or_default();
    }
    false
}

/// Whether a pattern has a string outside its guard.
fn has_string(pattern: &[&str]) -> bool {
    tokens_until(pattern, "if").iter().any(|word| is_string(word))
}

/// Whether a token is a non-empty string. An empty string means that the field is not set, and is not a member of the set.
fn is_string(word: &str) -> bool {
    word.starts_with('"') && word.len() > 2
}

/// The path of fields that `words` starts with, such as `request.state`.
fn operand<'a>(words: &'a [&'a str]) -> &'a [&'a str] {
    let is_part = |word: &&&str| **word == "." || word.starts_with(char::is_alphabetic);
    &words[..words.iter().take_while(is_part).count()]
}

/// The tokens before the first `end` that is outside any brackets. A `>` matches only as part of `=>`.
fn tokens_until<'a>(words: &'a [&'a str], end: &str) -> &'a [&'a str] {
    let mut depth = 0;
    for (at, word) in words.iter().enumerate() {
        if depth == 0 && *word == end && (end != ">" || words[..at].ends_with(&["="])) {
            return &words[..at];
        }
        match *word {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" => depth -= 1,
            _ => {}
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    fn findings(body: &str) -> usize {
        check_source(&source("ops/cli/src/a.rs", &format!("fn a() {{ {body} }}"))).len()
    }

    #[test]
    fn a_field_that_is_compared_with_a_string_is_found() {
        for body in [
            r#"run.state == "held""#,
            r#"run.state.as_str() != "held""#,
            r#"run.state.as_deref() == Some("held")"#,
            r#""held" == run.state"#,
            r#"["held", "ended"].contains(&run.state.as_str())"#,
            r#"matches!(run.state.as_str(), "held" | "ended")"#,
            r#"match run.state.as_str() { "" if n > 1 => { 0 } "held" => 1, _ => 2 }"#,
            r#"match mount.kind { LDAP => f(1, 2), "cert" => 1, _ => 2 }"#,
            r#"match (run.state.as_str(), n) { ("held", 0) => 1, _ => 2 }"#,
        ] {
            assert_eq!(findings(body), 1, "{body}");
        }
    }

    #[test]
    fn enums_empty_strings_and_other_fields_are_allowed() {
        for body in [
            r#"run.state() == Some(State::Held) && run.name == "held""#,
            r#"match run.state.as_str() { "" => "none", state => state }"#,
            r#"match run.kind { Kind::A if name == "a" => { "a" } Kind::B => "b" }"#,
            r#"match (mount.kind, mount.path) { (Kind::Jwt, "jwt") => 1, _ => 2 }"#,
            r#"matches!(run.kind, Kind::A if name == "a")"#,
            r#"[Kind::A, Kind::B].contains(&run.kind)"#,
        ] {
            assert_eq!(findings(body), 0, "{body}");
        }
    }

    #[test]
    fn a_test_may_compare_the_string_on_the_wire() {
        let text = "#[cfg(test)]\nmod tests {\n    fn a() { assert!(run.state == \"held\"); }\n}\n";
        assert!(check_source(&source("ops/cli/src/a.rs", text)).is_empty());
    }
}
