//! Events for snapshots, restores, recoveries and drills.

use super::{BRANCHES, Branch, Failover, Fork, ReservedVersions};
use crate::ids::{Revision, Stamp};
use crate::operation::Operation;
use crate::record::AuditTarget;
use serde::{Deserialize, Serialize};

/// An event in the replicated log. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecoveryEvent {
    /// A snapshot was completely written to its backup location.
    SnapshotSaved(Box<SavedSnapshot>),
    /// A scheduled snapshot failed.
    SnapshotFailed {
        /// The backup location.
        to: String,
        /// What went wrong.
        why: String,
    },
    /// The first record after a restore from a snapshot. All earlier tokens and wrapping tokens are revoked.
    Restored(Box<Restored>),
    /// The first record after a recovery from quorum loss with one surviving node.
    Recovered(Box<Recovered>),
    /// The result of a restore drill.
    DrillReported(Box<Drill>),
    /// Snapshots were deleted from a backup location.
    SnapshotsPruned {
        /// The backup location.
        from: String,
        /// The number of deleted snapshots.
        count: u64,
        /// Their total size.
        bytes: u64,
    },
    /// Follows `Restored` or `Recovered`. Connections and stores are paused, because they may have newer values.
    Forked(Box<Fork>),
    /// Version numbers that a restore lost are not used again.
    VersionsReserved(Box<ReservedVersions>),
    /// Follows `Forked` if standbys were promoted by force.
    StandbyPromoted(Box<Failover>),
    /// The last records of an old node are in the backup location, and continue the chain.
    BranchKept(Box<Branch>),
    /// An operator declares that no node of an old primary runs any more.
    BranchClosed {
        /// Its epoch.
        epoch: u32,
    },
}

/// A snapshot in a backup set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedSnapshot {
    /// Its name in the set.
    pub file: String,
    /// The backup location, without credentials.
    pub to: String,
    /// The base revision of an incremental snapshot; `None` for a full one.
    pub after: Option<Revision>,
    /// The revision that it restores to.
    pub revision: Revision,
    /// The log index from which the next increment continues.
    pub log_index: u64,
    /// BLAKE3 of the file before its signature.
    pub digest: [u8; 32],
    /// The file size.
    pub bytes: u64,
    /// The number of secrets at `revision`.
    pub secrets: u64,
    /// Why a full snapshot was taken instead of an increment; otherwise empty.
    pub note: String,
}

/// The details of a cluster restore from snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The epoch that starts with it.
    pub epoch: u32,
    /// The epoch of the snapshot.
    pub from_epoch: u32,
    /// The newest restored record.
    pub revision: Revision,
    /// The log time of that record.
    pub stamp: Stamp,
    /// The snapshot files, in the order in which they were applied.
    pub files: Vec<String>,
    /// The backup location.
    pub from: String,
    /// BLAKE3 of the last file.
    pub digest: [u8; 32],
    /// The operator, as identified by the host.
    pub by: String,
}

/// The details of a recovery from quorum loss.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovered {
    /// The epoch that starts with it.
    pub epoch: u32,
    /// The surviving node.
    pub node: u64,
    /// The newest record that it had: later ones, if there were any, are lost.
    pub revision: Revision,
    /// The log time of that record.
    pub stamp: Stamp,
    /// The number of records that the node did not know to be committed. They are now treated as committed.
    pub unsure: u64,
    /// The ids of the lost members.
    pub lost: Vec<u64>,
    /// The operator, as identified by the host.
    pub by: String,
}

/// The result of a restore drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drill {
    /// Whether all checks passed.
    pub passed: bool,
    /// The backup location.
    pub from: String,
    /// The newest restored record.
    pub revision: Revision,
    /// The number of restored secrets.
    pub secrets: u64,
    /// The time from reading the first byte to serving the first secret.
    pub took_ms: u64,
    /// BLAKE3 of the report.
    pub report: [u8; 32],
}

impl RecoveryEvent {
    /// The operation under which the event is recorded.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self {
            RecoveryEvent::SnapshotSaved(_) => Operation::SnapshotSaved,
            RecoveryEvent::SnapshotFailed { .. } => Operation::SnapshotFailed,
            RecoveryEvent::Restored(_) => Operation::ClusterRestored,
            RecoveryEvent::Recovered(_) => Operation::ClusterRecovered,
            RecoveryEvent::DrillReported(_) => Operation::DrillReport,
            RecoveryEvent::SnapshotsPruned { .. } => Operation::SnapshotPruned,
            RecoveryEvent::Forked(_) => Operation::TimelineForked,
            RecoveryEvent::VersionsReserved(_) => Operation::VersionsReserved,
            RecoveryEvent::StandbyPromoted(_) => Operation::StandbyPromote,
            RecoveryEvent::BranchKept(_) => Operation::BranchKept,
            RecoveryEvent::BranchClosed { .. } => Operation::BranchClose,
        }
    }

    /// Whether the event changes the state, apart from advancing the revision.
    #[must_use]
    pub fn is_change(&self) -> bool {
        !matches!(self, RecoveryEvent::SnapshotsPruned { .. })
    }

    /// Estimates the size of its variable-length fields in the log, never far too low.
    #[must_use]
    pub fn varying_bytes(&self) -> usize {
        match self {
            RecoveryEvent::SnapshotSaved(saved) => saved.file.len() + saved.to.len() + saved.note.len(),
            RecoveryEvent::SnapshotFailed { to, why } => to.len() + why.len(),
            RecoveryEvent::Restored(restored) => {
                restored.from.len() + restored.by.len() + restored.files.iter().map(|file| file.len() + 4).sum::<usize>()
            }
            RecoveryEvent::Recovered(recovered) => recovered.by.len() + recovered.lost.len() * 9,
            RecoveryEvent::DrillReported(drill) => drill.from.len(),
            RecoveryEvent::SnapshotsPruned { from, .. } => from.len(),
            RecoveryEvent::Forked(fork) => fork.supersedes.len() * 5,
            RecoveryEvent::StandbyPromoted(failover) => failover.voters.len() * 9,
            RecoveryEvent::BranchKept(branch) => branch.voters.len() * 9,
            RecoveryEvent::BranchClosed { .. } => 0,
            RecoveryEvent::VersionsReserved(reserved) => {
                let secrets = reserved.secrets.iter();
                let keys = reserved.transit_keys.iter();
                secrets.map(|(path, ..)| path).chain(keys.map(|(key, _)| key)).map(|path| path.as_str().len() + 24).sum()
            }
        }
    }

    /// The environment, subject, secret and version for the audit record.
    #[must_use]
    pub fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            RecoveryEvent::SnapshotSaved(saved) => AuditTarget::system(&saved.file),
            RecoveryEvent::SnapshotFailed { to, .. } => AuditTarget::system(to),
            RecoveryEvent::Restored(restored) => AuditTarget::system(&restored.from),
            RecoveryEvent::Recovered(recovered) => AuditTarget::system(&recovered.by),
            RecoveryEvent::DrillReported(drill) => AuditTarget::system(&drill.from),
            RecoveryEvent::SnapshotsPruned { from, .. } => AuditTarget::system(from),
            RecoveryEvent::Forked(fork) => AuditTarget::system(fork.role().word()),
            RecoveryEvent::StandbyPromoted(failover) => {
                AuditTarget { version: failover.epoch.into(), ..AuditTarget::system("epoch") }
            }
            RecoveryEvent::BranchKept(branch) => AuditTarget { version: branch.epoch.into(), ..AuditTarget::system(BRANCHES) },
            RecoveryEvent::BranchClosed { epoch } => AuditTarget { version: (*epoch).into(), ..AuditTarget::system(BRANCHES) },
            RecoveryEvent::VersionsReserved(reserved) => {
                AuditTarget { environment: reserved.environment.as_str(), ..AuditTarget::system("") }
            }
        }
    }
}
