//! What a child token takes from the login that it derives from: its age, and the policies of the login's entity and groups. A
//! scoped token takes all its rules from its parent.
//!
//! The second factor needs no lookup. It is copied to each child, and never changes afterwards.

use super::State;
use super::acl::{Extent, Target};
use crate::identity::TokenAttributes;
use crate::ids::{EnvironmentName, PolicyName, Stamp};
use crate::policy::vault_settings::{ORPHAN_ENDPOINT, ORPHANS, VAULT_ENV};
use crate::policy::{AccessContext, Capability, ConditionContext, Conditions, Grants, ROOT, TokenScope};
use crate::token::Token;
use std::borrow::Cow;

/// Separates the names in [`TokenAttributes::INHERITED`].
const SEPARATOR: &str = "\n";

impl State {
    /// The attributes that the conditions of `grants` are evaluated against.
    #[must_use]
    pub fn condition_context(&self, access: &AccessContext<'_>, grants: &Grants) -> ConditionContext {
        let token = access.token;
        // Few policies limit the age, so most requests need not look up any ancestor.
        let token_created = if grants.limits_age() { self.authenticated_at(access) } else { token.created };
        ConditionContext { address: access.address, now: access.now, clock: access.clock, mfa: token.mfa, token_created }
    }

    /// When the holder of a token authenticated, which is when its topmost ancestor was created. A new age starts with a
    /// break-glass grant, with a token from a root token, and with a token in another name whose issuer may create orphans.
    fn authenticated_at(&self, access: &AccessContext<'_>) -> Stamp {
        let mut oldest = access.token;
        for ancestor in self.lineage(access.token) {
            if !ancestor.login.is_auth_method() && ancestor.policies.iter().any(|name| name.as_str() == ROOT) {
                break;
            }
            if ancestor.principal != oldest.principal
                && self.may_start_age(&AccessContext { token: ancestor, vault: None, ..*access })
            {
                break;
            }
            oldest = ancestor;
            if self.restricting_grant(&ancestor.accessor).is_some_and(|incident| incident.token() == Some(ancestor.accessor)) {
                break;
            }
        }
        oldest.created
    }

    /// Whether an issuer may create orphans, whose age starts at zero anyway. Any other issuer could otherwise refresh a stale
    /// login by using a token in another name. The permission must not depend on the issuer's age, address or time of day.
    fn may_start_age(&self, issuer: &AccessContext<'_>) -> bool {
        let Ok(vault) = EnvironmentName::parse(VAULT_ENV) else { return false };
        let applies = |deny: bool, conditions: &Conditions| {
            deny || conditions.is_empty() || *conditions == Conditions { mfa: issuer.token.mfa, ..Conditions::default() }
        };
        let is_allowed = |path: &str| {
            let by_rules = |grants: &Grants| grants.evaluate_with(Capability::Identities, Some(&vault), path, applies);
            self.evaluate_with(issuer, (Capability::Identities, Some(&vault), path), Extent::One, by_rules).is_allowed()
        };
        self.restricting_grant(&issuer.token.accessor).is_none() && (is_allowed(ORPHANS) || is_allowed(ORPHAN_ENDPOINT))
    }

    /// The policies that are attached to a token and still apply. A child has an inherited policy only while its parent does.
    #[must_use]
    pub fn own_policies<'t>(&self, token: &'t Token) -> Cow<'t, [PolicyName]> {
        let all = Cow::Borrowed(token.policies.as_slice());
        let Some(inherited) = self.inherited_policies(token) else { return all };
        let Some(parent) = self.lineage(token).nth(1) else { return all };
        // The parent's grants are cached, and follow every change of its entity and groups.
        let held = self.grants_of(parent);
        let is_lost = |name: &PolicyName| !held.has_policy(name) && is_listed(inherited, name);
        if !token.policies.iter().any(is_lost) {
            return all;
        }
        Cow::Owned(token.policies.iter().filter(|name| !is_lost(name)).cloned().collect())
    }

    /// The value of [`TokenAttributes::INHERITED`] for a new child of `parent` with these policies. `None` if it inherits none.
    ///
    /// A policy that only denies is not listed, because losing it would widen the child's access.
    pub(crate) fn inheritance(&self, parent: &Token, policies: &[PolicyName]) -> Option<String> {
        if self.has_root(parent) {
            return None;
        }
        let by_entity = self.policies_by_entity(parent);
        let by_ancestor = self.inherited_policies(parent).unwrap_or_default();
        let only_denies = |name: &PolicyName| {
            let rules = self.policy(name).map(|policy| policy.native_rules()).unwrap_or_default();
            !rules.is_empty() && rules.iter().all(|rule| rule.deny)
        };
        let inherited = policies.iter().filter(|name| by_entity.contains(name) || is_listed(by_ancestor, name));
        let names: Vec<&str> = inherited.filter(|name| !only_denies(name)).map(PolicyName::as_str).collect();
        (!names.is_empty()).then(|| names.join(SEPARATOR))
    }

    /// The scope of a read-only, names-only or use-only token.
    #[must_use]
    pub fn token_scope(&self, token: &Token) -> Option<TokenScope> {
        // Any other token's metadata is what its creator wrote.
        if !token.is_scoped() {
            return None;
        }
        TokenScope::decode(self.identity.token_attributes(&token.accessor)?.metadata.get(TokenAttributes::SCOPE)?)
    }

    /// The token's scope, if it has one that does not include the target. No scope includes the system.
    pub(super) fn excluding_scope(&self, token: &Token, target: Target<'_>, extent: Extent) -> Option<TokenScope> {
        let (capability, environment, subject) = target;
        self.token_scope(token).filter(|scope| match extent {
            _ if environment.is_none() => true,
            Extent::Any => !scope.includes_some(capability, subject),
            Extent::One | Extent::Possible | Extent::All => !scope.includes(capability, subject),
        })
    }

    /// The token whose policies and entity decide the requests of `token`: itself, or the parent of a scoped token.
    pub(crate) fn policy_holder<'t>(&'t self, token: &'t Token) -> &'t Token {
        let parent = self.token_scope(token).and_then(|_| self.lineage(token).nth(1));
        parent.filter(|parent| parent.principal == token.principal).unwrap_or(token)
    }

    fn inherited_policies(&self, token: &Token) -> Option<&str> {
        token.terms.parent?;
        self.identity.token_attributes(&token.accessor)?.metadata.get(TokenAttributes::INHERITED).map(String::as_str)
    }
}

fn is_listed(list: &str, name: &PolicyName) -> bool {
    list.split(SEPARATOR).any(|listed| listed == name.as_str())
}
