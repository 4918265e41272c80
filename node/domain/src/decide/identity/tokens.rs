//! Token lookup and renewal.

use super::done;
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::IdentityEvent;
use crate::ids::Accessor;
use crate::limits::LOGIN_TTL_MS_MAX;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::{Access, ObjectKind, Rejection};
use crate::token::Token;

impl RequestContext<'_> {
    /// Returns the caller's own token, or another whose principal the caller has `tokens` on.
    pub(in crate::decide) fn find_token(&self, accessor: Accessor) -> Result<&Token, Rejection> {
        if self.token.accessor == accessor {
            self.check_own_token()?;
            return Ok(self.token);
        }
        let found = self.state.token_by_accessor(&accessor);
        let subject = found.map_or("", |token| token.principal.as_str());
        // The error reveals neither whether the token exists nor its owner.
        self.permit_system(Capability::Tokens, subject).map_err(|_| {
            Rejection::no_rule(Access {
                principal: self.token.principal.to_string(),
                capability: Capability::Tokens.word().into(),
                subject: accessor.to_string(),
                environment: "the system".into(),
            })
        })?;
        found.ok_or_else(|| Rejection::missing(ObjectKind::Token, accessor))
    }

    pub(super) fn lookup_token(&self, accessor: Accessor) -> DecideResult {
        self.find_token(accessor)?;
        let event = Event::Observed { operation: Operation::TokenLookup, environment: None, subject: accessor.to_string() };
        Ok((vec![event], CommandReply::Done))
    }

    pub(super) fn renew_token(&self, accessor: Option<Accessor>, increment_ms: u64) -> DecideResult {
        let token = self.find_token(accessor.unwrap_or(self.token.accessor))?;
        self.renew_by(token, increment_ms.min(token.terms.renewal_ms), true)
    }

    pub(super) fn extend_token(&self, accessor: Option<Accessor>, increment_ms: u64) -> DecideResult {
        let token = self.find_token(accessor.unwrap_or(self.token.accessor))?;
        let longest_ms = LOGIN_TTL_MS_MAX.max(token.terms.renewal_ms);
        self.renew_by(token, if self.state.is_periodic(token) { 0 } else { increment_ms.min(longest_ms) }, false)
    }

    /// An increment of 0 means one renewal period. Clients of the Vault API expect a refusal after any change of policies.
    fn renew_by(&self, token: &Token, increment_ms: u64, allow_added_policies: bool) -> DecideResult {
        let now = self.context.stamp;
        if token.terms.renewal_ms == 0 {
            return Err(Rejection::invalid(format!("token {} cannot be renewed: create a new one", token.accessor)));
        }
        if !token.is_valid_at(now) {
            return Err(Rejection::missing(ObjectKind::Token, token.accessor));
        }
        self.check_policies_unchanged(token, allow_added_policies)?;
        let increment = if increment_ms == 0 { token.terms.renewal_ms } else { increment_ms };
        let parent_expiry = token.terms.parent.and_then(|parent| self.state.token_by_accessor(&parent)?.expires);
        // The mount may have been tuned since the token was created.
        let limits = self.state.token_limits(token);
        let increment = limits.max_ms().map_or(increment, |max_ms| increment.min(max_ms));
        let run_expiry = self.state.areas.pipelines.run_of_token(&token.accessor).map(|run| run.expires_latest);
        let deadlines =
            [Some(now.plus_ms(increment)), token.terms.expires_latest, parent_expiry, limits.deadline(token.created), run_expiry];
        // Never shortens the token's life, or its children would outlive it.
        let expires = deadlines.into_iter().flatten().min().max(token.expires).unwrap_or(now);
        done(IdentityEvent::TokenRenewed { accessor: token.accessor, principal: token.principal.clone(), expires })
    }
}
