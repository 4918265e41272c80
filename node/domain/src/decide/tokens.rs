//! Creates and revokes tokens.

use super::areas::break_glass::check_token_id;
use super::identity::admit;
use super::{CommandReply, DecideResult, RequestContext, SYSTEM_PRINCIPAL};
use crate::command::TokenSpec;
use crate::event::Event;
use crate::identity::TokenAttributes;
use crate::ids::Accessor;
use crate::policy::vault_settings::OWN_TOKENS;
use crate::policy::{AccessContext, Capability, ROOT, Verdict};
use crate::rejection::{Access, ObjectKind, Rejection};
use crate::token::{Login, Token};

impl RequestContext<'_> {
    /// `login` is `Token` or `Scoped`.
    pub(super) fn create_token(&self, spec: TokenSpec, attributes: Option<TokenAttributes>, login: Login) -> DecideResult {
        self.check_may_create_token(&spec)?;
        self.check_no_batch("cannot create tokens")?;
        let is_scoped = login == Login::Scoped;
        // A scoped token has the caller's own name, and cannot be the author of a setting.
        if !is_scoped {
            self.check_principal(&spec)?;
        }
        self.check_may_hold_tokens(&spec.principal)?;
        if is_scoped {
            self.check_scoped_token(&spec)?;
        } else if attributes.as_ref().is_some_and(|attributes| self.is_copy_of_login(&spec, attributes)) {
            self.check_grantable(None, &spec.policies, super::policies::PROPOSE)?;
        } else {
            self.check_grants(&spec.policies, &spec.roles)?;
        }
        let (expires, token_limits) = self.new_token_limits(&spec)?;
        let is_orphan = spec.orphan;
        let attributes = self.with_inheritance(&spec, attributes);
        let token = Token {
            accessor: Accessor::from_hash(&spec.hash),
            hash: spec.hash,
            principal: spec.principal,
            policies: spec.policies,
            roles: spec.roles,
            created: self.context.stamp,
            created_by: self.token.principal.clone(),
            login,
            mfa: self.token.mfa,
            expires,
            terms: token_limits,
        };
        let events = admit(self.state, self.context, token)?;
        for token in events.iter().filter_map(Event::new_token) {
            check_token_id(self.state, self.token, token)?;
        }
        Ok((self.add_attributes(events, self.inherit_no_default(attributes), is_orphan)?, CommandReply::Done))
    }

    /// Checks that the caller may create this token.
    ///
    /// That needs `tokens` on the new token's principal. For the caller's own name, the permission on `OWN_TOKENS` is enough,
    /// because such a token has no more permissions than its parent and expires with it. An orphan also needs the permission to
    /// create orphans.
    fn check_may_create_token(&self, spec: &TokenSpec) -> Result<(), Rejection> {
        self.check_delegated_name(spec)?;
        let Err(denied) = self.permit_system(Capability::Tokens, spec.principal.as_str()) else { return Ok(()) };
        // The permission for own tokens does not override a deny rule.
        let verdict = self.state.evaluate(&self.access(), Capability::Tokens, None, spec.principal.as_str());
        let is_denied = matches!(verdict, Verdict::Denied(_));
        let is_own = spec.principal == self.token.principal && !is_denied && (!spec.orphan || self.may_create_orphans());
        if is_own && self.may_use_token_path(Capability::Tokens, OWN_TOKENS) { Ok(()) } else { Err(denied) }
    }

    /// A Vault policy lets its holder name an alias for a token, but never create one in the name of a principal with native
    /// policies.
    fn check_delegated_name(&self, spec: &TokenSpec) -> Result<(), Rejection> {
        let name = spec.principal.as_str();
        let delegation = self.delegation().filter(|_| spec.principal != self.token.principal);
        if delegation.is_none_or(|delegation| self.state.is_free_principal(self.token, delegation.request, name)) {
            return Ok(());
        }
        self.state.authorize(&AccessContext { vault: None, ..self.access() }, Capability::Tokens, None, name).map(drop)
    }

    /// Protects the principals that are reserved in the journal: the cluster itself, and `root`.
    fn check_principal(&self, TokenSpec { principal, policies, .. }: &TokenSpec) -> Result<(), Rejection> {
        match principal.as_str() {
            SYSTEM_PRINCIPAL => Err(Rejection::invalid(format!(
                "the principal {SYSTEM_PRINCIPAL} is reserved for the cluster itself: choose another name"
            ))),
            ROOT if !self.holds_root() => Err(Rejection::Denied {
                principal: self.token.principal.to_string(),
                capability: Capability::Tokens.word().into(),
                subject: principal.to_string(),
                environment: "the system".into(),
                why: "only a holder of the policy root may create a token for root".into(),
            }),
            // Settings that take effect later run with every permission if their author is named root, whatever policies the
            // author's token had.
            ROOT if policies.iter().all(|policy| policy.as_str() != ROOT) => {
                Err(Rejection::invalid("a token with the name root must have the policy root: choose another name"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn revoke_token(&self, accessor: Accessor) -> DecideResult {
        let found = self.state.token_by_accessor(&accessor);
        let is_scoped_child = |token: &Token| token.terms.parent == Some(self.token.accessor) && token.is_scoped();
        let is_own =
            (self.token.accessor == accessor && self.check_default_policy().is_ok()) || found.is_some_and(is_scoped_child);
        if !is_own && self.permit_system(Capability::Tokens, found.map_or("", |token| token.principal.as_str())).is_err() {
            // The same error for every accessor, so that it reveals neither whether the token exists nor its owner.
            return Err(Rejection::no_rule(Access {
                principal: self.token.principal.to_string(),
                capability: Capability::Tokens.word().into(),
                subject: accessor.to_string(),
                environment: "the system".into(),
            }));
        }
        let token = found.ok_or_else(|| Rejection::missing(ObjectKind::Token, accessor))?;
        Ok((vec![Event::TokenRevoked { accessor, principal: token.principal.clone() }], CommandReply::Done))
    }
}
