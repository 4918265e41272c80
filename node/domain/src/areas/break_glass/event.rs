//! Break-glass profile and request events.

use super::{
    AccessRequest, Approval, Closure, ClosureKind, ExposureKey, ExposureState, Grant, Profile, RequestKind, Review, Usage,
};
use crate::areas::Recorded;
use crate::ids::{IdentityName, PrincipalName};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A break-glass event. `subject` is the subject of its audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum BreakGlassEvent {
    ProfilePut {
        subject: String,
        profile: Arc<Profile>,
    },
    ProfileDeleted {
        subject: String,
        name: IdentityName,
    },
    /// The principals in `by` set the approver's password, so they could log in as the approver. The approver cannot approve
    /// their requests until someone else sets the password.
    PasswordReset {
        subject: String,
        profile: IdentityName,
        approver: PrincipalName,
        by: Vec<PrincipalName>,
    },
    /// `replaces` is a finished request that is evicted to stay within the limit.
    Requested {
        subject: String,
        request: Arc<AccessRequest>,
        replaces: Option<u64>,
    },
    Stepped {
        subject: String,
        id: u64,
        step: Box<Step>,
    },
}

/// What happens to a request after it was made. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Step {
    Approved {
        approval: Approval,
        is_enough: bool,
    },
    Activated(Grant),
    /// `fingerprints` has one entry for each of `usage.reads`, and none in a journal leaf.
    Used {
        usage: Usage,
        fingerprints: Vec<Option<[u8; 16]>>,
    },
    Reminded,
    Closed(Closure),
    /// `is_complete` says that no other exposure needs a step now.
    CleanedUp {
        exposures: Vec<(ExposureKey, ExposureState)>,
        is_complete: bool,
    },
    Reviewed(Review),
}

impl Recorded for BreakGlassEvent {
    fn operation(&self) -> Operation {
        match self {
            BreakGlassEvent::ProfilePut { .. } => Operation::BreakGlassProfilePut,
            BreakGlassEvent::ProfileDeleted { .. } => Operation::BreakGlassProfileDelete,
            BreakGlassEvent::PasswordReset { .. } => Operation::BreakGlassPasswordReset,
            BreakGlassEvent::Requested { request, .. } if request.kind == RequestKind::Root => Operation::BreakGlassRoot,
            BreakGlassEvent::Requested { .. } => Operation::BreakGlassRequest,
            BreakGlassEvent::Stepped { step, .. } => match &**step {
                Step::Approved { .. } => Operation::BreakGlassApprove,
                Step::Activated(_) => Operation::BreakGlassActivate,
                Step::Used { .. } => Operation::BreakGlassUse,
                Step::Reminded => Operation::BreakGlassRemind,
                Step::Closed(closure) => match closure.ending {
                    ClosureKind::Denied => Operation::BreakGlassDeny,
                    ClosureKind::Withdrawn => Operation::BreakGlassWithdraw,
                    ClosureKind::Expired => Operation::BreakGlassExpire,
                    ClosureKind::Ended => Operation::BreakGlassEnd,
                },
                Step::CleanedUp { .. } => Operation::BreakGlassCleanUp,
                Step::Reviewed(_) => Operation::BreakGlassReview,
            },
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            BreakGlassEvent::ProfilePut { subject, profile } => {
                AuditTarget { version: profile.version, ..AuditTarget::system(subject) }
            }
            BreakGlassEvent::ProfileDeleted { subject, .. }
            | BreakGlassEvent::PasswordReset { subject, .. }
            | BreakGlassEvent::Requested { subject, .. }
            | BreakGlassEvent::Stepped { subject, .. } => AuditTarget::system(subject),
        }
    }

    fn is_side_effect(&self) -> bool {
        matches!(self.operation(), Operation::BreakGlassUse | Operation::BreakGlassPasswordReset)
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    fn drop_payload(&mut self) -> bool {
        let BreakGlassEvent::Stepped { step, .. } = self else { return false };
        let Step::Used { fingerprints, .. } = &mut **step else { return false };
        // Fingerprints would tell auditors which secrets have equal values.
        !std::mem::take(fingerprints).is_empty()
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            BreakGlassEvent::ProfilePut { profile, .. } => vec![&mut Arc::make_mut(profile).description],
            BreakGlassEvent::Requested { request, .. } => vec![&mut Arc::make_mut(request).reason],
            BreakGlassEvent::Stepped { step, .. } => match &mut **step {
                Step::Approved { approval, .. } => vec![&mut approval.comment],
                Step::Closed(closure) => vec![&mut closure.reason],
                Step::Reviewed(review) => vec![&mut review.notes],
                _ => Vec::new(),
            },
            BreakGlassEvent::ProfileDeleted { .. } | BreakGlassEvent::PasswordReset { .. } => Vec::new(),
        }
    }
}
