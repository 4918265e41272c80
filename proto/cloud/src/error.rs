//! Why a call of a store failed, classified by what the caller should do next.

use std::time::Duration;

/// A failed call of a store.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct StoreError {
    /// What the caller should do.
    pub kind: ErrorKind,
    /// One line for people. It contains no value and no credential.
    pub message: String,
    /// How long the store asked the client to wait.
    pub retry_after: Option<Duration>,
}

/// The classes of failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorKind {
    /// The store is up and asks for fewer requests. Nothing was written.
    Throttled,
    /// The store did not answer, or failed. Nothing was written.
    Unavailable,
    /// The change may or may not have been made. Repeat the same call.
    UnknownOutcome,
    /// The store refused the login, also when it was repeated.
    Unauthenticated,
    /// A permission is missing on this secret or, for a list, on this folder.
    Denied,
    /// The whole store is denied, whatever the permissions: by a firewall, or because its API is disabled.
    Blocked,
    /// The current version is not the expected one.
    Conflict,
    /// The store cannot accept this name, value or operation. Other secrets are not affected.
    Invalid,
    /// The settings or the credential are wrong. Every secret is affected.
    Misconfigured,
}

impl ErrorKind {
    /// The name in metrics and JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            ErrorKind::Throttled => "throttled",
            ErrorKind::Unavailable => "unavailable",
            ErrorKind::UnknownOutcome => "unknown_outcome",
            ErrorKind::Unauthenticated => "unauthenticated",
            ErrorKind::Denied => "denied",
            ErrorKind::Blocked => "blocked",
            ErrorKind::Conflict => "conflict",
            ErrorKind::Invalid => "invalid",
            ErrorKind::Misconfigured => "misconfigured",
        }
    }
}

impl StoreError {
    /// An error without a time to wait.
    #[must_use]
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> StoreError {
        StoreError { kind, message: message.into(), retry_after: None }
    }

    /// An error of the kind `Invalid`.
    pub fn invalid(message: impl Into<String>) -> StoreError {
        StoreError::new(ErrorKind::Invalid, message)
    }

    /// An error of the kind `Misconfigured`.
    pub fn misconfigured(message: impl Into<String>) -> StoreError {
        StoreError::new(ErrorKind::Misconfigured, message)
    }

    /// The secret is not at the `expected` version.
    pub fn conflict(name: &str, expected: Option<&str>) -> StoreError {
        let what = if expected.is_some() { "was changed or deleted in the store" } else { "already exists in the store" };
        StoreError::new(ErrorKind::Conflict, format!("{name} {what}"))
    }

    /// The store itself changes this secret.
    pub fn rotated_by_store(name: &str) -> StoreError {
        StoreError::invalid(format!("{name} is rotated or managed by the store, so Holdfast does not change it. Pull it instead"))
    }

    /// The store has no rotation.
    pub fn no_native_rotation() -> StoreError {
        StoreError::invalid("this store cannot rotate secrets on request. Rotate the secret in Holdfast and push it")
    }

    /// A response lacks `what`.
    pub fn malformed(what: &str) -> StoreError {
        let message = format!("the response has no valid {what}. Check that the endpoint is the address of this kind of store");
        StoreError::new(ErrorKind::Unavailable, message)
    }

    /// Adjusts the error of a step that follows a successful write: kinds that imply that nothing was written become
    /// `UnknownOutcome`.
    pub fn after_change(mut self) -> StoreError {
        if matches!(self.kind, ErrorKind::Throttled | ErrorKind::Unavailable | ErrorKind::Unauthenticated | ErrorKind::Blocked) {
            self.kind = ErrorKind::UnknownOutcome;
        }
        self
    }

    /// Removes a secret that the store may have quoted. Very short ones would match ordinary words.
    pub fn redact(mut self, secret: &str) -> StoreError {
        if secret.len() >= 6 && self.message.contains(secret) {
            self.message = self.message.replace(secret, "[redacted]");
        }
        self
    }
}
