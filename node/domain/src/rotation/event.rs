//! Events for rotations, schedules and connections.

use super::connection::Connection;
use super::emergency::Emergency;
use super::run::{RunStart, RunStep};
use super::schedule::{Schedule, Target};
use crate::ids::{ConnectionName, EnvironmentName, SecretId, SecretPath};
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};

/// An event in the replicated log. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RotationEvent {
    ConnectionPut {
        environment: EnvironmentName,
        connection: Box<Connection>,
    },
    ConnectionDeleted {
        environment: EnvironmentName,
        name: ConnectionName,
    },
    /// After a restore, an operator confirmed that the connection's target belongs to this cluster.
    ConnectionResumed {
        environment: EnvironmentName,
        name: ConnectionName,
    },
    SchedulePut {
        environment: EnvironmentName,
        schedule: Box<Schedule>,
    },
    ScheduleDeleted {
        environment: EnvironmentName,
        target: Target,
    },
    /// Accompanies the first read of a version that is rotated after being read.
    FirstRead {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        version: u64,
    },
    /// An immediate rotation was requested.
    Wanted {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        reason: String,
        is_emergency: bool,
    },
    /// A rotation request was discarded, because it can no longer be carried out.
    Unwanted {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        why: String,
    },
    RunBegun {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        beginning: Box<RunStart>,
    },
    RunStepped {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        run: u64,
        step: RunStep,
    },
    /// Sets the number of approvals that an emergency rotation requires; 0 for none.
    ApprovalsSet {
        environment: EnvironmentName,
        approvals: u32,
    },
    /// An emergency rotation was requested, and awaits approval.
    EmergencyAsked {
        environment: EnvironmentName,
        emergency: Box<Emergency>,
    },
    /// `is_enough` marks the last required approval. The same decision then also requests the rotations.
    EmergencyApproved {
        environment: EnvironmentName,
        emergency: u64,
        is_enough: bool,
    },
    /// An emergency rotation was rejected, or withdrawn by its requester.
    EmergencyRejected {
        environment: EnvironmentName,
        emergency: u64,
        reason: String,
    },
    /// Like `ApprovalsSet`, and also sets the approvals for promotions into the environment.
    AllApprovalsSet {
        environment: EnvironmentName,
        promotions: u32,
        emergencies: u32,
    },
    /// Records that this version was generated. If no other schedule applies, a requested rotation uses `schedule` to generate
    /// the next.
    GeneratorSet {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        version: u64,
        schedule: Box<Schedule>,
    },
}

impl RotationEvent {
    /// The operation under which the event is recorded.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self {
            RotationEvent::ConnectionPut { .. } => Operation::ConnectionPut,
            RotationEvent::ConnectionDeleted { .. } => Operation::ConnectionDelete,
            RotationEvent::ConnectionResumed { .. } => Operation::ConnectionCheck,
            RotationEvent::SchedulePut { .. } => Operation::SchedulePut,
            RotationEvent::ScheduleDeleted { .. } => Operation::ScheduleDelete,
            RotationEvent::GeneratorSet { .. } => Operation::SecretSetMetadata,
            RotationEvent::FirstRead { .. } => Operation::RotationRead,
            RotationEvent::Wanted { .. } => Operation::RotationNow,
            RotationEvent::RunBegun { .. } => Operation::RotationBegin,
            RotationEvent::Unwanted { .. } => Operation::RotationEnd,
            RotationEvent::ApprovalsSet { .. } | RotationEvent::AllApprovalsSet { .. } => Operation::EnvironmentSet,
            RotationEvent::EmergencyAsked { .. } => Operation::RotationNow,
            RotationEvent::EmergencyApproved { .. } => Operation::RotationApprove,
            RotationEvent::EmergencyRejected { .. } => Operation::RotationReject,
            RotationEvent::RunStepped { step, .. } => match step {
                RunStep::Drawn { .. } => Operation::RotationBegin,
                RunStep::Failed { .. } | RunStep::Refused { .. } | RunStep::KeysLeft { .. } => Operation::RotationFail,
                RunStep::KeyRequested { .. } => Operation::RotationKeyRequest,
                RunStep::KeyIssued { .. } => Operation::RotationKeyIssue,
                RunStep::KeyRevoked { .. } => Operation::RotationKeyRevoke,
                RunStep::GivenUp { .. } | RunStep::Cancelled { .. } => Operation::RotationCancel,
                RunStep::Undone => Operation::RotationUndo,
                RunStep::Ending | RunStep::Ended => Operation::RotationEnd,
                RunStep::Resumed => Operation::RotationResume,
            },
        }
    }

    /// Whether the event is a side effect of a request.
    #[must_use]
    pub fn is_side_effect(&self) -> bool {
        matches!(self, RotationEvent::FirstRead { .. })
    }

    /// The event's free text from a user or an external system, if any.
    pub(crate) fn texts(&mut self) -> Option<&mut String> {
        match self {
            RotationEvent::EmergencyAsked { emergency, .. } => Some(&mut emergency.reason),
            RotationEvent::Wanted { reason: text, .. }
            | RotationEvent::EmergencyRejected { reason: text, .. }
            | RotationEvent::Unwanted { why: text, .. }
            | RotationEvent::RunStepped {
                step:
                    RunStep::Failed { why: text }
                    | RunStep::Refused { why: text }
                    | RunStep::GivenUp { why: text }
                    | RunStep::Cancelled { why: text },
                ..
            } => Some(text),
            _ => None,
        }
    }

    /// Estimates the size of its variable-length fields in the log, never far too low.
    #[must_use]
    pub fn varying_bytes(&self) -> usize {
        match self {
            RotationEvent::ConnectionPut { connection, .. } => connection.size_hint(),
            RotationEvent::SchedulePut { schedule, .. } | RotationEvent::GeneratorSet { schedule, .. } => schedule.size_hint(),
            RotationEvent::EmergencyAsked { emergency, .. } => emergency.size_hint(),
            RotationEvent::Wanted { reason: text, .. }
            | RotationEvent::EmergencyRejected { reason: text, .. }
            | RotationEvent::Unwanted { why: text, .. } => text.len(),
            RotationEvent::RunBegun { beginning: start, .. } => {
                let users = start.account.as_ref().map_or(0, |account| account.user.len() + account.other.len());
                let reason = start.asked.as_ref().map_or(0, |request| request.reason.len());
                users + reason + start.candidate.as_ref().map_or(0, |sealed| sealed.payload_bytes())
            }
            RotationEvent::RunStepped { step, .. } => match step {
                RunStep::Drawn { account, candidate } => candidate.payload_bytes() + account.user.len() + account.other.len(),
                RunStep::Failed { why } | RunStep::Refused { why } | RunStep::GivenUp { why } | RunStep::Cancelled { why } => {
                    why.len()
                }
                RunStep::KeyRequested { ledger } => ledger.size_hint(),
                RunStep::KeyIssued { label, id } => label.len() + id.len(),
                RunStep::KeyRevoked { id } => id.len(),
                RunStep::KeysLeft { ids } => ids.iter().map(|id| id.len() + 4).sum(),
                _ => 0,
            },
            _ => 0,
        }
    }

    /// The event without its encrypted payloads, for the journal leaf. `None` if it is recorded unchanged.
    #[must_use]
    pub fn without_payload(&self) -> Option<RotationEvent> {
        let strip = |sealed: &Sealed| {
            Box::new(Sealed { payload: None, reuse: Default::default(), checked: None, seal: sealed.seal.clone() })
        };
        match self {
            RotationEvent::RunBegun { environment, path, secret, beginning: start } => {
                let candidate = start.candidate.as_deref().map(strip)?;
                let start = Box::new(RunStart { candidate: Some(candidate), ..RunStart::clone(start) });
                let environment = environment.clone();
                let path = path.clone();
                Some(RotationEvent::RunBegun { environment, path, secret: *secret, beginning: start })
            }
            RotationEvent::RunStepped { environment, path, secret, run, step: RunStep::Drawn { account, candidate } } => {
                let environment = environment.clone();
                let path = path.clone();
                let step = RunStep::Drawn { account: account.clone(), candidate: strip(candidate) };
                Some(RotationEvent::RunStepped { environment, path, secret: *secret, run: *run, step })
            }
            _ => None,
        }
    }

    /// The environment, subject, secret and version for the audit record.
    #[must_use]
    pub fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            RotationEvent::ConnectionPut { environment, connection } => AuditTarget {
                environment: environment.as_str(),
                version: connection.version,
                ..AuditTarget::system(connection.name.as_str())
            },
            RotationEvent::ConnectionDeleted { environment, name } | RotationEvent::ConnectionResumed { environment, name } => {
                AuditTarget { environment: environment.as_str(), ..AuditTarget::system(name.as_str()) }
            }
            RotationEvent::SchedulePut { environment, schedule } => AuditTarget {
                environment: environment.as_str(),
                version: schedule.version,
                ..AuditTarget::system(subject_of(&schedule.target))
            },
            RotationEvent::ScheduleDeleted { environment, target } => {
                AuditTarget { environment: environment.as_str(), ..AuditTarget::system(subject_of(target)) }
            }
            RotationEvent::FirstRead { environment, path, secret, version }
            | RotationEvent::GeneratorSet { environment, path, secret, version, .. } => {
                AuditTarget::secret(environment, path, *secret, *version)
            }
            RotationEvent::RunBegun { environment, path, secret, beginning: start } => {
                AuditTarget::secret(environment, path, *secret, start.from)
            }
            RotationEvent::Wanted { environment, path, secret, .. }
            | RotationEvent::Unwanted { environment, path, secret, .. }
            | RotationEvent::RunStepped { environment, path, secret, .. } => AuditTarget::secret(environment, path, *secret, 0),
            RotationEvent::ApprovalsSet { environment, .. } | RotationEvent::AllApprovalsSet { environment, .. } => {
                AuditTarget { environment: environment.as_str(), ..AuditTarget::system("") }
            }
            RotationEvent::EmergencyAsked { environment, emergency } => emergency_target(environment, emergency.id),
            RotationEvent::EmergencyApproved { environment, emergency, .. }
            | RotationEvent::EmergencyRejected { environment, emergency, .. } => emergency_target(environment, *emergency),
        }
    }
}

/// The record fields for an emergency rotation, with its id in the version field.
fn emergency_target(environment: &EnvironmentName, id: u64) -> AuditTarget<'_> {
    AuditTarget { environment: environment.as_str(), version: id, ..AuditTarget::system("emergency") }
}

/// A schedule's target as a record subject: a path, a folder or a type name.
fn subject_of(target: &Target) -> &str {
    match target {
        Target::Kind(kind) => kind.word(),
        named => named.prefix(),
    }
}
