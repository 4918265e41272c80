//! Commands for rotations, schedules and connections.

use super::CONNECTION_PRINCIPALS;
use super::connection::Connection;
use super::run::{RunStart, RunStep};
use super::schedule::{Generator, Schedule, Target};
use crate::ids::{ConnectionName, EnvironmentName, PrincipalName, SecretId, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};

/// A command from an authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RotationCommand {
    /// Once this is recorded in the journal, the receiving node tests the login with the admin secret.
    CheckConnection {
        environment: EnvironmentName,
        name: ConnectionName,
        admin: Option<SecretPath>,
    },
    PutConnection {
        environment: EnvironmentName,
        connection: Box<Connection>,
    },
    /// Resumes a connection that was checked after a restore.
    ResumeConnection {
        environment: EnvironmentName,
        name: ConnectionName,
    },
    DeleteConnection {
        environment: EnvironmentName,
        name: ConnectionName,
    },
    ListConnections {
        environment: EnvironmentName,
    },
    PutSchedule {
        environment: EnvironmentName,
        schedule: Box<Schedule>,
    },
    DeleteSchedule {
        environment: EnvironmentName,
        target: Target,
    },
    ListSchedules {
        environment: EnvironmentName,
    },
    /// Requests immediate rotation. Each path gets its own result.
    Now {
        environment: EnvironmentName,
        paths: Vec<SecretPath>,
        reason: String,
        is_emergency: bool,
    },
    Status {
        environment: EnvironmentName,
        prefix: String,
    },
    Resume {
        environment: EnvironmentName,
        path: SecretPath,
    },
    Cancel {
        environment: EnvironmentName,
        path: SecretPath,
    },
    /// Sets the number of approvals that an emergency rotation requires; 0 for none.
    SetApprovals {
        environment: EnvironmentName,
        approvals: u32,
    },
    Approve {
        environment: EnvironmentName,
        emergency: u64,
    },
    Reject {
        environment: EnvironmentName,
        emergency: u64,
        reason: String,
    },
    /// Sets the number of approvals for both incoming promotions and emergency rotations.
    SetAllApprovals {
        environment: EnvironmentName,
        promotions: u32,
        emergencies: u32,
    },
    /// Records how the caller generated this version.
    SetGenerator {
        environment: EnvironmentName,
        path: SecretPath,
        version: u64,
        generator: Box<Generator>,
    },
}

/// A command that the leader issues. It is based on an earlier state, so its preconditions are checked again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RotationSystemCommand {
    /// Starts a rotation. `schedule` is the applicable schedule and its version. The new value is published at once unless an
    /// external system must accept it. `failure` says why there is no new value.
    Begin { environment: EnvironmentName, secret: SecretId, schedule: (Target, u64), beginning: Box<RunStart>, failure: String },
    /// Records a step. `turn` and `newest` are the rotation's turn counter and the secret's newest version, as the leader saw
    /// them.
    Step { environment: EnvironmentName, secret: SecretId, run: u64, turn: u32, newest: u64, step: RunStep },
    /// Publishes the new value: the stored candidate, or `sealed` if no external system had to accept it.
    Finish { environment: EnvironmentName, secret: SecretId, run: u64, turn: u32, sealed: Option<Box<Sealed>> },
    /// Discards a rotation request that cannot be carried out.
    Drop { environment: EnvironmentName, secret: SecretId, why: String },
    /// A stored version is about to be sent to this webhook. The leader submits it to itself, so older members never decode it.
    Disclose { environment: EnvironmentName, secret: SecretId, version: u64, connection: ConnectionName },
}

impl RotationCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        let fields = |operation, environment: &EnvironmentName, subject: String| (operation, environment.to_string(), subject);
        match self {
            RotationCommand::CheckConnection { environment, name, .. }
            | RotationCommand::ResumeConnection { environment, name } => {
                fields(Operation::ConnectionCheck, environment, name.to_string())
            }
            RotationCommand::PutConnection { environment, connection } => {
                fields(Operation::ConnectionPut, environment, connection.name.to_string())
            }
            RotationCommand::DeleteConnection { environment, name } => {
                fields(Operation::ConnectionDelete, environment, name.to_string())
            }
            RotationCommand::ListConnections { environment } => fields(Operation::ConnectionList, environment, String::new()),
            RotationCommand::PutSchedule { environment, schedule } => {
                fields(Operation::SchedulePut, environment, schedule.target.to_string())
            }
            RotationCommand::DeleteSchedule { environment, target } => {
                fields(Operation::ScheduleDelete, environment, target.to_string())
            }
            RotationCommand::ListSchedules { environment } => fields(Operation::ScheduleList, environment, String::new()),
            RotationCommand::Now { environment, paths, .. } => {
                fields(Operation::RotationNow, environment, paths.first().map(ToString::to_string).unwrap_or_default())
            }
            RotationCommand::Status { environment, prefix } => fields(Operation::RotationStatus, environment, prefix.clone()),
            RotationCommand::Resume { environment, path } => fields(Operation::RotationResume, environment, path.to_string()),
            RotationCommand::Cancel { environment, path } => fields(Operation::RotationCancel, environment, path.to_string()),
            RotationCommand::SetApprovals { environment, .. } | RotationCommand::SetAllApprovals { environment, .. } => {
                fields(Operation::EnvironmentSet, environment, String::new())
            }
            RotationCommand::SetGenerator { environment, path, .. } => {
                fields(Operation::SecretSetMetadata, environment, path.to_string())
            }
            RotationCommand::Approve { environment, emergency } => {
                fields(Operation::RotationApprove, environment, format!("emergency-{emergency}"))
            }
            RotationCommand::Reject { environment, emergency, .. } => {
                fields(Operation::RotationReject, environment, format!("emergency-{emergency}"))
            }
        }
    }
}

impl RotationSystemCommand {
    /// For `Disclose`, the webhook's principal, under which the read is recorded.
    pub(crate) fn actor(&self) -> Option<PrincipalName> {
        let RotationSystemCommand::Disclose { connection, .. } = self else { return None };
        PrincipalName::parse(&limits::truncate(format!("{CONNECTION_PRINCIPALS}{connection}"), limits::NAME_BYTES_MAX)).ok()
    }

    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        let (operation, environment, secret) = match self {
            RotationSystemCommand::Begin { environment, secret, .. } => (Operation::RotationBegin, environment, secret),
            RotationSystemCommand::Step { environment, secret, step, .. } => match step {
                RunStep::Drawn { .. } => (Operation::RotationBegin, environment, secret),
                RunStep::Failed { .. } | RunStep::Refused { .. } | RunStep::KeysLeft { .. } => {
                    (Operation::RotationFail, environment, secret)
                }
                RunStep::KeyRequested { .. } => (Operation::RotationKeyRequest, environment, secret),
                RunStep::KeyIssued { .. } => (Operation::RotationKeyIssue, environment, secret),
                RunStep::KeyRevoked { .. } => (Operation::RotationKeyRevoke, environment, secret),
                RunStep::GivenUp { .. } | RunStep::Cancelled { .. } | RunStep::Undone | RunStep::Resumed => {
                    (Operation::RotationUndo, environment, secret)
                }
                RunStep::Ending | RunStep::Ended => (Operation::RotationEnd, environment, secret),
            },
            RotationSystemCommand::Finish { environment, secret, .. } => (Operation::RotationFinish, environment, secret),
            RotationSystemCommand::Disclose { environment, secret, .. } => (Operation::SecretRead, environment, secret),
            RotationSystemCommand::Drop { environment, secret, .. } => (Operation::RotationEnd, environment, secret),
        };
        (operation, environment.to_string(), format!("secret {}", secret.0))
    }
}
