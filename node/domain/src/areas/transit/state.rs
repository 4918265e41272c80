//! All named keys, as the records have made them.

use super::command::{TransitCommand, TransitUpkeep};
use super::event::TransitEvent;
use super::key::{Brought, KeyVersion, Terms, TransitKey};
use super::operation::Target;
use crate::areas::Area;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::limits;
use crate::policy::vault_settings::HOME;
use crate::record::{At, Digest};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

type Home = OrdMap<SecretPath, Arc<TransitKey>>;

/// The part of the state that is about named keys. A persistent structure: a clone costs nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transit {
    homes: OrdMap<EnvironmentName, Home>,
}

/// One row of it. The terms of a key come before its versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum TransitRow {
    Key(EnvironmentName, SecretPath, Terms),
    Version(EnvironmentName, SecretPath, Arc<KeyVersion>),
    Brought(EnvironmentName, SecretPath, Arc<Brought>),
    Reserved(EnvironmentName, SecretPath, u32),
}

impl Transit {
    /// The key with this name.
    #[must_use]
    pub fn key(&self, environment: &EnvironmentName, key: &SecretPath) -> Option<&Arc<TransitKey>> {
        self.homes.get(environment)?.get(key)
    }

    /// The keys of an environment, by name.
    pub fn keys(&self, environment: &EnvironmentName) -> impl Iterator<Item = (&SecretPath, &Arc<TransitKey>)> {
        self.homes.get(environment).into_iter().flatten()
    }

    /// The oldest version to keep of a key that signs who somebody is, where there are many older ones: its versions are believed for ten times
    /// as long at most as one of them signs.
    #[must_use]
    pub fn surplus(&self, environment: &EnvironmentName, key: &SecretPath) -> Option<u32> {
        let known = self.key(environment, key).filter(|_| signs_identity_tokens(environment, key))?;
        let is_full = known.versions.len() >= 2 * limits::SIGNING_VERSIONS_KEPT;
        is_full.then(|| known.newest().saturating_sub(u32::try_from(limits::SIGNING_VERSIONS_KEPT).unwrap_or(u32::MAX)))
    }

    /// When the cluster adds the next version of a key.
    #[must_use]
    pub fn due(&self, environment: &EnvironmentName, key: &SecretPath) -> Option<crate::ids::Stamp> {
        let known = self.key(environment, key)?;
        if signs_identity_tokens(environment, key) { known.signing_schedule().1 } else { known.due() }
    }

    /// How many keys an environment has.
    #[must_use]
    pub fn count(&self, environment: &EnvironmentName) -> usize {
        self.homes.get(environment).map_or(0, OrdMap::len)
    }

    /// Makes a key skip the version numbers up to `newest`.
    pub(crate) fn reserve(
        &mut self,
        environment: &EnvironmentName,
        name: &SecretPath,
        newest: u32,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let key = self.homes.get_mut(environment).and_then(|home| home.get_mut(name)).ok_or("its key does not exist")?;
        let row = |newest| TransitRow::Reserved(environment.clone(), name.clone(), newest);
        digest.add(Self::ROWS, &row(newest));
        if let Some(old) = Arc::make_mut(key).reserved.replace(newest) {
            digest.subtract(Self::ROWS, &row(old));
        }
        Ok(())
    }

    fn put(&mut self, on: &Target, key: TransitKey) {
        self.homes.entry(on.environment.clone()).or_default().insert(on.key.clone(), Arc::new(key));
    }

    /// Changes a key that is there.
    fn change(
        &mut self,
        on: &Target,
        change: impl FnOnce(&mut TransitKey) -> Result<(), &'static str>,
    ) -> Result<(), &'static str> {
        let known = self.key(&on.environment, &on.key).ok_or("its key does not exist")?;
        let mut key = TransitKey::clone(known);
        change(&mut key)?;
        self.put(on, key);
        Ok(())
    }
}

/// Rows of one key in the digest.
struct Rows<'a> {
    on: &'a Target,
    digest: &'a mut Digest,
}

impl Rows<'_> {
    fn terms(&self, terms: &Terms) -> TransitRow {
        TransitRow::Key(self.on.environment.clone(), self.on.key.clone(), terms.clone())
    }

    fn version(&self, version: &Arc<KeyVersion>) -> TransitRow {
        TransitRow::Version(self.on.environment.clone(), self.on.key.clone(), version.clone())
    }

    fn brought(&self, brought: &Arc<Brought>) -> TransitRow {
        TransitRow::Brought(self.on.environment.clone(), self.on.key.clone(), brought.clone())
    }

    fn swap_brought(&mut self, key: &mut TransitKey, new: &Brought) {
        let new = Arc::new(new.clone());
        self.add(&self.brought(&new));
        if let Some(old) = key.brought.replace(new) {
            self.subtract(&self.brought(&old));
        }
    }

    fn add(&mut self, row: &TransitRow) {
        self.digest.add(Transit::ROWS, row);
    }

    fn subtract(&mut self, row: &TransitRow) {
        self.digest.subtract(Transit::ROWS, row);
    }

    fn swap_terms(&mut self, old: &mut Terms, new: Terms) {
        self.subtract(&self.terms(old));
        self.add(&self.terms(&new));
        *old = new;
    }

    fn place(&mut self, key: &mut TransitKey, version: &Arc<KeyVersion>) {
        self.add(&self.version(version));
        if let Some(old) = key.versions.insert(version.number, version.clone()) {
            self.subtract(&self.version(&old));
        }
    }
}

/// A version that is new was made when its record was.
fn stamped(version: &Arc<KeyVersion>, at: &At<'_>) -> Arc<KeyVersion> {
    match version.created {
        Stamp(0) => Arc::new(KeyVersion { created: at.stamp, ..KeyVersion::clone(version) }),
        _ => version.clone(),
    }
}

impl Area for Transit {
    type Command = TransitCommand;
    type Upkeep = TransitUpkeep;
    type Event = TransitEvent;
    type Row = TransitRow;

    const ROWS: u8 = 200;

    fn fold(&mut self, event: &TransitEvent, at: &At<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            TransitEvent::Used { .. } => Ok(()),
            TransitEvent::Created { on, terms, versions } => {
                if self.key(&on.environment, &on.key).is_some() {
                    return Err("its key exists already");
                }
                let mut rows = Rows { on, digest };
                rows.add(&rows.terms(terms));
                let mut key = TransitKey { terms: terms.clone(), ..TransitKey::default() };
                versions.iter().for_each(|version| rows.place(&mut key, &stamped(version, at)));
                self.put(on, key);
                Ok(())
            }
            TransitEvent::Configured { on, terms } => self.change(on, |key| {
                Rows { on, digest }.swap_terms(&mut key.terms, terms.clone());
                Ok(())
            }),
            TransitEvent::Rotated { on, version } => self.change(on, |key| {
                if version.number != key.next_version() {
                    return Err("its version is not the next");
                }
                Rows { on, digest }.place(key, &stamped(version, at));
                Ok(())
            }),
            TransitEvent::Trimmed { on, oldest } => self.change(on, |key| {
                let mut rows = Rows { on, digest };
                let (gone, kept): (OrdMap<_, _>, OrdMap<_, _>) =
                    key.versions.clone().into_iter().partition(|(number, _)| number < oldest);
                gone.values().for_each(|version| rows.subtract(&rows.version(version)));
                key.versions = kept;
                let terms = Terms { min_available: *oldest, ..key.terms.clone() };
                rows.swap_terms(&mut key.terms, terms);
                Ok(())
            }),
            TransitEvent::Deleted { on } => {
                let home = self.homes.get_mut(&on.environment).ok_or("its environment has no keys")?;
                let gone = home.remove(&on.key).ok_or("its key does not exist")?;
                let mut rows = Rows { on, digest };
                rows.subtract(&rows.terms(&gone.terms));
                gone.versions.values().for_each(|version| rows.subtract(&rows.version(version)));
                gone.brought.iter().for_each(|brought| rows.subtract(&rows.brought(brought)));
                if let Some(newest) = gone.reserved {
                    rows.subtract(&TransitRow::Reserved(on.environment.clone(), on.key.clone(), newest));
                }
                Ok(())
            }
            TransitEvent::Imported { on, version, brought } => self.change(on, |key| {
                let mut rows = Rows { on, digest };
                rows.place(key, &stamped(version, at));
                rows.swap_brought(key, brought);
                Ok(())
            }),
            TransitEvent::Kept { on, versions } => self.change(on, |key| {
                let mut rows = Rows { on, digest };
                for (number, sealed) in versions {
                    let known = key.versions.get(number).ok_or("its version does not exist")?;
                    if known.sealed.seal.value_id != sealed.seal.value_id {
                        return Err("it is not the key that it seals anew");
                    }
                    let version = KeyVersion { sealed: sealed.clone(), ..KeyVersion::clone(known) };
                    rows.place(key, &Arc::new(version));
                }
                Ok(())
            }),
        }
    }

    fn rows(&self) -> impl Iterator<Item = TransitRow> + '_ {
        self.homes.iter().flat_map(|(environment, home)| {
            home.iter().flat_map(move |(name, key)| {
                let versions = key
                    .versions
                    .values()
                    .map(move |version| TransitRow::Version(environment.clone(), name.clone(), version.clone()));
                let brought = key.brought.iter().cloned();
                let brought = brought.map(move |brought| TransitRow::Brought(environment.clone(), name.clone(), brought));
                let terms = TransitRow::Key(environment.clone(), name.clone(), key.terms.clone());
                let reserved = key.reserved.map(|newest| TransitRow::Reserved(environment.clone(), name.clone(), newest));
                std::iter::once(terms).chain(versions).chain(brought).chain(reserved)
            })
        })
    }

    fn take(&mut self, row: TransitRow) {
        match row {
            TransitRow::Key(environment, name, terms) => {
                let key = TransitKey { terms, ..TransitKey::default() };
                self.homes.entry(environment).or_default().insert(name, Arc::new(key));
            }
            TransitRow::Version(environment, name, version) => {
                let key = self.homes.entry(environment).or_default().entry(name).or_default();
                Arc::make_mut(key).versions.insert(version.number, version);
            }
            TransitRow::Reserved(environment, name, newest) => {
                let key = self.homes.entry(environment).or_default().entry(name).or_default();
                Arc::make_mut(key).reserved = Some(newest);
            }
            TransitRow::Brought(environment, name, brought) => {
                let key = self.homes.entry(environment).or_default().entry(name).or_default();
                Arc::make_mut(key).brought = Some(brought);
            }
        }
    }

    fn new_names<'a>(&self, event: &'a TransitEvent) -> Vec<&'a str> {
        match event {
            TransitEvent::Created { on, .. } if self.key(&on.environment, &on.key).is_none() => vec![on.key.as_str()],
            _ => Vec::new(),
        }
    }

    fn sealed_by(&self, environment: &EnvironmentName, version: u32) -> Option<&'static str> {
        let mut versions = self.keys(environment).flat_map(|(_, key)| key.versions.values());
        versions.any(|known| known.sealed.seal.key_version == version).then_some("a transit key")
    }
}

fn signs_identity_tokens(environment: &EnvironmentName, key: &SecretPath) -> bool {
    environment.as_str() == HOME && key.as_str().starts_with("identity/")
}
