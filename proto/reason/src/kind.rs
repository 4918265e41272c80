//! The broad classes of failures.

/// The class of a failure, which decides its status code. Several reasons share one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The token is missing or invalid.
    Unauthenticated,
    /// The caller lacks a permission.
    Denied,
    /// An invalid name, size or combination of arguments.
    Invalid,
    /// The object does not exist.
    NotFound,
    /// The version exists, but its value is not served.
    NotReadable,
    /// The state is not what the request expects.
    Conflict,
    /// The request id was used for another request.
    RequestReused,
    /// The object already exists.
    Exists,
    /// A limit on a size or a number was reached.
    Limit,
    /// Too many requests. A later one may succeed.
    Throttled,
    /// The caller has no permissions at all in the environment.
    Violation,
    /// The environment is sealed.
    Sealed,
    /// The node failed internally.
    Fault,
    /// A value rule refuses the value.
    AgainstRule,
    /// The change has to be proposed and approved.
    ApprovalRequired,
    /// The value rules changed while the value was checked.
    RulesMoved,
    /// A login failed.
    NotLoggedIn,
    /// The wrapping token was already unwrapped.
    UnwrappedBefore,
    /// The request was not decided, or not completely.
    Unavailable,
}

impl Kind {
    /// The stable name of the kind, which REST errors have as `reason`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Kind::Unauthenticated => "unauthenticated",
            Kind::Denied => "denied",
            Kind::Invalid => "invalid",
            Kind::NotFound => "not-found",
            Kind::NotReadable => "not-readable",
            Kind::Conflict => "conflict",
            Kind::RequestReused => "request-reused",
            Kind::Exists => "exists",
            Kind::Limit => "limit",
            Kind::Throttled => "throttled",
            Kind::Violation => "violation",
            Kind::Sealed => "sealed",
            Kind::Fault => "fault",
            Kind::AgainstRule => "against-rule",
            Kind::ApprovalRequired => "approval-required",
            Kind::RulesMoved => "rules-moved",
            Kind::NotLoggedIn => "not-logged-in",
            Kind::UnwrappedBefore => "unwrapped-before",
            Kind::Unavailable => "unavailable",
        }
    }
}
