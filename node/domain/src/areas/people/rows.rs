//! Stored rows about people: login profiles, the owners of logins, confirmed non-duplicates, and the identity providers of login roles.

use crate::areas::administration::Grantee;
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
    ProviderChange(Arc<ProviderChange>),
    FormerLogins(PrincipalName, Vec<PrincipalName>),
    Ownership(Arc<Ownership>),
    OwnersRequired(Stamp),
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

/// What is proven about the accounts that the holder of a login has at identity providers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ownership {
    /// A local user, or a login at a provider.
    pub login: PrincipalName,
    /// The logins at other providers that have accepted it as their own. One counts only while both are linked.
    pub owners: Vec<PrincipalName>,
    /// The providers at which its holder has no account.
    pub absences: Vec<Absence>,
    /// When this was written. It does not apply to someone who got one of the names later.
    pub updated: Stamp,
}

/// A confirmation that someone has no account at an identity provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absence {
    /// The path of the auth mount.
    pub provider: String,
    /// The logins that may have confirmed it about themselves, so that it is no evidence against them. Empty if it is settled.
    pub witnesses: Vec<PrincipalName>,
}

/// When a login role's identity provider last changed, and whether its logins prove a second factor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleHistory {
    /// The role.
    pub issuer: IdentityName,
    /// Who chose its provider; `None` if unknown. Decisions read [`ProviderChange`] instead.
    pub authors: Option<Vec<PrincipalName>>,
    /// When the role was created, or its provider or keys last changed. Zero if that happened before its history was tracked.
    pub updated: Stamp,
    /// Whether it names claims that prove a second factor.
    pub proves_mfa: bool,
}

/// An unconfirmed change to who can log in through a role. Its authors could have impersonated any later login through that role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderChange {
    /// The issuer or certificate role.
    pub role: Grantee,
    /// The principals who made the change, and those who controlled their logins.
    pub authors: Vec<PrincipalName>,
    /// Whether it was made only with tokens that have every permission.
    pub is_by_unrestricted: bool,
    /// The fingerprint of the provider before it. `None` for a new role.
    pub before: Option<[u8; 32]>,
    /// When it was made.
    pub since: Stamp,
    /// When the role got a trusted provider again. Logins from the time between are still attributed to the authors.
    pub undone: Option<Stamp>,
}

impl DistinctPair {
    pub(crate) fn key(first: &PrincipalName, second: &PrincipalName) -> [PrincipalName; 2] {
        [first.min(second).clone(), first.max(second).clone()]
    }
}
