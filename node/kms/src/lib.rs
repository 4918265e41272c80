//! Key management service (KMS) clients for auto-unseal.
//!
//! Holdfast generates the seal key. The service encrypts it under a key that never leaves the service, and the ciphertext is
//! stored in `seal.json`. To unseal, a node has the service decrypt it. The service sees the seal key both times, so it must be
//! trusted.
//!
//! Each ciphertext is bound to the cluster id, so it cannot be used for another cluster.
//!
//! # This crate never
//! writes a key anywhere, waits without a timeout, or retries for longer than configured.

#![forbid(unsafe_code)]

pub mod aws;
pub mod azure;
mod error;
pub mod gcp;
pub mod memory;
pub mod pkcs11;
mod remote;
mod settings;
pub mod transit;

use std::future::Future;
use std::pin::Pin;

use storage_crypto::{Key, SecretBytes, hex};

pub use error::KmsError;
pub use settings::{AwsSettings, CloudAccess, Timeouts};

/// The future returned by a KMS call.
pub type KmsFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, KmsError>> + Send + 'a>>;

/// A service that encrypts and decrypts seal keys with one key of its own.
///
/// `tests/it/conformance.rs` specifies the contract. `cluster-tests/recovery/test_seals.py` checks it for Azure, Google and PKCS
/// #11, whose test servers are set up in Python.
pub trait Kms: Send + Sync {
    /// Encrypts the seal key, bound to `context`.
    ///
    /// # Errors
    /// See [`KmsError`].
    fn encrypt<'a>(&'a self, seal_key: &'a Key, context: &'a Context) -> KmsFuture<'a, Vec<u8>>;

    /// Decrypts a seal key that was encrypted with the same `context`.
    ///
    /// # Errors
    /// See [`KmsError`]; [`KmsError::Mismatch`] if the context or the key differs, or the ciphertext was modified.
    fn decrypt<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, Key>;

    /// Whether the key has been rotated since it encrypted this, so that the ciphertext depends on an older version that can be retired.
    ///
    /// # Errors
    /// See [`KmsError`].
    fn is_rotated<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, bool>;
}

/// The encryption context of a seal key. It is not secret: the service may record it in its audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Context {
    cluster: [u8; 16],
}

impl Context {
    /// The context for the seal key of `cluster`.
    #[must_use]
    pub fn for_cluster(cluster: [u8; 16]) -> Context {
        Context { cluster }
    }

    /// The key-value pairs sent to the service.
    #[must_use]
    pub fn pairs(&self) -> [(&'static str, String); 2] {
        [("holdfast:cluster", hex::encode(&self.cluster)), ("holdfast:purpose", "seal-key".to_owned())]
    }

    /// The pairs as associated data.
    fn header(&self) -> Vec<u8> {
        self.pairs().iter().flat_map(|(name, value)| format!("{name}={value}\n").into_bytes()).collect()
    }

    /// The plaintext for a service without associated data: the header, then the key.
    fn prepend_to(&self, seal_key: &Key) -> SecretBytes {
        SecretBytes::from([self.header().as_slice(), seal_key.expose().as_slice()].concat())
    }

    /// The key in such a plaintext, if it was encrypted for this context.
    fn strip_from(&self, plaintext: &SecretBytes) -> Option<Key> {
        plaintext.expose().strip_prefix(self.header().as_slice()).and_then(Key::from_slice)
    }
}
