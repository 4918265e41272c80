//! Which values stand in several environments, by keyed fingerprints: nothing is learnt of a value but that it is the same.

use crate::compact_tree::{CompactTree, Keyed};
use crate::ids::{EnvironmentName, SecretId};
use crate::secret::fingerprints::{Fingerprint, Fingerprints};
use crate::secret::{Secret, Version, VersionState};
use imbl::OrdMap;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The newest versions by the fingerprints of their values and credentials. It follows from the secrets: no row of the digest, no piece of a snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReuseIndex {
    entries: CompactTree<Entry, Entry>,
    names: Arc<Vec<EnvironmentName>>,
    positions: OrdMap<EnvironmentName, u32>,
    /// How many secrets have a version that is not parsed yet.
    pub(crate) unparsed: usize,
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
    fn for_secret(secret: &Secret, environment: u32) -> impl Iterator<Item = Entry> {
        let (whole, credentials) =
            (secret.fingerprint(), secret.indexed_fingerprints().map_or(&[][..], Fingerprints::credentials));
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

    /// The newest version of `secret` is this from now on.
    pub(crate) fn add(&mut self, environment: &EnvironmentName, secret: &Secret) {
        self.unparsed += usize::from(secret.is_unparsed());
        for entry in Entry::for_secret(secret, self.position(environment)) {
            self.entries.insert(entry);
        }
    }

    /// A secret has changed.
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
