//! Key management services: who keeps the seal key of a cluster that unseals by itself.
//!
//! The seal key is made here, encrypted by the service under a key that never leaves it, and kept in `seal.json` as the service gave it. To
//! unseal, a node asks the service to decrypt it. The service therefore sees the seal key, twice: choose it accordingly.
//!
//! Everything a service is asked carries the cluster as context, which the service authenticates: what was encrypted for one
//! cluster does not decrypt for another, and stands in the service's own audit trail.
//!
//! # This crate never
//! writes a key anywhere, waits without a bound, or tries again for longer than its settings say.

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

/// The answer of a service, on its way.
pub type KmsFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, KmsError>> + Send + 'a>>;

/// A service that encrypts and decrypts seal keys with one key of its own.
///
/// One suite of tests (`tests/it/conformance.rs`) says what that means. `cluster-tests/recovery/test_seals.py` checks the same
/// promises for Azure, Google and PKCS #11, whose test servers are set up in Python.
pub trait Kms: Send + Sync {
    /// The seal key as the service encrypts it, bound to `context`.
    ///
    /// # Errors
    /// See [`KmsError`].
    fn encrypt<'a>(&'a self, seal_key: &'a Key, context: &'a Context) -> KmsFuture<'a, Vec<u8>>;

    /// The seal key that the service encrypted for the same `context`.
    ///
    /// # Errors
    /// See [`KmsError`]; [`KmsError::Mismatch`] where it was another context, another key, or the ciphertext has changed.
    fn decrypt<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, Key>;

    /// Whether the key has been rotated since it encrypted this, so that the ciphertext depends on an older version that can be retired.
    ///
    /// # Errors
    /// See [`KmsError`].
    fn is_rotated<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, bool>;
}

/// What a seal key is encrypted for. Not secret: the service writes it into its own audit trail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Context {
    cluster: [u8; 16],
}

impl Context {
    /// The seal key of `cluster`.
    #[must_use]
    pub fn for_cluster(cluster: [u8; 16]) -> Context {
        Context { cluster }
    }

    /// Names and values, as the service is told them.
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
