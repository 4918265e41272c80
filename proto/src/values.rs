//! What counts as an empty value, which clients and servers must decide in the same way.

use crate::v1;

/// Whether a value has nothing but line breaks, which is what `echo "$UNSET"` prints.
#[must_use]
pub fn is_empty_value(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| matches!(byte, b'\r' | b'\n'))
}

/// Whether the JSON text of a field is a string that [`is_empty_value`].
#[must_use]
pub fn is_empty_field(json: &str) -> bool {
    let text = json.trim().strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    text.is_some_and(|text| text.as_bytes().chunks(2).all(|escape| matches!(escape, b"\\r" | b"\\n")))
}

impl v1::Fields {
    /// The name of the first empty field.
    #[must_use]
    pub fn first_empty(&self) -> Option<&str> {
        self.json.iter().find(|(_, json)| is_empty_field(json)).map(|(name, _)| name.as_str())
    }
}
