//! What administrators and providers ask of SCIM.

use super::{AttributeChange, ScimId, scim_path};
use crate::areas::Described;
use crate::ids::TokenHash;
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// Client commands. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ScimCommand {
    /// `ttl_ms` is 0 for a token that does not expire.
    Enable {
        mount: String,
        token: TokenHash,
        ttl_ms: u64,
    },
    Disable {
        mount: String,
    },
    Status,
    Read {
        mount: String,
    },
    Write {
        mount: String,
        id: ScimId,
        write: UserWrite,
    },
}

/// What a provider does with one user. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserWrite {
    /// Creates an active user without attributes, and then applies the changes.
    Create(Vec<AttributeChange>),
    /// Applies the changes in order. A replacement is a change of every attribute.
    Update(Vec<AttributeChange>),
    /// Deletes the user, which is also a deactivation.
    Delete,
}

impl UserWrite {
    /// The changes of attributes that it asks for.
    #[must_use]
    pub fn changes(&self) -> &[AttributeChange] {
        match self {
            UserWrite::Create(changes) | UserWrite::Update(changes) => changes,
            UserWrite::Delete => &[],
        }
    }

    /// Whether it reports that the user has left.
    #[must_use]
    pub fn is_deactivation(&self) -> bool {
        *self == UserWrite::Delete || AttributeChange::last_active(self.changes()) == Some(false)
    }
}

impl Described for ScimCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (operation, mount) = match self {
            ScimCommand::Enable { mount, .. } => (Operation::ScimEnable, mount.as_str()),
            ScimCommand::Disable { mount } => (Operation::ScimDisable, mount.as_str()),
            ScimCommand::Status => (Operation::ScimStatus, ""),
            ScimCommand::Read { mount } => (Operation::ScimRead, mount.as_str()),
            ScimCommand::Write { mount, .. } => (Operation::ScimWrite, mount.as_str()),
        };
        (operation, String::new(), scim_path(mount))
    }
}
