//! Detects values that are reused across environments. Keyed fingerprints reveal only whether two values are equal.

use crate::compact_tree::{CompactTree, Keyed};
use crate::ids::{EnvironmentName, SecretId};
use crate::secret::fingerprints::{Fingerprint, Fingerprints};
use crate::secret::{Secret, Version, VersionState};
use imbl::OrdMap;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The newest versions, by the fingerprints of their values and credentials. Derived from the secrets, so it is in neither the
/// digest nor snapshots.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReuseIndex {
    entries: CompactTree<Entry, Entry>,
    names: Arc<Vec<EnvironmentName>>,
    positions: OrdMap<EnvironmentName, u32>,
    /// The number of secrets with a version that has not been scanned for embedded credentials yet.
    pub(crate) unparsed: usize,
}

/// An index entry. It is `Copy`, without reference counts, because every write copies two leaves of the tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    /// The first 32 bits of the fingerprint. The full fingerprint is stored with the secret.
    prefix: u32,
    secret: SecretId,
    /// A position in `names`.
    environment: u32,
}

impl Entry {
    fn for_secret(secret: &Secret, environment: u32) -> impl Iterator<Item = Entry> {
        let whole = secret.fingerprint();
        let credentials = secret.indexed_fingerprints().map_or(&[][..], Fingerprints::credentials);
        let all = credentials.iter().copied().filter(move |credential| Some(*credential) != whole).chain(whole);
        all.map(move |fingerprint| Entry { prefix: prefix(fingerprint), secret: secret.id, environment })
    }
}

impl Keyed<Entry> for Entry {
    fn key(&self) -> &Entry {
        self
    }
}

impl ReuseIndex {
    /// The index of all these secrets, built in one pass.
    pub(crate) fn build(secrets: &BTreeMap<EnvironmentName, Vec<Arc<Secret>>>) -> ReuseIndex {
        let mut index = ReuseIndex::default();
        let mut entries: Vec<Entry> = Vec::with_capacity(secrets.values().map(Vec::len).sum());
        for (environment, secrets) in secrets {
            let position = index.position(environment);
            entries.extend(secrets.iter().flat_map(|secret| Entry::for_secret(secret, position)));
            index.unparsed += secrets.iter().filter(|secret| secret.is_unparsed()).count();
        }
        entries.sort_unstable();
        entries.dedup();
        ReuseIndex { entries: entries.into(), ..index }
    }

    /// Indexes the newest version of `secret`.
    pub(crate) fn add(&mut self, environment: &EnvironmentName, secret: &Secret) {
        self.unparsed += usize::from(secret.is_unparsed());
        for entry in Entry::for_secret(secret, self.position(environment)) {
            self.entries.insert(entry);
        }
    }

    /// Updates the index after a secret has changed.
    pub(crate) fn replace(&mut self, environment: &EnvironmentName, old: &Secret, new: &Secret) {
        if old.indexed_fingerprints() != new.indexed_fingerprints() || old.is_unparsed() != new.is_unparsed() {
            self.remove(environment, old);
            self.add(environment, new);
        }
    }

    fn remove(&mut self, environment: &EnvironmentName, secret: &Secret) {
        self.unparsed -= usize::from(secret.is_unparsed());
        for entry in Entry::for_secret(secret, self.position(environment)) {
            self.entries.remove(&entry);
        }
    }

    /// The secrets whose fingerprint has the same prefix, by id. False positives are possible, so the caller must compare the
    /// full fingerprint.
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
        self.indexed_fingerprints()?.whole()
    }

    pub(crate) fn indexed_fingerprints(&self) -> Option<&Fingerprints> {
        self.versions.last().filter(|newest| newest.state != VersionState::Destroyed).map(|newest| &newest.reuse)
    }

    /// Whether the leader has yet to look for the credentials in one of its versions.
    #[must_use]
    pub fn is_unparsed(&self) -> bool {
        self.versions.iter().any(Version::is_unparsed)
    }
}

fn prefix(fingerprint: Fingerprint) -> u32 {
    (u128::from_be_bytes(fingerprint) >> 96) as u32
}
