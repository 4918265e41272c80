//! Commands and events of the area.

use super::PersonKey;
use crate::areas::{Described, Recorded};
use crate::identity::Invite;
use crate::ids::{PrincipalName, Stamp};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};

/// Client commands. A `name` is a login or an entity, as `State::leaver` takes it. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LifecycleCommand {
    List,
    /// `None` removes the end date.
    SetEndDate {
        name: PrincipalName,
        ends: Option<Stamp>,
    },
    SignOut {
        name: PrincipalName,
    },
    /// Invites a new user, who may have an end date, and may have no policy yet.
    Invite {
        invite: Box<Invite>,
        ends: Option<Stamp>,
        is_without_policy: bool,
    },
}

/// Commands of the leader. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LifecycleSystemCommand {
    /// Ends the access of a person whose end date has passed.
    End(PersonKey),
}

/// Lifecycle events. `name` is the subject of the audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LifecycleEvent {
    EndDateSet {
        name: String,
        keys: Vec<PersonKey>,
        ends: Option<Stamp>,
    },
    EndDateReached {
        name: String,
        keys: Vec<PersonKey>,
    },
    /// All tokens of these logins were revoked. Unlike an offboarding, it does not make them leavers.
    SignedOut {
        name: String,
        logins: Vec<PrincipalName>,
    },
}

impl Described for LifecycleCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (operation, subject) = match self {
            Self::List => (Operation::PersonList, String::new()),
            Self::SetEndDate { name, .. } => (Operation::PersonEndDate, name.to_string()),
            Self::SignOut { name } => (Operation::PersonSignOut, name.to_string()),
            Self::Invite { invite, .. } => (Operation::UserCreate, invite.name.to_string()),
        };
        (operation, String::new(), subject)
    }
}

impl Described for LifecycleSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let subject = match self {
            Self::End(PersonKey::Login(login)) => login.to_string(),
            Self::End(PersonKey::Entity(_)) => String::new(),
        };
        (Operation::PersonEnd, String::new(), subject)
    }
}

impl Recorded for LifecycleEvent {
    fn operation(&self) -> Operation {
        match self {
            Self::EndDateSet { .. } => Operation::PersonEndDate,
            Self::EndDateReached { .. } => Operation::PersonEnd,
            Self::SignedOut { .. } => Operation::PersonSignOut,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let (Self::EndDateSet { name, .. } | Self::EndDateReached { name, .. } | Self::SignedOut { name, .. }) = self;
        AuditTarget::system(name)
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }
}
