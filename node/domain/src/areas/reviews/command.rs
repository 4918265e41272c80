//! Commands and events of access reviews.

use super::{PATH, ReviewOutcome, ReviewSubject};
use crate::areas::{Described, Recorded};
use crate::ids::PrincipalName;
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};

/// Client commands. The id 0 means the newest review. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ReviewsCommand {
    Start,
    Decide {
        id: u64,
        keep: Vec<PrincipalName>,
        remove: Vec<PrincipalName>,
        reason: String,
    },
    Finish {
        id: u64,
    },
    Read,
    /// Like `Decide`, and also keeps the pending members of these groups whom the caller may review.
    DecideWithGroups {
        id: u64,
        groups: Vec<String>,
        keep: Vec<PrincipalName>,
        remove: Vec<PrincipalName>,
        reason: String,
    },
}

/// Events of access reviews. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ReviewsEvent {
    /// `dropped` are the old reviews that the state no longer keeps.
    Started {
        id: u64,
        dropped: Vec<u64>,
    },
    Decided {
        id: u64,
        subject: Box<ReviewSubject>,
        outcome: ReviewOutcome,
        reason: String,
        has_invited_reviewer: bool,
    },
    Finished {
        id: u64,
        kept: u64,
        removed: u64,
    },
}

impl Described for ReviewsCommand {
    fn describe(&self) -> (Operation, String, String) {
        let operation = match self {
            ReviewsCommand::Start => Operation::AccessReviewStart,
            ReviewsCommand::Decide { .. } | ReviewsCommand::DecideWithGroups { .. } => Operation::AccessReviewDecide,
            ReviewsCommand::Finish { .. } => Operation::AccessReviewFinish,
            ReviewsCommand::Read => Operation::AccessReviewRead,
        };
        let subject = match self {
            // A refusal names the first of the people or machines, as a decision would.
            ReviewsCommand::Decide { keep, remove, .. } | ReviewsCommand::DecideWithGroups { keep, remove, .. } => {
                remove.iter().chain(keep).next().map_or(PATH, PrincipalName::as_str)
            }
            _ => PATH,
        };
        (operation, String::new(), subject.to_owned())
    }
}

impl Recorded for ReviewsEvent {
    fn operation(&self) -> Operation {
        match self {
            ReviewsEvent::Started { .. } => Operation::AccessReviewStart,
            ReviewsEvent::Decided { .. } => Operation::AccessReviewDecide,
            ReviewsEvent::Finished { .. } => Operation::AccessReviewFinish,
        }
    }

    /// The records have the review's id in the place of a version.
    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            ReviewsEvent::Started { id, .. } | ReviewsEvent::Finished { id, .. } => {
                AuditTarget { version: *id, ..AuditTarget::system(PATH) }
            }
            ReviewsEvent::Decided { id, subject, .. } => {
                AuditTarget { version: *id, ..AuditTarget::system(subject.name.as_str()) }
            }
        }
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            ReviewsEvent::Decided { reason, .. } => vec![reason],
            ReviewsEvent::Started { .. } | ReviewsEvent::Finished { .. } => Vec::new(),
        }
    }
}
