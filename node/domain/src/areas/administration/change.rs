//! An administrative change, as it is requested and as it is reviewed.

use super::{DELEGATION_TTL_MS, Grantee};
use crate::ids::{IdentityName, PolicyName};
use crate::limits;
use proto_time::duration;
use serde::{Deserialize, Serialize};

/// Policies to add to a grantee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyGrant {
    /// Who gets them.
    pub to: Grantee,
    /// The policies.
    pub policies: Vec<PolicyName>,
    /// For how long, from when it is applied. 0: permanently.
    pub ttl_ms: u64,
}

/// What a caller asks for. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminRequest {
    /// Add the policies.
    Grant(PolicyGrant),
    /// Let the requester treat the policies as their own towards this one grantee. Invitations and secret ids are secrets that only the
    /// requester should see, so an approval permits them instead of producing them.
    Delegate(PolicyGrant),
    /// Confirm that this user is independent of those who invited or reset them.
    Confirm(IdentityName),
}

/// A request, with the state in which it was reviewed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminChange {
    /// What is asked.
    pub request: AdminRequest,
    /// A hash of the versions of the policies, the grantee and its credentials. The leader sets it.
    pub reviewed: [u8; 32],
}

impl AdminRequest {
    /// The grant that it applies or delegates.
    #[must_use]
    pub fn grant(&self) -> Option<&PolicyGrant> {
        match self {
            AdminRequest::Grant(grant) | AdminRequest::Delegate(grant) => Some(grant),
            AdminRequest::Confirm(_) => None,
        }
    }

    /// Whom it concerns.
    pub(crate) fn target(&self) -> Grantee {
        match self {
            AdminRequest::Grant(grant) | AdminRequest::Delegate(grant) => grant.to.clone(),
            AdminRequest::Confirm(user) => Grantee::User(user.clone()),
        }
    }
}

impl From<AdminRequest> for AdminChange {
    fn from(request: AdminRequest) -> AdminChange {
        AdminChange { request, reviewed: [0; 32] }
    }
}

impl AdminChange {
    /// One word for clients.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self.request {
            AdminRequest::Grant(_) => "grant",
            AdminRequest::Delegate(_) => "delegate",
            AdminRequest::Confirm(_) => "confirm",
        }
    }

    /// What an approver agrees to.
    #[must_use]
    pub fn summary(&self) -> String {
        let names = |grant: &PolicyGrant| grant.policies.iter().map(PolicyName::as_str).collect::<Vec<_>>().join(", ");
        match &self.request {
            AdminRequest::Grant(grant) if grant.ttl_ms == 0 => format!("grant {} to {}", names(grant), grant.to),
            AdminRequest::Grant(grant) => format!("grant {} to {} for {}", names(grant), grant.to, duration::exact(grant.ttl_ms)),
            AdminRequest::Delegate(grant) => format!(
                "set up {} with {}, including its credentials or members, within {}",
                grant.to,
                names(grant),
                duration::exact(DELEGATION_TTL_MS)
            ),
            AdminRequest::Confirm(user) => format!("confirm that the login {user} belongs to an independent person"),
        }
    }

    /// About how many bytes it takes in the log.
    #[must_use]
    pub fn size_hint(&self) -> usize {
        let policies = self.request.grant().map_or(0, |grant| grant.policies.len());
        limits::ENTITY_NAME_BYTES_MAX + policies * (limits::NAME_BYTES_MAX + 2)
    }
}
