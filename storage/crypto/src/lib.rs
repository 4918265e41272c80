//! Encryption, key derivation and protected memory.
//!
//! Secret values, log frames and wrapped keys all use the same [`sealed`] blob: AES-256-GCM-SIV with a key commitment, and a
//! [`Binding`] (associated data) to its purpose and location. Keys are [`Key`]s, kept in locked pages (see [`arena`]), and
//! plaintext secrets are [`SecretBytes`]. Both are zeroed when dropped, and neither can be printed, cloned or serialized by
//! accident.
//!
//! # This crate never
//! touches a disk or a socket, reads a clock, or uses randomness other than the caller's [`Entropy`].

#![forbid(unsafe_code)]

pub mod arena;
mod bytes_field;
pub mod entropy;
pub mod environment_keys;
mod hex_field;
pub mod injected_bugs;
pub mod kdf;
pub mod key;
pub mod membership;
pub mod password;
pub mod root_keyring;
pub mod scan_tags;
mod seal_error;
pub mod seal_file;
pub mod seal_key;
mod seal_kind;
pub mod sealed;
mod sealed_with;
pub mod secret_bytes;
pub mod shamir;
pub mod share;
pub mod signing;
pub mod value;

pub use arena::{Protection, memory_protection};
pub use entropy::{Entropy, OsEntropy, SeededEntropy};
pub use environment_keys::{VersionedKey, WrappedKey, unwrap_environment_key, wrap_environment_key};
pub use kdf::Kdf;
pub use key::Key;
pub use membership::InvalidProof;
pub use proto_record::hex;
pub use root_keyring::{Keyring, KeyringError};
pub use seal_file::{KmsReference, KmsSeal, SealFile, SealFileError, SealKind, SealedWith};
pub use seal_key::SealKey;
pub use sealed::{Binding, OpenError, Purpose, key_version, open, open_bulk, seal, seal_into};
pub use secret_bytes::SecretBytes;
pub use shamir::{Progress, Shares};
pub use share::{Share, ShareError, ShareSet};
pub use signing::{PublicKey, Signer};
pub use value::{SealedValue, ValueScope};
