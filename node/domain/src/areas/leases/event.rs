//! Dynamic credential events. None contains a password.

use super::lease::LeaseSpec;
use super::role::CredsRole;
use crate::areas::Recorded;
use crate::ids::{CredsRoleName, EnvironmentName, LeaseName, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::record::AuditTarget;
use serde::{Deserialize, Serialize};

/// A lease or role event. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LeasesEvent {
    RolePut {
        environment: EnvironmentName,
        role: Box<CredsRole>,
    },
    /// The role's existing leases stay valid.
    RoleDeleted {
        environment: EnvironmentName,
        name: CredsRoleName,
    },
    /// The lease was started. From now on, the user may exist in the external system.
    Begun {
        environment: EnvironmentName,
        lease: LeaseName,
        beginning: Box<LeaseSpec>,
    },
    /// The user was created, and the caller gets the password.
    Made {
        environment: EnvironmentName,
        lease: LeaseName,
    },
    Renewed {
        environment: EnvironmentName,
        lease: LeaseName,
        expires: Stamp,
    },
    /// A caller revoked these leases. `about` is the selector that they gave.
    Revoked {
        environment: EnvironmentName,
        about: String,
        leases: Vec<LeaseName>,
    },
    /// The lease expired or was abandoned.
    Expired {
        environment: EnvironmentName,
        lease: LeaseName,
        why: String,
    },
    /// Removing the user from the external system failed.
    Failed {
        environment: EnvironmentName,
        lease: LeaseName,
        why: String,
    },
    /// The user was removed.
    Ended {
        environment: EnvironmentName,
        lease: LeaseName,
    },
    /// These leases are no longer tracked, although their users may still exist.
    Forgotten {
        environment: EnvironmentName,
        about: String,
        leases: Vec<LeaseName>,
    },
}

impl Recorded for LeasesEvent {
    fn operation(&self) -> Operation {
        match self {
            LeasesEvent::RolePut { .. } => Operation::CredsRolePut,
            LeasesEvent::RoleDeleted { .. } => Operation::CredsRoleDelete,
            LeasesEvent::Begun { .. } => Operation::CredsCreate,
            LeasesEvent::Made { .. } => Operation::CredsMade,
            LeasesEvent::Renewed { .. } => Operation::LeaseRenew,
            LeasesEvent::Revoked { .. } => Operation::LeaseRevoke,
            LeasesEvent::Expired { .. } => Operation::LeaseExpire,
            LeasesEvent::Failed { .. } => Operation::LeaseFail,
            LeasesEvent::Ended { .. } => Operation::LeaseEnd,
            LeasesEvent::Forgotten { .. } => Operation::LeaseForget,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let (environment, subject, version) = match self {
            LeasesEvent::RolePut { environment, role } => (environment, role.name.as_str(), role.version),
            LeasesEvent::RoleDeleted { environment, name } => (environment, name.as_str(), 0),
            LeasesEvent::Begun { environment, lease, .. }
            | LeasesEvent::Made { environment, lease }
            | LeasesEvent::Renewed { environment, lease, .. }
            | LeasesEvent::Expired { environment, lease, .. }
            | LeasesEvent::Failed { environment, lease, .. }
            | LeasesEvent::Ended { environment, lease } => (environment, lease.as_str(), 0),
            LeasesEvent::Revoked { environment, about: selector, .. }
            | LeasesEvent::Forgotten { environment, about: selector, .. } => (environment, selector.as_str(), 0),
        };
        AuditTarget { environment: environment.as_str(), version, ..AuditTarget::system(subject) }
    }

    fn varying_bytes(&self) -> usize {
        match self {
            LeasesEvent::RolePut { role, .. } => role.size_hint(),
            LeasesEvent::Begun { beginning: spec, .. } => spec.user.len() + spec.rights_of.len(),
            LeasesEvent::Revoked { about: selector, leases, .. } | LeasesEvent::Forgotten { about: selector, leases, .. } => {
                selector.len() + leases.len() * (limits::NAME_BYTES_MAX + 2)
            }
            LeasesEvent::Expired { why, .. } | LeasesEvent::Failed { why, .. } => why.len(),
            _ => 0,
        }
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            LeasesEvent::Expired { why: text, .. }
            | LeasesEvent::Failed { why: text, .. }
            | LeasesEvent::Revoked { about: text, .. }
            | LeasesEvent::Forgotten { about: text, .. } => vec![text],
            _ => Vec::new(),
        }
    }
}
