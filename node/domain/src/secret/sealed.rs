//! An encrypted value as the domain sees it: opaque bytes, and a reference that binds a version to exactly these bytes.

use super::SecretType;
pub use super::fingerprints::Fingerprints;
use crate::ids::{Revision, RuleName};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The encrypted bytes of one value. They are replicated in the log and stored in the environment's store, not in the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payload {
    /// The data key, wrapped by the environment's key.
    pub wrapped_key: Bytes,
    /// The value, encrypted with the data key.
    pub ciphertext: Bytes,
}

/// What the state and the journal keep of a sealed value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealRef {
    /// Version of the environment's key that wraps the data key.
    pub key_version: u32,
    /// Random id to which the ciphertext and the wrapped key are bound.
    pub value_id: [u8; 16],
    /// BLAKE3 over key version, value id, wrapped key and ciphertext, which binds the version to these bytes.
    pub digest: [u8; 32],
    /// Size of the plaintext in bytes.
    pub size_bytes: u32,
    /// Whether the plaintext is named fields rather than bytes.
    pub structured: bool,
}

/// An encrypted value in a command or event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    /// The reference that the state stores.
    pub seal: SealRef,
    /// The bytes; absent in a journal leaf.
    pub payload: Option<Payload>,
    /// Fingerprints that detect the same value or credential in other versions.
    pub reuse: Fingerprints,
    /// The value rule check by the node that had the plaintext. Present only on the way to the leader.
    pub checked: Option<Box<RuleCheck>>,
}

/// The result of checking a value against the value rules, on the node that received it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleCheck {
    /// The revision of the last rule change known to that node.
    pub rules: Revision,
    /// The type that the secret has with this version.
    pub kind: SecretType,
    /// The first rule that the value violates, and its requirement.
    pub broken: Option<(RuleName, String)>,
}

/// The result of checking a stored value against the rules for its new path or type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredValueCheck {
    /// The id that the value was sealed under: it must still be the newest.
    pub value_id: [u8; 16],
    /// The result.
    pub checked: RuleCheck,
}

impl SealRef {
    /// Whether `newer` is the same value under a newer key.
    #[must_use]
    pub fn is_rewrapped_as(&self, newer: &SealRef) -> bool {
        (self.value_id, self.size_bytes) == (newer.value_id, newer.size_bytes) && self.key_version < newer.key_version
    }
}

impl Sealed {
    /// Binds `payload` to a version by its digest.
    #[must_use]
    pub fn new(key_version: u32, value_id: [u8; 16], size_bytes: u32, structured: bool, payload: Payload) -> Sealed {
        let digest = payload.digest(key_version, &value_id);
        Sealed {
            seal: SealRef { key_version, value_id, digest, size_bytes, structured },
            payload: Some(payload),
            reuse: Fingerprints::None,
            checked: None,
        }
    }

    /// Whether the payload is present and matches the reference's digest.
    #[must_use]
    pub fn is_intact(&self) -> bool {
        self.payload
            .as_ref()
            .is_some_and(|payload| payload.digest(self.seal.key_version, &self.seal.value_id) == self.seal.digest)
    }

    /// The size of the payload in bytes.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        self.payload.as_ref().map_or(0, |payload| payload.wrapped_key.len() + payload.ciphertext.len())
    }
}

impl Payload {
    /// The digest that binds a version to these bytes.
    #[must_use]
    pub fn digest(&self, key_version: u32, value_id: &[u8; 16]) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new_derive_key("holdfast/v1/sealed-value");
        hasher.update(&key_version.to_be_bytes());
        hasher.update(value_id);
        hasher.update(&(self.wrapped_key.len() as u64).to_be_bytes());
        hasher.update(&self.wrapped_key);
        hasher.update(&self.ciphertext);
        *hasher.finalize().as_bytes()
    }
}
