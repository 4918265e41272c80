//! One run of a pipeline.

use super::{IdentityToken, Job};
use crate::ids::{Accessor, EnvironmentName, IdentityName, Stamp};
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};

/// Precedes the id in the system path of a run.
pub const RUNS_FOLDER: &str = "pipeline-runs/";

/// The path by which policies and audit records refer to a run.
#[must_use]
pub fn run_path(id: u64) -> String {
    format!("{RUNS_FOLDER}{id}")
}

words! {
    /// How a run ended.
    Outcome, "the outcome" {
        /// The job reported success.
        Succeeded "succeeded",
        /// The job reported a failure.
        Failed "failed",
        /// The job or an operator cancelled it, or its pipeline was deleted.
        Cancelled "cancelled",
        /// Its token expired or was revoked before the job reported anything.
        Abandoned "abandoned",
    }
}

words! {
    /// What became of a deployment, as its job reports it.
    DeploymentResult, "the result of a deployment" {
        /// The values are written, and their verification has started.
        Verifying "verifying",
        /// The verification passed.
        Verified "verified",
        /// The verification failed, and the old values are back.
        RolledBack "rolled-back",
        /// The verification failed, and the old values could not be restored.
        NotRolledBack "not-rolled-back",
    }
}

/// One transaction of a run, and its verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deployment {
    /// The audit record of the transaction.
    pub record: u64,
    /// What became of it.
    pub result: DeploymentResult,
}

/// The end of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunEnd {
    /// How it ended.
    pub outcome: Outcome,
    /// When.
    pub at: Stamp,
    /// Until when it keeps read access, if it is held.
    pub held_until: Option<Stamp>,
}

/// A run with all its steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The number of the record that opened it.
    pub id: u64,
    /// Its pipeline.
    pub pipeline: IdentityName,
    /// The environment of its pipeline at the time.
    pub environment: EnvironmentName,
    /// The identity token that opened it.
    pub identity: IdentityToken,
    /// Its job.
    pub job: Job,
    /// Its token. Every audit record of the run has this accessor.
    pub token: Accessor,
    /// When it was opened.
    pub begins: Stamp,
    /// Its latest expiry, not including the time for which a failed run is held.
    pub expires_latest: Stamp,
    /// Its deployments, in order.
    pub deployments: Vec<Deployment>,
    /// Its end, once that is recorded.
    pub end: Option<RunEnd>,
    /// When the revocation of its access was recorded.
    pub revoked: Option<Stamp>,
}

impl Run {
    /// How far it has come.
    #[must_use]
    pub fn state(&self) -> RunState {
        match (self.end, self.revoked) {
            (None, _) => RunState::Running,
            (Some(_), None) => RunState::Held,
            (Some(_), Some(_)) => RunState::Ended,
        }
    }
}

words! {
    /// The state of a run. It is derived, not stored.
    RunState, "the state" {
        /// Its job is running.
        Running "running",
        /// Its job has finished, but it still has read access.
        Held "held",
        /// Its access is revoked.
        Ended "ended",
    }
}
