//! Client and system commands for detection and protection.

use super::{Finding, RuleChange, RuleKind};
use crate::areas::Described;
use crate::ids::{EnvironmentName, SecretId, SecretPath};
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// Policies refer to a rule by this system path and its name.
pub const RULES_FOLDER: &str = "detection/rules/";
/// The system path of all silences.
pub const SILENCES_PATH: &str = "detection/silences";
/// The system path of the list of canaries.
pub const CANARIES_PATH: &str = "detection/canaries";
/// A replay shows the whole audit log, so it needs `audit` on the same empty path as a query.
pub const REPLAY_PATH: &str = "";
/// Policies refer to a measure by this system path and its id.
pub const MEASURES_FOLDER: &str = "protection/";

/// The system path of a rule.
#[must_use]
pub fn rule_path(name: &str) -> String {
    format!("{RULES_FOLDER}{name}")
}

/// The system path of a measure.
#[must_use]
pub fn measure_path(id: u64) -> String {
    format!("{MEASURES_FOLDER}{id}")
}

/// Commands from authenticated clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ProtectionCommand {
    ListRules,
    SetRule { rule: RuleKind, change: RuleChange },
    Silence { rule: RuleKind, principal: String, secrets: String, duration_ms: u64, reason: String },
    Unsilence { id: u64 },
    AddCanary { environment: EnvironmentName, path: SecretPath },
    RemoveCanary { environment: EnvironmentName, path: SecretPath },
    ListCanaries,
    Replay,
    ListMeasures,
    Lift { id: u64, reason: String },
}

/// Commands that the leader issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ProtectionSystemCommand {
    Report(Box<Finding>),
    /// Escalates the alert, or cancels the escalation if the alert has been acknowledged.
    Escalate {
        alert: u64,
    },
    End {
        id: u64,
    },
    /// Rotates one batch of the secret versions that the measure's principal has read. Only the last batch has `not_rotated`, the
    /// number of secrets that cannot be rotated; that batch closes the measure.
    Rotate {
        id: u64,
        secrets: Vec<(EnvironmentName, SecretId, u64)>,
        not_rotated: Option<u32>,
    },
    /// Like `Report`, for a finding that [counts replicas](Finding::counts_replicas). It needs
    /// [`State::has_typed_facts`](crate::State::has_typed_facts).
    ReportReplicas(Box<Finding>),
}

impl Described for ProtectionCommand {
    fn describe(&self) -> (Operation, String, String) {
        use ProtectionCommand as C;
        let (operation, subject) = match self {
            C::AddCanary { environment, path } => return (Operation::CanaryAdd, environment.to_string(), path.to_string()),
            C::RemoveCanary { environment, path } => return (Operation::CanaryRemove, environment.to_string(), path.to_string()),
            C::ListRules => (Operation::DetectionList, RULES_FOLDER.to_owned()),
            C::SetRule { rule, .. } => (Operation::DetectionSet, rule_path(rule.word())),
            C::Silence { .. } => (Operation::DetectionSilence, SILENCES_PATH.to_owned()),
            C::Unsilence { .. } => (Operation::DetectionUnsilence, SILENCES_PATH.to_owned()),
            C::ListCanaries => (Operation::CanaryList, CANARIES_PATH.to_owned()),
            C::Replay => (Operation::DetectionReplay, REPLAY_PATH.to_owned()),
            C::ListMeasures => (Operation::ProtectionList, MEASURES_FOLDER.to_owned()),
            C::Lift { id, .. } => (Operation::ProtectionLift, measure_path(*id)),
        };
        (operation, String::new(), subject)
    }
}

impl Described for ProtectionSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (operation, subject) = match self {
            ProtectionSystemCommand::Report(finding) | ProtectionSystemCommand::ReportReplicas(finding) => {
                (Operation::DetectionReport, finding.subject.clone())
            }
            ProtectionSystemCommand::Escalate { alert } => (Operation::DetectionEscalate, format!("alert-{alert}")),
            ProtectionSystemCommand::End { id } => (Operation::ProtectionEnd, measure_path(*id)),
            ProtectionSystemCommand::Rotate { id, .. } => (Operation::ProtectionRotate, measure_path(*id)),
        };
        (operation, String::new(), subject)
    }
}
