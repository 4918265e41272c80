//! What can be asked about snapshots and restores.

use super::{BRANCHES, Branch, Drill, SavedSnapshot};
use crate::ids::EnvironmentName;
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// What a holder of a token asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RecoveryCommand {
    /// May it be done? The node that took the request does it once this is on the journal.
    Ask {
        operation: Operation,
        subject: String,
    },
    /// Bringing back what an environment held; each value that comes back is a write of its own besides.
    Restore {
        environment: EnvironmentName,
        subject: String,
    },
    ReportDrill(Drill),
    UploadBranch,
    CloseBranch {
        epoch: u32,
    },
}

/// What the cluster asks of itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RecoverySystemCommand {
    Saved(SavedSnapshot),
    Failed { to: String, why: String },
    Pruned { from: String, count: u64, bytes: u64 },
    KeepBranch(Branch),
}

impl RecoveryCommand {
    /// Operation, environment and subject, for the record of a request that is not done.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        match self {
            RecoveryCommand::Ask { operation, subject } => (*operation, String::new(), subject.clone()),
            RecoveryCommand::Restore { environment, subject } => {
                (Operation::SnapshotRestore, environment.to_string(), subject.clone())
            }
            RecoveryCommand::ReportDrill(drill) => (Operation::DrillReport, String::new(), drill.from.clone()),
            RecoveryCommand::UploadBranch => (Operation::BranchUpload, String::new(), BRANCHES.to_owned()),
            RecoveryCommand::CloseBranch { .. } => (Operation::BranchClose, String::new(), BRANCHES.to_owned()),
        }
    }
}

impl RecoverySystemCommand {
    /// Operation, environment and subject, for the record of a request that is not done.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        match self {
            RecoverySystemCommand::Saved(saved) => (Operation::SnapshotSaved, String::new(), saved.file.clone()),
            RecoverySystemCommand::Failed { to, .. } => (Operation::SnapshotFailed, String::new(), to.clone()),
            RecoverySystemCommand::Pruned { from, .. } => (Operation::SnapshotPruned, String::new(), from.clone()),
            RecoverySystemCommand::KeepBranch(_) => (Operation::BranchKept, String::new(), BRANCHES.to_owned()),
        }
    }
}
