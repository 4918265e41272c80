//! What a node has verified of a CI job that asks for a run of a pipeline.

use crate::ids::{ClockTime, IdentityName, TokenHash};
use serde::{Deserialize, Serialize};

/// The system path of a pipeline is this and its name.
pub const PIPELINES_FOLDER: &str = "pipelines/";

/// The path by which policies and audit records refer to a pipeline.
#[must_use]
pub fn pipeline_path(name: &str) -> String {
    format!("{PIPELINES_FOLDER}{name}")
}

/// Tells one identity token from all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityToken {
    /// A hash of its signed part.
    pub digest: [u8; 16],
    /// From then on it is refused anyway.
    pub expires: ClockTime,
}

/// A job asks for a run. It has no token: the node that received the request has checked its identity token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginRun {
    /// The pipeline.
    pub pipeline: IdentityName,
    /// The version that the node checked against; 0 if it knows no such pipeline.
    pub version: u64,
    /// What the node found, or why it refuses the identity token.
    pub verdict: Result<(IdentityToken, Job), String>,
    /// The run ends unless its token is renewed within this time; 0 if the job does not renew it.
    pub heartbeat_ms: u64,
    /// Keyed hash of the run's token.
    pub token: TokenHash,
}

/// What the signed claims say about a job. What its CI system does not say is empty.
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
