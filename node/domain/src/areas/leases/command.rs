//! Client and system commands for dynamic credentials.

use super::role::CredsRole;
use crate::areas::Described;
use crate::ids::{CredsRoleName, EnvironmentName, LeaseName, PrincipalName};
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// Selects leases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseSelector {
    /// The lease with this name.
    One(LeaseName),
    /// All leases with this name prefix: `orders-db/` selects those of one role.
    Under(String),
    /// All leases of this principal.
    Of(PrincipalName),
}

/// Commands from authenticated clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LeasesCommand {
    PutRole {
        environment: EnvironmentName,
        role: Box<CredsRole>,
    },
    DeleteRole {
        environment: EnvironmentName,
        name: CredsRoleName,
    },
    ListRoles {
        environment: EnvironmentName,
    },
    /// The receiving node creates the user once this is committed. A `ttl_ms` of 0 means the role's default.
    Create {
        environment: EnvironmentName,
        role: CredsRoleName,
        user: String,
        ttl_ms: u64,
    },
    List {
        environment: EnvironmentName,
        prefix: String,
    },
    /// `increment_ms` is measured from now; 0 means the lease's default.
    Renew {
        environment: EnvironmentName,
        lease: LeaseName,
        increment_ms: u64,
    },
    Revoke {
        environment: EnvironmentName,
        which: LeaseSelector,
    },
    /// Drops leases without removing their users, which may still exist.
    Forget {
        environment: EnvironmentName,
        which: LeaseSelector,
    },
}

/// Commands that nodes issue. They may be based on stale state, so their preconditions are checked again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LeasesSystemCommand {
    /// The receiving node has created the user.
    Made { environment: EnvironmentName, lease: LeaseName },
    /// The receiving node could not create the user, or can no longer return the password.
    Abandon { environment: EnvironmentName, lease: LeaseName, why: String },
    /// The leader has found that the lease has expired.
    Expire { environment: EnvironmentName, lease: LeaseName },
    /// The leader could not remove the user. `failures` is the number of earlier failures.
    Fail { environment: EnvironmentName, lease: LeaseName, failures: u32, why: String },
    /// The leader has removed the user.
    End { environment: EnvironmentName, lease: LeaseName },
}

impl std::fmt::Display for LeaseSelector {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            LeaseSelector::One(lease) => write!(formatter, "{lease}"),
            LeaseSelector::Under(prefix) => write!(formatter, "{prefix}*"),
            LeaseSelector::Of(principal) => write!(formatter, "leases of {principal}"),
        }
    }
}

impl Described for LeasesCommand {
    fn describe(&self) -> (Operation, String, String) {
        use LeasesCommand as C;
        let (operation, environment, subject) = match self {
            C::PutRole { environment, role } => (Operation::CredsRolePut, environment, role.name.to_string()),
            C::DeleteRole { environment, name } => (Operation::CredsRoleDelete, environment, name.to_string()),
            C::ListRoles { environment } => (Operation::CredsRoleList, environment, String::new()),
            C::Create { environment, role, .. } => (Operation::CredsCreate, environment, role.to_string()),
            C::List { environment, prefix } => (Operation::LeaseList, environment, prefix.clone()),
            C::Renew { environment, lease, .. } => (Operation::LeaseRenew, environment, lease.to_string()),
            C::Revoke { environment, which } => (Operation::LeaseRevoke, environment, which.to_string()),
            C::Forget { environment, which } => (Operation::LeaseForget, environment, which.to_string()),
        };
        (operation, environment.to_string(), subject)
    }
}

impl Described for LeasesSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        use LeasesSystemCommand as C;
        let (operation, environment, lease) = match self {
            C::Made { environment, lease } => (Operation::CredsMade, environment, lease),
            C::Abandon { environment, lease, .. } | C::Expire { environment, lease } => {
                (Operation::LeaseExpire, environment, lease)
            }
            C::Fail { environment, lease, .. } => (Operation::LeaseFail, environment, lease),
            C::End { environment, lease } => (Operation::LeaseEnd, environment, lease),
        };
        (operation, environment.to_string(), lease.to_string())
    }
}
