//! Commands and events of offboarding.

use super::{ActionKind, ItemId};
use crate::areas::{Described, Recorded};
use crate::ids::{EnvironmentName, PrincipalName};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};

/// Client commands. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum OffboardingCommand {
    Read { name: PrincipalName },
    Apply { name: PrincipalName, item: ItemId, action: Action },
}

/// What is done with an item. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Action {
    Revoke,
    Pause,
    Transfer(PrincipalName),
    SignOff { reason: String },
}

impl Action {
    /// Its name in the API.
    #[must_use]
    pub fn word(&self) -> &'static str {
        self.kind().word()
    }

    /// The action without its arguments.
    #[must_use]
    pub fn kind(&self) -> ActionKind {
        match self {
            Action::Revoke => ActionKind::Revoke,
            Action::Pause => ActionKind::Pause,
            Action::Transfer(_) => ActionKind::Transfer,
            Action::SignOff { .. } => ActionKind::SignOff,
        }
    }
}

/// Commands that the leader issues. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum OffboardingSystemCommand {
    /// Records that the leaver with this login has no usable credential any more.
    EndAccess { principal: PrincipalName },
}

/// An offboarding event. `subject` is the subject of its audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum OffboardingEvent {
    /// All tokens of this principal were revoked. It is one event, because a record per token might not fit into one decision.
    TokensRevoked {
        principal: PrincipalName,
    },
    /// Only the tokens from this principal's logins were revoked.
    LoginsRevoked {
        principal: PrincipalName,
    },
    Paused {
        subject: String,
        item: ItemId,
    },
    Transferred {
        subject: String,
        item: ItemId,
        owner: PrincipalName,
    },
    /// An administrator has confirmed that `holders` cannot use what they have of this item.
    SignedOff {
        subject: String,
        item: ItemId,
        holders: Vec<PrincipalName>,
        reason: String,
    },
    /// The leaver with this login has no usable credential any more.
    AccessEnded {
        principal: PrincipalName,
    },
}

impl Described for OffboardingCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            OffboardingCommand::Read { name } => (Operation::OffboardRead, String::new(), name.to_string()),
            OffboardingCommand::Apply { name, .. } => (Operation::OffboardApply, String::new(), name.to_string()),
        }
    }
}

impl Described for OffboardingSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let OffboardingSystemCommand::EndAccess { principal } = self;
        (Operation::OffboardAccessEnded, String::new(), principal.to_string())
    }
}

impl Recorded for OffboardingEvent {
    fn operation(&self) -> Operation {
        match self {
            Self::TokensRevoked { .. } | Self::LoginsRevoked { .. } => Operation::TokenRevoke,
            Self::Paused { .. } => Operation::OffboardPause,
            Self::Transferred { .. } => Operation::OffboardTransfer,
            Self::SignedOff { .. } => Operation::AccountSignOff,
            Self::AccessEnded { .. } => Operation::OffboardAccessEnded,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            Self::TokensRevoked { principal } | Self::LoginsRevoked { principal } | Self::AccessEnded { principal } => {
                AuditTarget::system(principal.as_str())
            }
            Self::Paused { subject, item } | Self::Transferred { subject, item, .. } | Self::SignedOff { subject, item, .. } => {
                AuditTarget {
                    environment: item.environment.as_ref().map_or("", EnvironmentName::as_str),
                    ..AuditTarget::system(subject)
                }
            }
        }
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    fn texts(&mut self) -> Vec<&mut String> {
        if let Self::SignedOff { reason, .. } = self { vec![reason] } else { Vec::new() }
    }
}
