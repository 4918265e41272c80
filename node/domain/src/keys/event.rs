//! Events for encryption keys, seals and the deletion of environments.

use super::command::WrappedKeys;
use super::state::SealMetadata;
use crate::ids::{Accessor, EnvironmentName, SecretId, SecretPath};
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::sealed::Sealed;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A key or seal event. New variants are added at the end. A journal leaf has digests in place of wrapped keys and payloads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeysEvent {
    EnvironmentKeyAdded {
        environment: EnvironmentName,
        version: u32,
        wrapped_key: Bytes,
        key_digest: [u8; 32],
    },
    /// The data keys of these secret versions were rewrapped with a newer environment key. Nothing else changed.
    Rewrapped {
        environment: EnvironmentName,
        items: Vec<Rewrap>,
    },
    /// A key version that no longer encrypts anything was removed.
    EnvironmentKeyRetired {
        environment: EnvironmentName,
        version: u32,
    },
    EnvironmentSealed {
        environment: EnvironmentName,
    },
    EnvironmentUnsealed {
        environment: EnvironmentName,
    },
    SystemKeyAdded {
        version: u32,
        wrapped_key: Bytes,
        key_digest: [u8; 32],
    },
    /// Every member holds this version of the root key, and everything is wrapped by it from now on.
    RootRotated {
        version: u32,
        wrapped: WrappedKeys,
        keys_digest: [u8; 32],
    },
    SealChanged {
        seal: SealMetadata,
    },
    NodeUnsealed {
        subject: String,
        kind: String,
    },
    NodeSealed {
        subject: String,
    },
    /// The seal with which the cluster was initialized.
    SealInitialized {
        seal: SealMetadata,
    },
    /// A node was sealed earlier by this token, while no quorum could record it. `at_ms` is from the node's own clock.
    NodeSealedAlone {
        subject: String,
        accessor: Accessor,
        at_ms: u64,
    },
    /// A root token was generated. The event that creates it follows.
    RootMinted {
        subject: String,
    },
    /// Also removes the environment's keys, its settings and the metadata of its destroyed secrets.
    EnvironmentDeleted {
        environment: EnvironmentName,
    },
}

/// A secret version, rewrapped with another version of its environment's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewrap {
    /// The secret's path.
    pub path: SecretPath,
    /// The secret's id.
    pub secret: SecretId,
    /// The version of the secret.
    pub version: u64,
    /// The unchanged ciphertext and id, with the rewrapped data key.
    pub sealed: Sealed,
}

/// The digest that the journal records instead of the wrapped keys.
#[must_use]
pub fn wrapped_keys_digest(wrapped: &WrappedKeys) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new_derive_key("holdfast/v1/wrapped-roots");
    hasher.update(&proto_record::codec::encode(proto_record::codec::Kind::Row, wrapped));
    *hasher.finalize().as_bytes()
}

impl KeysEvent {
    pub(crate) fn environment_key_added(environment: EnvironmentName, version: u32, wrapped_key: Bytes) -> KeysEvent {
        let key_digest = *blake3::hash(&wrapped_key).as_bytes();
        KeysEvent::EnvironmentKeyAdded { environment, version, wrapped_key, key_digest }
    }

    pub(crate) fn system_key_added(version: u32, wrapped_key: Bytes) -> KeysEvent {
        let key_digest = *blake3::hash(&wrapped_key).as_bytes();
        KeysEvent::SystemKeyAdded { version, wrapped_key, key_digest }
    }

    /// The operation under which the event is recorded.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self {
            KeysEvent::EnvironmentKeyAdded { .. } => Operation::KeyRotate,
            KeysEvent::Rewrapped { .. } => Operation::KeyRewrap,
            KeysEvent::EnvironmentKeyRetired { .. } => Operation::KeyRetire,
            KeysEvent::EnvironmentSealed { .. } => Operation::EnvironmentSeal,
            KeysEvent::EnvironmentUnsealed { .. } => Operation::EnvironmentUnseal,
            KeysEvent::EnvironmentDeleted { .. } => Operation::EnvironmentDelete,
            KeysEvent::SystemKeyAdded { .. } => Operation::KeyRotateSystem,
            KeysEvent::RootRotated { .. } => Operation::KeyRotateRoot,
            KeysEvent::SealChanged { .. } => Operation::SealRekey,
            KeysEvent::NodeUnsealed { .. } => Operation::SealUnseal,
            KeysEvent::NodeSealed { .. } | KeysEvent::NodeSealedAlone { .. } => Operation::SealSeal,
            KeysEvent::SealInitialized { .. } => Operation::SealInit,
            KeysEvent::RootMinted { .. } => Operation::RootMint,
        }
    }

    /// Whether the event changes the state, apart from advancing the revision.
    #[must_use]
    pub fn is_change(&self) -> bool {
        !matches!(
            self,
            KeysEvent::NodeUnsealed { .. }
                | KeysEvent::NodeSealed { .. }
                | KeysEvent::NodeSealedAlone { .. }
                | KeysEvent::RootMinted { .. }
        )
    }

    /// Estimates the size of its variable-length fields in the log, never far too low.
    #[must_use]
    pub fn varying_bytes(&self) -> usize {
        match self {
            KeysEvent::EnvironmentKeyAdded { wrapped_key, .. } | KeysEvent::SystemKeyAdded { wrapped_key, .. } => {
                wrapped_key.len()
            }
            KeysEvent::Rewrapped { items, .. } => items.iter().map(Rewrap::bytes).sum(),
            KeysEvent::RootRotated { wrapped, .. } => wrapped.bytes(),
            _ => 0,
        }
    }

    /// The event without its encrypted payloads, for the journal leaf. `None` if it is recorded unchanged.
    #[must_use]
    pub fn without_payload(&self) -> Option<KeysEvent> {
        match self {
            KeysEvent::EnvironmentKeyAdded { environment, version, wrapped_key, key_digest } if !wrapped_key.is_empty() => {
                let environment = environment.clone();
                let wrapped_key = Bytes::new();
                Some(KeysEvent::EnvironmentKeyAdded { environment, version: *version, wrapped_key, key_digest: *key_digest })
            }
            KeysEvent::SystemKeyAdded { version, wrapped_key, key_digest } if !wrapped_key.is_empty() => {
                Some(KeysEvent::SystemKeyAdded { version: *version, wrapped_key: Bytes::new(), key_digest: *key_digest })
            }
            KeysEvent::Rewrapped { environment, items } => {
                let items = items.iter().map(Rewrap::without_payload).collect();
                Some(KeysEvent::Rewrapped { environment: environment.clone(), items })
            }
            KeysEvent::RootRotated { version, keys_digest, .. } => {
                let wrapped = WrappedKeys::default();
                Some(KeysEvent::RootRotated { version: *version, wrapped, keys_digest: *keys_digest })
            }
            _ => None,
        }
    }

    /// The target fields of the audit record. The version field holds the key version or seal generation.
    #[must_use]
    pub fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            KeysEvent::EnvironmentKeyAdded { environment, version, .. }
            | KeysEvent::EnvironmentKeyRetired { environment, version } => {
                AuditTarget { environment: environment.as_str(), version: u64::from(*version), ..AuditTarget::system("") }
            }
            KeysEvent::Rewrapped { environment, items } => {
                let version = items.first().map_or(0, |item| u64::from(item.sealed.seal.key_version));
                AuditTarget { environment: environment.as_str(), version, ..AuditTarget::system("") }
            }
            KeysEvent::EnvironmentSealed { environment }
            | KeysEvent::EnvironmentUnsealed { environment }
            | KeysEvent::EnvironmentDeleted { environment } => {
                AuditTarget { environment: environment.as_str(), ..AuditTarget::system("") }
            }
            KeysEvent::SystemKeyAdded { version, .. } | KeysEvent::RootRotated { version, .. } => {
                AuditTarget { version: u64::from(*version), ..AuditTarget::system("") }
            }
            KeysEvent::SealChanged { seal } | KeysEvent::SealInitialized { seal } => {
                AuditTarget { version: seal.generation, ..AuditTarget::system(&seal.kind) }
            }
            KeysEvent::NodeUnsealed { subject, .. }
            | KeysEvent::NodeSealed { subject }
            | KeysEvent::NodeSealedAlone { subject, .. }
            | KeysEvent::RootMinted { subject } => AuditTarget::system(subject),
        }
    }
}

impl Rewrap {
    /// Its approximate size in the log.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.sealed.payload_bytes() + self.path.as_str().len() + 160
    }

    fn without_payload(&self) -> Rewrap {
        let sealed = Sealed { payload: None, reuse: Default::default(), checked: None, seal: self.sealed.seal.clone() };
        Rewrap { path: self.path.clone(), secret: self.secret, version: self.version, sealed }
    }
}
