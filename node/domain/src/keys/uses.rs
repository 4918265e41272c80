//! Reference counts for environment key versions. A version that wraps no value can be retired.

use crate::ids::EnvironmentName;
use crate::secret::{Secret, VersionState};
use imbl::OrdMap;

/// The number of values per environment and key version. Derived from the secrets, so it is in neither the digest nor snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeyUses {
    counts: OrdMap<(EnvironmentName, u32), u64>,
}

/// The number of one secret's values per key version. It nearly always has one entry.
pub(crate) type Tally = Vec<(u32, u64)>;

/// Counts a secret's values by key version. Destroyed versions have no value.
pub(crate) fn tally(secret: &Secret) -> Tally {
    let mut tally = Tally::with_capacity(1);
    for version in secret.versions.iter().filter(|version| version.state != VersionState::Destroyed) {
        let key = version.seal.key_version;
        match tally.iter_mut().find(|(known, _)| *known == key) {
            Some((_, count)) => *count += 1,
            None => tally.push((key, 1)),
        }
    }
    tally
}

impl KeyUses {
    pub(crate) fn count(&self, environment: &EnvironmentName, version: u32) -> u64 {
        self.counts.get(&(environment.clone(), version)).copied().unwrap_or(0)
    }

    /// Updates the counts after a secret's tally changed from `before` to `after`.
    pub(crate) fn update(&mut self, environment: &EnvironmentName, before: &Tally, after: &Tally) {
        if before == after {
            return;
        }
        for (version, count) in after {
            *self.counts.entry((environment.clone(), *version)).or_default() += count;
        }
        for (version, count) in before {
            let key = (environment.clone(), *version);
            let left = self.count(environment, *version).saturating_sub(*count);
            if left == 0 {
                self.counts.remove(&key)
            } else {
                self.counts.insert(key, left)
            };
        }
    }
}
