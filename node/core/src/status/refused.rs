//! The protocol-independent error type of API calls.

use crate::engine::{BackfillState, MissingRecords, NotLive, SubmitError};
use node_domain::ids::BadName;
use node_domain::{Reason, Rejection, RejectionKind};

/// Why an API call failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Refused {
    /// The domain logic rejected the request.
    #[error("{0}")]
    Rejected(Box<Rejection>),
    /// The request was rejected, and so is every other attempt of it. `is_replay` means that an earlier attempt was rejected
    /// first.
    #[error("{rejection}")]
    Final { rejection: Box<Rejection>, request: uuid::Uuid, is_replay: bool },
    /// The command could not be committed, or its outcome is unknown.
    #[error("{0}")]
    Submit(SubmitError),
    /// This node cannot serve the request, but another one may.
    #[error("{0}")]
    TryOtherNode(String),
    /// An external system refused, and an immediate retry would fail again.
    #[error("{0}")]
    RetryLater(String),
    /// A failure that clients act on, and that is not a rejection by the domain.
    #[error("{1}")]
    Typed(Code, Box<Reason>),
    /// Any other error, as a code and a message.
    #[error("{1}")]
    Plain(Code, String),
    /// A proxy call failed after its response stream had begun, but certainly did not reach the upstream server.
    #[error("{0}")]
    NotSent(Box<Refused>),
}

/// Defines `Code` with its gRPC numbers, and a constructor of `Refused::Plain` for each code.
macro_rules! codes {
    ($($code:ident = $number:literal, $constructor:ident;)*) => {
        /// The kind of an error. Names and numbers are those of the gRPC status codes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Code {
            $($code = $number,)*
        }

        #[cfg(test)]
        impl Code {
            pub(super) const ALL: &[Code] = &[$(Code::$code),*];
        }

        impl Refused {
            $(pub fn $constructor(why: impl Into<String>) -> Refused {
                Refused::Plain(Code::$code, why.into())
            })*
        }
    };
}

codes! {
    Cancelled = 1, cancelled;
    InvalidArgument = 3, invalid_argument;
    NotFound = 5, not_found;
    AlreadyExists = 6, already_exists;
    PermissionDenied = 7, permission_denied;
    ResourceExhausted = 8, resource_exhausted;
    FailedPrecondition = 9, failed_precondition;
    Aborted = 10, aborted;
    OutOfRange = 11, out_of_range;
    Unimplemented = 12, unimplemented;
    Internal = 13, internal;
    Unavailable = 14, unavailable;
    DataLoss = 15, data_loss;
    Unauthenticated = 16, unauthenticated;
}

impl Refused {
    /// Logs a failure of this node, and returns it as an internal error.
    pub fn fault(action: &str, error: &dyn std::fmt::Display) -> Refused {
        tracing::error!(%error, "cannot {action}");
        Refused::internal(format!("cannot {action}: {error}"))
    }

    pub fn code(&self) -> Code {
        match self {
            Refused::Rejected(rejection) | Refused::Final { rejection, .. } => status_code(rejection.kind()),
            Refused::Submit(_) | Refused::TryOtherNode(_) | Refused::RetryLater(_) => Code::Unavailable,
            Refused::Typed(code, _) | Refused::Plain(code, _) => *code,
            Refused::NotSent(refused) => refused.code(),
        }
    }

    /// Creates a [`Refused::Typed`].
    pub fn with_reason(code: Code, reason: Reason) -> Refused {
        Refused::Typed(code, Box::new(reason))
    }

    /// Refuses a request that needs a backup location.
    pub fn no_backup_location(detail: impl Into<String>) -> Refused {
        Refused::with_reason(Code::FailedPrecondition, Reason::NoBackupLocation { detail: detail.into() })
    }

    /// The domain's rejection, if it is one.
    pub(super) fn rejection(&self) -> Option<&Rejection> {
        match self {
            Refused::Rejected(rejection) | Refused::Final { rejection, .. } => Some(rejection),
            _ => None,
        }
    }

    /// Its entry in the table of reasons, if it has one.
    pub(super) fn reason(&self) -> Option<Reason> {
        match self {
            Refused::Typed(_, reason) => Some(Reason::clone(reason)),
            Refused::RetryLater(detail) => Some(Reason::ExternalSystem { detail: detail.clone() }),
            _ => self.rejection()?.reason(),
        }
    }
}

impl From<Rejection> for Refused {
    fn from(rejection: Rejection) -> Refused {
        Refused::Rejected(Box::new(rejection))
    }
}

impl From<BadName> for Refused {
    fn from(error: BadName) -> Refused {
        Rejection::from(error).into()
    }
}

impl From<NotLive> for Refused {
    fn from(why: NotLive) -> Refused {
        match why {
            NotLive::TestCopy => Refused::failed_precondition(why.to_string()),
            NotLive::Superseded(_) | NotLive::Starting => Refused::TryOtherNode(why.to_string()),
        }
    }
}

impl From<MissingRecords> for Refused {
    fn from(missing: MissingRecords) -> Refused {
        match missing.state {
            BackfillState::Lost => Refused::data_loss(missing.to_string()),
            BackfillState::Stalled { .. } => Refused::unavailable(missing.to_string()),
            BackfillState::Searching | BackfillState::Copying => {
                Refused::unavailable(format!("{missing}: use another node, or try again later"))
            }
        }
    }
}

impl From<SubmitError> for Refused {
    fn from(error: SubmitError) -> Refused {
        Refused::Submit(error)
    }
}

fn status_code(kind: RejectionKind) -> Code {
    match kind {
        RejectionKind::Unauthenticated | RejectionKind::NotLoggedIn => Code::Unauthenticated,
        RejectionKind::Denied | RejectionKind::Violation | RejectionKind::UnwrappedBefore => Code::PermissionDenied,
        RejectionKind::Invalid | RejectionKind::AgainstRule => Code::InvalidArgument,
        RejectionKind::NotFound => Code::NotFound,
        RejectionKind::NotReadable
        | RejectionKind::Conflict
        | RejectionKind::RequestReused
        | RejectionKind::Sealed
        | RejectionKind::ApprovalRequired => Code::FailedPrecondition,
        RejectionKind::Exists => Code::AlreadyExists,
        RejectionKind::Limit | RejectionKind::Throttled => Code::ResourceExhausted,
        RejectionKind::Fault => Code::Internal,
        RejectionKind::RulesMoved => Code::Aborted,
        RejectionKind::Unavailable => Code::Unavailable,
    }
}
