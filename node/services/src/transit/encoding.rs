//! The text encoding of ciphertexts, signatures and HMACs: a version prefix such as `vault:v3:`, then base64.

use base64::alphabet::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use base64::{DecodeError, Engine};

/// Like Go's decoder, accepts non-zero trailing bits in the last character.
const BASE64: GeneralPurpose = GeneralPurpose::new(&STANDARD, GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true));

const PREFIX: &str = "vault:v";

pub(crate) fn format_versioned(version: u32, encoded: &str) -> String {
    format!("{PREFIX}{version}:{encoded}")
}

/// Splits the text into the key version and the encoded payload. `label`, such as `ciphertext`, names the input in errors.
///
/// # Errors
/// If the prefix or the version is malformed.
pub(crate) fn parse_versioned<'a>(text: &'a str, label: &str) -> Result<(u32, &'a str), String> {
    let to_verify = if label == "HMAC" { " to verify" } else { "" };
    let rest = text.strip_prefix(PREFIX).ok_or_else(|| format!("invalid {label}{to_verify}: no prefix"))?;
    let (version, encoded) = rest.split_once(':').ok_or_else(|| format!("invalid {label}: wrong number of fields"))?;
    let version: u32 = version.parse().map_err(|_| format!("invalid {label}: version number could not be decoded"))?;
    // Vault's earliest keys numbered their first version 0.
    Ok((version.max(1), encoded))
}

pub fn to_base64(bytes: &[u8]) -> String {
    BASE64.encode(bytes)
}

/// # Errors
/// If the text is not base64. The error never quotes the input.
pub fn from_base64(text: &str) -> Result<Vec<u8>, String> {
    let text: std::borrow::Cow<'_, str> =
        if text.contains(['\r', '\n']) { text.replace(['\r', '\n'], "").into() } else { text.into() };
    BASE64.decode(text.as_bytes()).map_err(|error| {
        let at = match error {
            DecodeError::InvalidByte(at, _) | DecodeError::InvalidLastSymbol { offset: at, .. } => at,
            DecodeError::InvalidLength(_) | DecodeError::InvalidPadding => text.trim_end_matches('=').len() / 4 * 4,
        };
        format!("illegal base64 data at input byte {at}")
    })
}
