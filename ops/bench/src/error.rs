//! Errors that abort a run. A failed request during a measurement is not one of them: it is counted and reported.

use std::{
    io,
    path::{Path, PathBuf},
};

/// An error that prevents the report.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BenchError {
    /// A file operation or system call failed.
    #[error("{action} {}: {cause}", path.display())]
    Io {
        /// The action that failed.
        action: &'static str,
        /// The path that it failed on.
        path: PathBuf,
        /// The operating system's error.
        cause: io::Error,
    },
    /// A required process failed to start, or exited.
    #[error("{name}: {reason}")]
    Process {
        /// The name of the process.
        name: String,
        /// How it failed.
        reason: String,
    },
    /// The cluster's client configuration is invalid.
    #[error("settings {}: {reason}", path.display())]
    Settings {
        /// The configuration file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// The cluster could not be prepared.
    #[error("{action}: {reason}")]
    Cluster {
        /// The action that failed.
        action: &'static str,
        /// Why it failed.
        reason: String,
    },
    /// A server could not be started, stopped or queried.
    #[error(transparent)]
    Rig(#[from] chaos_rig::RigError),
    /// The run was interrupted by a signal.
    #[error("interrupted; all child processes have been stopped")]
    Interrupted,
    /// Any other failure.
    #[error("{0}")]
    Unexpected(String),
}

impl BenchError {
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> BenchError + use<> {
        let path = path.to_owned();
        move |cause| BenchError::Io { action, path, cause }
    }

    pub(crate) fn cluster<E: std::fmt::Display>(action: &'static str) -> impl FnOnce(E) -> BenchError {
        move |error| BenchError::Cluster { action, reason: error.to_string() }
    }
}
