//! What a login gives: policies, roles, and for how long, from where.

use crate::ids::{EnvironmentName, PolicyName, RoleName};
use crate::limits;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// What the token of a login may, and how long it lasts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grants {
    /// What it may.
    pub policies: Vec<PolicyName>,
    /// What it may besides.
    pub roles: Vec<RoleName>,
    /// How long it counts, and how long each renewal lasts.
    pub ttl_ms: u64,
    /// How long it lasts however often it is renewed; at most `ttl_ms` and it cannot be.
    pub ttl_ms_max: u64,
    /// Networks from where one may log in, and from where the token counts; empty: any.
    pub networks: Vec<IpNet>,
    /// Environments in which it counts; empty: as its policies say.
    pub environments: Vec<EnvironmentName>,
}

impl Grants {
    /// Adds the policies and roles of `more` that it lacks.
    pub(crate) fn add(&mut self, more: &Grants) {
        add_missing(&mut self.policies, &more.policies);
        add_missing(&mut self.roles, &more.roles);
    }

    /// About how many bytes it takes in the log.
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
