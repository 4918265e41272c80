//! Pipeline logins: a CI job's request for a run, as verified by the receiving node.

use crate::ids::{ClockTime, IdentityName, TokenHash};
use serde::{Deserialize, Serialize};

/// The prefix of a pipeline's system path.
pub const PIPELINES_FOLDER: &str = "pipelines/";

/// The path by which policies and audit records refer to a pipeline.
#[must_use]
pub fn pipeline_path(name: &str) -> String {
    format!("{PIPELINES_FOLDER}{name}")
}

/// Uniquely identifies a CI job's identity token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityToken {
    /// A hash of its signed part.
    pub digest: [u8; 16],
    /// When it expires.
    pub expires: ClockTime,
}

/// A CI job's request to start a pipeline run. It needs no Holdfast token: the receiving node has verified the job's identity
/// token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginRun {
    /// The pipeline.
    pub pipeline: IdentityName,
    /// The pipeline version that the node verified against; 0 if it found no such pipeline.
    pub version: u64,
    /// The verified identity token and the job that it describes, or the reason why verification failed.
    pub verdict: Result<(IdentityToken, Job), String>,
    /// The run expires unless its token is renewed within this time; 0 if the job does not renew it.
    pub heartbeat_ms: u64,
    /// Keyed hash of the run's token.
    pub token: TokenHash,
}

/// A CI job, as its signed claims describe it. Fields that the CI system omits are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Job {
    pub repository: String,
    pub git_ref: String,
    pub commit: String,
    pub actor: String,
    pub ci_run: String,
    pub attempt: String,
    pub ci_job: String,
}
