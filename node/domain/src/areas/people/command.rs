//! Commands and events of the area.

use super::{DistinctPair, LoginProfile, Ownership, ProviderChange, RoleHistory};
use crate::areas::administration::Grantee;
use crate::areas::entities::ENTITIES_FOLDER;
use crate::areas::{Described, Recorded};
use crate::ids::{IdentityName, PrincipalName, Stamp};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Client commands. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PeopleCommand {
    ListDuplicates,
    /// Both are names of people, as `State::find_person` takes them.
    MarkDistinct {
        names: [String; 2],
    },
    /// States that the person with this name has no account at the identity providers to which they are not linked.
    ConfirmNoOwner {
        name: String,
    },
}

/// Login profile, duplicate and provider events. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PeopleEvent {
    ProfileSet(Arc<LoginProfile>),
    /// The profile was evicted because the limit is reached.
    ProfileForgotten(PrincipalName),
    LoginRefused {
        subject: String,
        cause: String,
    },
    MarkedDistinct {
        subject: String,
        pair: Arc<DistinctPair>,
    },
    RoleWritten(Arc<RoleHistory>),
    RoleDeleted(IdentityName),
    ProviderChanged(Arc<ProviderChange>),
    /// The change was confirmed, or its role is gone.
    ProviderChangeCleared(Grantee),
    /// The logins that were linked to this one, and whose split nobody has confirmed.
    FormerLoginsSet {
        login: PrincipalName,
        former: Vec<PrincipalName>,
    },
    OwnerAccepted(Arc<Ownership>),
    NoOwnerConfirmed(Arc<Ownership>),
    /// A cluster that has an identity provider was upgraded at this time to the first level at which logins need owners.
    OwnersRequired(Stamp),
}

impl Described for PeopleCommand {
    fn describe(&self) -> (Operation, String, String) {
        let operation = match self {
            PeopleCommand::ListDuplicates => Operation::PersonDuplicates,
            PeopleCommand::MarkDistinct { .. } => Operation::PersonDistinct,
            PeopleCommand::ConfirmNoOwner { .. } => Operation::PersonNoOwner,
        };
        (operation, String::new(), ENTITIES_FOLDER.to_owned())
    }
}

impl Recorded for PeopleEvent {
    fn operation(&self) -> Operation {
        match self {
            Self::ProfileSet(_) | Self::ProfileForgotten(_) | Self::FormerLoginsSet { .. } => Operation::PersonUpdate,
            Self::OwnerAccepted(_) | Self::OwnersRequired(_) => Operation::PersonOwner,
            Self::NoOwnerConfirmed(_) => Operation::PersonNoOwner,
            Self::LoginRefused { .. } => Operation::LoginCause,
            Self::MarkedDistinct { .. } => Operation::PersonDistinct,
            Self::RoleWritten(_) | Self::RoleDeleted(_) | Self::ProviderChanged(_) | Self::ProviderChangeCleared(_) => {
                Operation::IssuerHistory
            }
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        AuditTarget::system(match self {
            Self::ProfileSet(profile) => profile.principal.as_str(),
            Self::ProfileForgotten(principal) | Self::FormerLoginsSet { login: principal, .. } => principal.as_str(),
            Self::LoginRefused { subject, .. } | Self::MarkedDistinct { subject, .. } => subject,
            Self::OwnerAccepted(ownership) | Self::NoOwnerConfirmed(ownership) => ownership.login.as_str(),
            Self::OwnersRequired(_) => ENTITIES_FOLDER,
            Self::RoleWritten(history) => history.issuer.as_str(),
            Self::RoleDeleted(issuer) => issuer.as_str(),
            Self::ProviderChanged(change) => change.role.parts().1,
            Self::ProviderChangeCleared(role) => role.parts().1,
        })
    }

    fn is_change(&self) -> bool {
        !matches!(self, Self::LoginRefused { .. })
    }

    fn is_side_effect(&self) -> bool {
        !matches!(self, Self::MarkedDistinct { .. } | Self::NoOwnerConfirmed(_))
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }
}
