//! The encryption barrier: the keys with which an unsealed node encrypts and decrypts values, and hashes tokens and requests.
//!
//! The keyring comes from the seal. The active root key version, the sealed environments and the wrapped keys come from the
//! state, and [`Barrier::sync_keys`] loads them before that state is published.
//!
//! **Sealing an environment** is one record. From then on, every node rejects reads, writes and listings there, even for root.
//! Its keys are removed from memory before that state becomes visible. A root key rotation unwraps them briefly on the leader.

mod key_wrap;
mod system;

use crate::engine::View;
use node_domain::State;
use node_domain::decide::Clearance;
use node_domain::ids::{ClusterId, EnvironmentId, EnvironmentName, TokenHash};
use node_domain::sealed::{Fingerprints, Payload, SealRef, Sealed};
use node_domain::state::EnvironmentMetadata;
use parking_lot::RwLock;
use std::borrow::Borrow;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use storage_crypto::entropy::{Entropy, random};
use storage_crypto::environment_keys::{WrappedKey, unwrap_environment_key};
use storage_crypto::key::Key;
use storage_crypto::membership::{CHALLENGE_BYTES, InvalidProof};
use storage_crypto::root_keyring::Keyring;
use storage_crypto::sealed::{OpenError, key_version};
use storage_crypto::secret_bytes::SecretBytes;
use storage_crypto::signing::Signer;
use storage_crypto::value::{SealedValue, ValueScope};

/// The prefix of a token.
pub const TOKEN_PREFIX: &str = "hf_";
/// The prefix of a machine's secret id.
pub const SECRET_ID_PREFIX: &str = "hfs_";
/// The prefix of a wrapping token.
pub const WRAP_PREFIX: &str = "hfw_";
/// Follows each of these prefixes and makes it unique: Hugging Face uses `hf_` too.
const SCANNER_MARK: &str = "401dfa57";

/// The keyring and the keys derived from it.
pub struct Barrier {
    cluster: ClusterId,
    keyring: RwLock<Keyring>,
    tokens: Key,
    fingerprints: Key,
    cache: RwLock<KeyCache>,
    reuse: Key,
    entropy: Arc<dyn Entropy>,
}

/// Key settings from the state, and the keys unwrapped so far.
#[derive(Default)]
struct KeyCache {
    /// The version of the root key that new keys are wrapped with.
    root: u32,
    system: BTreeMap<u32, Arc<Key>>,
    /// Environments whose keys may not be in memory.
    sealed: HashSet<EnvironmentId>,
    unwrapped: HashMap<(EnvironmentId, u32), Arc<Key>>,
}

/// Why a value cannot be encrypted or decrypted.
#[derive(Debug, thiserror::Error)]
pub enum BarrierError {
    /// The environment has no such key.
    #[error("environment {environment} has no key version {version}")]
    NoKey { environment: EnvironmentName, version: u32 },
    /// The root key that wraps it was removed, or has not arrived yet.
    #[error(
        "key version {version} of environment {environment} is wrapped by version {root} of the root key, which the seal file does not hold"
    )]
    NoRoot { environment: EnvironmentName, version: u32, root: u32 },
    /// The key cannot be decrypted: it is corrupt, or belongs to another cluster.
    #[error("key version {version} of environment {environment} cannot be decrypted: {cause}")]
    Key { environment: EnvironmentName, version: u32, cause: OpenError },
    /// The value cannot be decrypted.
    #[error("the stored value cannot be decrypted: {0}")]
    Value(OpenError),
    /// The environment is sealed, so its values cannot be read or written.
    #[error("environment {environment} is sealed: run holdfast env unseal {environment}")]
    Sealed { environment: EnvironmentName },
    /// The system key is missing or cannot be decrypted.
    #[error("version {version} of the system key is missing or cannot be decrypted")]
    NoSystemKey { version: u32 },
    /// The payload does not match the digest in the state.
    #[error("the stored value does not match its checksum: this copy is damaged")]
    Digest,
}

impl BarrierError {
    /// Whether the stored value is corrupt, as opposed to a key being unavailable.
    pub fn is_damage(&self) -> bool {
        matches!(self, BarrierError::Value(_) | BarrierError::Digest)
    }
}

impl Barrier {
    pub fn new(cluster: ClusterId, keyring: Keyring, entropy: Arc<dyn Entropy>) -> Barrier {
        Barrier {
            cluster,
            tokens: keyring.lookup().derive("holdfast/v1/token-hash", &cluster),
            fingerprints: keyring.lookup().derive("holdfast/v1/request-fingerprint", &cluster),
            reuse: keyring.lookup().derive("holdfast/v1/value-reuse", &cluster),
            cache: RwLock::new(KeyCache { root: keyring.current().0, ..KeyCache::default() }),
            keyring: RwLock::new(keyring),
            entropy,
        }
    }

    pub fn cluster(&self) -> ClusterId {
        self.cluster
    }

    pub fn entropy(&self) -> &dyn Entropy {
        &*self.entropy
    }

    /// The root key version that encrypts new snapshots and wraps new keys.
    pub fn root_version(&self) -> u32 {
        self.cache.read().root
    }

    /// How many versions of the root key this node's keyring has.
    pub fn root_version_count(&self) -> usize {
        self.keyring.read().versions().count()
    }

    /// Derives the cluster-wide snapshot key for a root key version.
    pub(crate) fn snapshot_key(&self, root: u32) -> Option<Key> {
        self.keyring.read().snapshot_key(root, &self.cluster)
    }

    /// The cluster's snapshot signing key, which never rotates.
    pub fn signer(&self) -> Signer {
        self.keyring.read().snapshot_signer(&self.cluster)
    }

    /// Answers a challenge, to prove that this node holds the keyring.
    pub(crate) fn prove_membership(&self, challenge: &[u8; CHALLENGE_BYTES]) -> Vec<u8> {
        self.keyring.read().prove_membership(&self.cluster, challenge)
    }

    /// Verifies another node's proof that it holds the keyring.
    pub(crate) fn check_membership(&self, challenge: &[u8; CHALLENGE_BYTES], proof: &[u8]) -> Result<u32, InvalidProof> {
        self.keyring.read().check_membership(&self.cluster, challenge, proof)
    }

    /// Whether this node has this version of the root key.
    pub(crate) fn has_root(&self, version: u32) -> bool {
        self.keyring.read().root(version).is_some()
    }

    /// Replaces the keyring after its root key versions have changed.
    pub(crate) fn replace_keyring(&self, keyring: Keyring) {
        *self.keyring.write() = keyring;
    }

    /// Updates the keys from a state, before that state is published. Evicts the keys of sealed environments and retired versions
    /// from memory.
    pub(crate) fn sync_keys(&self, state: &State) {
        let mut cache = self.cache.write();
        if state.is_initialized() {
            cache.root = state.keys().root();
        }
        cache.sealed = state
            .environments()
            .filter(|env| state.keys().sealed(&env.metadata.name).is_some())
            .map(|env| env.metadata.id)
            .collect();
        let known: HashSet<(EnvironmentId, u32)> = state
            .environments()
            .filter(|env| !cache.sealed.contains(&env.metadata.id))
            .flat_map(|env| env.metadata.keys.iter().map(|(version, _)| (env.metadata.id, *version)))
            .collect();
        cache.unwrapped.retain(|key, _| known.contains(key));
        cache.system.retain(|version, _| state.keys().system().any(|(known, _)| known == *version));
        for (version, wrapped) in state.keys().system() {
            if cache.system.contains_key(&version) {
                continue;
            }
            match self.open_system_key(version, wrapped) {
                Ok(key) => drop(cache.system.insert(version, Arc::new(key))),
                // During log replay an old root key may already be gone, and the state may be ahead of the seal file. Meanwhile,
                // operations that need this key fail.
                Err(error) => tracing::warn!(version, %error, "the system key cannot be decrypted yet"),
            }
        }
    }

    /// Returns the keyed hash under which a token is stored.
    pub fn token_hash(&self, text: &str) -> TokenHash {
        self.tokens.keyed_hash(text.as_bytes())
    }

    /// Returns the keyed hash under which a machine's secret id is stored. Custom secret ids may repeat across machines, so they
    /// are hashed with the role id. Generated ones are unique.
    pub fn secret_id_hash(&self, role_id: &[u8; 16], text: &str) -> TokenHash {
        if text.starts_with(SECRET_ID_PREFIX) {
            return self.token_hash(text);
        }
        self.token_hash(&zeroize::Zeroizing::new(format!("{} {text}", storage_crypto::hex::encode(role_id))))
    }

    /// Returns a keyed hash that distinguishes a retry from a different request with the same id. It reveals nothing without the
    /// key.
    pub fn fingerprint(&self, request: &[u8]) -> u64 {
        let hash = self.fingerprints.keyed_hash(request);
        hash.iter().take(8).fold(0, |sum, byte| sum << 8 | u64::from(*byte))
    }

    /// The key of one exported scan index. It is independent of the fingerprints' keys, which are never exported.
    pub fn scan_key(&self, export: &[u8]) -> Key {
        self.keyring.read().lookup().derive("holdfast/v1/scan-export", &[self.cluster.as_slice(), export].concat())
    }

    /// Returns a keyed hash of a value that is the same in every environment. It reveals nothing without the key.
    fn reuse_fingerprint(&self, plaintext: &[u8]) -> [u8; 16] {
        let hash = self.reuse.keyed_hash(plaintext);
        std::array::from_fn(|at| hash[at])
    }

    /// The fingerprints of a value and of the credentials in it.
    pub fn value_fingerprints(&self, plaintext: &[u8], structured: bool) -> Fingerprints {
        crate::credentials::fingerprints(plaintext, structured, &|part| self.reuse_fingerprint(part))
    }

    /// Encrypts a plaintext with an environment's newest key.
    pub fn seal(&self, environment: &EnvironmentMetadata, plaintext: &[u8], structured: bool) -> Result<Sealed, BarrierError> {
        let version = environment.newest_key();
        let key = self.key(environment, version)?;
        let sealed = SealedValue::seal(&key, version, &self.scope(environment.id), plaintext, self.entropy());
        let payload = Payload { wrapped_key: sealed.wrapped_key.into(), ciphertext: sealed.ciphertext.into() };
        // The API limits sizes to far less than `u32::MAX`.
        let size = u32::try_from(plaintext.len()).unwrap_or(u32::MAX);
        let sealed = Sealed::new(sealed.key_version, sealed.value_id, size, structured, payload);
        Ok(Sealed { reuse: self.value_fingerprints(plaintext, structured), ..sealed })
    }

    /// Decrypts a stored value, after checking it against the state.
    pub fn open(
        &self,
        environment: &EnvironmentMetadata,
        clearance: Clearance<'_>,
        payload: &Payload,
    ) -> Result<SecretBytes, BarrierError> {
        self.open_with(environment, clearance.seal(), payload, |version| self.key(environment, version))
    }

    /// Like [`open`](Self::open), for a value from a snapshot. Its key may be retired, and is not cached.
    pub fn open_uncached(
        &self,
        environment: &EnvironmentMetadata,
        clearance: Clearance<'_>,
        payload: &Payload,
    ) -> Result<SecretBytes, BarrierError> {
        self.open_with(environment, clearance.seal(), payload, |version| self.unwrap_key(environment, version))
    }

    fn open_with<K: Borrow<Key>>(
        &self,
        environment: &EnvironmentMetadata,
        seal: &SealRef,
        payload: &Payload,
        key: impl FnOnce(u32) -> Result<K, BarrierError>,
    ) -> Result<SecretBytes, BarrierError> {
        let version = payload_key_version(seal, payload)?;
        let key = key(version)?;
        let sealed = SealedValue {
            key_version: version,
            value_id: seal.value_id,
            wrapped_key: payload.wrapped_key.to_vec(),
            ciphertext: payload.ciphertext.to_vec(),
        };
        sealed.open(key.borrow(), &self.scope(environment.id)).map_err(BarrierError::Value)
    }

    fn key(&self, environment: &EnvironmentMetadata, version: u32) -> Result<Arc<Key>, BarrierError> {
        {
            let cache = self.cache.read();
            if let Some(key) = cache.unwrapped.get(&(environment.id, version)) {
                return Ok(key.clone());
            }
            if cache.sealed.contains(&environment.id) {
                return Err(BarrierError::Sealed { environment: environment.name.clone() });
            }
        }
        let key = Arc::new(self.unwrap_key(environment, version)?);
        let mut cache = self.cache.write();
        // If the environment was sealed since the check above, use the key this once without caching it.
        if !cache.sealed.contains(&environment.id) {
            cache.unwrapped.insert((environment.id, version), key.clone());
        }
        Ok(key)
    }

    fn unwrap_key(&self, environment: &EnvironmentMetadata, version: u32) -> Result<Key, BarrierError> {
        let name = || environment.name.clone();
        let wrapped = environment.keys.iter().find(|(known, _)| *known == version);
        let (_, wrapped) = wrapped.ok_or_else(|| BarrierError::NoKey { environment: name(), version })?;
        let wrapped = WrappedKey { version, sealed: wrapped.to_vec() };
        let key_error = |cause| BarrierError::Key { environment: name(), version, cause };
        let root_version = key_version(&wrapped.sealed).map_err(key_error)?;
        let keyring = self.keyring.read();
        let root = keyring.root(root_version);
        let root = root.ok_or_else(|| BarrierError::NoRoot { environment: name(), version, root: root_version })?;
        unwrap_environment_key(root, &self.scope(environment.id), &wrapped).map_err(key_error)
    }

    /// Unwraps every environment's keys, so that a wrong root key is detected at startup and not at the first read.
    pub fn check(&self, view: &View) -> Result<(), BarrierError> {
        for environment in view.state.environments() {
            for (version, _) in &environment.metadata.keys {
                match self.unwrap_key(&environment.metadata, *version) {
                    // The snapshot may date from a root key rotation. Later log entries rewrap this key.
                    Err(error @ BarrierError::NoRoot { .. }) => {
                        tracing::warn!(%error, "an environment key cannot be decrypted yet")
                    }
                    unwrapped => drop(unwrapped?),
                }
            }
        }
        Ok(())
    }

    /// Like [`check`](Self::check), but a missing root key is an error too. Used before a state is restored.
    pub(crate) fn check_all(&self, view: &View) -> Result<(), BarrierError> {
        view.state.environments().try_for_each(|environment| {
            let metadata = &environment.metadata;
            metadata.keys.iter().try_for_each(|(version, _)| self.unwrap_key(metadata, *version).map(drop))
        })
    }

    fn scope(&self, environment: EnvironmentId) -> ValueScope {
        ValueScope { cluster: self.cluster, environment }
    }
}

/// Returns the version of the environment key that wraps a value's data key. If it is newer than the state says, the value has
/// been rewrapped since, and authenticated decryption verifies it instead of the digest.
fn payload_key_version(seal: &SealRef, payload: &Payload) -> Result<u32, BarrierError> {
    if payload.digest(seal.key_version, &seal.value_id) == seal.digest {
        return Ok(seal.key_version);
    }
    let version = key_version(&payload.wrapped_key).map_err(BarrierError::Value)?;
    if version == seal.key_version { Err(BarrierError::Digest) } else { Ok(version) }
}

/// Generates a token.
pub fn new_token(entropy: &dyn Entropy) -> zeroize::Zeroizing<String> {
    new_credential(TOKEN_PREFIX, entropy)
}

/// A prefix and 64 hexadecimal digits: [`SCANNER_MARK`], 24 random bytes, and the CRC-32 of all the text before it.
///
/// Earlier releases mask only hexadecimal digits behind these prefixes, so the mark and the checksum are such digits too. The checksum is for
/// scanners: nodes never verify it, because older tokens have none.
pub fn new_credential(prefix: &str, entropy: &dyn Entropy) -> zeroize::Zeroizing<String> {
    let bytes: [u8; 24] = random(entropy);
    let body = zeroize::Zeroizing::new(format!("{prefix}{SCANNER_MARK}{}", storage_crypto::hex::encode(&bytes)));
    zeroize::Zeroizing::new(format!("{}{:08x}", *body, crc32fast::hash(body.as_bytes())))
}

impl std::fmt::Debug for Barrier {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Barrier(keys)")
    }
}

#[cfg(test)]
mod tests;
