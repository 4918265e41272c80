//! An administrative change, as it is requested and as it is reviewed.

use super::{AccessGrant, DELEGATION_TTL_MS, Grantee, Workload};
use crate::ids::{IdentityName, PolicyName};
use crate::limits;
use crate::policy::Rule;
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

/// A policy to write or delete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyEdit {
    /// The policy.
    pub name: PolicyName,
    /// All its new rules. `None` deletes it.
    pub rules: Option<Vec<Rule>>,
    /// The version on which the requester based the edit. 0: the policy must not exist.
    pub if_version: Option<u64>,
}

/// Policies to remove from a grantee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyRemoval {
    /// Who loses them.
    pub from: Grantee,
    /// The policies.
    pub policies: Vec<PolicyName>,
}

/// A requested administrative change. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminRequest {
    /// Add the policies.
    Grant(PolicyGrant),
    /// Let the requester administer this one grantee as if the requester held the policies. Only the requester should see the
    /// resulting invitations and secret ids, so the approval permits creating them instead of creating them itself.
    Delegate(PolicyGrant),
    /// Confirm that this user is independent of those who invited or reset them.
    Confirm(IdentityName),
    /// Write or delete a policy, even one that the requester holds.
    Edit(PolicyEdit),
    /// Remove the policies, even those that deny the requester something.
    Remove(PolicyRemoval),
    /// Confirm that the logins through a role are independent of those who changed its provider.
    ConfirmProvider {
        /// The issuer or certificate role.
        role: Grantee,
        /// The provider and who configured it. The leader sets it.
        description: String,
    },
    /// Let a workload approve for as long as its definition is unchanged.
    Admit {
        /// The workload.
        workload: Workload,
        /// Who can log in as it, and what it may approve. The leader sets it.
        description: String,
    },
    /// Let the grantee read a secret or folder for a limited time. Its approval applies it.
    Access(AccessGrant),
}

/// A request, with the state in which it was reviewed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminChange {
    /// The requested change.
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
            AdminRequest::Access(access) => Some(&access.grant),
            _ => None,
        }
    }

    /// The policies that it concerns.
    #[must_use]
    pub fn policies(&self) -> &[PolicyName] {
        match self {
            AdminRequest::Edit(edit) => std::slice::from_ref(&edit.name),
            AdminRequest::Remove(removal) => removal.policies.as_slice(),
            _ => self.grant().map(|grant| grant.policies.as_slice()).unwrap_or_default(),
        }
    }

    /// The path on which permissions for it are checked.
    pub(crate) fn subject(&self) -> String {
        match self {
            AdminRequest::Edit(edit) => edit.name.to_string(),
            AdminRequest::Admit { workload, .. } => workload.subject(),
            _ => self.target().as_ref().map(Grantee::subject).unwrap_or_default(),
        }
    }

    /// Whom it concerns. `None` for an edit, which concerns every holder of the policy, and for a pipeline or token.
    #[must_use]
    pub fn target(&self) -> Option<Grantee> {
        match self {
            AdminRequest::Grant(grant) | AdminRequest::Delegate(grant) => Some(grant.to.clone()),
            AdminRequest::Confirm(user) => Some(Grantee::User(user.clone())),
            AdminRequest::Edit(_) => None,
            AdminRequest::Remove(removal) => Some(removal.from.clone()),
            AdminRequest::ConfirmProvider { role, .. } => Some(role.clone()),
            AdminRequest::Admit { workload, .. } => workload.grantee(),
            AdminRequest::Access(access) => Some(access.grant.to.clone()),
        }
    }
}

impl From<AdminRequest> for AdminChange {
    fn from(request: AdminRequest) -> AdminChange {
        AdminChange { request, reviewed: [0; 32] }
    }
}

impl AdminChange {
    /// The name of its kind in the API.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self.request {
            AdminRequest::Grant(_) => "grant",
            AdminRequest::Delegate(_) => "delegate",
            AdminRequest::Confirm(_) | AdminRequest::ConfirmProvider { .. } | AdminRequest::Admit { .. } => "confirm",
            AdminRequest::Edit(PolicyEdit { rules: Some(_), .. }) => "put-policy",
            AdminRequest::Edit(_) => "delete-policy",
            AdminRequest::Remove(_) => "remove-policies",
            AdminRequest::Access(_) => "access",
        }
    }

    /// What an approver agrees to.
    #[must_use]
    pub fn summary(&self) -> String {
        let names = self.request.policies().iter().map(PolicyName::as_str).collect::<Vec<_>>().join(", ");
        match &self.request {
            AdminRequest::Grant(grant) if grant.ttl_ms == 0 => format!("grant {names} to {}", grant.to),
            AdminRequest::Grant(grant) => format!("grant {names} to {} for {}", grant.to, duration::exact(grant.ttl_ms)),
            AdminRequest::Delegate(grant) => format!(
                "set up {} with {names}, including its credentials or members, within {}",
                grant.to,
                duration::exact(DELEGATION_TTL_MS)
            ),
            AdminRequest::Confirm(user) => format!("confirm that the login {user} belongs to an independent person"),
            AdminRequest::Edit(PolicyEdit { rules: Some(_), .. }) => format!("write the policy {names}"),
            AdminRequest::Edit(_) => format!("delete the policy {names}"),
            AdminRequest::Remove(removal) => format!("remove {names} from {}", removal.from),
            AdminRequest::ConfirmProvider { role, description } => {
                format!("confirm that the logins through {role} ({description}) belong to independent people")
            }
            AdminRequest::Admit { workload, description } => format!("admit {workload} ({description}) as an approver"),
            AdminRequest::Access(access) => {
                format!("let {} read {} for {}", access.grant.to, access.location(), duration::exact(access.grant.ttl_ms))
            }
        }
    }

    /// About how many bytes it takes in the log.
    #[must_use]
    pub fn size_hint(&self) -> usize {
        let content: usize = match &self.request {
            AdminRequest::Edit(edit) => edit.rules.iter().flatten().map(Rule::size_hint).sum(),
            AdminRequest::ConfirmProvider { description, .. } | AdminRequest::Admit { description, .. } => description.len(),
            AdminRequest::Access(access) => access.location().len(),
            _ => 0,
        };
        limits::ENTITY_NAME_BYTES_MAX
            + limits::TEXT_BYTES_MAX
            + self.request.policies().len() * (limits::NAME_BYTES_MAX + 2)
            + content
    }
}
