//! What entities add to the tokens of their logins.

use super::State;
use crate::areas::entities::{Entity, EntryAndBody};
use crate::ids::{PolicyName, PrincipalName, Stamp};
use crate::token::Token;

impl State {
    /// The entity of the login that issued the token. A token created by another token has none, unless its creator named an
    /// entity alias.
    #[must_use]
    pub fn entity_of(&self, token: &Token) -> Option<EntryAndBody<'_, Entity>> {
        self.areas.entities.entity_for(self.holder_of(token)?)
    }

    /// The principal by which the token's entity is looked up.
    pub(crate) fn holder_of<'a>(&'a self, token: &'a Token) -> Option<&'a PrincipalName> {
        if token.login.is_auth_method() {
            return Some(&token.principal);
        }
        self.identity.token_attributes(&token.accessor)?.holder.as_ref()
    }

    /// The policies that a token inherits from its entity and the entity's groups, excluding its own.
    #[must_use]
    pub fn policies_by_entity(&self, token: &Token) -> Vec<PolicyName> {
        let inherited = self.entity_of(token).map(|(entry, _)| self.areas.entities.policies_of(entry.id));
        let own = self.own_policies(token);
        inherited.into_iter().flatten().filter(|policy| !own.contains(policy)).collect()
    }

    /// Whether a token or one of its parents has the name of a login whose entity is disabled or whose end date has passed, or comes
    /// from a break-glass grant that has ended.
    #[must_use]
    pub fn is_disabled(&self, token: &Token) -> bool {
        self.is_disabled_at(token, self.stamp)
    }

    /// As `is_disabled`, for a request at `now`.
    pub(crate) fn is_disabled_at(&self, token: &Token, now: Stamp) -> bool {
        let is_disabled = |token: &Token| {
            self.entity_of(token).is_some_and(|(_, entity)| entity.disabled)
                || (self.areas.entities.is_disabled(&token.principal)
                    && self.login_exists_since(&token.principal).is_some_and(|since| since <= token.created))
        };
        (self.areas.entities.has_disabled() && self.lineage(token).any(is_disabled))
            || self.is_past_end_date(token, now)
            || self.has_grant_ended(&token.accessor, self.stamp)
    }
}
