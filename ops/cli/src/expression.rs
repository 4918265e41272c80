//! The syntax of a composed value: `postgres://app:${DB_PASSWORD|url}@${DB_HOST}/shop`.
//!
//! `$$` is one `$`, and any other `$` that does not start `${` is literal.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use zeroize::Zeroizing;

/// The size of a composed value. Linux allows no larger variable.
pub(crate) const COMPOSED_BYTES_MAX: usize = 128 << 10;
/// The length of a variable's name in the project file.
pub(crate) const NAME_BYTES_MAX: usize = 256;
/// All but the unreserved characters of RFC 3986.
pub(crate) const URL_ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// A parsed value of `[variables]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Expression(Vec<Part>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    Variable { name: String, is_url_encoded: bool },
}

/// Why a text is not an expression. It does not quote the text, which may contain a secret by mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyntaxError {
    Unclosed,
    Name,
    /// A shell's `${NAME:-default}`, or a similar form.
    Default,
    Filter,
}

impl Expression {
    pub(crate) fn parse(mut text: &str) -> Result<Expression, SyntaxError> {
        let mut parts = Vec::new();
        let mut literal = String::new();
        while let Some((before, after)) = text.split_once('$') {
            literal.push_str(before);
            if let Some(opened) = after.strip_prefix('{') {
                let (inside, rest) = opened.split_once('}').ok_or(SyntaxError::Unclosed)?;
                parts.push(Part::Text(std::mem::take(&mut literal)));
                parts.push(parse_variable(inside)?);
                text = rest;
            } else {
                literal.push('$');
                text = after.strip_prefix('$').unwrap_or(after);
            }
        }
        parts.push(Part::Text(literal + text));
        Ok(Expression(parts))
    }

    /// The variables that it refers to, in order and with repetitions.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|part| if let Part::Variable { name, .. } = part { Some(name.as_str()) } else { None })
    }

    /// Those of [`Expression::names`] that have the filter `url`.
    pub(crate) fn url_encoded_names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|part| match part {
            Part::Variable { name, is_url_encoded: true } => Some(name.as_str()),
            _ => None,
        })
    }

    /// Builds the value. Returns `None` as soon as it exceeds [`COMPOSED_BYTES_MAX`].
    pub(crate) fn expand<'a>(&self, value_of: impl Fn(&str) -> &'a [u8]) -> Option<Zeroizing<Vec<u8>>> {
        let mut value = Zeroizing::new(Vec::new());
        let mut append = |bytes: &[u8]| (value.len() + bytes.len() <= COMPOSED_BYTES_MAX).then(|| value.extend_from_slice(bytes));
        for part in &self.0 {
            match part {
                Part::Text(text) => append(text.as_bytes())?,
                Part::Variable { name, is_url_encoded: false } => append(value_of(name))?,
                Part::Variable { name, is_url_encoded: true } => {
                    percent_encode(value_of(name), URL_ESCAPED).try_for_each(|piece| append(piece.as_bytes()))?;
                }
            }
        }
        Some(value)
    }
}

impl SyntaxError {
    pub(crate) fn message(self) -> &'static str {
        match self {
            SyntaxError::Unclosed => "${ is never closed with }; write $${ for the literal text",
            SyntaxError::Name => "${…} must contain a variable's name: letters, digits and _, and no digit first",
            SyntaxError::Default => "${…} must contain only a name, without a default as in ${NAME:-text}",
            SyntaxError::Filter => "unknown filter; the only one is url, as in ${NAME|url}",
        }
    }
}

/// Whether the project file may use `name` for a variable.
pub(crate) fn is_valid_name(name: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&name.len())
        && !name.starts_with(|first: char| first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Parses what is between `${` and `}`.
fn parse_variable(inside: &str) -> Result<Part, SyntaxError> {
    let (name, filter) = match inside.split_once('|') {
        Some((name, filter)) => (name.trim_end_matches(' '), Some(filter.trim_start_matches(' '))),
        None => (inside, None),
    };
    if !is_valid_name(name) {
        return Err(if name.contains(':') { SyntaxError::Default } else { SyntaxError::Name });
    }
    if filter.is_some_and(|filter| filter != "url") {
        return Err(SyntaxError::Filter);
    }
    Ok(Part::Variable { name: name.to_owned(), is_url_encoded: filter.is_some() })
}

#[cfg(test)]
mod tests {
    use percent_encoding::percent_decode;
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    fn expand(text: &str, value: &[u8]) -> Option<Vec<u8>> {
        Expression::parse(text).unwrap().expand(|_| value).map(|built| built.to_vec())
    }

    #[test]
    fn the_limit_applies_to_the_value_after_encoding() {
        let spaces = vec![b' '; COMPOSED_BYTES_MAX];
        assert!(expand("${A}", &spaces).is_some());
        assert!(expand("${A}x", &spaces).is_none());
        assert!(expand("${A|url}", &spaces[..COMPOSED_BYTES_MAX / 3]).is_some());
        assert!(expand("${A|url}", &spaces[..=COMPOSED_BYTES_MAX / 3]).is_none());
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(117), ..ProptestConfig::default() })]

        #[test]
        fn text_and_references_are_read_as_they_were_written(
            pieces in prop::collection::vec(("[${}|a é]{0,6}", "[A-Za-z_][A-Za-z0-9_]{0,5}", "( ?\\| ?url)?"), 0..5),
        ) {
            let written = pieces.iter().map(|piece| format!("{}${{{}{}}}", piece.0.replace('$', "$$"), piece.1, piece.2));
            let text = written.collect::<Vec<_>>().concat();
            let built = pieces.iter().map(|piece| format!("{}{}", piece.0, if piece.2.is_empty() { "${/}" } else { "%24%7B%2F%7D" }));
            prop_assert_eq!(expand(&text, b"${/}"), Some(built.collect::<Vec<_>>().concat().into_bytes()));
            prop_assert!(Expression::parse(&text).unwrap().names().eq(pieces.iter().map(|piece| piece.1.as_str())));
        }

        #[test]
        fn any_text_is_refused_or_refers_only_to_valid_names(text in "([${}|A1 :é-]|url|\\$\\{){0,12}") {
            match Expression::parse(&text) {
                Ok(expression) => prop_assert!(expression.names().all(is_valid_name)),
                Err(_) => prop_assert!(text.contains("${"), "plain text is refused"),
            }
        }

        #[test]
        fn the_url_filter_loses_nothing_and_leaves_no_reserved_character(value: Vec<u8>) {
            let encoded = expand("${A|url}", &value).unwrap();
            prop_assert!(encoded.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-._~%".contains(byte)));
            prop_assert_eq!(percent_decode(&encoded).collect::<Vec<_>>(), value);
        }
    }
}
