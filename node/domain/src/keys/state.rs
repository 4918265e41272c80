//! The replicated state of encryption keys and seals.

use super::uses::KeyUses;
use crate::ids::{EnvironmentName, PrincipalName, Stamp};
use crate::record::{DigestBuilder, Schema, Single, Table, variant};
use crate::rejection::{Reason, Rejection};
use crate::schemas;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The root key version of a new cluster.
pub(crate) const FIRST_ROOT: u32 = 1;

/// Key versions and seal status. It uses persistent collections, so cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct KeysState {
    /// The version of the root key that everything is wrapped by. `FIRST_ROOT` has no row.
    pub(crate) root: Single<RootRow>,
    /// The versions of the system key, wrapped by the root key.
    pub(crate) system: Table<SystemRows>,
    pub(crate) sealed: Table<SealedRows>,
    pub(crate) seal: Single<SealRow>,
    /// When the seal file last changed. Changes below `SAFE_DEFAULTS_LEVEL` are not recorded.
    pub(crate) seal_changed: Single<SealChangedRow>,
    /// When a version of an environment's key was added, for all but the first.
    pub(crate) added: Table<AddedRows>,
    /// The newest key version of each deleted environment, and when it was deleted.
    pub(crate) deleted: Table<DeletedRows>,
    /// Derived from the secrets.
    pub(crate) uses: KeyUses,
}

/// Records that an environment is sealed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnvironmentSeal {
    /// When it was sealed.
    pub since: Stamp,
    /// Who sealed it.
    pub by: PrincipalName,
}

/// Describes the seal that protects the root key. It contains no key material.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealMetadata {
    /// `key-file`, `passphrase`, `shamir` …
    pub kind: String,
    /// How many shares there are; 0 where there are none.
    pub shares: u32,
    /// The number of shares required to unseal.
    pub threshold: u32,
    /// The id of the share set, in hexadecimal.
    pub set: String,
    /// Incremented with each change of the seal file.
    pub generation: u64,
}

/// One row of this state in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeysRow {
    Root(u32),
    System(u32, Bytes),
    Sealed(EnvironmentName, EnvironmentSeal),
    Seal(SealMetadata),
    Added(EnvironmentName, u32, Stamp),
    Deleted(EnvironmentName, u32, Stamp),
    SealChanged(Stamp),
}

schemas! {
    pub(crate) RootRow(16) = |version: &u32| KeysRow::Root(*version);
    pub(crate) SystemRows(17) = |version: &u32, wrapped: &Bytes| KeysRow::System(*version, wrapped.clone());
    pub(crate) SealedRows(18) = |name: &EnvironmentName, seal: &EnvironmentSeal| KeysRow::Sealed(name.clone(), seal.clone());
    pub(crate) SealRow(19) = |seal: &SealMetadata| variant(3, seal);
    pub(crate) AddedRows(20) = |key: &(EnvironmentName, u32), at: &Stamp| KeysRow::Added(key.0.clone(), key.1, *at);
    pub(crate) DeletedRows(21) = |name: &EnvironmentName, last: &(u32, Stamp)| KeysRow::Deleted(name.clone(), last.0, last.1);
    pub(crate) SealChangedRow(22) = |at: &Stamp| KeysRow::SealChanged(*at);
}

impl KeysState {
    /// The version of the root key that everything is wrapped by.
    #[must_use]
    pub fn root(&self) -> u32 {
        self.root.unwrap_or(FIRST_ROOT)
    }

    /// Versions of the system's key, wrapped by the root key, ascending.
    pub fn system(&self) -> impl Iterator<Item = (u32, &Bytes)> {
        self.system.iter().map(|(version, wrapped)| (*version, wrapped))
    }

    /// When and by whom an environment was sealed; `None` if it is not sealed.
    #[must_use]
    pub fn sealed(&self, environment: &EnvironmentName) -> Option<&EnvironmentSeal> {
        self.sealed.get(environment)
    }

    /// The most recently recorded seal metadata.
    #[must_use]
    pub fn seal(&self) -> Option<&SealMetadata> {
        self.seal.as_ref()
    }

    /// When the seal file last changed, which outdates the copies that are kept for restores.
    #[must_use]
    pub fn seal_changed_at(&self) -> Option<Stamp> {
        *self.seal_changed
    }

    /// How many values of an environment have data keys that this version of its key wraps.
    #[must_use]
    pub fn uses(&self, environment: &EnvironmentName, version: u32) -> u64 {
        self.uses.count(environment, version)
    }

    /// When a version of an environment's key was added; `None` for the first.
    #[must_use]
    pub fn added_at(&self, environment: &EnvironmentName, version: u32) -> Option<Stamp> {
        self.added.get(&(environment.clone(), version)).copied()
    }

    /// Whether an environment of this name was deleted, and not created again.
    #[must_use]
    pub fn was_deleted(&self, environment: &EnvironmentName) -> bool {
        self.deleted.contains_key(environment)
    }

    /// Checks that the environment is not sealed.
    ///
    /// # Errors
    /// If it is sealed. The error says how to unseal it.
    pub fn check_unsealed(&self, environment: &EnvironmentName) -> Result<(), Rejection> {
        if self.sealed.is_empty() || !self.sealed.contains_key(environment) {
            return Ok(());
        }
        Err(Reason::SealedEnvironment { environment: environment.to_string() }.into())
    }

    /// Iterates over all snapshot rows.
    pub(crate) fn rows(&self) -> impl Iterator<Item = KeysRow> + '_ {
        let root = self.root.map(KeysRow::Root);
        let system = self.system.iter().map(|(version, wrapped)| KeysRow::System(*version, wrapped.clone()));
        let sealed = self.sealed.iter().map(|(name, seal)| KeysRow::Sealed(name.clone(), seal.clone()));
        let added = self.added.iter().map(|((name, version), stamp)| KeysRow::Added(name.clone(), *version, *stamp));
        let deleted = self.deleted.iter().map(|(name, (version, stamp))| KeysRow::Deleted(name.clone(), *version, *stamp));
        let seal = self.seal().cloned().map(KeysRow::Seal).into_iter().chain(self.seal_changed_at().map(KeysRow::SealChanged));
        root.into_iter().chain(system).chain(sealed).chain(seal).chain(added).chain(deleted)
    }

    /// Loads one snapshot row.
    pub(crate) fn load_row(&mut self, row: KeysRow) {
        match row {
            KeysRow::Root(version) => self.root.load(version),
            KeysRow::System(version, wrapped) => self.system.load(version, wrapped),
            KeysRow::Sealed(name, seal) => self.sealed.load(name, seal),
            KeysRow::Deleted(name, version, stamp) => self.deleted.load(name, (version, stamp)),
            KeysRow::Seal(seal) => self.seal.load(seal),
            KeysRow::SealChanged(at) => self.seal_changed.load(at),
            KeysRow::Added(name, version, stamp) => self.added.load((name, version), stamp),
        }
    }

    /// Adds all rows to a digest that is being recomputed.
    pub(crate) fn add_rows(&self, digest: &mut DigestBuilder) {
        for row in self.rows() {
            let kind = match &row {
                KeysRow::Root(_) => RootRow::KIND,
                KeysRow::System(..) => SystemRows::KIND,
                KeysRow::Sealed(..) => SealedRows::KIND,
                KeysRow::Seal(_) => SealRow::KIND,
                KeysRow::SealChanged(_) => SealChangedRow::KIND,
                KeysRow::Added(..) => AddedRows::KIND,
                KeysRow::Deleted(..) => DeletedRows::KIND,
            };
            digest.add(kind, &row);
        }
    }
}
