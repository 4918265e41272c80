//! Detection and protection events.

use super::{Finding, Measure, Rule, SILENCES_PATH, Silence};
use crate::areas::Recorded;
use crate::ids::{EnvironmentName, PrincipalName, SecretId, SecretPath, Stamp};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A detection or protection event. `subject` is the subject of its audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ProtectionEvent {
    RuleSet {
        subject: String,
        rule: Arc<Rule>,
    },
    /// Expired silences are dropped at the same time.
    Silenced {
        silence: Arc<Silence>,
    },
    Unsilenced {
        id: u64,
    },
    CanaryAdded {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
    },
    CanaryRemoved {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
    },
    /// `escalation` is the id of its alert, and when that is escalated.
    Detected {
        finding: Arc<Finding>,
        escalation: Option<(u64, Stamp)>,
    },
    Escalated {
        subject: String,
        alert: u64,
    },
    /// The alert was acknowledged in time.
    Settled {
        subject: String,
        alert: u64,
    },
    Imposed {
        subject: String,
        measure: Arc<Measure>,
    },
    /// An operator lifted the measure. This also cancels the escalation of its alert, and resets the principal's read counts.
    Lifted {
        subject: String,
        id: u64,
        principal: PrincipalName,
        reason: String,
    },
    Ended {
        subject: String,
        id: u64,
    },
    RotationsStarted {
        subject: String,
        id: u64,
        rotated: u32,
        not_rotated: u32,
    },
    /// These secrets count towards the principal's limit on distinct secrets until `ends`.
    SecretsCounted {
        principal: PrincipalName,
        secrets: Vec<SecretId>,
        ends: Stamp,
    },
    /// The number of reads under a rate limit in the minute that starts at `begins`.
    ReadsCounted {
        subject: String,
        id: u64,
        begins: Stamp,
        reads: u32,
    },
}

impl Recorded for ProtectionEvent {
    fn operation(&self) -> Operation {
        use ProtectionEvent as E;
        match self {
            E::RuleSet { .. } => Operation::DetectionSet,
            E::Silenced { .. } => Operation::DetectionSilence,
            E::Unsilenced { .. } => Operation::DetectionUnsilence,
            E::CanaryAdded { .. } => Operation::CanaryAdd,
            E::CanaryRemoved { .. } => Operation::CanaryRemove,
            E::Detected { .. } => Operation::DetectionReport,
            E::Escalated { .. } => Operation::DetectionEscalate,
            E::Settled { .. } => Operation::DetectionSettle,
            E::Imposed { .. } => Operation::ProtectionImpose,
            E::Lifted { .. } => Operation::ProtectionLift,
            E::Ended { .. } => Operation::ProtectionEnd,
            E::RotationsStarted { .. } => Operation::ProtectionRotate,
            E::SecretsCounted { .. } | E::ReadsCounted { .. } => Operation::ProtectionCount,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        use ProtectionEvent as E;
        match self {
            E::Silenced { .. } | E::Unsilenced { .. } => AuditTarget::system(SILENCES_PATH),
            // Omit the secret's id, so that statistics and the secret's audit history do not show this as a change to the secret.
            E::CanaryAdded { environment, path, .. } | E::CanaryRemoved { environment, path, .. } => {
                AuditTarget { environment: environment.as_str(), ..AuditTarget::system(path.as_str()) }
            }
            E::Detected { finding, .. } => AuditTarget::system(&finding.subject),
            E::SecretsCounted { principal, .. } => AuditTarget::system(principal.as_str()),
            E::RuleSet { subject, .. }
            | E::Escalated { subject, .. }
            | E::Settled { subject, .. }
            | E::Imposed { subject, .. }
            | E::Lifted { subject, .. }
            | E::Ended { subject, .. }
            | E::RotationsStarted { subject, .. }
            | E::ReadsCounted { subject, .. } => AuditTarget::system(subject),
        }
    }

    fn is_side_effect(&self) -> bool {
        use ProtectionEvent as E;
        matches!(self, E::Detected { .. } | E::Imposed { .. } | E::SecretsCounted { .. } | E::ReadsCounted { .. })
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            ProtectionEvent::Silenced { silence } => vec![&mut Arc::make_mut(silence).reason],
            ProtectionEvent::Lifted { reason, .. } => vec![reason],
            _ => Vec::new(),
        }
    }
}
