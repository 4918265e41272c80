//! Which values stand in several environments, by keyed fingerprints: nothing is learnt of a value but that it is the same.

use crate::compact_tree::{CompactTree, Keyed};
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
    entries: CompactTree<Entry, Entry>,
    names: Arc<Vec<EnvironmentName>>,
    positions: OrdMap<EnvironmentName, u32>,
}

/// Every write copies two leaves of the index, so an entry holds no reference count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    /// The start of the fingerprint. The secret has all of it.
    prefix: u32,
    secret: SecretId,
    /// A position in `names`.
    environment: u32,
}

impl Entry {
    fn of(secret: &Secret, environment: u32) -> Option<Entry> {
        Some(Entry { prefix: prefix(secret.fingerprint()?), secret: secret.id, environment })
    }
}

impl Keyed<Entry> for Entry {
    fn key(&self) -> &Entry {
        self
    }
}

impl ReuseIndex {
    /// The index of all these secrets, built in one pass.
    pub(crate) fn of(secrets: &BTreeMap<EnvironmentName, Vec<Arc<Secret>>>) -> ReuseIndex {
        let mut index = ReuseIndex::default();
        let mut entries: Vec<Entry> = Vec::with_capacity(secrets.values().map(Vec::len).sum());
        for (environment, secrets) in secrets {
            let position = index.position(environment);
            entries.extend(secrets.iter().filter_map(|secret| Entry::of(secret, position)));
        }
        entries.sort_unstable();
        ReuseIndex { entries: entries.into(), ..index }
    }

    /// The newest version of `secret` is this from now on.
    pub(crate) fn add(&mut self, environment: &EnvironmentName, secret: &Secret) {
        if let Some(entry) = Entry::of(secret, self.position(environment)) {
            self.entries.insert(entry);
        }
    }

    /// What stood of `secret` stands no more.
    pub(crate) fn remove(&mut self, environment: &EnvironmentName, secret: &Secret) {
        if let Some(entry) = Entry::of(secret, self.position(environment)) {
            self.entries.remove(&entry);
        }
    }

    /// All secrets that have this value, by id, and rarely one that has another: the caller compares the whole fingerprint.
    pub(crate) fn candidates(&self, fingerprint: Fingerprint) -> impl Iterator<Item = (SecretId, &EnvironmentName)> {
        let first = Entry { prefix: prefix(fingerprint), secret: SecretId(0), environment: 0 };
        let entries = self.entries.values_from(&first).take_while(move |entry| entry.prefix == first.prefix);
        entries.map(move |entry| (entry.secret, &self.names[entry.environment as usize]))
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

impl Secret {
    /// The fingerprint of the newest version, unless that is destroyed.
    pub(crate) fn fingerprint(&self) -> Option<Fingerprint> {
        self.versions.last().filter(|newest| newest.state != VersionState::Destroyed).and_then(|newest| newest.reuse)
    }
}

fn prefix(fingerprint: Fingerprint) -> u32 {
    (u128::from_be_bytes(fingerprint) >> 96) as u32
}
