//! Filters listings by the caller's permissions.

use super::State;
use crate::ids::EnvironmentName;
use crate::policy::vault_settings::{MACHINES, ROLE_IDS, VAULT_ENV, role_id_subject};
use crate::policy::{AccessContext, Capability, ConditionContext, Grants, TokenScope};
use std::sync::Arc;

/// Above this many rules, evaluating paths one by one is faster than searching for a rule that covers them all.
const RULES_SCANNED_MAX: usize = 256;

/// Decides what one token may list in one environment. Its rules are resolved once for many paths.
#[derive(Clone, Debug)]
pub struct ListFilter<'a> {
    grants: Arc<Grants>,
    access: AccessContext<'a>,
    conditions: ConditionContext,
    environment: EnvironmentName,
    scope: Option<TokenScope>,
    /// For a token with Vault policies, whose meaning depends on the mounts.
    state: Option<Box<State>>,
}

impl<'a> ListFilter<'a> {
    pub(crate) fn new(state: &State, access: AccessContext<'a>, environment: EnvironmentName) -> ListFilter<'a> {
        let grants = state.grants_of(access.token);
        let conditions = state.condition_context(&access, &grants);
        let scope = state.token_scope(access.token);
        let state = grants.has_acl().then(|| Box::new(state.clone()));
        ListFilter { grants, access, conditions, environment, scope, state }
    }

    /// Whether every path that begins with `prefix` may be listed, so that per-path checks can be skipped. This scans all rules.
    /// With too many native rules it returns `false` at once, and the caller checks each path.
    #[must_use]
    pub fn allows_all(&self, prefix: &str) -> bool {
        if let Some(state) = &self.state {
            let all = state.authorize_all_under(&self.access, Capability::List, &self.environment, prefix);
            return all.is_ok() && !self.may_show_role_ids(prefix);
        }
        self.grants.rule_count() <= RULES_SCANNED_MAX
            && self.is_in_scope(prefix)
            && !self.access.is_out_of_scope(Some(&self.environment))
            && self.grants.evaluate_all_under(Capability::List, &self.environment, prefix, &self.conditions).is_allowed()
            && !self.may_show_role_ids(prefix)
    }

    /// Whether this path may be listed.
    #[must_use]
    pub fn allows(&self, path: &str) -> bool {
        let environment = Some(&self.environment);
        if let Some(state) = &self.state {
            return state.evaluate(&self.access, Capability::List, environment, path).is_allowed();
        }
        !self.access.is_out_of_scope(environment)
            && self.is_in_scope(path)
            && self.grants.evaluate(Capability::List, environment, path, &self.conditions).is_allowed()
            && role_id_subject(path)
                .filter(|_| self.environment.as_str() == VAULT_ENV)
                .is_none_or(|name| self.manages_login(name))
    }

    fn is_in_scope(&self, path: &str) -> bool {
        self.scope.as_ref().is_none_or(|scope| scope.includes(Capability::List, path))
    }

    fn may_show_role_ids(&self, prefix: &str) -> bool {
        let overlaps = |folder: &&str| folder.starts_with(prefix) || prefix.starts_with(*folder);
        self.environment.as_str() == VAULT_ENV && [ROLE_IDS, MACHINES].iter().any(overlaps)
    }

    fn manages_login(&self, name: &str) -> bool {
        !self.access.is_out_of_scope(None)
            && self.scope.is_none()
            && self.grants.evaluate(Capability::Identities, None, name, &self.conditions).is_allowed()
    }
}
