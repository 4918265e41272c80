//! What can be asked about credentials for a while.

use super::role::CredsRole;
use crate::areas::Described;
use crate::ids::{CredsRoleName, EnvironmentName, LeaseName, PrincipalName};
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// Which leases are meant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseSelector {
    /// This one.
    One(LeaseName),
    /// All whose names begin so: `orders-db/` are those of a role.
    Under(String),
    /// All that this principal has.
    Of(PrincipalName),
}

/// What a holder of a token asks.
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
    /// The node that took the request makes the user once this is on the journal. `ttl_ms` 0: as the role says.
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
    /// `increment_ms` counts from now; 0: as the role said.
    Renew {
        environment: EnvironmentName,
        lease: LeaseName,
        increment_ms: u64,
    },
    Revoke {
        environment: EnvironmentName,
        which: LeaseSelector,
    },
    /// Their users may still be there.
    Forget {
        environment: EnvironmentName,
        which: LeaseSelector,
    },
}

/// What nodes ask by themselves. They have seen an older state: what they decided on has to hold still.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LeasesSystemCommand {
    /// The node that took the request has made the user.
    Made { environment: EnvironmentName, lease: LeaseName },
    /// The node that took the request could not, or nobody can be told the password any more.
    Abandon { environment: EnvironmentName, lease: LeaseName, why: String },
    /// The node that leads has seen that it is over.
    Expire { environment: EnvironmentName, lease: LeaseName },
    /// The node that leads could not remove the user, after so many failures before.
    Fail { environment: EnvironmentName, lease: LeaseName, failures: u32, why: String },
    /// The node that leads has removed the user.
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
        use LeasesSystemCommand as U;
        let (operation, environment, lease) = match self {
            U::Made { environment, lease } => (Operation::CredsMade, environment, lease),
            U::Abandon { environment, lease, .. } | U::Expire { environment, lease } => {
                (Operation::LeaseExpire, environment, lease)
            }
            U::Fail { environment, lease, .. } => (Operation::LeaseFail, environment, lease),
            U::End { environment, lease } => (Operation::LeaseEnd, environment, lease),
        };
        (operation, environment.to_string(), lease.to_string())
    }
}
