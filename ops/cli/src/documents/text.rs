//! The text of documents: [`proto_text`] reads it, and what is wrong with it is a flaw like any other.

use zeroize::Zeroizing;

use super::ParseError;

/// The text in these bytes.
///
/// # Errors
/// When they are no text, or text in an encoding that cannot be known.
pub(crate) fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, ParseError> {
    proto_text::decode(bytes).map_err(|error| ParseError::new(error.line, error.column, error.reason))
}
