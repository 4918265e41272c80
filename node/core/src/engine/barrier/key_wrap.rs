//! Key wrapping: wraps new keys with the root key, rewraps all keys with a new root key, and rewraps data keys with a newer
//! environment key.

use super::{Barrier, BarrierError, payload_key_version};
use bytes::Bytes;
use node_domain::State;
use node_domain::decide::Purpose;
use node_domain::ids::EnvironmentId;
use node_domain::keys::WrappedKeys;
use node_domain::sealed::{Payload, SealRef, Sealed};
use node_domain::state::EnvironmentMetadata;
use storage_crypto::entropy::random;
use storage_crypto::environment_keys::{wrap_environment_key, wrap_system_key};
use storage_crypto::key::Key;
use storage_crypto::sealed::key_version;
use storage_crypto::value::SealedValue;

impl Barrier {
    /// Generates an environment id and its first key, wrapped.
    pub fn new_environment(&self) -> (EnvironmentId, Bytes) {
        self.new_environment_at(1)
    }

    /// Like [`new_environment`](Self::new_environment), with the given version for the first key.
    pub fn new_environment_at(&self, version: u32) -> (EnvironmentId, Bytes) {
        let id = random(self.entropy());
        (id, self.wrap_new(id, version))
    }

    /// Generates and wraps the next version of an environment's key.
    pub fn next_environment_key(&self, environment: &EnvironmentMetadata) -> (u32, Bytes) {
        let version = environment.newest_key().saturating_add(1);
        (version, self.wrap_new(environment.id, version))
    }

    fn wrap_new(&self, id: EnvironmentId, version: u32) -> Bytes {
        let key = Key::generate(self.entropy());
        self.with_root(|root_version, root| {
            Bytes::from(wrap_environment_key(root, root_version, &self.scope(id), version, &key, self.entropy()).sealed)
        })
    }

    /// Calls `wrap` with the state's active root key, or with the keyring's current one if the state is ahead of the seal. A key
    /// wrapped by an older root key stays readable, and is rewrapped at the next rotation.
    pub(super) fn with_root<T>(&self, wrap: impl FnOnce(u32, &Key) -> T) -> T {
        let version = self.root_version();
        let keyring = self.keyring.read();
        let (root_version, root) = keyring.root(version).map_or_else(|| keyring.current(), |root| (version, root));
        wrap(root_version, root)
    }

    /// Generates a new root key.
    pub(crate) fn new_root(&self) -> Key {
        Key::generate(self.entropy())
    }

    /// Rewraps all environment and system keys with root key `root_version`. Keys of sealed environments are included, but not
    /// cached.
    pub(crate) fn rewrap_all(&self, state: &State, root_version: u32) -> Result<WrappedKeys, BarrierError> {
        let mut wrapped = WrappedKeys::default();
        for environment in state.environments() {
            let metadata = &environment.metadata;
            let mut keys = Vec::with_capacity(metadata.keys.len());
            for (version, _) in &metadata.keys {
                let key = self.unwrap_key(metadata, *version)?;
                let root = self.root(metadata, *version, root_version)?;
                let sealed =
                    wrap_environment_key(&root, root_version, &self.scope(metadata.id), *version, &key, self.entropy()).sealed;
                keys.push((*version, Bytes::from(sealed)));
            }
            wrapped.environments.push((metadata.name.clone(), keys));
        }
        for (version, old) in state.keys().system() {
            let key = self.open_system_key(version, old).map_err(|_| BarrierError::NoSystemKey { version })?;
            let keyring = self.keyring.read();
            let root = keyring.root(root_version).ok_or(BarrierError::NoSystemKey { version })?;
            let sealed = wrap_system_key(root, root_version, &self.cluster, version, &key, self.entropy()).sealed;
            wrapped.system.push((version, Bytes::from(sealed)));
        }
        Ok(wrapped)
    }

    fn root(&self, metadata: &EnvironmentMetadata, version: u32, root_version: u32) -> Result<Key, BarrierError> {
        let missing = || BarrierError::NoRoot { environment: metadata.name.clone(), version, root: root_version };
        self.keyring.read().root(root_version).map(Key::duplicate).ok_or_else(missing)
    }

    /// Returns the root key versions that wrap a key in the state.
    pub(crate) fn roots_in(&self, state: &State) -> std::collections::BTreeSet<u32> {
        let environments =
            state.environments().flat_map(|environment| environment.metadata.keys.iter().map(|(_, wrapped)| wrapped));
        let system = state.keys().system().map(|(_, wrapped)| wrapped);
        environments.chain(system).filter_map(|wrapped| key_version(wrapped).ok()).collect()
    }

    /// Rewraps a value's data key with its environment's newest key. Returns `None` if there is nothing to rewrap or record.
    pub fn rewrap(
        &self,
        environment: &EnvironmentMetadata,
        seal: &SealRef,
        payload: &Payload,
    ) -> Result<Option<Sealed>, BarrierError> {
        let newest = environment.newest_key();
        let version = payload_key_version(seal, payload)?;
        if version >= newest {
            return if self.is_ahead(environment, seal, payload) { self.as_stored(seal, payload).map(Some) } else { Ok(None) };
        }
        let old = self.key(environment, version)?;
        let new = self.key(environment, newest)?;
        let sealed = SealedValue {
            key_version: version,
            value_id: seal.value_id,
            wrapped_key: payload.wrapped_key.to_vec(),
            ciphertext: payload.ciphertext.to_vec(),
        };
        let sealed =
            sealed.rewrap(&old, &new, newest, &self.scope(environment.id), self.entropy()).map_err(BarrierError::Value)?;
        let payload = Payload { wrapped_key: sealed.wrapped_key.into(), ciphertext: payload.ciphertext.clone() };
        Ok(Some(Sealed::new(newest, seal.value_id, seal.size_bytes, seal.structured, payload)))
    }

    /// Whether the payload is the value that `seal` refers to, but wrapped by a newer key than the state records. A restored
    /// cluster has such values if they were rewrapped while the snapshot was written. The older key cannot be retired until the
    /// leader has recorded the rewrap.
    pub(crate) fn is_ahead(&self, environment: &EnvironmentMetadata, seal: &SealRef, payload: &Payload) -> bool {
        payload_key_version(seal, payload).is_ok_and(|version| version > seal.key_version)
            && self.open(environment, Purpose::Integrity.clearance(seal), payload).is_ok()
    }

    /// Describes a value as it is stored now, with the key version that actually wraps it.
    pub fn as_stored(&self, seal: &SealRef, payload: &Payload) -> Result<Sealed, BarrierError> {
        let version = payload_key_version(seal, payload)?;
        Ok(Sealed::new(version, seal.value_id, seal.size_bytes, seal.structured, payload.clone()))
    }
}
