//! Generates self-checking values, and converts responses and errors to outcomes for the history.

use chaos_history::{Outcome, version_named};
use proto_client::{ClientError, v1};
use tonic::Code;

/// Separates a value's name from its padding.
const PADDING_SEPARATOR: char = '|';

/// A value that consists of a unique `name`, padded to at least `bytes`.
pub(crate) fn value(name: &str, bytes: usize) -> Vec<u8> {
    let mut text = format!("{name}{PADDING_SEPARATOR}");
    // The padding depends on the name, so that a mix of two values is detected.
    let seed = name.bytes().fold(7_u8, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte));
    let letters = (0..bytes.saturating_sub(text.len())).map(|at| char::from(b'a' + (seed.wrapping_add((at % 251) as u8)) % 26));
    text.extend(letters);
    text.into_bytes()
}

/// Returns the name of an intact value, or else a description of the damage.
pub(crate) fn name_of(found: Option<&v1::Value>) -> String {
    let Some(v1::value::Kind::Bytes(bytes)) = found.and_then(|found| found.kind.as_ref()) else {
        return "not bytes".to_owned();
    };
    let text = String::from_utf8_lossy(bytes);
    let name = text.split(PADDING_SEPARATOR).next().unwrap_or_default();
    if bytes.as_ref() == value(name, bytes.len()) { name.to_owned() } else { format!("damaged: {} bytes", bytes.len()) }
}

pub(crate) fn found(response: &v1::GetResponse) -> Outcome {
    let version = response.version.as_ref().map_or(0, |version| version.version);
    Outcome::Found { version, value: name_of(response.value.as_ref()) }
}

/// The outcome of a failed request.
pub(crate) fn failed(error: &ClientError, key: &str) -> Outcome {
    if error.outcome_unknown { Outcome::Unknown } else { refused(error.code, &error.message, key) }
}

/// Extracts the secret's current version from a refusal. A refusal that names no version is `NotDone`.
pub(crate) fn refused(code: Code, message: &str, key: &str) -> Outcome {
    let may_name_version = matches!(code, Code::NotFound | Code::FailedPrecondition);
    let found = if may_name_version { version_named(message, key) } else { None };
    found.map_or(Outcome::NotDone, |found| Outcome::Refused { found: Some(found) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_contains_its_name_and_corruption_is_detected() {
        let bytes = value("c1-7", 300);
        assert_eq!(bytes.len(), 300);
        let found = |bytes: Vec<u8>| name_of(Some(&v1::Value { kind: Some(v1::value::Kind::Bytes(bytes.into())) }));
        assert_eq!(found(bytes.clone()), "c1-7");
        let mut corrupted = bytes;
        corrupted[200] ^= 1;
        assert_eq!(found(corrupted), "damaged: 300 bytes");
        assert_eq!(found(value("c1-7", 0)), "c1-7");
    }

    #[test]
    fn a_refusal_reveals_the_current_version() {
        let at = |code, message: &str| refused(code, message, "a/k");
        let refused = |version| Outcome::Refused { found: Some(version) };
        assert_eq!(at(Code::NotFound, "secret a/k does not exist"), refused(0));
        assert_eq!(at(Code::FailedPrecondition, "a/k is at v12, not v2"), refused(12));
        assert_eq!(at(Code::FailedPrecondition, "a/k is at absent, not v2"), refused(0));
        assert_eq!(at(Code::FailedPrecondition, "a/k is at v3 (deleted), not live"), refused(3));
        assert_eq!(at(Code::FailedPrecondition, "a/k v3 is deleted: undelete it, or name another version"), refused(3));
    }

    #[test]
    fn an_unrelated_refusal_reveals_no_version() {
        let at = |code, message: &str| refused(code, message, "a/k");
        assert_eq!(at(Code::FailedPrecondition, "development is sealed: unseal it"), Outcome::NotDone);
        assert_eq!(at(Code::NotFound, "v3 was destroyed meanwhile"), Outcome::NotDone);
        assert_eq!(at(Code::FailedPrecondition, "a/k v3 is expired since 3 ms: put a new version"), Outcome::NotDone);
        assert_eq!(at(Code::PermissionDenied, "a/k is at v3, not v2"), Outcome::NotDone);
    }
}
