//! Strict parsers for the parts of all formats. Each value has one spelling, so any edit changes the meaning or is refused.

use crate::merkle::Hash;
use base64::{Engine, engine::general_purpose::STANDARD};
use proto_record::hex;
use sha2::{Digest, Sha256};

/// Why a checkpoint, proof or key file is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub String);

/// SHA-256 in hexadecimal, as `sha256sum` prints it.
#[must_use]
pub fn sha256_hex(bytes: &[u8]) -> String {
    hex::encode(&Sha256::digest(bytes))
}

pub(crate) fn invalid(why: impl Into<String>) -> Invalid {
    Invalid(why.into())
}

/// The text without what editors and mail programs change: CRLF line ends, and white space at its end.
pub(crate) fn normalize(text: &str) -> String {
    text.replace("\r\n", "\n").trim_end_matches([' ', '\t', '\r', '\n']).to_owned()
}

/// A decimal number of at most 18 digits, so that the sum of two cannot overflow.
pub(crate) fn number(text: &str, what: &str) -> Result<u64, Invalid> {
    let parsed = text.parse::<u64>().ok().filter(|number| text.len() <= 18 && number.to_string() == text);
    parsed.ok_or_else(|| invalid(format!("{what} is not a decimal number")))
}

pub(crate) fn encode(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

pub(crate) fn decode(text: &str, what: &str) -> Result<Vec<u8>, Invalid> {
    STANDARD.decode(text).map_err(|_| invalid(format!("{what} is not valid base64")))
}

pub(crate) fn hash(text: &str, what: &str) -> Result<Hash, Invalid> {
    decode(text, what)?.try_into().map_err(|_| invalid(format!("{what} does not have 32 bytes")))
}

pub(crate) fn cluster(text: &str) -> Result<[u8; 16], Invalid> {
    let bytes = hex::decode(text).ok().filter(|bytes| hex::encode(bytes) == text);
    bytes.and_then(|bytes| bytes.try_into().ok()).ok_or_else(|| invalid("the cluster id is not 32 lowercase hexadecimal digits"))
}
