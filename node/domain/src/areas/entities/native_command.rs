//! Commands of the native API. They refer to entities and groups by name, and the leader works out the changes.

use super::entry::{EntityId, Metadata};
use crate::ids::{IdentityName, PolicyName, PrincipalName};
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// The policy path prefix of entities, as in `entity/ana`.
pub const ENTITIES_FOLDER: &str = "entity/";
/// The policy path prefix of groups.
pub const GROUPS_FOLDER: &str = "group/";

/// A request about the entity or group with this name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedCommand {
    /// The name, case-insensitive.
    pub name: String,
    /// What to do with it.
    pub action: Action,
    /// Random ids for a new entity or group, and for a new alias.
    pub ids: [EntityId; 2],
}

/// What a [`NamedCommand`] does. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Action {
    ReadEntity,
    PutEntity(EntitySettings),
    DeleteEntity,
    Link(PrincipalName),
    /// The alias with this id or this principal.
    Unlink(AliasRef),
    /// The names of the entities that become part of this one.
    Merge(Vec<String>),
    ReadGroup,
    PutGroup(GroupSettings),
    DeleteGroup,
}

/// How a caller refers to an alias.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AliasRef {
    Id(EntityId),
    Principal(PrincipalName),
}

/// What a caller sets on an entity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct EntitySettings {
    pub policies: Vec<PolicyName>,
    pub disabled: bool,
    pub metadata: Metadata,
    /// The version that it must have; 0 if it must not exist.
    pub if_version: Option<u64>,
}

/// What a caller sets on a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct GroupSettings {
    pub policies: Vec<PolicyName>,
    pub metadata: Metadata,
    /// The names of entities.
    pub members: Vec<String>,
    /// The names of groups.
    pub subgroups: Vec<String>,
    pub is_external: bool,
    /// The identity provider, and the name of the group there.
    pub alias: Option<(Provider, String)>,
    /// The version that it must have; 0 if it must not exist.
    pub if_version: Option<u64>,
}

/// The identity provider that a group alias belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Provider {
    /// One issuer.
    Issuer(IdentityName),
    /// All roles of the auth mount with this path.
    Mount(String),
}

impl Provider {
    /// The prefix of an `Alias::mount` that names an issuer. Mount accessors contain no slash, so they cannot collide with it.
    const ISSUER: &str = "issuer/";

    /// `Alias::mount` of the group aliases at this issuer.
    pub(crate) fn key_of_issuer(name: &IdentityName) -> String {
        format!("{}{name}", Provider::ISSUER)
    }

    /// The name of the issuer, if this `Alias::mount` names one.
    #[must_use]
    pub fn issuer_in(mount: &str) -> Option<&str> {
        mount.strip_prefix(Provider::ISSUER)
    }
}

impl NamedCommand {
    /// The operation that it is recorded as.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self.action {
            Action::ReadEntity => Operation::EntityRead,
            Action::PutEntity(_) | Action::Link(_) | Action::Unlink(_) => Operation::EntityPut,
            Action::DeleteEntity => Operation::EntityDelete,
            Action::Merge(_) => Operation::EntityMerge,
            Action::ReadGroup => Operation::GroupRead,
            Action::PutGroup(_) => Operation::GroupPut,
            Action::DeleteGroup => Operation::GroupDelete,
        }
    }

    pub(crate) fn is_about_group(&self) -> bool {
        matches!(self.action, Action::ReadGroup | Action::PutGroup(_) | Action::DeleteGroup)
    }

    pub(crate) fn subject(&self) -> String {
        format!("{}{}", if self.is_about_group() { GROUPS_FOLDER } else { ENTITIES_FOLDER }, self.name)
    }
}
