//! The header that carries a proxy's key.

use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

const AUTHORIZATION: &str = "Authorization";

/// Headers that frame or route a request, or that servers commonly log or send back. A final `-` stands for any rest.
const UNSUITABLE: [&str; 23] = [
    "accept",
    "accept-",
    "connection",
    "content-",
    "expect",
    "forwarded",
    "host",
    "keep-alive",
    "origin",
    "proxy-",
    "range",
    "referer",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "user-agent",
    "via",
    "x-forwarded-",
    "x-http-method",
    "x-http-method-override",
    "x-method-override",
    "x-request-id",
];

/// How the key is sent. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyHeader {
    /// In a header of its own, or after a prefix.
    Named {
        /// A valid header name, as its author spelled it.
        name: String,
        /// The exact text before the key: empty, `Bearer ` or `Token token=`.
        prefix: String,
    },
    /// As the password of HTTP basic authentication.
    Basic {
        /// The user. It has no colon.
        user: String,
    },
}

impl KeyHeader {
    /// Parses `NAME` or `NAME: PREFIX`, or takes the user for basic authentication. With neither, it is `Authorization: Bearer`.
    /// A space follows the prefix, unless that ends with `=`.
    ///
    /// # Errors
    /// If both are given, or one is invalid. The error does not quote the prefix, which may be a pasted key.
    pub fn parse(header: &str, basic_user: &str) -> Result<KeyHeader, Rejection> {
        match (header, basic_user) {
            ("", "") => Ok(KeyHeader::Named { name: AUTHORIZATION.to_owned(), prefix: "Bearer ".to_owned() }),
            ("", user) => parse_user(user),
            (header, "") => {
                let (name, prefix) = header.split_once(':').unwrap_or((header, ""));
                Ok(KeyHeader::Named { name: parse_name(name.trim())?, prefix: parse_prefix(prefix.trim())? })
            }
            _ => Err(Rejection::invalid("a proxy sends its key in a header or by basic authentication: choose one")),
        }
    }

    /// The header's name.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            KeyHeader::Named { name, .. } => name,
            KeyHeader::Basic { .. } => AUTHORIZATION,
        }
    }

    /// The `header` that [`parse`](KeyHeader::parse) takes. It is empty for basic authentication.
    #[must_use]
    pub fn header_text(&self) -> String {
        match self {
            KeyHeader::Named { name, prefix } if prefix.is_empty() => name.clone(),
            KeyHeader::Named { name, prefix } => format!("{name}: {}", prefix.trim_end()),
            KeyHeader::Basic { .. } => String::new(),
        }
    }

    /// The user for basic authentication, or else empty.
    #[must_use]
    pub fn basic_user(&self) -> &str {
        if let KeyHeader::Basic { user } = self { user } else { "" }
    }
}

fn parse_user(user: &str) -> Result<KeyHeader, Rejection> {
    let max = limits::PROXY_TEXT_BYTES_MAX;
    if user.len() > max || user.contains(|character: char| character == ':' || character.is_control()) {
        return Err(Rejection::invalid(format!(
            "the user for basic authentication has at most {max} bytes, and no colon or control character. Give no password: the \
             secret is sent as the password"
        )));
    }
    Ok(KeyHeader::Basic { user: user.to_owned() })
}

fn parse_name(name: &str) -> Result<String, Rejection> {
    let max = limits::PROXY_TEXT_BYTES_MAX;
    if !is_word(name, max) {
        return Err(Rejection::invalid(format!(
            "the header must be NAME or 'NAME: PREFIX', where NAME has 1 to {max} ASCII letters, digits, - and _"
        )));
    }
    let lower = name.to_ascii_lowercase().replace('_', "-");
    if UNSUITABLE.iter().any(|known| lower == *known || (known.ends_with('-') && lower.starts_with(known))) {
        return Err(Rejection::invalid(format!(
            "the header {name} cannot carry a key: name the one that the API documents, such as Authorization or X-Api-Key"
        )));
    }
    Ok(name.to_owned())
}

/// Accepts `SCHEME`, `PARAMETER=` and `SCHEME PARAMETER=`.
fn parse_prefix(prefix: &str) -> Result<String, Rejection> {
    let is_short_word = |word: &str| is_word(word, limits::PROXY_PREFIX_WORD_BYTES_MAX);
    match prefix.strip_suffix('=') {
        None if prefix.is_empty() => Ok(String::new()),
        None if is_short_word(prefix) => Ok(format!("{prefix} ")),
        Some(words) if words.splitn(2, ' ').all(is_short_word) => Ok(prefix.to_owned()),
        _ => Err(Rejection::invalid(
            "the header's prefix is only the short text before the key, as in 'Authorization: Bearer' or 'Authorization: Token \
             token='. Leave out the key and any placeholder: the node appends the secret",
        )),
    }
}

fn is_word(text: &str, bytes_max: usize) -> bool {
    (1..=bytes_max).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}
