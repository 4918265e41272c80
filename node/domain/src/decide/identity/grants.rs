//! Grants permissions to new tokens and logins, and prevents a caller from granting more than they have.

use crate::areas::administration::Grantee;
use crate::command::TokenSpec;
use crate::decide::policies::{DELEGATE, PROPOSE, check_counts};
use crate::decide::{Context, RequestContext};
use crate::event::Event;
use crate::identity::{Grants, Issuer, LoginSource};
use crate::ids::{Accessor, EnvironmentName, PrincipalName, Stamp, TokenHash};
use crate::limits;
use crate::policy::acl::AclRequest;
use crate::policy::{PolicyView, ROOT};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use crate::token::{Login, Token, TokenLimits};
use ipnet::IpNet;
use std::collections::BTreeSet;
use std::sync::Arc;

impl State {
    /// Whether this token could configure an issuer or certificate role with these grants.
    #[must_use]
    pub fn could_grant_by_role(&self, token: &Arc<Token>, vault: Option<Arc<AclRequest>>, grants: &Grants) -> bool {
        let context = Context { vault, ..Context::at(self.stamp()) };
        RequestContext { state: self, context: &context, token }.check_role_grants(grants, None).is_ok()
    }
}

impl Grants {
    fn longest_ms(&self) -> u64 {
        if self.ttl_ms_max > 0 { self.ttl_ms_max } else { self.ttl_ms }
    }

    /// Builds a login token, which has no parent.
    pub(super) fn token(&self, hash: TokenHash, principal: PrincipalName, login: Login, mfa: bool, context: &Context) -> Token {
        let renewable = self.ttl_ms_max > self.ttl_ms;
        let longest_ms = self.longest_ms();
        Token {
            accessor: Accessor::from_hash(&hash),
            hash,
            created_by: principal.clone(),
            principal,
            policies: self.policies.clone(),
            roles: self.roles.clone(),
            created: context.stamp,
            login,
            mfa,
            expires: Some(context.stamp.plus_ms(self.ttl_ms.min(longest_ms))),
            terms: TokenLimits {
                renewal_ms: if renewable { self.ttl_ms } else { 0 },
                expires_latest: Some(context.stamp.plus_ms(longest_ms)),
                uses_left: None,
                networks: self.networks.clone(),
                environments: self.environments.clone(),
                parent: None,
            },
        }
    }
}

/// Returns the records that create a token. It first revokes some expired tokens, so that they do not use up the limit.
pub(crate) fn admit(state: &State, context: &Context, token: Token) -> Result<Vec<Event>, Rejection> {
    let mut events = sweep_expired(state, context);
    if state.tokens.len() - events.len() >= limits::TOKENS_MAX {
        return Err(Rejection::Limit(format!("the limit of {} active tokens is reached: revoke some", limits::TOKENS_MAX)));
    }
    if token.login.is_auth_method() && state.has_logins(&token.principal, limits::OWN_LOGINS_MAX, context.stamp) {
        let who = &token.principal;
        let max = limits::OWN_LOGINS_MAX;
        let advice = match who.as_str().strip_prefix("machine/") {
            Some(name) => format!(
                "`holdfast machine update {name} --policy …` revokes them all; have each run revoke its own with `holdfast token revoke \
                 --self`"
            ),
            None => "revoke some, or wait until they expire".to_owned(),
        };
        return Err(Rejection::Limit(format!("{who} has reached the limit of {max} login tokens: {advice}")));
    }
    if state.tokens.contains_key(&token.hash) {
        return Err(Rejection::existing(ObjectKind::Token, token.accessor));
    }
    events.push(Event::TokenCreated { token: Box::new(token) });
    Ok(events)
}

fn sweep_expired(state: &State, context: &Context) -> Vec<Event> {
    let mut chosen = BTreeSet::new();
    let mut events = Vec::new();
    for token in state.expired_tokens(context.stamp).take(limits::TOKENS_SWEPT_MAX) {
        // Revokes the topmost expired ancestor, which revokes this token too.
        let expired = state.lineage(token).take_while(|token| !token.is_valid_at(context.stamp));
        let Some(topmost) = expired.last().filter(|topmost| chosen.insert(topmost.accessor)) else { continue };
        events.push(Event::TokenRevoked { accessor: topmost.accessor, principal: topmost.principal.clone() });
    }
    events
}

impl RequestContext<'_> {
    /// Checks that the caller may grant all that this login gets, including the policies of its entity. The refusal does not say which
    /// policies exist.
    pub(super) fn check_login_grants(&self, grants: &Grants, who: &PrincipalName) -> Result<(), Rejection> {
        let has_none = matches!(self.state.identity.login_source(who), Some(LoginSource::User(user)) if user.grants.is_empty());
        self.check_grants_of_login(grants, who, has_none)
    }

    /// Like `check_login_grants`. With `may_be_empty`, the login need not get any policy.
    pub(super) fn check_grants_of_login(
        &self,
        grants: &Grants,
        who: &PrincipalName,
        may_be_empty: bool,
    ) -> Result<(), Rejection> {
        let policies: Vec<_> = grants.policies.iter().cloned().chain(self.state.areas.entities.login_policies(who)).collect();
        if may_be_empty && policies.is_empty() && grants.roles.is_empty() {
            self.check_denials_kept(&[], &[], &BTreeSet::new())?;
        } else {
            self.check_grants_to(Grantee::from_principal(who).as_ref(), &policies, &grants.roles, DELEGATE)?;
        }
        self.check_login_limits(grants)
    }

    /// Like `check_login_grants`, for an existing login. The caller need not hold the policies that it keeps, unless a
    /// restriction is lifted.
    pub(super) fn check_grant_update(&self, before: &Grants, after: &Grants, who: &PrincipalName) -> Result<(), Rejection> {
        if self.lifts_restriction(before, after) {
            let advice = Grantee::from_principal(who).map(|from| self.removal_hint(&from, &before.policies, &after.policies));
            return self.check_login_grants(after, who).map_err(|denial| denial.with_detail(&advice.unwrap_or_default()));
        }
        let inherited = self.state.areas.entities.login_policies(who);
        let all: Vec<_> = after.policies.iter().chain(&inherited).cloned().collect();
        check_counts(&all, &after.roles)?;
        // Check the additions together with the existing policies that the caller holds, because those may contain the deny rules
        // that must accompany an addition.
        let mut policies = all;
        let mut roles = after.roles.clone();
        policies.retain(|name| {
            (after.policies.contains(name) && !before.policies.contains(name))
                || (self.holds_policy(name) && !self.state.holds_temporarily(self.token, name))
        });
        roles.retain(|name| !before.roles.contains(name) || self.token.roles.contains(name));
        if !(policies.is_empty() && roles.is_empty()) {
            self.check_grants_to(Grantee::from_principal(who).as_ref(), &policies, &roles, PROPOSE)?;
        }
        self.check_login_limits(after)
    }

    fn lifts_restriction(&self, before: &Grants, after: &Grants) -> bool {
        let kept: Vec<_> = self.state.policies_of(&after.policies, &after.roles).map(PolicyView::name).collect();
        self.state
            .policies_of(&before.policies, &before.roles)
            .any(|policy| policy.has_denials() && !kept.contains(&policy.name()))
            || after.longest_ms() > before.longest_ms()
            || is_wider(&before.networks, &after.networks, |old, new| old.contains(new))
            || is_wider(&before.environments, &after.environments, EnvironmentName::eq)
    }

    /// Like `check_login_grants`, for a certificate role or an issuer.
    pub(super) fn check_role_grants(&self, grants: &Grants, role: Option<&Grantee>) -> Result<(), Rejection> {
        self.check_grants_to(role, &grants.policies, &grants.roles, DELEGATE)?;
        self.check_denials_kept(&grants.policies, &grants.roles, &self.check_federated_policies(role)?)?;
        self.check_login_limits(grants)
    }

    /// Like `check_role_grants`, but an OIDC issuer need not grant any policy: its users then have only those of their entities
    /// and groups.
    pub(super) fn check_issuer_grants(&self, issuer: &Issuer) -> Result<(), Rejection> {
        let grants = &issuer.grants;
        let role = Grantee::Issuer(issuer.name.clone());
        if !(issuer.is_oidc_only() && grants.policies.is_empty() && grants.roles.is_empty()) {
            return self.check_role_grants(grants, Some(&role));
        }
        self.check_denials_kept(&[], &[], &self.check_federated_policies(Some(&role))?)?;
        self.check_login_limits(grants)
    }

    /// Validates the TTL, networks and environments of a login.
    fn check_login_limits(&self, grants: &Grants) -> Result<(), Rejection> {
        if grants.ttl_ms == 0 || grants.ttl_ms.max(grants.ttl_ms_max) > limits::LOGIN_TTL_MS_MAX {
            return Err(Rejection::invalid(format!(
                "the TTL of a login must be 1 to {} ms, renewals included",
                limits::LOGIN_TTL_MS_MAX
            )));
        }
        self.check_bindings(&grants.networks, &grants.environments)?;
        self.check_login_networks(&grants.networks)
    }

    /// A token that is bound to networks can only create logins that are bound to networks within them.
    pub(in crate::decide) fn check_login_networks(&self, networks: &[IpNet]) -> Result<(), Rejection> {
        if !self.token.terms.networks.is_empty() && networks.is_empty() {
            return Err(Rejection::invalid(
                "the calling token is restricted to certain networks, so the login must be restricted to networks within them",
            ));
        }
        self.narrowed_networks(networks).map(drop)
    }

    /// Validates the networks and environments that a token is bound to.
    fn check_bindings(&self, networks: &[IpNet], environments: &[EnvironmentName]) -> Result<(), Rejection> {
        if networks.len() > limits::NETWORKS_MAX || environments.len() > limits::ENVIRONMENTS_MAX {
            return Err(Rejection::invalid(format!(
                "a token is bound to at most {} networks and {} environments",
                limits::NETWORKS_MAX,
                limits::ENVIRONMENTS_MAX
            )));
        }
        environments.iter().try_for_each(|name| self.state.environment(name).map(drop))
    }

    /// Returns the expiry and limits of a requested token. Its networks and environments never exceed the caller's, and a child
    /// expires no later than its parent.
    pub(crate) fn new_token_limits(&self, spec: &TokenSpec) -> Result<(Option<Stamp>, TokenLimits), Rejection> {
        let own = &self.token.terms;
        let now = self.context.stamp;
        if own.uses_left.is_some() {
            return Err(Rejection::invalid("a token with a use limit cannot create tokens: use a token without one"));
        }
        if spec.orphan {
            self.check_orphans(spec.principal.as_str())?;
        }
        self.check_child_limits(spec.orphan)?;
        self.check_bindings(&spec.networks, &spec.environments)?;
        let explicit_max = (spec.ttl_ms_max > 0).then_some(spec.ttl_ms_max);
        // An orphan is limited to the maximum login TTL, unless root creates it.
        let orphan_max = (spec.orphan && !self.holds_root()).then_some(limits::LOGIN_TTL_MS_MAX);
        // As in Vault, root may create root tokens without an expiry and periodic tokens, whatever `auth/token` is tuned to.
        let is_endless_root = spec.ttl_ms == 0 && spec.policies.iter().any(|policy| policy.as_str() == ROOT);
        let is_exempt = self.holds_root() && explicit_max.is_none() && (is_endless_root || spec.renewal_ms > 0);
        let mount_max = self.state.token_store_limits().max_ms().filter(|_| !is_exempt);
        let latest = explicit_max.into_iter().chain(orphan_max).chain(mount_max).min().map(|ms| now.plus_ms(ms));
        let initial_ms = if spec.ttl_ms > 0 { spec.ttl_ms } else { spec.renewal_ms };
        let requested = (initial_ms > 0).then(|| now.plus_ms(initial_ms));
        let parent_expiry = if spec.orphan { None } else { self.token.expires };
        let expires = [requested, latest, parent_expiry].into_iter().flatten().min();
        let token_limits = TokenLimits {
            renewal_ms: spec.renewal_ms,
            expires_latest: latest,
            uses_left: (spec.uses_max > 0).then_some(spec.uses_max),
            networks: self.narrowed_networks(&spec.networks)?,
            environments: self.narrowed_environments(&spec.environments)?,
            parent: (!spec.orphan).then_some(self.token.accessor),
        };
        Ok((expires, token_limits))
    }

    fn check_child_limits(&self, orphan: bool) -> Result<(), Rejection> {
        if orphan {
            return Ok(());
        }
        if self.state.children_count(&self.token.accessor) >= limits::TOKEN_CHILDREN_MAX {
            let max = limits::TOKEN_CHILDREN_MAX;
            return Err(Rejection::Limit(format!("this token has reached the limit of {max} active child tokens: revoke some")));
        }
        if self.state.lineage(self.token).count() >= limits::TOKEN_DEPTH_MAX {
            let max = limits::TOKEN_DEPTH_MAX;
            return Err(Rejection::Limit(format!(
                "child tokens can be nested at most {max} deep: use a token higher up the chain"
            )));
        }
        Ok(())
    }

    fn narrowed_networks(&self, requested: &[IpNet]) -> Result<Vec<IpNet>, Rejection> {
        let own = &self.token.terms.networks;
        if requested.is_empty() || own.is_empty() {
            return Ok(if requested.is_empty() { own.clone() } else { requested.to_vec() });
        }
        match requested.iter().find(|network| !own.iter().any(|own| own.contains(*network))) {
            Some(network) => Err(Rejection::invalid(format!("{network} is not within the networks of the calling token"))),
            None => Ok(requested.to_vec()),
        }
    }

    /// The environments of a new token. If the caller's token is bound to some, the new one gets all or some of these.
    fn narrowed_environments(&self, requested: &[EnvironmentName]) -> Result<Vec<EnvironmentName>, Rejection> {
        let own = &self.token.terms.environments;
        if requested.is_empty() || own.is_empty() {
            return Ok(if requested.is_empty() { own.clone() } else { requested.to_vec() });
        }
        match requested.iter().find(|name| !own.contains(name)) {
            Some(name) => Err(Rejection::invalid(format!("{name} is not among the environments of the calling token"))),
            None => Ok(requested.to_vec()),
        }
    }
}

/// Whether a binding allows more than before. An empty one allows everything.
fn is_wider<T>(before: &[T], after: &[T], covers: impl Fn(&T, &T) -> bool) -> bool {
    !before.is_empty() && (after.is_empty() || after.iter().any(|new| !before.iter().any(|old| covers(old, new))))
}
