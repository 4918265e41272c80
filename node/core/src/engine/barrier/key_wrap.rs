//! Wrapping keys: new ones by the root key, all of them by a new root key, and values' data keys by a newer key of their environment.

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
    /// A new environment's id and its first key, wrapped.
    pub fn new_environment(&self) -> (EnvironmentId, Bytes) {
        self.new_environment_at(1)
    }

    /// The same with a first key of this version.
    pub fn new_environment_at(&self, version: u32) -> (EnvironmentId, Bytes) {
        let id = random(self.entropy());
        (id, self.wrap_new(id, version))
    }

    /// The version after the newest of an environment's key, wrapped.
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

    /// The root key that the state says, or the seal's newest where the state is ahead of the seal: what is wrapped by an older one still
    /// opens, and comes under the newer one with the next rotation.
    pub(super) fn with_root<T>(&self, wrap: impl FnOnce(u32, &Key) -> T) -> T {
        let version = self.root_version();
        let keyring = self.keyring.read();
        let (root_version, root) = keyring.root(version).map_or_else(|| keyring.current(), |root| (version, root));
        wrap(root_version, root)
    }

    /// A new version of the root key; nothing is wrapped by it yet.
    pub(crate) fn new_root(&self) -> Key {
        Key::generate(self.entropy())
    }

    /// Everything that the state has wrapped, wrapped by version `number` of the root key. Keys of sealed environments pass through
    /// too, and do not stay.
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

    /// Versions of the root key that something in the state is wrapped by.
    pub(crate) fn roots_in(&self, state: &State) -> std::collections::BTreeSet<u32> {
        let environments =
            state.environments().flat_map(|environment| environment.metadata.keys.iter().map(|(_, wrapped)| wrapped));
        let system = state.keys().system().map(|(_, wrapped)| wrapped);
        environments.chain(system).filter_map(|wrapped| key_version(wrapped).ok()).collect()
    }

    /// The same value with its data key under the newest key of its environment; nothing where it is already, and the state says so.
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
        let (old, new) = (self.key(environment, version)?, self.key(environment, newest)?);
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

    /// Whether the bytes are the value that the state names, under a newer key than it says. A restored cluster has such values if they were
    /// rewrapped while the snapshot was written. Until the leader has recorded them, their older key cannot be retired.
    pub(crate) fn is_ahead(&self, environment: &EnvironmentMetadata, seal: &SealRef, payload: &Payload) -> bool {
        payload_key_version(seal, payload).is_ok_and(|version| version > seal.key_version)
            && self.open(environment, Purpose::Integrity.clearance(seal), payload).is_ok()
    }

    /// The value as its bytes are now: whole, whichever version of the key wraps it by now.
    pub fn as_stored(&self, seal: &SealRef, payload: &Payload) -> Result<Sealed, BarrierError> {
        let version = payload_key_version(seal, payload)?;
        Ok(Sealed::new(version, seal.value_id, seal.size_bytes, seal.structured, payload.clone()))
    }
}
