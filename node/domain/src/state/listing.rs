//! What a listing may show.

use super::State;
use crate::ids::EnvironmentName;
use crate::policy::vault_settings::{HOME, MACHINES, ROLE_IDS, showing_role_id};
use crate::policy::{Asking, Capability, Grants};
use std::sync::Arc;

/// With more rules than this, judging some paths one by one is quicker than looking for what decides about all of them.
const RULES_LOOKED_AT_MAX: usize = 256;

/// What one token may list in one environment: its rules, picked once for many paths.
#[derive(Clone, Debug)]
pub struct Sight<'a> {
    grants: Arc<Grants>,
    asking: Asking<'a>,
    environment: EnvironmentName,
    /// For a token with Vault policies, whose meaning depends on the mounts.
    state: Option<Box<State>>,
}

impl<'a> Sight<'a> {
    pub(crate) fn new(state: &State, asking: Asking<'a>, environment: EnvironmentName) -> Sight<'a> {
        let grants = state.grants_of(asking.token);
        let state = grants.has_acl().then(|| Box::new(state.clone()));
        Sight { grants, asking, environment, state }
    }

    /// Whether every path that begins with `prefix` may be listed, so that none has to be judged by itself. This looks at all rules. With very many
    /// rules it is `false` without a look, and the caller judges each path.
    #[must_use]
    pub fn shows_all(&self, prefix: &str) -> bool {
        if let Some(state) = &self.state {
            let all = state.authorize_all_under(&self.asking, Capability::List, &self.environment, prefix);
            return all.is_ok() && !self.may_show_role_ids(prefix);
        }
        self.grants.rule_count() <= RULES_LOOKED_AT_MAX
            && !self.asking.is_bound_elsewhere(Some(&self.environment))
            && self.grants.judge_all_under(Capability::List, &self.environment, prefix, &self.asking.circumstances()).is_allowed()
            && !self.may_show_role_ids(prefix)
    }

    /// Whether this very path may be listed.
    #[must_use]
    pub fn shows(&self, path: &str) -> bool {
        let environment = Some(&self.environment);
        if let Some(state) = &self.state {
            return state.judge(&self.asking, Capability::List, environment, path).is_allowed();
        }
        !self.asking.is_bound_elsewhere(environment)
            && self.grants.judge(Capability::List, environment, path, &self.asking.circumstances()).is_allowed()
            && showing_role_id(path).filter(|_| self.environment.as_str() == HOME).is_none_or(|name| self.manages_login(name))
    }

    fn may_show_role_ids(&self, prefix: &str) -> bool {
        let overlaps = |folder: &&str| folder.starts_with(prefix) || prefix.starts_with(*folder);
        self.environment.as_str() == HOME && [ROLE_IDS, MACHINES].iter().any(overlaps)
    }

    fn manages_login(&self, name: &str) -> bool {
        !self.asking.is_bound_elsewhere(None)
            && self.grants.judge(Capability::Identities, None, name, &self.asking.circumstances()).is_allowed()
    }
}
