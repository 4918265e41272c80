//! Where else a value is stored. Rotating or destroying one secret leaves those copies as they are.

use crate::areas::stores::{CopyState, StoreCopy};
use crate::decide::comparisons::visible_matches;
use crate::ids::{EnvironmentName, SecretId};
use crate::policy::{AccessContext, Capability};
use crate::secret::{Secret, VersionState};
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of secrets with the same value that are returned. API responses list fewer, and indicate that there are
/// more.
const EQUAL_MAX: usize = 4_000;

/// One version of a secret.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct ValueAt<'a> {
    pub environment: &'a EnvironmentName,
    pub secret: &'a Secret,
    pub version: u64,
}

/// A place that holds a value too.
#[derive(Clone, Copy, Debug)]
pub enum ValueCopy<'a> {
    /// The newest version of another secret, or another version of the same one.
    Secret(ValueAt<'a>),
    /// An external store, which may keep it as an earlier version.
    Store(&'a StoreCopy, CopyState),
    /// An external store, for a caller who may not list the secret's copies.
    UnnamedStore,
}

impl State {
    /// The known copies of these values that the caller may learn of, each with the value that it copies.
    ///
    /// It costs as much as there are equal values, and store copies in their environments.
    #[must_use]
    pub fn copies_of<'a>(&'a self, access: &AccessContext<'_>, values: &[ValueAt<'a>]) -> Vec<(ValueAt<'a>, ValueCopy<'a>)> {
        let equal = self.equal_values(access, values);
        let stored = self.store_copies(access, values.iter().copied().chain(equal.iter().map(|(_, copy)| *copy)));
        stored.into_iter().chain(equal.into_iter().map(|(value, copy)| (value, ValueCopy::Secret(copy)))).collect()
    }

    /// Whether [`copies_of`](State::copies_of) compares all secrets for this caller. It does not depend on any value.
    #[must_use]
    pub fn compares_all_values(&self, access: &AccessContext<'_>) -> bool {
        self.environments.keys().all(|name| {
            let may = |capability| self.authorize_all_under(access, capability, name, "").is_ok();
            self.is_unsealed_for(access, name, "") && may(Capability::Read)
        })
    }

    pub(in crate::decide) fn is_unsealed_for(
        &self,
        access: &AccessContext<'_>,
        environment: &EnvironmentName,
        path: &str,
    ) -> bool {
        self.check_unsealed_at(environment, path).is_ok()
            && self.check_protective_seal(Some(&access.token.accessor), environment, access.now).is_ok()
    }

    /// The caller needs `read` on both. Otherwise they could confirm a guess, or learn one value from the other.
    fn equal_values<'a>(&'a self, access: &AccessContext<'_>, values: &[ValueAt<'a>]) -> Vec<(ValueAt<'a>, ValueAt<'a>)> {
        let may_read = |at: &ValueAt<'_>| self.may_compare(access, at.environment, at.secret.path.as_str());
        let mut named: BTreeSet<_> = values.iter().map(|at| (at.secret.id, at.version)).collect();
        let mut searched = BTreeSet::new();
        let mut found = Vec::new();
        for value in values.iter().copied().filter(may_read) {
            let Some(fingerprint) = value.secret.version(value.version).and_then(|version| version.reuse.whole()) else {
                continue;
            };
            let own = value.secret.versions.iter();
            let own =
                own.filter(|version| version.state != VersionState::Destroyed && version.reuse.whole() == Some(fingerprint));
            let others = searched.insert(fingerprint).then(|| self.secrets_with(fingerprint)).into_iter().flatten();
            let others = others.filter_map(|(id, environment)| {
                let secret = self.environments.get(environment)?.secret_by_id(id)?;
                Some(ValueAt { environment, secret, version: secret.newest })
            });
            let equal = own
                .map(|version| ValueAt { version: version.number, ..value })
                .chain(visible_matches(others, may_read, EQUAL_MAX));
            found.extend(equal.filter(|copy| named.insert((copy.secret.id, copy.version))).map(|copy| (value, copy)));
        }
        found
    }

    /// Rows are matched by the secret's id, because a move leaves the copy under the old path.
    fn store_copies<'a>(
        &'a self,
        access: &AccessContext<'_>,
        values: impl Iterator<Item = ValueAt<'a>>,
    ) -> Vec<(ValueAt<'a>, ValueCopy<'a>)> {
        let mut oldest: BTreeMap<&EnvironmentName, BTreeMap<SecretId, ValueAt<'a>>> = BTreeMap::new();
        for value in values {
            let earliest = oldest.entry(value.environment).or_default().entry(value.secret.id).or_insert(value);
            earliest.version = earliest.version.min(value.version);
        }
        let mut found = Vec::new();
        for (environment, values) in oldest {
            let Some(env) = self.environments.get(environment) else { continue };
            let stores = self.areas.stores.of(environment);
            let visibility = self.list_filter(access, environment);
            for row in stores.all_copies() {
                let at_path = || env.secrets.get(&row.path).map(|secret| &**secret);
                let confirmed = values.get(&row.secret).filter(|value| row.version == 0 || row.version >= value.version);
                // A send without a reply may have arrived.
                let sent = || (row.intent > 0).then(at_path).flatten().and_then(|secret| values.get(&secret.id));
                let Some(value) = confirmed.or_else(sent) else { continue };
                let named = visibility.allows(row.path.as_str()).then(|| ValueCopy::Store(row, stores.state_of(row, at_path())));
                found.push((*value, named.unwrap_or(ValueCopy::UnnamedStore)));
            }
        }
        found
    }
}
