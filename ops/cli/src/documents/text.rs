//! Decodes document text with [`proto_text`], and converts its errors to [`ParseError`].

use zeroize::Zeroizing;

use super::ParseError;

/// Decodes bytes as text.
///
/// # Errors
/// If they are not text, or their encoding cannot be determined.
pub(crate) fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, ParseError> {
    proto_text::decode(bytes).map_err(|error| ParseError::new(error.line, error.column, error.reason))
}
