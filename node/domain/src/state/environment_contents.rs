//! What the state stores for one environment: its identity, its keys and its secrets.

use crate::compact_tree::CompactTree;
use crate::folder::Folder;
use crate::ids::{EnvironmentId, EnvironmentName, SecretId, SecretPath, Stamp};
use crate::record::Table;
use crate::rejection::{ObjectKind, Rejection};
use crate::schemas;
use crate::secret::{Secret, Secrets};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One environment and its secrets.
#[derive(Clone, Debug)]
pub struct Environment {
    /// Its name, id and keys, which rarely change.
    pub metadata: Arc<EnvironmentMetadata>,
    /// By path, in order.
    pub secrets: Secrets,
    /// Paths that a secret was moved away from, with its newest version at that time. Version numbers at a path never decrease,
    /// so a conditional write cannot match a different secret. Invariant: disjoint from the paths of `secrets`.
    pub vacated: Table<VacatedRows>,
    /// Paths whose newest versions a restore has lost, until they are written again.
    pub reserved: Table<ReservedRows>,
    /// Invariant: derived from `secrets`.
    pub(super) by_id: CompactTree<SecretId, Arc<Secret>>,
}

/// Records what a path held before a move or a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PathTombstone {
    /// The secret that was there.
    pub secret: SecretId,
    /// Its newest version then.
    pub newest: u64,
}

schemas! {
    pub VacatedRows(6) = |env: &EnvironmentName, path: &SecretPath, tombstone: &PathTombstone| (env, path, tombstone);
    pub ReservedRows(7) = |env: &EnvironmentName, path: &SecretPath, tombstone: &PathTombstone| (env, path, tombstone);
}

impl Environment {
    /// An environment without secrets.
    pub(crate) fn new(metadata: Arc<EnvironmentMetadata>) -> Environment {
        Environment {
            metadata,
            secrets: Secrets::default(),
            vacated: Table::default(),
            reserved: Table::default(),
            by_id: CompactTree::default(),
        }
    }

    /// Secrets that were changed, added or moved away since `before`. The cost is proportional to the changes.
    pub fn changed_since<'a>(&'a self, before: &'a Environment) -> impl Iterator<Item = &'a Arc<Secret>> {
        self.secrets.changed_since(&before.secrets)
    }

    /// Looks up a secret by id.
    #[must_use]
    pub fn secret_by_id(&self, id: SecretId) -> Option<&Arc<Secret>> {
        self.by_id.get(&id)
    }

    /// Inserts or replaces a secret. After a move, the caller must have removed it from its old path.
    pub(crate) fn insert(&mut self, secret: Arc<Secret>) {
        self.by_id.insert(secret.clone());
        self.secrets.insert(secret);
    }

    /// The first version number of a secret that is created at this path.
    #[must_use]
    pub fn first_version(&self, path: &SecretPath) -> u64 {
        self.tombstones_at(path).map(|earlier| earlier.newest).max().unwrap_or(0) + 1
    }

    /// The number of the next version that is written to this path.
    #[must_use]
    pub fn next_version(&self, path: &SecretPath) -> u64 {
        self.first_version(path).max(self.secrets.get(path).map_or(0, |secret| secret.newest + 1))
    }

    /// The tombstones that a move or a restore has left at this path.
    pub fn tombstones_at(&self, path: &SecretPath) -> impl Iterator<Item = &PathTombstone> {
        self.vacated.get(path).into_iter().chain(self.reserved.get(path))
    }

    /// The secret at this path.
    ///
    /// # Errors
    /// If there never was one, or it was moved away.
    pub fn secret(&self, path: &SecretPath) -> Result<&Arc<Secret>, Rejection> {
        self.secrets.get(path).ok_or_else(|| Rejection::missing(ObjectKind::Secret, path))
    }

    /// Secrets below a folder whose path comes after `cursor`, in order.
    pub fn under<'a>(&'a self, folder: &Folder, cursor: &str) -> impl Iterator<Item = &'a Arc<Secret>> {
        self.secrets
            .values_from(cursor.max(folder.as_str()))
            .skip_while(move |secret| secret.path.as_str() == cursor)
            .take_while(move |secret| folder.contains(secret.path.as_str()))
    }
}

/// The identity and keys of an environment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnvironmentMetadata {
    /// Its name.
    pub name: EnvironmentName,
    /// What its keys and ciphertexts are bound to.
    pub id: EnvironmentId,
    /// Free text.
    pub description: String,
    /// When it was created.
    pub created: Stamp,
    /// Its key versions, each wrapped by the root key, ascending.
    pub keys: Vec<(u32, Bytes)>,
}

impl EnvironmentMetadata {
    /// The newest version of its key, which seals new values; 0 where it has none.
    #[must_use]
    pub fn newest_key(&self) -> u32 {
        self.keys.last().map_or(0, |(version, _)| *version)
    }
}
