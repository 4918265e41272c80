//! Cursors of listings, which clients can put into a URL's query as they are.
//!
//! A cursor is the name at which the next page continues. Only a name that a URL would change is encoded.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// The prefix of an encoded cursor. No path begins with it.
const ENCODED_PREFIX: &str = "./";
/// The encoded empty position: a cursor that continues at the beginning, where an empty one would mean the end.
pub(crate) const START: &str = ENCODED_PREFIX;

/// The cursor for a position.
#[must_use]
pub fn encode(position: String) -> String {
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~/".contains(&byte);
    if position.bytes().all(is_safe) && !position.starts_with(ENCODED_PREFIX) {
        return position;
    }
    format!("{ENCODED_PREFIX}{}", URL_SAFE_NO_PAD.encode(position))
}

/// Decodes a cursor into its position.
#[must_use]
pub fn decode(cursor: &str) -> String {
    let decoded = cursor.strip_prefix(ENCODED_PREFIX).and_then(|text| String::from_utf8(URL_SAFE_NO_PAD.decode(text).ok()?).ok());
    decoded.unwrap_or_else(|| cursor.to_owned())
}
