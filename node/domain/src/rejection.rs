//! The domain's errors: the reasons for which a request is refused.
//!
//! A refusal's text is part of its audit record, which every node computes independently, so it must never change. The messages
//! for callers are in `node/core/src/status`.

use crate::ids::{BadName, Revision, Stamp};
use serde::{Deserialize, Serialize};

/// The `why` of a [`Rejection::Denied`] if no rule matches. The caller's message then suggests a rule to request.
pub const NO_RULE: &str = "no rule allows it";
/// The `found` or `expected` of a [`Rejection::Conflict`] where there is no version.
pub const ABSENT: &str = "absent";
/// The `environment` of a [`Rejection::Denied`] about something outside all environments.
pub const SYSTEM: &str = "the system";
/// Introduces a second required permission in the `why` of a [`Rejection::Denied`]. Role id masking searches for this text, also
/// when it replays old logs, so it must never change.
pub(crate) const ALSO_NEEDS: &str = "; it takes ";
/// What precedes and follows the time in the `state` of an expired version. A stored variant cannot get a field for it.
const EXPIRED: (&str, &str) = ("expired since ", " ms");

/// Why a request was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Rejection {
    /// The token is missing or invalid.
    #[error("the token is missing, unknown, expired or revoked")]
    NotAuthenticated,
    /// No rule allows it, or one denies it. Says nothing about what exists.
    #[error("{principal} may not {capability} {subject} in {environment}: {why}")]
    Denied {
        /// The caller.
        principal: String,
        /// The required capability.
        capability: String,
        /// The path or name of the resource.
        subject: String,
        /// Its environment.
        environment: String,
        /// Which rule decided.
        why: String,
    },
    /// An invalid name, size or combination of arguments.
    #[error("{0}")]
    Invalid(String),
    /// The object does not exist.
    #[error("{what} {name} does not exist")]
    NotFound {
        /// The kind of thing.
        what: String,
        /// Its name.
        name: String,
    },
    /// The version is deleted, destroyed or expired.
    #[error("{path} v{version} is {state}{hint}")]
    NotReadable {
        /// The secret's path.
        path: String,
        /// The requested version.
        version: u64,
        /// `deleted`, `destroyed`, `expired`.
        state: String,
        /// What to do.
        hint: String,
    },
    /// The condition of a write does not hold.
    #[error("{path} is at {found}, not {expected}")]
    Conflict {
        /// The secret's path.
        path: String,
        /// The actual version or state.
        found: String,
        /// What was expected.
        expected: String,
    },
    /// The object already exists.
    #[error("{what} {name} exists already")]
    Exists {
        /// The kind of thing.
        what: String,
        /// Its name.
        name: String,
    },
    /// A limit was reached.
    #[error("{0}")]
    Limit(String),
    /// The request id was used for something else.
    #[error("this request id was used for another request, at record {}", .0.0)]
    RequestReused(Revision),
    /// The caller has no permissions at all in the environment.
    #[error("{principal} has no business in {environment} ({subject}): this attempt is recorded as a violation{hint}")]
    Violation {
        /// The caller.
        principal: String,
        /// The path or name of the resource.
        subject: String,
        /// The requested environment.
        environment: String,
        /// Where to look instead, starting with `: `, or empty.
        hint: String,
    },
    /// A rate limit was exceeded.
    #[error("{what}: try again in {retry_ms} ms")]
    Throttled {
        /// Which limit was reached.
        what: String,
        /// How long to wait before retrying.
        retry_ms: u64,
    },
    /// The environment or the node is sealed.
    #[error("{what} is sealed{hint}")]
    Sealed {
        /// The sealed environment or node.
        what: String,
        /// What to do, starting with `: `, or empty.
        hint: String,
    },
    /// The receiving node failed internally. Nothing changed.
    #[error("the node that took the request failed: {0}")]
    NodeFault(String),
    /// A login failed. The message does not depend on the cause, so that it does not help an attacker.
    #[error("{0}")]
    NotLoggedIn(String),
    /// The wrapping token was already unwrapped, so it may have been intercepted.
    #[error(
        "it was unwrapped before, at {at_ms} ms: unless that was you, somebody has intercepted it; revoke what was in it and ask for another"
    )]
    UnwrappedBefore {
        /// When, in milliseconds since 1970.
        at_ms: u64,
    },
    /// The value or its TTL violates a value rule. The message never reveals the value.
    #[error("rule {rule} refuses the value of {path} in {environment}: {why}")]
    AgainstRule {
        /// The secret's path.
        path: String,
        /// Its environment.
        environment: String,
        /// The rule's name.
        rule: String,
        /// The violated requirement.
        why: String,
    },
    /// The value was checked against outdated rules, or for another type, and must be checked again.
    #[error("the rules for {path} have changed at record {}: try again", .rules.0)]
    RulesMoved {
        /// The secret's path.
        path: String,
        /// The revision of the last rule change.
        rules: Revision,
    },
    /// The change is in a protected folder, and has to be proposed.
    #[error("{action} requires approval ({rule}): {advice}")]
    ApprovalRequired {
        /// What was attempted.
        action: String,
        /// Which rule applies.
        rule: String,
        /// How to propose it.
        advice: String,
    },
}

impl Rejection {
    /// Creates a [`Rejection::Invalid`].
    #[must_use]
    pub fn invalid(why: impl Into<String>) -> Rejection {
        Rejection::Invalid(why.into())
    }

    /// Creates a [`Rejection::NotFound`] for an object of the kind `what`.
    #[must_use]
    pub fn not_found(what: &str, name: impl ToString) -> Rejection {
        Rejection::NotFound { what: what.into(), name: name.to_string() }
    }

    /// Creates a version conflict. Version 0 means absent.
    #[must_use]
    pub fn conflict(path: &impl std::fmt::Display, found: u64, expected: u64) -> Rejection {
        let name = |version| if version == 0 { ABSENT.to_owned() } else { format!("v{version}") };
        Rejection::Conflict { path: path.to_string(), found: name(found), expected: name(expected) }
    }

    /// Appends to the reason of a `Denied`. Other variants are unchanged.
    #[must_use]
    pub(crate) fn with_detail(self, detail: &str) -> Rejection {
        match self {
            Rejection::Denied { principal, capability, subject, environment, why } => {
                Rejection::Denied { principal, capability, subject, environment, why: format!("{why}{detail}") }
            }
            other => other,
        }
    }

    /// Mutable references to all its text fields.
    pub(crate) fn texts(&mut self) -> Vec<&mut String> {
        match self {
            Rejection::NotAuthenticated | Rejection::RequestReused(_) | Rejection::UnwrappedBefore { .. } => Vec::new(),
            Rejection::Invalid(text) | Rejection::Limit(text) | Rejection::NodeFault(text) | Rejection::NotLoggedIn(text) => {
                vec![text]
            }
            Rejection::Denied { principal, capability, subject, environment, why } => {
                vec![principal, capability, subject, environment, why]
            }
            Rejection::NotFound { what, name } | Rejection::Exists { what, name } => vec![what, name],
            Rejection::NotReadable { path, state, hint, .. } => vec![path, state, hint],
            Rejection::Conflict { path, found, expected } => vec![path, found, expected],
            Rejection::Violation { principal, subject, environment, hint } => vec![principal, subject, environment, hint],
            Rejection::Throttled { what, .. } => vec![what],
            Rejection::Sealed { what, hint } => vec![what, hint],
            Rejection::AgainstRule { path, environment, rule, why } => vec![path, environment, rule, why],
            Rejection::RulesMoved { path, .. } => vec![path],
            Rejection::ApprovalRequired { action, rule, advice } => vec![action, rule, advice],
        }
    }

    /// Its approximate size in the log, in bytes.
    pub(crate) fn size_hint(&self) -> usize {
        // The message contains all text fields.
        self.to_string().len()
    }

    /// Whether it is an authentication or authorization failure.
    #[must_use]
    pub fn is_denial(&self) -> bool {
        matches!(
            self,
            Rejection::NotAuthenticated
                | Rejection::Denied { .. }
                | Rejection::Violation { .. }
                | Rejection::NotLoggedIn(_)
                | Rejection::UnwrappedBefore { .. }
        )
    }

    /// Whether the caller tried to access an environment in which it has no permissions.
    #[must_use]
    pub fn is_violation(&self) -> bool {
        matches!(self, Rejection::Violation { .. })
    }

    /// The refusal of an expired version.
    #[must_use]
    pub fn expired(path: &str, version: u64, at: Stamp) -> Rejection {
        Rejection::NotReadable {
            path: path.into(),
            version,
            state: format!("{}{}{}", EXPIRED.0, at.as_ms(), EXPIRED.1),
            hint: ": put a new version".into(),
        }
    }

    /// When the version expired, in milliseconds since 1970, if this is the result of [`Rejection::expired`].
    #[must_use]
    pub fn expired_at_ms(&self) -> Option<u64> {
        let Rejection::NotReadable { state, .. } = self else { return None };
        state.strip_prefix(EXPIRED.0)?.strip_suffix(EXPIRED.1)?.parse().ok()
    }
}

impl From<BadName> for Rejection {
    fn from(bad: BadName) -> Rejection {
        Rejection::Invalid(bad.to_string())
    }
}
