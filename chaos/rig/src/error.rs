//! The error type of this crate.

use std::fmt::Display;

use proto_client::ClientError;

/// A failure to run or query a server: what was being done, and why it failed.
#[derive(Debug, thiserror::Error)]
#[error("{context}: {cause}")]
pub struct RigError {
    context: String,
    cause: String,
}

impl RigError {
    pub(crate) fn new(context: impl Display, cause: impl Display) -> RigError {
        RigError { context: context.to_string(), cause: cause.to_string() }
    }

    /// Returns a function for `map_err` that describes a failed request by its status code, endpoint and message.
    pub(crate) fn from_client(context: &'static str) -> impl FnOnce(ClientError) -> RigError {
        move |ClientError { code, message, endpoint, .. }| RigError::new(context, format!("{code:?} at {endpoint}: {message}"))
    }
}
