//! Snapshots for disaster recovery: making them on this node, and putting them where they should lie.
//!
//! A full one is the node's own Raft snapshot: the same file. An increment is read from the log: the batches that were committed after the
//! state where another snapshot stands, which prove their place because they lead to the chain that the state has now.
//!
//! Between two snapshots the leader uploads changes every few seconds (`continuous`), and checks what the location restores
//! (`verification`). The rest of the cluster learns the results from the [`BackupTracker`].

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
pub use create::{Backups, StagedSnapshot};
pub use increment::IncrementBase;
pub use location::BackupLocation;
pub use manager::{AuditBackup, BackupManager, TO_CALLER, describe_snapshot};
pub use root_keys::RootKeysInUse;
pub use settings::{SealSource, SettingsBackup};
pub(crate) use settings_record::{RecordName, SavedSettings, SealParts, SettingsExport, SettingsRecord};
pub use takeover::Takeover;

/// Why there is no snapshot.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// It could not be made.
    #[error("cannot create a snapshot: {0}")]
    Create(String),
    /// It could not be put where it should lie.
    #[error(transparent)]
    Store(#[from] storage_backup::StoreError),
    /// Its place does not answer, such as a directory whose file server is away.
    #[error("{0} does not respond: check that its file server is up (`findmnt` shows which one)")]
    Unresponsive(String),
    /// The journal does not say so.
    #[error("the snapshot was saved, but could not be recorded in the journal: {0}")]
    Journal(String),
    /// This cluster may not write backups.
    #[error(transparent)]
    NotLive(#[from] crate::engine::NotLive),
    /// The location is not this cluster's.
    #[error("{0}")]
    NotOwner(String),
    /// This node cannot tell now whose the location is.
    #[error("{0}")]
    OwnerUnknown(String),
    /// Nobody said where.
    #[error("no backup location is configured: set backup.to, or save to a directory (holdfast snapshot save --to DIR)")]
    NoLocation,
}

fn create_error(error: impl std::fmt::Display) -> BackupError {
    BackupError::Create(error.to_string())
}
