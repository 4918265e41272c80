//! Tokens that a provider generated, so that their last 24 characters are known to be random.

use proto_text::TOKEN_FORMATS;
use storage_crypto::scan_tags::WINDOW_BYTES;

/// The tokens of known formats in `text`.
pub(super) fn tokens(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|character: char| !character.is_ascii_alphanumeric() && !matches!(character, '_' | '-' | '.'));
    words.filter(|word| word.len() > WINDOW_BYTES).filter(|word| {
        TOKEN_FORMATS.iter().any(|(prefix, length_min)| word.strip_prefix(prefix).is_some_and(|rest| rest.len() >= *length_min))
    })
}
