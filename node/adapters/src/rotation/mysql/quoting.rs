//! Quoting and quote-aware splitting of MySQL statements.

/// Quotes an identifier.
pub(super) fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Quotes an account as `user@host`.
pub(super) fn quote_account(user: &str, host: &str) -> String {
    format!("{}@{}", identifier(user), identifier(host))
}

/// Quotes a string literal. Relies on backslash escapes, which every session enables.
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

/// Splits at the first `separator` outside quotes and parentheses.
pub(super) fn split_once<'a>(sql: &'a str, separator: &str) -> Option<(&'a str, &'a str)> {
    let mut quote = None;
    let mut depth = 0_u32;
    let mut is_escaped = false;
    for (at, byte) in sql.bytes().enumerate() {
        if is_escaped {
            is_escaped = false;
        } else if let Some(open) = quote {
            // A doubled quote closes and opens again.
            is_escaped = byte == b'\\' && open != b'`';
            if byte == open {
                quote = None;
            }
        } else if depth == 0 && sql.as_bytes()[at..].starts_with(separator.as_bytes()) {
            return Some((&sql[..at], &sql[at + separator.len()..]));
        } else {
            match byte {
                b'\'' | b'"' | b'`' => quote = Some(byte),
                b'(' => depth += 1,
                b')' => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
    }
    None
}

/// Splits at every `separator` outside quotes and parentheses, and trims the parts.
pub(super) fn split<'a>(mut sql: &'a str, separator: &str) -> Vec<&'a str> {
    let mut parts = Vec::new();
    while let Some((part, rest)) = split_once(sql, separator) {
        parts.push(part.trim());
        sql = rest;
    }
    parts.push(sql.trim());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_a_name_or_a_text_holds_stays_inside_its_quotes() {
        assert_eq!(quote_account("a`b", "%"), "`a``b`@`%`");
        assert_eq!(literal(r"a'b\"), r"'a''b\\'");
    }

    #[test]
    fn marks_in_quotes_and_parentheses_do_not_count() {
        assert_eq!(split_once("`a TO b` TO 'c TO d'", " TO "), Some(("`a TO b`", "'c TO d'")));
        assert_eq!(split_once(r"'it\'s TO' TO x", " TO "), Some((r"'it\'s TO'", "x")));
        assert_eq!(split_once("`a`` TO` x", " TO "), None);
        assert_eq!(split("SELECT (`a`, `b`), INSERT", ","), ["SELECT (`a`, `b`)", "INSERT"]);
    }
}
