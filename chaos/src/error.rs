//! Errors that prevent a run or a fault from completing. A violated invariant is a result, not an error.

use std::{
    io,
    path::{Path, PathBuf},
};

use proto_client::ClientError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    /// A file operation failed.
    #[error("{action} {}: {cause}", path.display())]
    Io { action: &'static str, path: PathBuf, cause: io::Error },
    /// An external program failed.
    #[error("{command}: {reason}")]
    Program {
        /// The program with its arguments.
        command: String,
        /// Its standard error, or its exit status.
        reason: String,
    },
    /// An unusable plan, configuration or history; or a fault whose precondition or effect is missing.
    #[error("{what}: {reason}")]
    Invalid { what: String, reason: String },
    /// A request to the cluster failed.
    #[error("{action}: {reason}")]
    Cluster { action: &'static str, reason: String },
    /// The harness itself failed, for example to mount a disk. The run is inconclusive: it shows nothing about Holdfast.
    #[error("the test harness failed: {reason}. {remedy}")]
    Harness {
        reason: String,
        /// What the user should do, as a complete sentence.
        remedy: &'static str,
    },
    /// A node could not be started or queried.
    #[error(transparent)]
    Rig(#[from] chaos_rig::RigError),
    /// The runner received SIGTERM, SIGINT or SIGHUP.
    #[error("interrupted; everything that the run started has been stopped")]
    Interrupted,
}

impl RunError {
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> RunError + use<> {
        let path = path.to_owned();
        move |cause| RunError::Io { action, path, cause }
    }

    pub(crate) fn cluster<E: std::fmt::Display>(action: &'static str) -> impl FnOnce(E) -> RunError {
        move |error| RunError::Cluster { action, reason: error.to_string() }
    }

    /// Wraps a failed request, with its status code, endpoint and message.
    pub(crate) fn call<E: std::borrow::Borrow<ClientError>>(action: &'static str) -> impl FnOnce(E) -> RunError {
        move |error| {
            let ClientError { code, message, endpoint, .. } = error.borrow();
            RunError::Cluster { action, reason: format!("{code:?} at {endpoint}: {message}") }
        }
    }

    /// Wraps an error as a failure of the harness.
    pub(crate) fn harness<E: std::fmt::Display>(remedy: &'static str) -> impl FnOnce(E) -> RunError {
        move |error| RunError::Harness { reason: error.to_string().trim_end_matches('.').to_owned(), remedy }
    }

    pub(crate) fn is_harness_failure(&self) -> bool {
        matches!(self, RunError::Harness { .. })
    }

    pub(crate) fn invalid(what: impl Into<String>, reason: impl ToString) -> RunError {
        RunError::Invalid { what: what.into(), reason: reason.to_string() }
    }
}
