//! One plan-do-check-act (PDCA) cycle: it measures the security posture, runs tasks that fix findings, and measures again. An
//! action that helped can become a *standing rule*: it stays allowed in later cycles until it fails.

use crate::ids::{Accessor, EnvironmentName, PrincipalName, Revision, SecretId, SecretPath, Stamp};
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The system folder of cycles.
pub const CYCLES_FOLDER: &str = "pdca/cycles/";

/// The system path of a cycle.
#[must_use]
pub fn cycle_path(id: u64) -> String {
    format!("{CYCLES_FOLDER}{id}")
}

words! {
    /// What a cycle can do about a finding. New ones are added at the end.
    Action, "an action" {
        /// Rotate an overdue secret that Holdfast can replace.
        RotateOverdue "rotate-overdue",
        /// Rotate an exposed secret that Holdfast can replace.
        RotateExposed "rotate-exposed",
        /// Retry a failed rotation without waiting for its back-off.
        RetryRotation "retry-rotation",
        /// Revoke a token that neither was used nor has a child that was.
        RevokeUnusedToken "revoke-unused-token",
        /// Save a snapshot to `backup.to`.
        SaveSnapshot "save-snapshot",
    }
}

words! {
    /// The phases of a cycle, in order.
    Phase, "a phase" {
        /// Measure, and list tasks.
        Plan "plan",
        /// Start the allowed tasks.
        Do "do",
        /// Measure again.
        Check "check",
        /// Keep the actions that helped as standing rules, undo failed tasks, and raise an alert if needed.
        Act "act",
    }
}

words! {
    /// How far a task has come. New ones are added at the end.
    TaskState, "the state of a task" {
        /// No operator has allowed its action.
        NotAllowed "not-allowed",
        /// It waits for the do phase.
        Planned "planned",
        /// It would have been started.
        DryRun "dry-run",
        /// It was no longer needed or possible.
        Skipped "skipped",
        /// It was started, and its result is not confirmed.
        Pending "pending",
        /// Its result is confirmed.
        Fixed "fixed",
        /// It did not work.
        Failed "failed",
        /// It did not work, and was reverted.
        Undone "undone",
    }
}

/// What a task acts on. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Target {
    /// `version` is the one that the finding is about.
    Secret {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        version: u64,
    },
    Token {
        accessor: Accessor,
        principal: PrincipalName,
    },
    Cluster,
}

/// One action on one target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Task {
    pub action: Action,
    pub target: Target,
    pub state: TaskState,
    /// Why it was skipped or has failed.
    pub note: String,
}

/// Posture, health and metrics at one moment, as the node that ran the phase saw them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Measurement {
    pub critical: u64,
    pub warning: u64,
    pub note: u64,
    /// The number of findings of each kind.
    pub findings: BTreeMap<String, u64>,
    /// The health indicators that do not pass, each with whether it fails.
    pub health: BTreeMap<String, bool>,
    pub metrics: BTreeMap<String, u64>,
}

/// A cycle as of its latest phase. The record of each phase contains all of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cycle {
    /// The number of its first record.
    pub id: u64,
    /// The caller who planned it; `None` for a scheduled one.
    pub started_by: Option<PrincipalName>,
    /// Whether it takes no action.
    pub is_dry_run: bool,
    /// Actions that its caller allowed for this cycle.
    pub granted: BTreeSet<Action>,
    /// The record and time of each phase so far. Invariant: it has the plan phase, and no gap.
    pub phases: BTreeMap<Phase, (Revision, Stamp)>,
    /// What the plan phase measured.
    pub before: Measurement,
    /// What the check phase measured.
    pub after: Option<Measurement>,
    /// At most `limits::TASKS_MAX`.
    pub tasks: Vec<Task>,
    /// Tasks beyond that limit.
    pub omitted_tasks: u64,
    /// Actions that the act phase kept as standing rules.
    pub kept: BTreeSet<Action>,
    /// Standing rules that it dropped.
    pub dropped: BTreeSet<Action>,
    /// The text of the alert that it raised; empty if none.
    pub escalation: String,
}

impl Cycle {
    /// The latest phase that was recorded.
    #[must_use]
    pub fn phase(&self) -> Phase {
        self.phases.keys().next_back().copied().unwrap_or(Phase::Plan)
    }

    /// When a phase was recorded; the start of time if it was not.
    #[must_use]
    pub fn time_of(&self, phase: Phase) -> Stamp {
        self.phases.get(&phase).map_or(Stamp(0), |(_, at)| *at)
    }

    /// Its tasks in this state.
    pub fn tasks_in(&self, state: TaskState) -> impl Iterator<Item = &Task> {
        self.tasks.iter().filter(move |task| task.state == state)
    }
}
