//! Sealing, key derivation and secret memory: the one crate that calls a cipher.
//!
//! Every ciphertext of Holdfast, whether a secret value, a frame of the log or a wrapped key, is the same [`sealed`] blob: AES-256-GCM-SIV
//! with a key commitment, bound to what it is and where it belongs by a [`Binding`]. Keys are [`Key`]s and plaintexts of secrets
//! are [`SecretBytes`]; both are zeroed when dropped, keys lie in locked pages (see [`arena`]), and neither can be printed, cloned or serialized by accident.
//!
//! # This crate never
//! touches a disk or a socket, reads a clock, or takes chance from anywhere but an [`Entropy`] that it was handed.

#![forbid(unsafe_code)]

pub mod arena;
mod bytes_field;
pub mod entropy;
pub mod environment_keys;
pub mod hex;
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
pub use root_keyring::{Keyring, KeyringError};
pub use seal_file::{KmsReference, KmsSeal, SealFile, SealFileError, SealKind, SealedWith};
pub use seal_key::SealKey;
pub use sealed::{Binding, OpenError, Purpose, key_version, open, open_bulk, seal, seal_into};
pub use secret_bytes::SecretBytes;
pub use shamir::{Progress, Shares};
pub use share::{Share, ShareError, ShareSet};
pub use signing::{PublicKey, Signer};
pub use value::{SealedValue, ValueScope};
