//! Decrypts the key versions that one request needs, each at most once.

use crate::api::write::crypto_rejection;
use crate::request::ServiceContext;
use crate::transit::DecryptedKey;
use node_core::engine::Barrier;
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::areas::transit::{KeySettings, KeyVersion, TransitKey};
use node_domain::decide::Purpose;
use node_domain::state::EnvironmentMetadata;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

/// A key that a request is authorized to use, with a cache of its decrypted versions.
pub(super) struct KeyHandle {
    services: Arc<ServiceContext>,
    env: Arc<EnvironmentMetadata>,
    pub(super) key: Arc<TransitKey>,
    /// The requested version (0 for the newest), and the version in the audit record.
    version_numbers: (u32, u32),
    pub(super) index: u64,
    decrypted: BTreeMap<u32, DecryptedKey>,
}

/// The result for one batch item. The outer error fails the whole request.
pub(super) type ItemOutcome<T> = Result<Result<T, String>, Refused>;

impl KeyHandle {
    pub(super) fn new(
        services: Arc<ServiceContext>,
        env: Arc<EnvironmentMetadata>,
        key: Arc<TransitKey>,
        version_numbers: (u32, u32),
        index: u64,
    ) -> KeyHandle {
        KeyHandle { services, env, key, version_numbers, index, decrypted: BTreeMap::new() }
    }

    /// The barrier, which provides the entropy for nonces and data keys.
    pub(super) fn barrier(&self) -> Arc<Barrier> {
        self.services.barrier.clone()
    }

    /// Runs `work` off the async worker threads: RSA takes milliseconds, and inputs may be large.
    pub(super) async fn offload<T: Send + 'static>(
        mut self,
        work: impl FnOnce(&mut KeyHandle) -> Result<T, Refused> + Send + 'static,
    ) -> Result<T, Refused> {
        let result = raft::offload(move || work(&mut self)).await;
        result.map_err(|error| Refused::fault("use a key", &error))?
    }

    /// Returns the version to encrypt or sign with.
    pub(super) fn for_encrypt_or_sign(&mut self, requested: u32, purpose: &str) -> ItemOutcome<&DecryptedKey> {
        // Use the version in the audit record, which was the newest at that time.
        let requested = if requested == 0 && self.version_numbers.0 == 0 { self.version_numbers.1 } else { requested };
        let found = self.key.encryption_version(requested, purpose).cloned();
        self.load(found)
    }

    /// Returns the version to decrypt or verify with.
    pub(super) fn for_decrypt_or_verify(&mut self, version: u32, what: &str) -> ItemOutcome<&DecryptedKey> {
        let found = self.key.decryption_version(version, what).cloned();
        self.load(found)
    }

    /// Decrypts a version, or returns it from the cache. A failed lookup becomes an item error.
    pub(super) fn load(&mut self, found: Result<Arc<KeyVersion>, Rejection>) -> ItemOutcome<&DecryptedKey> {
        let version = match found {
            Ok(version) => version,
            Err(rejection) => return Ok(Err(rejection.to_string())),
        };
        let entry = match self.decrypted.entry(version.number) {
            Entry::Occupied(cached) => return Ok(Ok(cached.into_mut())),
            Entry::Vacant(entry) => entry,
        };
        let decrypted = decrypt_version(&self.services.barrier, &self.env, self.key.settings.clone(), version)?;
        Ok(Ok(entry.insert(decrypted)))
    }
}

/// Decrypts the key material of a version.
///
/// # Errors
/// If its environment is sealed, or this node's copy is damaged.
pub fn decrypt_version(
    barrier: &Barrier,
    env: &EnvironmentMetadata,
    settings: KeySettings,
    version: Arc<KeyVersion>,
) -> Result<DecryptedKey, Rejection> {
    let fault = |why: String| {
        // Logs the cause for operators.
        drop(Refused::fault("decrypt a key", &why));
        Rejection::NodeFault(why)
    };
    let payload = version.sealed.payload.as_ref();
    let payload = payload.ok_or_else(|| fault("the encrypted key material is missing".to_owned()))?;
    let secret = barrier.open(env, Purpose::KeyMaterial.clearance(&version.sealed.seal), payload).map_err(crypto_rejection)?;
    DecryptedKey::new(settings, version, secret).map_err(fault)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transit::{generate_key, seal_version};
    use node_domain::ids::{EnvironmentName, Stamp};
    use storage_crypto::{Entropy, Keyring, SeededEntropy};

    #[test]
    fn a_key_opens_as_it_was_sealed_and_one_without_its_bytes_is_a_fault_of_the_node() {
        let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
        let keys = Barrier::new([7; 16], Keyring::generate(&*entropy), entropy.clone());
        let (id, wrapped_key) = keys.new_environment();
        let name = EnvironmentName::parse("production").unwrap();
        let home = EnvironmentMetadata { name, id, description: String::new(), created: Stamp(1), keys: vec![(1, wrapped_key)] };
        let (secret, public) = generate_key(&KeySettings::default(), &*entropy).unwrap();
        let mut version = seal_version(&keys, &home, 1, secret.expose(), public).unwrap();
        let open = |version: &KeyVersion| decrypt_version(&keys, &home, KeySettings::default(), Arc::new(version.clone()));
        assert_eq!(open(&version).unwrap().material(), secret.expose());
        version.sealed.payload = None;
        assert!(matches!(open(&version), Err(Rejection::NodeFault(why)) if why.contains("missing")));
    }
}
