//! Self-repair reports and state divergence checks. They are recorded in the journal, and do not change the state.

use crate::ids::Revision;
use crate::limits;
use crate::operation::Operation;
use crate::record::AuditTarget;
use serde::{Deserialize, Serialize};

/// The part of a node's storage that is repaired. New variants are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum RepairPart {
    /// Records of its journal.
    Journal,
    /// A snapshot.
    Snapshot,
    /// The ciphertext of one value.
    Value,
    /// A database.
    Database,
    /// Its state, which has diverged from the other members'.
    State,
    /// Its Raft log or vote, which no peer can supply. The node stays out of the cluster.
    Log,
    /// Its copy of the seal file.
    Seal,
    /// Its node identity file.
    Identity,
}

impl RepairPart {
    /// All variants.
    pub const ALL: &[RepairPart] = &[
        RepairPart::Journal,
        RepairPart::Snapshot,
        RepairPart::Value,
        RepairPart::Database,
        RepairPart::State,
        RepairPart::Log,
        RepairPart::Seal,
        RepairPart::Identity,
    ];

    /// Its user-facing name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            RepairPart::Journal => "journal",
            RepairPart::Snapshot => "snapshot",
            RepairPart::Value => "value",
            RepairPart::Database => "database",
            RepairPart::State => "state",
            RepairPart::Log => "log",
            RepairPart::Seal => "seal",
            RepairPart::Identity => "identity",
        }
    }
}

/// The progress of a repair.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RepairStep {
    /// Damage was found.
    Began {
        found: String,
    },
    Done,
    /// The repair failed. It is retried, but needs an operator's attention.
    Failed {
        why: String,
    },
}

/// An event in the replicated log. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RepairEvent {
    Repair {
        /// `node-<id>`.
        node: String,
        part: RepairPart,
        step: RepairStep,
    },
    /// The leader's state digest at an earlier revision. A node that had a different digest there has diverged.
    StateChecked { revision: Revision, digest: [u8; 32] },
}

/// A repair report or state check, which a node issues without a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RepairSystemCommand {
    Report { node: u64, part: RepairPart, step: RepairStep },
    CheckState { revision: Revision, digest: [u8; 32] },
}

impl RepairEvent {
    /// The operation under which the event is recorded.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self {
            RepairEvent::Repair { step, .. } => step.operation(),
            RepairEvent::StateChecked { .. } => Operation::StateCheck,
        }
    }

    /// Estimates the size of its variable-length fields in the log, never far too low.
    #[must_use]
    pub fn varying_bytes(&self) -> usize {
        match self {
            RepairEvent::Repair { step: RepairStep::Began { found: text } | RepairStep::Failed { why: text }, .. } => text.len(),
            _ => 0,
        }
    }

    /// The environment, subject, secret and version for the audit record.
    #[must_use]
    pub fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            RepairEvent::Repair { node, .. } => AuditTarget::system(node),
            RepairEvent::StateChecked { revision, .. } => AuditTarget { version: revision.0, ..AuditTarget::system("state") },
        }
    }
}

impl RepairStep {
    fn operation(&self) -> Operation {
        match self {
            RepairStep::Began { .. } => Operation::RepairBegin,
            RepairStep::Done => Operation::RepairDone,
            RepairStep::Failed { .. } => Operation::RepairFail,
        }
    }

    pub(crate) fn truncate(self) -> RepairStep {
        let truncate = |text| limits::truncate(text, limits::ALERT_TEXT_BYTES_MAX);
        match self {
            RepairStep::Began { found } => RepairStep::Began { found: truncate(found) },
            RepairStep::Failed { why } => RepairStep::Failed { why: truncate(why) },
            RepairStep::Done => RepairStep::Done,
        }
    }
}

impl RepairSystemCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        match self {
            RepairSystemCommand::Report { node, step, .. } => (step.operation(), String::new(), format!("node-{node}")),
            RepairSystemCommand::CheckState { .. } => (Operation::StateCheck, String::new(), "state".to_owned()),
        }
    }
}
