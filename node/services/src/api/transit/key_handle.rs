//! The versions of a key that one request needs, each opened once.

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

/// A key whose use is on record.
pub(super) struct KeyHandle {
    services: Arc<ServiceContext>,
    env: Arc<EnvironmentMetadata>,
    pub(super) key: Arc<TransitKey>,
    /// The version that was asked for, and the one that the record names.
    version_numbers: (u32, u32),
    pub(super) index: u64,
    decrypted: BTreeMap<u32, DecryptedKey>,
}

/// What became of one text: the outer error ends the whole request.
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

    /// It has what nonces and keys are drawn from.
    pub(super) fn barrier(&self) -> Arc<Barrier> {
        self.services.barrier.clone()
    }

    /// Does the work off the threads that serve: RSA takes milliseconds, and texts may be long.
    pub(super) async fn offload<T: Send + 'static>(
        mut self,
        work: impl FnOnce(&mut KeyHandle) -> Result<T, Refused> + Send + 'static,
    ) -> Result<T, Refused> {
        let result = raft::offload(move || work(&mut self)).await;
        result.map_err(|error| Refused::fault("use a key", &error))?
    }

    /// The version to encrypt or sign by.
    pub(super) fn for_encrypt_or_sign(&mut self, requested: u32, purpose: &str) -> ItemOutcome<&DecryptedKey> {
        // The record names the newest version of its moment.
        let requested = if requested == 0 && self.version_numbers.0 == 0 { self.version_numbers.1 } else { requested };
        let found = self.key.encryption_version(requested, purpose).cloned();
        self.load(found)
    }

    /// The version to decrypt or verify by.
    pub(super) fn for_decrypt_or_verify(&mut self, version: u32, what: &str) -> ItemOutcome<&DecryptedKey> {
        let found = self.key.decryption_version(version, what).cloned();
        self.load(found)
    }

    /// A version, or why there is none.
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

/// A version of a key, with its secret half.
///
/// # Errors
/// When its environment is sealed, or the key is damaged here.
pub fn decrypt_version(
    barrier: &Barrier,
    env: &EnvironmentMetadata,
    settings: KeySettings,
    version: Arc<KeyVersion>,
) -> Result<DecryptedKey, Rejection> {
    let fault = |why: String| {
        // Its operators find it in the log.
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
