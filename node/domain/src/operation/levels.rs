//! Feature levels, the level that each operation requires, and predicates that classify operations.

use super::{Flag, Operation};

/// From this feature level on, a rule for secrets signs no certificate, and the state records changes of the seal.
pub const SAFE_DEFAULTS_LEVEL: u32 = 20;
/// This build's feature level.
pub const NEWEST_LEVEL: u32 = 20;
/// The first operation number that the previous release does not know. A release that raises [`NEWEST_LEVEL`] sets it above the
/// numbers of its predecessor.
const FIRST_NEW_OPERATION: u16 = 1080;

impl Operation {
    /// Whether it is requested with the shared command for journal queries.
    #[must_use]
    pub fn is_journal_query(self) -> bool {
        self.has(Flag::OfJournal)
    }

    /// Whether it changes a setting of the Vault API, and is recorded beside the write of the secret that stores it.
    #[must_use]
    pub fn is_vault_setting(self) -> bool {
        (Operation::MountPut as u16..=Operation::NamespaceDelete as u16).contains(&(self as u16))
    }

    /// Whether it saves, lists or prunes snapshots.
    #[must_use]
    pub fn is_snapshot_request(self) -> bool {
        self.has(Flag::OfSnapshots)
    }

    /// Whether it shows the cluster's status or manages its members.
    #[must_use]
    pub fn is_cluster_request(self) -> bool {
        self.has(Flag::OfCluster)
    }
}

impl Operation {
    /// The feature level that the operation requires, or 0 if every member knows it. Older builds cannot decode its number.
    #[must_use]
    pub fn level(self) -> u32 {
        if self as u16 >= FIRST_NEW_OPERATION { NEWEST_LEVEL } else { 0 }
    }

    /// Whether its subject is a prefix, so that a permission for anything below it is enough.
    #[must_use]
    pub fn has_prefix_subject(self) -> bool {
        self.has(Flag::Below)
    }

    /// Whether its response shows the current state of the object that it changed.
    pub(crate) fn returns_current_state(self) -> bool {
        self.has(Flag::Shown)
    }

    /// Whether it shows key status, or starts a change of the root key or seal.
    #[must_use]
    pub fn is_key_request(self) -> bool {
        self.has(Flag::OfKeys)
    }
}
