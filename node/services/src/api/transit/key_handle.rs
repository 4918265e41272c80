//! The versions of a key that one request needs, each opened once.

use crate::api::write::sealing;
use crate::request::ServiceContext;
use crate::transit::Opened;
use node_core::engine::Sealing;
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::areas::transit::{KeyVersion, Terms, TransitKey};
use node_domain::decide::Purpose;
use node_domain::state::EnvironmentAbout;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

/// A key whose use is on record.
pub(super) struct Keyring {
    door: Arc<ServiceContext>,
    home: Arc<EnvironmentAbout>,
    pub(super) key: Arc<TransitKey>,
    /// The version that was asked for, and the one that the record names.
    named: (u32, u32),
    pub(super) index: u64,
    opened: BTreeMap<u32, Opened>,
}

/// What became of one text: the outer error ends the whole request.
pub(super) type Item<T> = Result<Result<T, String>, Refused>;

impl Keyring {
    pub(super) fn new(
        door: Arc<ServiceContext>,
        home: Arc<EnvironmentAbout>,
        key: Arc<TransitKey>,
        named: (u32, u32),
        index: u64,
    ) -> Keyring {
        Keyring { door, home, key, named, index, opened: BTreeMap::new() }
    }

    /// It has what nonces and keys are drawn from.
    pub(super) fn sealing(&self) -> Arc<Sealing> {
        self.door.sealing.clone()
    }

    /// Does the work off the threads that serve: RSA takes milliseconds, and texts may be long.
    pub(super) async fn work<T: Send + 'static>(
        mut self,
        work: impl FnOnce(&mut Keyring) -> Result<T, Refused> + Send + 'static,
    ) -> Result<T, Refused> {
        let worked = raft::offload(move || work(&mut self)).await;
        worked.map_err(|error| Refused::fault("use a key", &error))?
    }

    /// The version to encrypt or sign by.
    pub(super) fn protecting(&mut self, asked: u32, purpose: &str) -> Item<&Opened> {
        // The record names the newest version of its moment.
        let asked = if asked == 0 && self.named.0 == 0 { self.named.1 } else { asked };
        let found = self.key.to_protect(asked, purpose).cloned();
        self.open(found)
    }

    /// The version to decrypt or verify by.
    pub(super) fn checking(&mut self, version: u32, what: &str) -> Item<&Opened> {
        let found = self.key.to_check(version, what).cloned();
        self.open(found)
    }

    /// A version, or why there is none.
    pub(super) fn open(&mut self, found: Result<Arc<KeyVersion>, Rejection>) -> Item<&Opened> {
        let version = match found {
            Ok(version) => version,
            Err(rejection) => return Ok(Err(rejection.to_string())),
        };
        let entry = match self.opened.entry(version.number) {
            Entry::Occupied(known) => return Ok(Ok(known.into_mut())),
            Entry::Vacant(entry) => entry,
        };
        let opened = opened(&self.door.sealing, &self.home, self.key.terms.clone(), version)?;
        Ok(Ok(entry.insert(opened)))
    }
}

/// A version of a key, with its secret half.
///
/// # Errors
/// When its environment is sealed, or the key is damaged here.
pub fn opened(keys: &Sealing, home: &EnvironmentAbout, terms: Terms, version: Arc<KeyVersion>) -> Result<Opened, Rejection> {
    let fault = |why: String| {
        // Its operators find it in the log.
        drop(Refused::fault("decrypt a key", &why));
        Rejection::NodeFault(why)
    };
    let payload = version.sealed.payload.as_ref();
    let payload = payload.ok_or_else(|| fault("the encrypted key material is missing".to_owned()))?;
    let secret = keys.open(home, Purpose::KeyMaterial.clearance(&version.sealed.seal), payload).map_err(sealing)?;
    Opened::new(terms, version, secret).map_err(fault)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transit::{draw, sealed};
    use node_domain::ids::{EnvironmentName, Stamp};
    use storage_crypto::{Entropy, Ring, SeededEntropy};

    #[test]
    fn a_key_opens_as_it_was_sealed_and_one_without_its_bytes_is_a_fault_of_the_node() {
        let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
        let keys = Sealing::new([7; 16], Ring::generate(&*entropy), entropy.clone());
        let (id, wrapped_key) = keys.new_environment();
        let name = EnvironmentName::parse("production").unwrap();
        let home = EnvironmentAbout { name, id, description: String::new(), created: Stamp(1), keys: vec![(1, wrapped_key)] };
        let (secret, public) = draw(&Terms::default(), &*entropy).unwrap();
        let mut version = sealed(&keys, &home, 1, secret.expose(), public).unwrap();
        let open = |version: &KeyVersion| opened(&keys, &home, Terms::default(), Arc::new(version.clone()));
        assert_eq!(open(&version).unwrap().whole(), secret.expose());
        version.sealed.payload = None;
        assert!(matches!(open(&version), Err(Rejection::NodeFault(why)) if why.contains("missing")));
    }
}
