//! Decides whether a text may be given to the HCL 2 parser.
//!
//! That parser recurses for every bracket, operator and template, with frames so large that 1 KB of text can overflow the stack. A
//! policy needs no expressions, so only literals in a few levels of brackets are passed to it.

/// Maximum nesting depth. A policy needs 5.
const DEPTH_MAX: usize = 8;

/// Whether the text has only names, numbers, strings without templates, comments, and shallow lists and objects.
pub(super) fn is_plain(text: &str) -> bool {
    let text = text.replace("\r\n", "\n");
    // Parsers differ on whether a lone carriage return ends a comment.
    if text.contains('\r') {
        return false;
    }
    let mut rest = text.as_str();
    let mut depth = 0_usize;
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        let next = match first {
            ' ' | '\t' | '\n' | '=' | ':' | ',' | '0'..='9' if !rest.starts_with("==") => Some(after),
            '{' | '[' => {
                depth += 1;
                (depth <= DEPTH_MAX).then_some(after)
            }
            '}' | ']' => depth.checked_sub(1).map(|outer| {
                depth = outer;
                after
            }),
            '"' => after_string(after),
            '/' if after.starts_with('*') => after[1..].split_once("*/").map(|(_, after)| after),
            '#' | '/' if first == '#' || after.starts_with('/') => Some(after.split_once('\n').map_or("", |(_, after)| after)),
            'a'..='z' | 'A'..='Z' | '_' => after_name(rest),
            _ => None,
        };
        let Some(next) = next else { return false };
        rest = next;
    }
    true
}

/// Returns the text after a name, or `None` if the name could start an expression such as `for`.
fn after_name(text: &str) -> Option<&str> {
    let after = text.trim_start_matches(|character: char| character.is_ascii_alphanumeric() || matches!(character, '_' | '-'));
    // `1e-1e-1` is a chain of subtractions.
    let name = &text[..text.len() - after.len()];
    (name != "for" && !name.starts_with("e-") && !name.starts_with("E-") && name.matches('-').count() < DEPTH_MAX)
        .then_some(after)
}

/// Returns the text after the closing quote, or `None` if the string has a template or is unterminated.
fn after_string(content: &str) -> Option<&str> {
    let mut characters = content.char_indices();
    loop {
        match characters.next()? {
            (at, '"') => return Some(&content[at + 1..]),
            (_, '\\') => drop(characters.next()),
            (at, '$' | '%') if content[at + 1..].starts_with('{') => return None,
            (_, '\n') => return None,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_pass_and_nothing_that_nests_without_a_bound_does() {
        assert!(is_plain("path = { # {[\r\n \"a/*\": { capabilities = [\"read\"] /* ( */, max-age = 1 } } // ${"));
        for step in
            ["[for x in ", "{for x in ", "\"%{if ", "\"${", "[", "{a=", "(", "!", "-", "1-", "a?b:", "a==", "f(", "a.", "<<E\n${"]
        {
            assert!(!is_plain(&format!("a = {}", step.repeat(100))), "{step}");
        }
    }
}
