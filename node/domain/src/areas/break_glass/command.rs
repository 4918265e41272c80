//! Client and system commands for break-glass.

use super::{FOLDER, Profile, Signature, audit_tag, profile_path};
use crate::areas::Described;
use crate::ids::{IdentityName, TokenHash};
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// Client commands. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum BreakGlassCommand {
    PutProfile { profile: Box<Profile> },
    ReadProfile { name: IdentityName },
    ListProfiles,
    DeleteProfile { name: IdentityName },
    Request { profile: IdentityName, reason: String, ttl_ms: u64, is_drill: bool, nonce: [u8; 16] },
    Read { id: u64 },
    List,
    Approve { id: u64, comment: String, signature: Option<Signature> },
    Deny { id: u64, reason: String },
    Withdraw { id: u64, reason: String },
    Activate { id: u64, token: TokenHash },
    End { id: u64, reason: String },
    Review { id: u64, notes: String },
    Report { id: u64 },
    ListApprovals,
}

/// Commands that the leader issues. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BreakGlassSystemCommand {
    /// Take the step that is due: a reminder, the end, or a part of the clean-up. The decision works out which, so repeating it is safe.
    Advance {
        /// The request.
        id: u64,
    },
}

impl BreakGlassCommand {
    /// The request that it refers to.
    #[must_use]
    pub fn id(&self) -> Option<u64> {
        use BreakGlassCommand as C;
        match self {
            C::Read { id }
            | C::Approve { id, .. }
            | C::Deny { id, .. }
            | C::Withdraw { id, .. }
            | C::Activate { id, .. }
            | C::End { id, .. }
            | C::Review { id, .. }
            | C::Report { id } => Some(*id),
            _ => None,
        }
    }
}

impl Described for BreakGlassCommand {
    fn describe(&self) -> (Operation, String, String) {
        use BreakGlassCommand as C;
        let (operation, subject) = match self {
            C::PutProfile { profile } => (Operation::BreakGlassProfilePut, profile_path(profile.name.as_str())),
            C::ReadProfile { name } => (Operation::BreakGlassProfileRead, profile_path(name.as_str())),
            C::ListProfiles => (Operation::BreakGlassProfileList, FOLDER.to_owned()),
            C::DeleteProfile { name } => (Operation::BreakGlassProfileDelete, profile_path(name.as_str())),
            C::Request { profile, .. } => (Operation::BreakGlassRequest, profile_path(profile.as_str())),
            C::Read { id } => (Operation::BreakGlassRead, audit_tag(*id)),
            C::List => (Operation::BreakGlassList, String::new()),
            C::Approve { id, .. } => (Operation::BreakGlassApprove, audit_tag(*id)),
            C::Deny { id, .. } => (Operation::BreakGlassDeny, audit_tag(*id)),
            C::Withdraw { id, .. } => (Operation::BreakGlassWithdraw, audit_tag(*id)),
            C::Activate { id, .. } => (Operation::BreakGlassActivate, audit_tag(*id)),
            C::End { id, .. } => (Operation::BreakGlassEnd, audit_tag(*id)),
            C::Review { id, .. } => (Operation::BreakGlassReview, audit_tag(*id)),
            C::Report { id } => (Operation::BreakGlassReport, audit_tag(*id)),
            C::ListApprovals => (Operation::ApprovalList, String::new()),
        };
        (operation, String::new(), subject)
    }
}

impl Described for BreakGlassSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let BreakGlassSystemCommand::Advance { id } = self;
        (Operation::BreakGlassCleanUp, String::new(), audit_tag(*id))
    }
}
