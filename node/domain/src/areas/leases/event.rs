//! What happened to credentials for a while. No password is in any of it.

use super::lease::LeaseSpec;
use super::role::CredsRole;
use crate::areas::Recorded;
use crate::ids::{CredsRoleName, EnvironmentName, LeaseName, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::record::AuditTarget;
use serde::{Deserialize, Serialize};

/// One thing that happened. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LeasesEvent {
    RolePut {
        environment: EnvironmentName,
        role: Box<CredsRole>,
    },
    /// Leases that came of it go on.
    RoleDeleted {
        environment: EnvironmentName,
        name: CredsRoleName,
    },
    /// The outside system may have the user from here on.
    Begun {
        environment: EnvironmentName,
        lease: LeaseName,
        beginning: Box<LeaseSpec>,
    },
    /// It has it, and the holder is told the password.
    Made {
        environment: EnvironmentName,
        lease: LeaseName,
    },
    Renewed {
        environment: EnvironmentName,
        lease: LeaseName,
        expires: Stamp,
    },
    /// Somebody ended these. `about` is what he named.
    Revoked {
        environment: EnvironmentName,
        about: String,
        leases: Vec<LeaseName>,
    },
    /// It ended by itself.
    Expired {
        environment: EnvironmentName,
        lease: LeaseName,
        why: String,
    },
    /// The outside system still has the user.
    Failed {
        environment: EnvironmentName,
        lease: LeaseName,
        why: String,
    },
    /// The user is gone.
    Ended {
        environment: EnvironmentName,
        lease: LeaseName,
    },
    /// Nothing is known of these any more, and their users may still be there.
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
