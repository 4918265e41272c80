//! Tells clients when values that they have cached may no longer pass the gate.

use crate::ids::{EnvironmentName, Stamp};
use crate::policy::AccessContext;
use crate::state::State;
use crate::token::Token;
use std::hash::{DefaultHasher, Hash, Hasher};

impl State {
    /// A number that changes with the caller's policies, and when a condition on `read` begins or ceases to hold. `None` while a protective
    /// seal stops all their reads. Compare it only within one process.
    #[must_use]
    pub fn read_access(&self, access: &AccessContext<'_>, environment: &EnvironmentName) -> Option<u64> {
        let token = access.token;
        self.check_protective_seal(Some(&token.accessor), environment, access.now).ok()?;
        let mut hasher = DefaultHasher::new();
        self.policy_stamps(token).iter().for_each(|stamp| stamp.map(|at| at.0).hash(&mut hasher));
        let grants = self.grants_of(token);
        grants.read_conditions_met(environment, &self.condition_context(access, &grants)).hash(&mut hasher);
        Some(hasher.finish())
    }

    /// When each policy and role of a token was last written; `None` for a deleted one.
    pub(super) fn policy_stamps(&self, token: &Token) -> Vec<Option<Stamp>> {
        let token = self.policy_holder(token);
        let roles = || token.roles.iter().map(|name| self.roles.get(name));
        let given = self.policies_by_entity(token);
        let own = self.own_policies(token);
        let names = own.iter().chain(roles().flatten().flat_map(|role| &role.policies)).chain(&given);
        // Vault's built-in policy is not stored until someone changes it.
        let stored = names.filter(|name| name.as_str() != "default" || self.policies.contains_key(*name));
        let of_policies = stored.map(|name| self.policies.get(name).map(|policy| policy.updated));
        of_policies.chain(roles().map(|role| role.map(|role| role.updated))).collect()
    }
}
