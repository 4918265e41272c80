//! The secrets and folders that a reader requested, and the results.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::value::Plain;

/// One secret, or one version of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct SecretId {
    pub(crate) environment: String,
    pub(crate) path: String,
    /// 0 means the newest.
    pub(crate) version: u64,
}

/// Everything below a prefix, which is empty or ends with `/`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Folder {
    pub(crate) environment: String,
    pub(crate) prefix: String,
}

impl Folder {
    pub(crate) fn contains(&self, environment: &str, path: &str) -> bool {
        self.environment == environment && path.starts_with(&self.prefix)
    }

    /// The part of `path` below this folder.
    pub(crate) fn relative<'a>(&self, path: &'a str) -> &'a str {
        path.strip_prefix(&self.prefix).unwrap_or(path)
    }

    /// The newest version of a secret in this folder.
    pub(crate) fn id(&self, path: &str) -> SecretId {
        SecretId { environment: self.environment.clone(), path: path.to_owned(), version: 0 }
    }
}

/// A value as it was read.
#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) plain: Plain,
    pub(crate) version: u64,
    pub(crate) read_at_ms: u64,
    /// When the version expires; 0 means never.
    pub(crate) expires_at_ms: u64,
}

/// The paths in a folder.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Listing {
    pub(crate) paths: Vec<String>,
    pub(crate) read_at_ms: u64,
}

/// Values and listings as they were read.
#[derive(Default)]
pub(crate) struct Snapshot {
    pub(crate) folders: BTreeMap<Folder, Listing>,
    pub(crate) secrets: BTreeMap<SecretId, Entry>,
}

impl Snapshot {
    /// When the oldest part was read.
    pub(crate) fn oldest_read_ms(&self) -> Option<u64> {
        self.secrets.values().map(|entry| entry.read_at_ms).chain(self.folders.values().map(|listing| listing.read_at_ms)).min()
    }
}

/// The requested secrets and folders, including denied and missing ones.
#[derive(Default)]
pub(crate) struct ReadSet {
    pub(crate) folders: BTreeSet<Folder>,
    pub(crate) secrets: BTreeSet<SecretId>,
    /// The subset of `secrets` to omit from watches: one denied path would fail the whole watch request.
    pub(crate) denied: BTreeSet<SecretId>,
    /// For each environment, the journal index of the first read. A watch from there misses no change.
    pub(crate) first_index: BTreeMap<String, u64>,
    /// The earliest expiry among the values. It is tracked because an expiry produces no watch event.
    pub(crate) first_expiry_ms: Option<u64>,
}
