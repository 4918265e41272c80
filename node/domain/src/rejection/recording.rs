//! The form in which a rejection is recorded and sent to other members, which depends on the cluster's feature level.

use super::Rejection;
use proto_reason::Kind;
use serde::{Deserialize, Serialize};

/// A rejection in an event. Old events have the bare rejection instead.
///
/// Every node computes the audit record from the event. The leader's message is stored with it, so that nodes whose releases word it
/// differently still get the same bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedRejection {
    /// Its [code](Rejection::code).
    pub code: String,
    /// Its message, which is the `reason` of the audit record.
    pub message: String,
    /// The rejection itself.
    pub rejection: Rejection,
}

impl Rejection {
    /// Replaces a reason that some member of a cluster at this feature level cannot decode with a general variant that has its message.
    pub fn adapt_to_level(&mut self, level: u32) {
        if let Rejection::Reason(reason) = &*self
            && level < reason.level()
        {
            let message = reason.to_string();
            *self = match (reason.kind(), reason.access()) {
                (_, Some(access)) => Rejection::denied(access.clone(), self.explanation()),
                (Kind::Throttled | Kind::Limit, _) => Rejection::Limit(message),
                (Kind::Unavailable | Kind::Fault, _) => Rejection::NodeFault(message),
                (Kind::Unauthenticated | Kind::NotLoggedIn, _) => Rejection::NotLoggedIn(message),
                _ => Rejection::Invalid(message),
            };
        }
    }

    /// The rejection without what its record adds.
    #[must_use]
    pub fn unrecorded(&self) -> &Rejection {
        match self {
            Rejection::Recorded(recorded) => &recorded.rejection,
            other => other,
        }
    }

    /// Adds the code and `message` for its record.
    pub(crate) fn into_recorded(self, message: String) -> Rejection {
        Rejection::Recorded(Box::new(RecordedRejection { code: self.code().to_owned(), message, rejection: self }))
    }
}
