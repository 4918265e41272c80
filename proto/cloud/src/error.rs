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
    /// The HTTP status, if the error reports a response of the store.
    pub status: Option<u16>,
    /// What the store gave as the cause, if callers act on it.
    pub cause: Option<Cause>,
}

/// A cause that the HTTP status does not show. If several apply, the first in this order is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The encryption key is disabled or soft-deleted, or its version is no longer allowed.
    KeyUnusable,
    /// The encryption key does not exist.
    KeyNotFound,
    /// The encryption key has expired, or is not valid yet.
    KeyOutsideValidity,
    /// The store or the key does not support the operation.
    Unsupported,
    /// The value exceeds the size limit of Vault's integrated storage.
    ValueTooLarge,
}

/// The phrases by which Vault and Key Vault report causes that have no error code, in the order of [`Cause`].
const PHRASES: [(&str, Cause); 7] = [
    ("soft-deleted", Cause::KeyUnusable),
    ("too old", Cause::KeyUnusable),
    ("key not found", Cause::KeyNotFound),
    ("expired key", Cause::KeyOutsideValidity),
    ("not yet valid", Cause::KeyOutsideValidity),
    ("not supported", Cause::Unsupported),
    ("value being too large", Cause::ValueTooLarge),
];

impl Cause {
    /// Recognizes the cause in a store's own error message.
    pub(crate) fn from_explanation(explanation: &str) -> Option<Cause> {
        PHRASES.into_iter().find(|(phrase, _)| explanation.contains(phrase)).map(|(_, cause)| cause)
    }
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
        StoreError { kind, message: message.into(), retry_after: None, status: None, cause: None }
    }

    /// Adds a cause that the store reported by an error code.
    #[must_use]
    pub fn with_cause(self, cause: Cause) -> StoreError {
        StoreError { cause: Some(self.cause.map_or(cause, |known| known.min(cause))), ..self }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_several_causes_the_first_in_order_is_reported() {
        assert_eq!(Cause::from_explanation("encryption key not found"), Some(Cause::KeyNotFound));
        assert_eq!(Cause::from_explanation("permission denied"), None);
        let cause = Cause::from_explanation("not supported on a soft-deleted key");
        let error = StoreError { cause, ..StoreError::invalid("refused") };
        assert_eq!(error.with_cause(Cause::KeyNotFound).cause, Some(Cause::KeyUnusable));
    }
}
