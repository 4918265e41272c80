//! Evaluates whether a request would be allowed, without executing it.

use crate::ids::{ClockTime, PolicyName, RoleName, Stamp};
use crate::limits;
use crate::policy::acl::AclRequest;
use crate::policy::{AccessContext, AccessRequest, Explanation, TestedCaller};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use crate::token::{Token, synthetic_token};

impl AccessRequest {
    /// Evaluates the request for each token that it selects. `own` is the caller's token.
    ///
    /// # Errors
    /// If a named token, policy or role does not exist, or the principal has no active token.
    pub fn evaluate(&self, state: &State, own: &Token) -> Result<Vec<(Token, Explanation)>, Rejection> {
        self.evaluate_during(state, own, None, state.stamp().as_clock_time())
    }

    /// Like `evaluate`. A test of the caller's own access is evaluated in the context of the Vault API `request`.
    ///
    /// # Errors
    /// As for `evaluate`.
    pub fn evaluate_during(
        &self,
        state: &State,
        own: &Token,
        request: Option<&AclRequest>,
        clock: ClockTime,
    ) -> Result<Vec<(Token, Explanation)>, Rejection> {
        let vault = request.filter(|_| self.whom == TestedCaller::Oneself);
        let now = self.at.unwrap_or(state.stamp());
        let tokens = self.tokens(state, own, now)?;
        let explain = |mut token: Token| {
            token.mfa = self.mfa.unwrap_or(token.mfa);
            let parent = token.terms.parent;
            if let Some(age_ms) = self.token_age_ms {
                // A child would get the age of its login, so it is evaluated without its parent.
                token.policies = state.own_policies(&token).into_owned();
                token.terms.parent = None;
                token.created = Stamp(now.0.saturating_sub(age_ms.saturating_mul(1000)));
            }
            let access = AccessContext {
                token: &token,
                address: self.address,
                now,
                clock: self.at.map_or(clock, Stamp::as_clock_time),
                vault,
            };
            let explanation = state.explain(&access, self.capability, self.environment.as_ref(), &self.subject);
            token.terms.parent = parent;
            (token, explanation)
        };
        Ok(tokens.into_iter().map(explain).collect())
    }

    fn tokens(&self, state: &State, own: &Token, now: Stamp) -> Result<Vec<Token>, Rejection> {
        match &self.whom {
            TestedCaller::Oneself => Ok(vec![own.clone()]),
            TestedCaller::Token(accessor) => Ok(vec![
                state.token_by_accessor(accessor).ok_or_else(|| Rejection::missing(ObjectKind::Token, accessor))?.clone(),
            ]),
            TestedCaller::Principal(principal) => {
                let live = state.tokens().filter(|token| token.principal == *principal && state.is_active_at(token, now));
                let tokens: Vec<Token> = live.take(limits::TESTED_TOKENS_MAX).cloned().collect();
                if tokens.is_empty() { Err(Rejection::not_found("active token of", principal)) } else { Ok(tokens) }
            }
            TestedCaller::Holder { policies, roles } => {
                check_known(state, policies, roles)?;
                Ok(vec![synthetic_token(policies.clone(), roles.clone(), now)?])
            }
        }
    }
}

fn check_known(state: &State, policies: &[PolicyName], roles: &[RoleName]) -> Result<(), Rejection> {
    if let Some(unknown) = policies.iter().find(|name| state.policy(name).is_none()) {
        return Err(Rejection::missing(ObjectKind::Policy, unknown));
    }
    match roles.iter().find(|name| state.role(name).is_none()) {
        Some(unknown) => Err(Rejection::missing(ObjectKind::Role, unknown)),
        None => Ok(()),
    }
}
