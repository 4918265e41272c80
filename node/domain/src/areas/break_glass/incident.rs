//! One request for emergency access, and what became of it.

use super::Profile;
use crate::ids::{Accessor, PrincipalName, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

words! {
    /// The kind of a break-glass request.
    RequestKind, "the kind of a request" {
        /// Emergency access, which leads to a grant.
        Access "access",
        /// A rehearsal, which grants nothing.
        Drill "drill",
        /// Only a review: a root token was generated with the unseal keys, which needs no approval.
        Root "root",
    }
}

words! {
    /// The status of a request.
    Status, "the state of a request" {
        /// It waits for approvals.
        Pending "pending",
        /// It waits for its activation.
        Approved "approved",
        /// Its grant is in force.
        Active "active",
        /// Its grant is over.
        Ended "ended",
        /// Its review is signed off.
        Reviewed "reviewed",
        /// An approver denied it.
        Denied "denied",
        /// The requester withdrew it.
        Withdrawn "withdrawn",
        /// It was not approved or activated in time, or its terms changed.
        Expired "expired",
    }
}

/// A request with all later steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    /// What was requested.
    pub request: Arc<AccessRequest>,
    /// Who approved it, in order. Invariant: nobody twice, and never the requester.
    pub approvals: Vec<Approval>,
    /// When it first had enough approvals.
    pub approved: Option<Stamp>,
    /// Its grant, once it is activated.
    pub grant: Option<Grant>,
    /// How it was closed, once that is recorded. `State::break_glass_closure` also reports a closure that is not recorded yet.
    pub closure: Option<Closure>,
    /// When the clean-up had handled every exposure once.
    pub cleaned_up: Option<Stamp>,
    /// Its review, once it is signed off.
    pub review: Option<Review>,
    /// How many reminders were sent.
    pub reminders: u32,
    /// When the last reminder was sent, or else when it was requested.
    pub reminded: Stamp,
    /// The number of audit records omitted because its report was full.
    pub omitted: u64,
}

/// What was requested. It never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessRequest {
    /// The number of the record that created it.
    pub id: u64,
    /// Its kind.
    pub kind: RequestKind,
    /// The profile as it was then.
    pub profile: Arc<Profile>,
    /// Who requested it.
    pub requester: PrincipalName,
    /// The principals who created the requester's token or login. None of them can approve.
    pub makers: Vec<PrincipalName>,
    /// The justification: one line.
    pub reason: String,
    /// The duration of the grant.
    pub ttl_ms: u64,
    /// Random, so that nobody can collect a signature before the request exists.
    pub nonce: [u8; 16],
    /// BLAKE3 of the profile and the rules of its policies.
    pub terms: [u8; 32],
    /// The cluster's epoch. A request does not survive a restore, which may have lost its activation.
    pub epoch: u32,
    /// When it was requested.
    pub requested: Stamp,
}

/// One person's approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    /// Who approved.
    pub by: PrincipalName,
    /// When.
    pub at: Stamp,
    /// Free text.
    pub comment: String,
    /// Whether their login had a second factor.
    pub mfa: bool,
    /// Their signature, if they signed.
    pub signature: Option<Signature>,
}

/// An SSH signature that the node which received the approval has verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signature {
    /// The signature as `ssh-keygen -Y sign` writes it.
    pub armored: String,
    /// The text that was signed.
    pub text: String,
    /// The public key, as in a profile.
    pub key: String,
}

/// An activated request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// Its token. A drill has none.
    pub token: Option<Accessor>,
    /// When it began.
    pub activated: Stamp,
    /// When it expires. Only a root token can have no expiry.
    pub ends: Option<Stamp>,
    /// The approvers whose approvals were valid at activation.
    pub approved_by: Vec<PrincipalName>,
}

/// The end of a request or of its grant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closure {
    /// How it ended.
    pub ending: ClosureKind,
    /// When.
    pub at: Stamp,
    /// Who closed it; `None` if it was closed automatically.
    pub by: Option<PrincipalName>,
    /// Why.
    pub reason: String,
}

/// How a request was closed: see [`Status`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ClosureKind {
    Denied,
    Withdrawn,
    Expired,
    Ended,
}

/// A signed-off review.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    /// Who signed it off.
    pub by: PrincipalName,
    /// When.
    pub at: Stamp,
    /// Their findings.
    pub notes: String,
}

impl ClosureKind {
    /// The state that it leads to.
    #[must_use]
    pub fn status(self) -> Status {
        match self {
            ClosureKind::Denied => Status::Denied,
            ClosureKind::Withdrawn => Status::Withdrawn,
            ClosureKind::Expired => Status::Expired,
            ClosureKind::Ended => Status::Ended,
        }
    }
}

impl AccessRequest {
    /// When it expires without enough approvals.
    #[must_use]
    pub fn approval_deadline(&self) -> Stamp {
        self.requested.plus_ms(limits::BREAK_GLASS_PENDING_MS)
    }
}

impl Incident {
    pub(crate) fn new(request: Arc<AccessRequest>) -> Incident {
        Incident {
            reminded: request.requested,
            request,
            approvals: Vec::new(),
            approved: None,
            grant: None,
            closure: None,
            cleaned_up: None,
            review: None,
            reminders: 0,
            omitted: 0,
        }
    }

    /// The id of its request.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.request.id
    }

    /// The deadline for its approval or, once it is approved, for its activation.
    #[must_use]
    pub fn expires(&self) -> Stamp {
        self.approved.map_or_else(|| self.request.approval_deadline(), |at| at.plus_ms(limits::BREAK_GLASS_APPROVED_MS))
    }

    /// The token of its grant. An incident that had one needs a clean-up and a review.
    #[must_use]
    pub fn token(&self) -> Option<Accessor> {
        self.grant.as_ref()?.token
    }
}

words! {
    /// What a caller can do with a request.
    NextStep, "the step" {
        /// Approve it.
        Approve "approve",
        /// Deny it.
        Deny "deny",
        /// Withdraw it.
        Withdraw "withdraw",
        /// Start its grant.
        Activate "activate",
        /// End its grant early.
        End "end",
        /// Sign off its review.
        Review "review",
    }
}
