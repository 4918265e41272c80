//! The events and rows of SCIM.

use super::{ScimId, ScimUser};
use crate::areas::Recorded;
use crate::ids::{Accessor, PrincipalName};
use crate::limits;
use crate::operation::Operation;
use crate::record::AuditTarget;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An auth mount for which SCIM is enabled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScimConnection {
    /// The path of the mount, such as `oidc`.
    pub mount: String,
    /// The provider's token. It has no policy: this row is its only permission.
    pub token: Accessor,
}

/// A row of a snapshot. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ScimRow {
    Connection(ScimConnection),
    User(Arc<ScimUser>),
    /// The tokens of a mount that were replaced since its provider last wrote a user, oldest first. It may still send one of them.
    ReplacedTokens(String, Vec<Accessor>),
}

/// An event of SCIM. `subject` is the path `scim/MOUNT`. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ScimEvent {
    Enabled {
        subject: String,
        connection: ScimConnection,
    },
    /// The mount's users are kept, so that disabling SCIM admits nobody, and the provider's ids stay valid.
    Disabled {
        subject: String,
        mount: String,
    },
    UserPut {
        subject: String,
        user: Arc<ScimUser>,
    },
    /// A deleted user was replaced, or had to make room.
    UserForgotten {
        subject: String,
        mount: String,
        id: ScimId,
    },
    /// Reports measure from this record to the next `offboard.access-ended` of the login, unless that `had_ended` before.
    Noticed {
        login: PrincipalName,
        had_ended: bool,
    },
    Ambiguous {
        subject: String,
        user_name: String,
    },
    Refused {
        subject: String,
    },
    Unmatched {
        subject: String,
        user_name: String,
    },
    TokenLost {
        subject: String,
    },
}

impl Recorded for ScimEvent {
    fn operation(&self) -> Operation {
        match self {
            ScimEvent::Enabled { .. } => Operation::ScimEnable,
            ScimEvent::Disabled { .. } => Operation::ScimDisable,
            ScimEvent::UserPut { .. } | ScimEvent::UserForgotten { .. } => Operation::ScimWrite,
            ScimEvent::Noticed { .. } => Operation::ScimNotice,
            ScimEvent::Ambiguous { .. } => Operation::ScimAmbiguous,
            ScimEvent::Refused { .. } => Operation::ScimRefused,
            ScimEvent::Unmatched { .. } => Operation::ScimUnmatched,
            ScimEvent::TokenLost { .. } => Operation::ScimTokenLost,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            ScimEvent::Enabled { subject, .. }
            | ScimEvent::Disabled { subject, .. }
            | ScimEvent::UserPut { subject, .. }
            | ScimEvent::UserForgotten { subject, .. }
            | ScimEvent::Ambiguous { subject, .. }
            | ScimEvent::Refused { subject }
            | ScimEvent::Unmatched { subject, .. }
            | ScimEvent::TokenLost { subject } => AuditTarget::system(subject),
            ScimEvent::Noticed { login, had_ended } => {
                AuditTarget { version: u64::from(*had_ended), ..AuditTarget::system(login.as_str()) }
            }
        }
    }

    fn is_change(&self) -> bool {
        matches!(self, ScimEvent::UserForgotten { .. }) || !self.is_side_effect()
    }

    fn is_side_effect(&self) -> bool {
        !matches!(self, ScimEvent::Enabled { .. } | ScimEvent::Disabled { .. } | ScimEvent::UserPut { .. })
    }

    fn varying_bytes(&self) -> usize {
        match self {
            ScimEvent::UserPut { user, .. } => {
                let logins = user.deactivation.as_ref().map_or(0, |left| left.logins.len() + left.entities.len());
                let texts = user.attributes.texts().chain(&user.former_names);
                texts.map(|text| text.len() + 4).sum::<usize>() + (logins + 4) * limits::NAME_BYTES_MAX
            }
            ScimEvent::Ambiguous { user_name, .. } | ScimEvent::Unmatched { user_name, .. } => user_name.len(),
            _ => 0,
        }
    }
}
