//! Finds the `secret("…")` and `variable("…")` calls that run whenever a template renders successfully, so that they can be read together.
//!
//! MiniJinja has no stable syntax tree, so this scans source that it has already accepted. A doubtful call is left out: that costs a
//! round trip, whereas a needless read would be in the audit log.

/// Blocks whose body may not run.
const CONDITIONAL_BLOCKS: [&str; 5] = ["if", "for", "macro", "call", "block"];
/// What follows these may not be evaluated. Comparisons can be chained, as in `a < b < c`.
const SHORT_CIRCUITS: [&str; 7] = ["and", "or", "in", "<", ">", "==", "!"];

/// Returns the literal arguments of the calls to `function` that always run.
pub(super) fn unconditional_lookups<'a>(mut source: &'a str, function: &str) -> Vec<&'a str> {
    let mut found = Vec::new();
    let mut depth = 0_usize;
    while let Some((_, rest)) = source.split_once('{') {
        source = rest;
        if let Some(comment) = rest.strip_prefix('#') {
            source = comment.split_once("#}").map_or("", |(_, after)| after);
            continue;
        }
        let Some(tag) = rest.strip_prefix(['{', '%']) else { continue };
        let is_statement = rest.starts_with('%');
        let Some((tokens, after)) = tokenize(tag.trim_start_matches(['-', '+']), if is_statement { "%}" } else { "}}" }) else {
            break;
        };
        let (keyword, expression) = match tokens.split_first() {
            Some((keyword, expression)) if is_statement => (*keyword, expression),
            _ => ("", tokens.as_slice()),
        };
        if may_redefine(function, keyword, expression) {
            break;
        }
        if depth == 0 && ["", "set", "with", "if"].contains(&keyword) {
            found.extend(literal_arguments(function, expression));
        }
        if CONDITIONAL_BLOCKS.contains(&keyword) {
            depth += 1;
        } else if keyword.strip_prefix("end").is_some_and(|block| CONDITIONAL_BLOCKS.contains(&block)) {
            depth = depth.saturating_sub(1);
        }
        source = if keyword == "raw" { after_raw(after) } else { after };
    }
    found
}

fn may_redefine(function: &str, keyword: &str, tokens: &[&str]) -> bool {
    match keyword {
        "macro" => tokens.iter().take_while(|token| **token != "(").any(|token| *token == function),
        "set" | "with" => tokens.split(|token| *token == function).skip(1).any(|after| after.first() != Some(&"(")),
        _ => false,
    }
}

fn literal_arguments<'a>(function: &str, tokens: &[&'a str]) -> Vec<&'a str> {
    if tokens.contains(&"if") {
        return Vec::new();
    }
    let end = tokens.iter().position(|token| SHORT_CIRCUITS.contains(token)).unwrap_or(tokens.len());
    let arguments = tokens[..end].windows(4).enumerate().filter_map(|(at, call)| match *call {
        [name, "(", literal, ")"] if name == function && !tokens[..at].ends_with(&["."]) && !literal.contains('\\') => {
            literal.strip_prefix(['"', '\''])?.strip_suffix(['"', '\''])
        }
        _ => None,
    });
    arguments.collect()
}

/// The words, quoted strings and punctuation of a tag, and the source after its `end`.
fn tokenize<'a>(mut source: &'a str, end: &str) -> Option<(Vec<&'a str>, &'a str)> {
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    let mut tokens = Vec::new();
    let mut open_braces = 0;
    loop {
        source = source.trim_start();
        if open_braces == 0
            && let Some(after) = source.strip_prefix(end)
        {
            return Some((tokens, after));
        }
        let length = match source.chars().next()? {
            quote @ ('"' | '\'') => string_length(source, quote)?,
            first if is_word(first) => source.find(|character: char| !is_word(character))?,
            '=' if source.starts_with("==") => 2,
            first => first.len_utf8(),
        };
        let (token, rest) = source.split_at(length);
        open_braces += i32::from(token == "{") - i32::from(token == "}");
        tokens.push(token);
        source = rest;
    }
}

/// In bytes, with both quotes.
fn string_length(source: &str, quote: char) -> Option<usize> {
    let mut is_escaped = false;
    for (at, character) in source.char_indices().skip(1) {
        if character == quote && !is_escaped {
            return Some(at + 1);
        }
        is_escaped = character == '\\' && !is_escaped;
    }
    None
}

fn after_raw(mut source: &str) -> &str {
    while let Some((_, tag)) = source.split_once("{%") {
        let rest = tag.strip_prefix(['-', '+']).unwrap_or(tag).trim_ascii_start().strip_prefix("endraw").unwrap_or_default();
        let rest = rest.trim_ascii_start();
        if let Some(after) = rest.strip_prefix(['-', '+']).unwrap_or(rest).strip_prefix("%}") {
            return after;
        }
        source = tag;
    }
    ""
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lookups_that_certainly_run_are_found() {
        let sources = [
            "é { secret('no') } {{- secret ( \"yes\" ).user | tojson -}}",
            "{# {{ secret('no') }} #}{% set x = secret('yes') %}",
            "{%- raw -%}{{ secret('no') }} ' {% if {%- endraw %}{{ secret('yes') }}",
            "{% if secret('yes') %}{% if x %}{% endif %}{{ secret('no') }}{% elif secret('no') %}{% endif %}",
            "{% for secret in [] %}{{ secret('no') }}{% endfor %}{{ secret('yes') }}",
            "{% macro m(x=secret('no')) %}{{ secret('no') }}{% endmacro %}{{ secret('yes') }}",
            "{{ secret('yes') or secret('no') }}{{ 2 < 1 < secret('no') }}",
            "{{ {'a': {'b': secret('no')}} if false }}{{ secret('yes') }}",
            r#"{{ "\" }} {{ secret('no')" ~ secret('yes') }}"#,
            "{{ secret('no' ~ x) }}{{ secret(no) }}{{ x.secret('no') }}{{ secret('yes') }}",
            "{{ secret('yes') }}{% set secret = secrets %}{{ secret('no') }}",
            "{{ secret('yes') }}{% macro secret(x) %}{% endmacro %}{{ secret('no') }}",
        ];
        for source in sources {
            assert_eq!(unconditional_lookups(source, "secret"), ["yes"], "{source}");
        }
    }
}
