//! Snapshots for disaster recovery: creates them on this node, and uploads them to the backup location.
//!
//! A full snapshot is the node's own Raft snapshot file. An increment consists of the log batches committed since another
//! snapshot. It is valid if they lead to the state's current chain hash.
//!
//! Between two snapshots the leader uploads changes every few seconds (`continuous`), and checks what the location restores
//! (`verification`). The rest of the cluster learns the results from the [`BackupTracker`].
//!
//! Because a full snapshot is a Raft snapshot, there is one format to write, read and corrupt in tests, and a cluster is restored
//! from the same kind of file that its nodes start from every day.

mod continuous;
mod create;
mod divergence;
mod increment;
mod location;
mod manager;
mod ownership;
mod renewal;
mod root_keys;
mod settings;
mod settings_record;
mod takeover;
mod verification;

pub use crate::engine::backup_tracker::{BackupProgress, BackupTracker, backup_service};
pub use create::{BackupSources, Backups, StagedSnapshot};
pub use increment::IncrementBase;
pub use location::BackupLocation;
pub use manager::{AuditBackup, BackupManager, TO_CALLER, describe_snapshot};
pub use root_keys::RootKeysInUse;
pub use settings::{SealSource, SettingsBackup};
pub(crate) use settings_record::{RecordName, SavedSettings, SealParts, SettingsExport, SettingsRecord};
pub use takeover::Takeover;

/// Why a backup operation failed.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The snapshot could not be created.
    #[error("cannot create a snapshot: {0}")]
    Create(String),
    /// A request to the backup store failed.
    #[error(transparent)]
    Store(#[from] storage_backup::StoreError),
    /// The location does not respond, such as a directory whose file server is down.
    #[error("{0} does not respond: check that its file server is up (`findmnt` shows which one)")]
    Unresponsive(String),
    /// The result could not be recorded in the journal.
    #[error("the snapshot was saved, but could not be recorded in the journal: {0}")]
    Journal(String),
    /// This cluster may not write backups.
    #[error(transparent)]
    NotLive(#[from] crate::engine::NotLive),
    /// The location is not this cluster's.
    #[error("{0}")]
    NotOwner(String),
    /// This node cannot currently determine who owns the location.
    #[error("{0}")]
    OwnerUnknown(String),
    /// No backup location is configured.
    #[error("no backup location is configured: set backup.to, or save to a directory (holdfast snapshot save --to DIR)")]
    NoLocation,
}

fn create_error(error: impl std::fmt::Display) -> BackupError {
    BackupError::Create(error.to_string())
}
