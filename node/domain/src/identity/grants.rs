//! What a login grants: policies, roles, token lifetime and restrictions.

use crate::ids::{EnvironmentName, PolicyName, RoleName};
use crate::limits;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// The permissions and limits of the tokens that a login creates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grants {
    /// The token's policies.
    pub policies: Vec<PolicyName>,
    /// The token's roles, which add further policies.
    pub roles: Vec<RoleName>,
    /// The token's initial lifetime, and the length of each renewal.
    pub ttl_ms: u64,
    /// The maximum lifetime, including renewals. Unless it exceeds `ttl_ms`, the token is not renewable.
    pub ttl_ms_max: u64,
    /// The networks from which login and token use are allowed; empty for any.
    pub networks: Vec<IpNet>,
    /// The environments that the token is restricted to. If empty, only its policies restrict it.
    pub environments: Vec<EnvironmentName>,
}

impl Grants {
    /// Whether it has neither policies nor roles.
    pub(crate) fn is_empty(&self) -> bool {
        self.policies.is_empty() && self.roles.is_empty()
    }

    /// Adds the policies and roles of `more` that it lacks.
    pub(crate) fn add(&mut self, more: &Grants) {
        add_missing(&mut self.policies, &more.policies);
        add_missing(&mut self.roles, &more.roles);
    }

    /// Its approximate size in the log, in bytes.
    pub(super) fn size_hint(&self) -> usize {
        let names = self.policies.len() + self.roles.len() + self.environments.len();
        names * (limits::NAME_BYTES_MAX + 2) + self.networks.len() * 20
    }
}

fn add_missing<T: Clone + PartialEq>(all: &mut Vec<T>, more: &[T]) {
    for item in more {
        if !all.contains(item) {
            all.push(item.clone());
        }
    }
}
