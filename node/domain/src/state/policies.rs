//! Looks up policies, each as a [`PolicyView`], and answers what a principal could do with them.

use super::State;
use crate::identity::Grants;
use crate::ids::{EnvironmentName, PolicyName, PrincipalName, RoleName};
use crate::policy::{Capability, PolicyView};
use crate::token::{Login, Token, synthetic_token};

impl State {
    /// All policies, by name.
    pub fn policies(&self) -> impl Iterator<Item = PolicyView<'_>> {
        self.policies.values().map(|stored| PolicyView::new(stored, self.areas.acl.get(stored.name.as_str())))
    }

    /// The policy with this name.
    #[must_use]
    pub fn policy(&self, name: &PolicyName) -> Option<PolicyView<'_>> {
        self.policies.get(name).map(|stored| PolicyView::new(stored, self.areas.acl.get(name.as_str())))
    }

    /// The policies of these names and those of these roles, some of them more than once.
    pub(crate) fn policies_of<'a>(
        &'a self,
        policies: &'a [PolicyName],
        roles: &'a [RoleName],
    ) -> impl Iterator<Item = PolicyView<'a>> {
        let from_roles = roles.iter().filter_map(|name| self.roles.get(name)).flat_map(|role| &role.policies);
        policies.iter().chain(from_roles).filter_map(|name| self.policy(name))
    }

    /// As [`State::token_could`], for the token that a login of `principal` with these grants would get.
    pub(crate) fn login_could(
        &self,
        principal: &PrincipalName,
        grants: &Grants,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> bool {
        self.login_token(Some(principal), grants)
            .is_some_and(|token| !self.is_disabled(&token) && self.token_could(&token, capability, environment, subject))
    }

    /// The token that a login with these grants would get, for policy evaluation. Without a principal it has no entity.
    #[must_use]
    pub fn login_token(&self, principal: Option<&PrincipalName>, grants: &Grants) -> Option<Token> {
        let mut token = synthetic_token(grants.policies.clone(), grants.roles.clone(), self.stamp).ok()?;
        if let Some(principal) = principal {
            // Every kind of login has the entity of its principal.
            token.principal = principal.clone();
            token.login = Login::Password;
        }
        token.terms.networks.clone_from(&grants.networks);
        token.terms.environments.clone_from(&grants.environments);
        Some(token)
    }
}
