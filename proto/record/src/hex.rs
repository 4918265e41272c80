//! Lower-case hexadecimal, for the few keys and ids that people see.

use data_encoding::HEXLOWER_PERMISSIVE as HEX;

/// Why a text is not valid hexadecimal.
#[derive(Debug, PartialEq, Eq)]
pub enum HexError {
    /// A character that is not a hexadecimal digit, by its position.
    Digit(usize),
    /// An odd number of digits.
    Odd,
}

/// Encodes `bytes` as lower-case hexadecimal.
#[must_use]
pub fn encode(bytes: &[u8]) -> String {
    HEX.encode(bytes)
}

/// Decodes hexadecimal in either case.
///
/// # Errors
/// If a character is not a hexadecimal digit, or the length is odd.
pub fn decode(text: &str) -> Result<Vec<u8>, HexError> {
    let digits = text.as_bytes();
    if let Some(position) = digits.iter().position(|digit| !digit.is_ascii_hexdigit()) {
        return Err(HexError::Digit(position));
    }
    HEX.decode(digits).map_err(|_| HexError::Odd)
}
