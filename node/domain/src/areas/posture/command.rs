//! Client and system commands for posture, expiry, PDCA cycles and maintenance windows.

use super::{
    Action, CYCLES_FOLDER, EXPIRY_PATH, ExpiryChange, MAINTENANCE_FOLDER, Measurement, PDCA_SETTINGS_PATH, PdcaChange, Stage,
    Target, cycle_path, maintenance_path,
};
use crate::areas::Described;
use crate::ids::{Accessor, EnvironmentName, PolicyName, SecretId, Stamp};
use crate::operation::Operation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Commands from authenticated clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PostureCommand {
    Report {
        environment: Option<EnvironmentName>,
    },
    Inspect {
        environment: EnvironmentName,
    },
    ReviewAccess {
        policy: Option<PolicyName>,
    },
    ExpiryStatus {
        environment: Option<EnvironmentName>,
    },
    SetExpiry(ExpiryChange),
    Cycle(CycleStep),
    ReadCycle {
        id: u64,
    },
    ListCycles,
    ReadPdcaSettings,
    SetPdca(PdcaChange),
    /// `when` is the formatted time of the window, for the alert: this crate does not format dates.
    Announce {
        text: String,
        starts: Stamp,
        duration_ms: u64,
        when: String,
    },
    ListMaintenance,
    CancelMaintenance {
        id: u64,
    },
}

/// One phase of a PDCA cycle, with the inputs that the node gathered from the audit log and its own health checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum CycleStep {
    Plan {
        apply: bool,
        allow: BTreeSet<Action>,
        before: Measurement,
        tasks: Vec<(Action, Target)>,
        omitted_tasks: u64,
    },
    /// `unused` are those of the planned tokens that are still unused.
    Do {
        id: u64,
        unused: BTreeSet<Accessor>,
    },
    Check {
        id: u64,
        after: Measurement,
    },
    Act {
        id: u64,
    },
}

/// Commands that the leader issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PostureSystemCommand {
    // Only earlier releases issue it. Variants are stored by position.
    RotateExpiring { environment: EnvironmentName, secrets: BTreeSet<SecretId> },
    Notify { environment: EnvironmentName, owner: String, stage: Stage, secrets: BTreeSet<SecretId> },
    Cycle(CycleStep),
}

impl Described for PostureCommand {
    fn describe(&self) -> (Operation, String, String) {
        use PostureCommand as C;
        let within = |operation, environment: Option<&EnvironmentName>| {
            (operation, environment.map(ToString::to_string).unwrap_or_default(), String::new())
        };
        let (operation, subject) = match self {
            C::Report { environment } => return within(Operation::PostureReport, environment.as_ref()),
            C::Inspect { environment } => return within(Operation::PostureInspect, Some(environment)),
            C::ExpiryStatus { environment } => return within(Operation::ExpiryStatus, environment.as_ref()),
            C::Cycle(step) => return step.describe(),
            C::ReviewAccess { policy } => (Operation::PolicyReview, policy.as_ref().map(ToString::to_string).unwrap_or_default()),
            C::SetExpiry(_) => (Operation::ExpirySet, EXPIRY_PATH.to_owned()),
            C::ReadCycle { id } => (Operation::PdcaRead, cycle_path(*id)),
            C::ListCycles => (Operation::PdcaList, CYCLES_FOLDER.to_owned()),
            C::ReadPdcaSettings => (Operation::PdcaSettings, PDCA_SETTINGS_PATH.to_owned()),
            C::SetPdca(_) => (Operation::PdcaSet, PDCA_SETTINGS_PATH.to_owned()),
            C::Announce { .. } => (Operation::MaintenanceAnnounce, MAINTENANCE_FOLDER.to_owned()),
            C::ListMaintenance => (Operation::MaintenanceList, MAINTENANCE_FOLDER.to_owned()),
            C::CancelMaintenance { id } => (Operation::MaintenanceCancel, maintenance_path(*id)),
        };
        (operation, String::new(), subject)
    }
}

impl Described for CycleStep {
    fn describe(&self) -> (Operation, String, String) {
        let (operation, subject) = match self {
            CycleStep::Plan { .. } => (Operation::PdcaPlan, CYCLES_FOLDER.to_owned()),
            CycleStep::Do { id, .. } => (Operation::PdcaDo, cycle_path(*id)),
            CycleStep::Check { id, .. } => (Operation::PdcaCheck, cycle_path(*id)),
            CycleStep::Act { id } => (Operation::PdcaAct, cycle_path(*id)),
        };
        (operation, String::new(), subject)
    }
}

impl Described for PostureSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            PostureSystemCommand::RotateExpiring { environment, .. } => {
                (Operation::ExpiryRotate, environment.to_string(), String::new())
            }
            PostureSystemCommand::Notify { environment, stage, .. } => {
                (Operation::ExpiryNotice, environment.to_string(), stage.word().to_owned())
            }
            PostureSystemCommand::Cycle(step) => step.describe(),
        }
    }
}
