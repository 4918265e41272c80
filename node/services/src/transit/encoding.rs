//! Ciphertexts, signatures and HMACs as text: `vault:v3:` and base64.

use base64::alphabet::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use base64::{DecodeError, Engine};

/// As Go reads it: the last character may have bits that say nothing.
const BASE64: GeneralPurpose = GeneralPurpose::new(&STANDARD, GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true));

const PREFIX: &str = "vault:v";

pub(crate) fn format_versioned(version: u32, encoded: &str) -> String {
    format!("{PREFIX}{version}:{encoded}")
}

/// The version of the key, and what follows it. `what` it is stands in the error: `ciphertext`.
///
/// # Errors
/// When the text is no such thing.
pub(crate) fn parse_versioned<'a>(text: &'a str, label: &str) -> Result<(u32, &'a str), String> {
    let to_verify = if label == "HMAC" { " to verify" } else { "" };
    let rest = text.strip_prefix(PREFIX).ok_or_else(|| format!("invalid {label}{to_verify}: no prefix"))?;
    let (version, encoded) = rest.split_once(':').ok_or_else(|| format!("invalid {label}: wrong number of fields"))?;
    let version: u32 = version.parse().map_err(|_| format!("invalid {label}: version number could not be decoded"))?;
    // The first keys of all began at 0.
    Ok((version.max(1), encoded))
}

pub fn to_base64(bytes: &[u8]) -> String {
    BASE64.encode(bytes)
}

/// # Errors
/// When it is no base64. No character of the text is repeated.
pub fn from_base64(text: &str) -> Result<Vec<u8>, String> {
    let text: std::borrow::Cow<'_, str> =
        if text.contains(['\r', '\n']) { text.replace(['\r', '\n'], "").into() } else { text.into() };
    BASE64.decode(text.as_bytes()).map_err(|error| {
        let at = match error {
            DecodeError::InvalidByte(at, _) | DecodeError::InvalidLastSymbol(at, _) => at,
            DecodeError::InvalidLength(_) | DecodeError::InvalidPadding => text.trim_end_matches('=').len() / 4 * 4,
        };
        format!("illegal base64 data at input byte {at}")
    })
}
