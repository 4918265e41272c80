//! The domain's errors: why a request is refused.
//!
//! A refusal that code must tell apart from others of its kind is an entry in the table of [`Reason`]s. All others use the general
//! variants, whose texts are only for people. So ask for a rejection's [`kind`](Rejection::kind) or its
//! [`reason`](Rejection::reason), rather than matching a variant: `Conflict` is only one of the conflicts.

mod message;
pub(crate) mod nouns;
mod recording;

pub use proto_reason::{Access, Kind as RejectionKind, NO_RULE, ObjectKind, Reason, SYSTEM};
pub use recording::RecordedRejection;

use crate::ids::{BadName, Revision, SecretPath};
use nouns::noun_of;
use serde::{Deserialize, Serialize};

/// Why a request was refused. Its `Display` is the message for the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rejection {
    /// The token is missing or invalid.
    NotAuthenticated,
    /// The caller may not do it. Says nothing about what exists.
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
    Invalid(String),
    /// The object does not exist.
    NotFound {
        /// The kind of thing.
        what: String,
        /// Its name.
        name: String,
    },
    /// The value of a version is not served.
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
    /// An object is not in the state that the request needs.
    Conflict {
        /// The object.
        path: String,
        /// Its state.
        found: String,
        /// What was expected.
        expected: String,
    },
    /// The object already exists.
    Exists {
        /// The kind of thing.
        what: String,
        /// Its name.
        name: String,
    },
    /// A limit was reached.
    Limit(String),
    /// The request id was used for something else.
    RequestReused(Revision),
    /// [`Reason::NoAccess`] in old events.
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
    /// The caller has to wait, for example after too many failed logins.
    Throttled {
        /// Which limit was reached.
        what: String,
        /// How long to wait before retrying.
        retry_ms: u64,
    },
    /// [`Reason::SealedEnvironment`] and [`Reason::ProtectiveSeal`] in old events.
    Sealed {
        /// The sealed environment or node.
        what: String,
        /// What to do, starting with `: `, or empty.
        hint: String,
    },
    /// The receiving node failed internally. Nothing changed.
    NodeFault(String),
    /// A login failed. The message does not depend on the cause, so that it does not help an attacker.
    NotLoggedIn(String),
    /// The wrapping token was already unwrapped, so it may have been intercepted.
    UnwrappedBefore {
        /// When, in milliseconds since 1970.
        at_ms: u64,
    },
    /// The value or its TTL violates a value rule. The message never reveals the value.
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
    RulesMoved {
        /// The secret's path.
        path: String,
        /// The revision of the last rule change.
        rules: Revision,
    },
    /// The change is in a protected folder, and has to be proposed.
    ApprovalRequired {
        /// What was attempted.
        action: String,
        /// Which rule applies.
        rule: String,
        /// How to propose it.
        advice: String,
    },
    /// An entry of the table of reasons.
    Reason(Box<Reason>),
    /// Any other variant, as events have it.
    Recorded(Box<RecordedRejection>),
}

impl Rejection {
    /// Creates a [`Rejection::Invalid`].
    #[must_use]
    pub fn invalid(why: impl Into<String>) -> Rejection {
        Rejection::Invalid(why.into())
    }

    /// Refuses a request for an object that does not exist. Its reason is [`Reason::Missing`].
    #[must_use]
    pub fn missing(kind: ObjectKind, name: impl ToString) -> Rejection {
        Rejection::not_found(&noun_of(kind), name)
    }

    /// Refuses to create an object whose name is taken. Its reason is [`Reason::Existing`].
    #[must_use]
    pub fn existing(kind: ObjectKind, name: impl ToString) -> Rejection {
        Rejection::Exists { what: noun_of(kind), name: name.to_string() }
    }

    /// Like [`missing`](Rejection::missing), for something that is no [`ObjectKind`], such as "active token of".
    #[must_use]
    pub fn not_found(what: &str, name: impl ToString) -> Rejection {
        Rejection::NotFound { what: what.into(), name: name.to_string() }
    }

    /// Creates a [`Rejection::Denied`].
    #[must_use]
    pub fn denied(access: Access, why: impl Into<String>) -> Rejection {
        let Access { principal, capability, subject, environment } = access;
        Rejection::Denied { principal, capability, subject, environment, why: why.into() }
    }

    /// Creates a [`Reason::NoRule`].
    #[must_use]
    pub fn no_rule(access: Access) -> Rejection {
        Reason::NoRule { access, detail: String::new() }.into()
    }

    /// Creates a [`Reason::SecretVersion`]. Version 0 means absent.
    #[must_use]
    pub fn conflict(path: &SecretPath, found: u64, expected: u64) -> Rejection {
        Reason::SecretVersion { path: path.to_string(), found, expected }.into()
    }

    /// A conflict between two versions of an object, where 0 is not "absent" but a version like any other.
    #[must_use]
    pub(crate) fn outdated(object: String, found: u64, expected: u64) -> Rejection {
        if found == 0 || expected == 0 {
            return Rejection::Conflict { path: object, found: format!("v{found}"), expected: format!("v{expected}") };
        }
        Reason::ObjectVersion { object, found, expected }.into()
    }

    /// The class of failures that it belongs to.
    #[must_use]
    pub fn kind(&self) -> RejectionKind {
        match self {
            Rejection::Reason(reason) => reason.kind(),
            Rejection::Recorded(recorded) => recorded.rejection.kind(),
            Rejection::NotAuthenticated => RejectionKind::Unauthenticated,
            Rejection::Denied { .. } => RejectionKind::Denied,
            Rejection::Invalid(_) => RejectionKind::Invalid,
            Rejection::NotFound { .. } => RejectionKind::NotFound,
            Rejection::NotReadable { .. } => RejectionKind::NotReadable,
            Rejection::Conflict { .. } => RejectionKind::Conflict,
            Rejection::Exists { .. } => RejectionKind::Exists,
            Rejection::Limit(_) => RejectionKind::Limit,
            Rejection::RequestReused(_) => RejectionKind::RequestReused,
            Rejection::Violation { .. } => RejectionKind::Violation,
            Rejection::Throttled { .. } => RejectionKind::Throttled,
            Rejection::Sealed { .. } => RejectionKind::Sealed,
            Rejection::NodeFault(_) => RejectionKind::Fault,
            Rejection::NotLoggedIn(_) => RejectionKind::NotLoggedIn,
            Rejection::UnwrappedBefore { .. } => RejectionKind::UnwrappedBefore,
            Rejection::AgainstRule { .. } => RejectionKind::AgainstRule,
            Rejection::RulesMoved { .. } => RejectionKind::RulesMoved,
            Rejection::ApprovalRequired { .. } => RejectionKind::ApprovalRequired,
        }
    }

    /// Its entry in the table of reasons, if it has one. That is also found for old records.
    #[must_use]
    pub fn reason(&self) -> Option<Reason> {
        match self.unrecorded() {
            Rejection::Reason(reason) => Some(Reason::clone(reason)),
            other => other.stored_reason(),
        }
    }

    /// The stable code of its reason, or else the word of its kind.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Rejection::Recorded(recorded) => &recorded.code,
            other => other.reason().map_or(other.kind().word(), |reason| reason.code()),
        }
    }

    /// How long the caller should wait before it sends the request again, if it was throttled.
    #[must_use]
    pub fn retry_ms(&self) -> Option<u64> {
        match self.unrecorded() {
            Rejection::Throttled { retry_ms, .. } => Some(*retry_ms),
            Rejection::Reason(reason) => match **reason {
                Reason::RateLimit { retry_ms, .. }
                | Reason::ProxyRateLimit { retry_ms, .. }
                | Reason::PasswordOverload { retry_ms } => Some(retry_ms),
                _ => None,
            },
            _ => None,
        }
    }

    /// What was denied, if it is of the kind [`RejectionKind::Denied`].
    #[must_use]
    pub fn denied_access(&self) -> Option<Access> {
        match self.unrecorded() {
            Rejection::Denied { principal, capability, subject, environment, .. } => Some(Access {
                principal: principal.clone(),
                capability: capability.clone(),
                subject: subject.clone(),
                environment: environment.clone(),
            }),
            Rejection::Reason(reason) => reason.access().cloned(),
            _ => None,
        }
    }

    /// The message of a denial without what was denied, such as "no rule allows it". Of another kind, the whole message.
    #[must_use]
    pub fn explanation(&self) -> String {
        let whole = self.to_string();
        let opening = self.denied_access().map_or(0, |access| format!("{access}: ").len());
        whole.get(opening..).unwrap_or(&whole).to_owned()
    }

    /// Changes what a denial says was denied, and keeps its reason. Other kinds are unchanged.
    #[must_use]
    pub fn with_access(self, change: impl FnOnce(&mut Access)) -> Rejection {
        self.map_denial(|access, _| change(access))
    }

    /// Appends to the explanation of a denial, and keeps its reason. Other kinds are unchanged.
    #[must_use]
    pub fn with_detail(self, detail: &str) -> Rejection {
        self.map_denial(|_, explanation| explanation.push_str(detail))
    }

    fn map_denial(self, change: impl FnOnce(&mut Access, &mut String)) -> Rejection {
        match self {
            Rejection::Denied { principal, capability, subject, environment, mut why } => {
                let mut access = Access { principal, capability, subject, environment };
                change(&mut access, &mut why);
                Rejection::denied(access, why)
            }
            Rejection::Reason(mut reason) => {
                if let Some((access, detail)) = reason.denial_mut() {
                    change(access, detail);
                }
                Rejection::Reason(reason)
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
            Rejection::Reason(reason) => reason.texts_mut(),
            Rejection::Recorded(recorded) => {
                let RecordedRejection { message, rejection, .. } = &mut **recorded;
                let mut texts = rejection.texts();
                texts.push(message);
                texts
            }
        }
    }

    /// Its approximate size in the log, in bytes. The state depends on it, so it must not depend on this release's wording.
    pub(crate) fn size_hint(&self) -> usize {
        // A message contains all text fields.
        let copies = if matches!(self, Rejection::Recorded(_)) { 2 } else { 1 };
        copies * self.audit_text().len()
    }

    /// Whether it is an authentication or authorization failure.
    #[must_use]
    pub fn is_denial(&self) -> bool {
        matches!(
            self.kind(),
            RejectionKind::Unauthenticated
                | RejectionKind::Denied
                | RejectionKind::Violation
                | RejectionKind::NotLoggedIn
                | RejectionKind::UnwrappedBefore
        )
    }

    /// Whether the caller tried to access an environment in which it has no permissions.
    #[must_use]
    pub fn is_violation(&self) -> bool {
        self.kind() == RejectionKind::Violation
    }
}

impl From<Reason> for Rejection {
    fn from(reason: Reason) -> Rejection {
        Rejection::Reason(Box::new(reason))
    }
}

impl From<BadName> for Rejection {
    fn from(bad: BadName) -> Rejection {
        Rejection::Invalid(bad.to_string())
    }
}
