//! Why a server could not be run or asked.

use std::fmt::Display;

use proto_client::ClientError;

/// What was tried, and what came of it.
#[derive(Debug, thiserror::Error)]
#[error("{doing}: {why}")]
pub struct RigError {
    doing: String,
    why: String,
}

impl RigError {
    pub(crate) fn new(doing: impl Display, why: impl Display) -> RigError {
        RigError { doing: doing.to_string(), why: why.to_string() }
    }

    /// A call that was refused or lost: its code, and what the cluster said.
    pub(crate) fn call(doing: &'static str) -> impl FnOnce(ClientError) -> RigError {
        move |ClientError { code, message, endpoint, .. }| RigError::new(doing, format!("{code:?} at {endpoint}: {message}"))
    }
}
