//! The system key, which encrypts the cluster's own small secrets, such as TOTP seeds and webhook keys.
//!
//! It has versions, and the root key wraps it. Old versions are kept, because other parts of the state hold the ciphertexts and
//! would have to rewrap them first. A rotation therefore protects only what is encrypted afterwards.

use super::{Barrier, BarrierError};
use bytes::Bytes;
use node_domain::State;
use storage_crypto::environment_keys::{WrappedKey, unwrap_system_key, wrap_system_key};
use storage_crypto::key::Key;
use storage_crypto::sealed::{self, Binding, OpenError, Purpose, key_version};
use storage_crypto::secret_bytes::SecretBytes;

impl Barrier {
    /// Encrypts a small internal secret. `label`, such as `totp/ana`, is authenticated, so the result does not decrypt under
    /// another label.
    pub fn seal_system(&self, label: &str, plaintext: &[u8]) -> Result<Vec<u8>, BarrierError> {
        let cache = self.cache.read();
        let (version, key) = cache.system.last_key_value().ok_or(BarrierError::NoSystemKey { version: 0 })?;
        Ok(sealed::seal(key, *version, &self.system_binding(label), plaintext, self.entropy()))
    }

    /// Decrypts what [`seal_system`](Self::seal_system) encrypted under `label`, with any version of the key.
    pub fn open_system(&self, label: &str, blob: &[u8]) -> Result<SecretBytes, BarrierError> {
        let version = key_version(blob).map_err(BarrierError::Value)?;
        let cache = self.cache.read();
        let key = cache.system.get(&version).ok_or(BarrierError::NoSystemKey { version })?;
        sealed::open(key, &self.system_binding(label), blob).map_err(BarrierError::Value)
    }

    /// Generates and wraps the first system key, for bootstrap.
    pub(crate) fn first_system_key(&self) -> Bytes {
        self.wrap_system(1, &Key::generate(self.entropy()))
    }

    /// Generates and wraps the next version of the system key.
    pub fn next_system_key(&self, state: &State) -> (u32, Bytes) {
        let version = state.keys().system().last().map_or(1, |(newest, _)| newest.saturating_add(1));
        let key = Key::generate(self.entropy());
        (version, self.wrap_system(version, &key))
    }

    fn wrap_system(&self, version: u32, key: &Key) -> Bytes {
        self.with_root(|root_version, root| {
            Bytes::from(wrap_system_key(root, root_version, &self.cluster, version, key, self.entropy()).sealed)
        })
    }

    pub(super) fn open_system_key(&self, version: u32, wrapped: &Bytes) -> Result<Key, OpenError> {
        let wrapped = WrappedKey { version, sealed: wrapped.to_vec() };
        let root_version = key_version(&wrapped.sealed)?;
        let keyring = self.keyring.read();
        unwrap_system_key(keyring.root(root_version).ok_or(OpenError::WrongKey)?, &self.cluster, &wrapped)
    }

    fn system_binding(&self, label: &str) -> Binding {
        Binding::new(Purpose::SystemSecret).bytes(&self.cluster).bytes(label.as_bytes())
    }
}
