//! The form in which a rejection is recorded and sent to other members, which depends on the cluster's feature level.

use super::Rejection;
use crate::stored::rejections::to_released;
use proto_reason::Reason;
use serde::{Deserialize, Serialize};

/// From this feature level on, rejections have typed reasons, and their records have a code and the caller's message.
pub const REASONS_LEVEL: u32 = 19;

/// The number of entries that the table of reasons has at [`REASONS_LEVEL`].
const FIRST_REASONS: usize = 39;
/// The feature level of the entries after those.
const LATER_REASONS_LEVEL: u32 = 20;

/// A rejection in an event, from [`REASONS_LEVEL`] on.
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
    /// Converts it to a form that every member of a cluster at this feature level can decode.
    pub fn adapt_to_level(&mut self, level: u32) {
        if let Rejection::Reason(reason) = &*self
            && level < reason_level(reason)
        {
            *self = to_released(reason);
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

/// The feature level from which every member can decode the reason.
fn reason_level(reason: &Reason) -> u32 {
    if Reason::CODES[..FIRST_REASONS].contains(&reason.code()) { REASONS_LEVEL } else { LATER_REASONS_LEVEL }
}
