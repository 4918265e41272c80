//! Which values stand in several environments, by keyed fingerprints: nothing is learnt of a value but that it is the same.

use crate::dense_map::dense_map;
use crate::ids::{EnvironmentName, SecretId};
use crate::secret::{Secret, VersionState};
use imbl::OrdMap;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A keyed hash of a value, the same in every environment.
pub(crate) type Fingerprint = [u8; 16];

/// The newest versions by fingerprint. It follows from the secrets: no row of the digest, no piece of a snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReuseIndex {
    /// The environment of each, as a position in `names`. Every write copies two nodes of this map, so they hold no reference counts.
    entries: OrdMap<Key, u32>,
    names: Arc<Vec<EnvironmentName>>,
    positions: OrdMap<EnvironmentName, u32>,
}

/// A fingerprint and a secret's id, ordered as that pair. With 32-bit words, an entry needs no padding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key([u32; 6]);

impl Key {
    fn new(fingerprint: Fingerprint, SecretId(id): SecretId) -> Key {
        let word = |shift: u32| (u128::from_be_bytes(fingerprint) >> shift) as u32;
        Key([word(96), word(64), word(32), word(0), (id >> 32) as u32, id as u32])
    }

    fn secret(self) -> SecretId {
        SecretId((u64::from(self.0[4]) << 32) | u64::from(self.0[5]))
    }
}

impl ReuseIndex {
    /// The index of all these secrets, built in one pass.
    pub(crate) fn of(secrets: &BTreeMap<EnvironmentName, Vec<Arc<Secret>>>) -> ReuseIndex {
        let (mut index, mut entries) = (ReuseIndex::default(), Vec::with_capacity(secrets.values().map(Vec::len).sum()));
        for (environment, secrets) in secrets {
            let position = index.position(environment);
            entries.extend(secrets.iter().filter_map(|secret| Some((Key::new(fingerprint(secret)?, secret.id), position))));
        }
        entries.sort_unstable_by_key(|(key, _)| *key);
        ReuseIndex { entries: dense_map(entries), ..index }
    }

    /// The newest version of `secret` is this from now on.
    pub(crate) fn add(&mut self, environment: &EnvironmentName, secret: &Secret) {
        if let Some(fingerprint) = fingerprint(secret) {
            let position = self.position(environment);
            self.entries.insert(Key::new(fingerprint, secret.id), position);
        }
    }

    /// What stood of `secret` stands no more.
    pub(crate) fn remove(&mut self, secret: &Secret) {
        if let Some(fingerprint) = fingerprint(secret) {
            self.entries.remove(&Key::new(fingerprint, secret.id));
        }
    }

    /// Another environment that has the same value, if one does.
    pub(crate) fn elsewhere(&self, fingerprint: &Fingerprint, environment: &EnvironmentName) -> Option<&EnvironmentName> {
        self.known(*fingerprint).map(|(_, home)| home).find(|home| *home != environment)
    }

    /// Secrets of an environment that have this value.
    pub(crate) fn within(&self, fingerprint: Fingerprint, environment: &EnvironmentName) -> impl Iterator<Item = SecretId> {
        self.known(fingerprint).filter(move |(_, home)| *home == environment).map(|(secret, _)| secret)
    }

    /// Secrets of all environments that have this value.
    pub(crate) fn known(&self, fingerprint: Fingerprint) -> impl Iterator<Item = (SecretId, &EnvironmentName)> {
        let range = Key::new(fingerprint, SecretId(0))..=Key::new(fingerprint, SecretId(u64::MAX));
        self.entries.range(range).map(|(key, position)| (key.secret(), &self.names[*position as usize]))
    }

    fn position(&mut self, environment: &EnvironmentName) -> u32 {
        if let Some(position) = self.positions.get(environment) {
            return *position;
        }
        let position = self.names.len() as u32;
        Arc::make_mut(&mut self.names).push(environment.clone());
        self.positions.insert(environment.clone(), position);
        position
    }
}

fn fingerprint(secret: &Secret) -> Option<Fingerprint> {
    secret.versions.last().filter(|newest| newest.state != VersionState::Destroyed).and_then(|newest| newest.reuse)
}
