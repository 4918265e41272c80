//! Commands for snapshots and restores.

use super::{BRANCHES, Branch, Drill, SavedSnapshot};
use crate::ids::EnvironmentName;
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// A command from an authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RecoveryCommand {
    /// Authorizes an operation, which the receiving node performs once this is recorded in the journal.
    Ask {
        operation: Operation,
        subject: String,
    },
    /// Authorizes restoring an environment's secrets. Each restored value is a separate write.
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

/// A command that the cluster issues itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RecoverySystemCommand {
    Saved(SavedSnapshot),
    Failed { to: String, why: String },
    Pruned { from: String, count: u64, bytes: u64 },
    KeepBranch(Branch),
}

impl RecoveryCommand {
    /// The operation, environment and subject to record if the command is refused.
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
    /// The operation, environment and subject to record if the command is refused.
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
