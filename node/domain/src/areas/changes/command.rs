//! Client and system commands for change requests.

use super::event::subject;
use super::{Change, ChangeRequest, ChangeRule, PreparedItem};
use crate::areas::Described;
use crate::ids::EnvironmentName;
use crate::operation::Operation;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};

/// Client commands. `prepared` has one entry for each of [`Change::items`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ChangesCommand {
    SetRule(ChangeRule),
    ListRules { environment: Option<EnvironmentName> },
    Propose { change: Change, reason: String, prepared: Vec<PreparedItem> },
    Read { id: u64 },
    List,
    Approve { id: u64 },
    Reject { id: u64, reason: String },
    Cancel { id: u64 },
    Apply { id: u64, prepared: Vec<PreparedItem> },
    Reveal { id: u64 },
    // Like `Read`, for a closed request that the receiving node has found in the audit log.
    ReadEvicted(Box<ChangeRequest>),
}

/// Commands that the leader issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ChangesSystemCommand {
    Expire { id: u64 },
    Rewrap { id: u64, item: u32, sealed: Box<Sealed> },
}

impl Described for ChangesCommand {
    fn describe(&self) -> (Operation, String, String) {
        let for_request = |operation, id: &u64| (operation, String::new(), subject(*id));
        let name = |environment: Option<&EnvironmentName>| environment.map(ToString::to_string).unwrap_or_default();
        match self {
            Self::SetRule(rule) => (Operation::ChangeRuleSet, rule.environment.to_string(), rule.folder.clone()),
            Self::ListRules { environment } => (Operation::ChangeRuleList, name(environment.as_ref()), String::new()),
            Self::Propose { change, .. } => {
                let first = change.items().first().map_or(change.kind(), |item| item.path.as_str());
                (Operation::ChangePropose, name(change.environment()), first.to_owned())
            }
            Self::Read { id } => for_request(Operation::ChangeRead, id),
            Self::ReadEvicted(request) => for_request(Operation::ChangeRead, &request.id),
            Self::List => (Operation::ChangeRead, String::new(), String::new()),
            Self::Approve { id } => for_request(Operation::ChangeApprove, id),
            Self::Reject { id, .. } => for_request(Operation::ChangeReject, id),
            Self::Cancel { id } => for_request(Operation::ChangeCancel, id),
            Self::Apply { id, .. } => for_request(Operation::ChangeApply, id),
            Self::Reveal { id } => for_request(Operation::ChangeReveal, id),
        }
    }
}

impl Described for ChangesSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            Self::Expire { id } => (Operation::ChangeExpire, String::new(), subject(*id)),
            Self::Rewrap { id, .. } => (Operation::ChangeRewrap, String::new(), subject(*id)),
        }
    }
}
