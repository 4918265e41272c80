//! What entities add to the tokens of their logins.

use super::State;
use crate::areas::entities::{Entity, EntryAndBody};
use crate::ids::{PolicyName, PrincipalName};
use crate::operation::ACL_LEVEL;
use crate::rejection::Rejection;
use crate::token::Token;

impl State {
    /// Refuses `what` while a member runs a release without external groups and the native API for them.
    ///
    /// # Errors
    /// A conflict that names the feature level.
    pub fn check_groups_level(&self, what: &str) -> Result<(), Rejection> {
        self.check_feature(ACL_LEVEL, what)
    }

    /// The entity that a token belongs to: that of the login from which it came. A token that was made by another one has no entity, unless its
    /// maker has named an alias for it.
    #[must_use]
    pub fn entity_of(&self, token: &Token) -> Option<EntryAndBody<'_, Entity>> {
        self.areas.entities.entity_for(self.holder_of(token)?)
    }

    /// The name by which a token belongs to an entity, if an entity has this name.
    pub(crate) fn holder_of<'a>(&'a self, token: &'a Token) -> Option<&'a PrincipalName> {
        if token.login.is_auth_method() {
            return Some(&token.principal);
        }
        self.identity.token_attributes(&token.accessor)?.holder.as_ref()
    }

    /// The policies that count for a token besides its own: those of its entity, and of all groups that this is in.
    #[must_use]
    pub fn policies_by_entity(&self, token: &Token) -> Vec<PolicyName> {
        let inherited = self.entity_of(token).map(|(entry, _)| self.areas.entities.policies_of(entry.id));
        inherited.into_iter().flatten().filter(|policy| !token.policies.contains(policy)).collect()
    }

    /// Whether a token or one of its parents has the name of a login whose entity is disabled, or comes from a break-glass grant that has ended.
    #[must_use]
    pub fn is_disabled(&self, token: &Token) -> bool {
        let is_disabled = |token: &Token| {
            self.entity_of(token).is_some_and(|(_, entity)| entity.disabled)
                || (self.areas.entities.is_disabled(&token.principal)
                    && self.login_exists_since(&token.principal).is_some_and(|since| since <= token.created))
        };
        (self.areas.entities.has_disabled() && self.lineage(token).any(is_disabled))
            || self.has_grant_ended(&token.accessor, self.stamp)
    }
}
