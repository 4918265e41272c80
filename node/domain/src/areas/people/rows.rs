//! The rows of the area.

use crate::identity::Attributes;
use crate::ids::{IdentityName, PrincipalName, Stamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A row of a snapshot. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PeopleRow {
    Profile(Arc<LoginProfile>),
    Distinct(Arc<DistinctPair>),
    Role(Arc<RoleHistory>),
}

/// What a provider stated at the last login of a principal. It outlives the role and the entity, so that audit records keep their names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginProfile {
    /// The principal, as the audit log has it.
    pub principal: PrincipalName,
    /// The path of the auth mount, such as `oidc`.
    pub provider: String,
    /// What the provider stated.
    pub attributes: Attributes,
    /// Email addresses and usernames that it had before, oldest first. A provider may give them to someone else.
    pub former_names: Vec<String>,
    /// When another person got this LDAP name, and with it the principal.
    pub reassigned: Option<Stamp>,
    /// When any of this last changed.
    pub updated: Stamp,
}

/// Two logins that look alike and belong to different people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DistinctPair {
    /// Invariant: in ascending order.
    pub logins: [PrincipalName; 2],
    /// When it was decided. It does not apply to a user who was created later under one of the names.
    pub created: Stamp,
}

/// Who could have chosen the provider of a role, and so could log in as any of its users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleHistory {
    /// The role.
    pub issuer: IdentityName,
    /// Everyone who has written it, and who controlled their tokens. `None` if unknown, as for a role from an earlier release.
    pub authors: Option<Vec<PrincipalName>>,
    /// When it was created, or last got another provider or other keys. Zero if that is older than this record.
    pub updated: Stamp,
    /// Whether it names claims that prove a second factor.
    pub proves_mfa: bool,
}

impl DistinctPair {
    pub(crate) fn key(one: &PrincipalName, other: &PrincipalName) -> [PrincipalName; 2] {
        [one.min(other).clone(), one.max(other).clone()]
    }
}
