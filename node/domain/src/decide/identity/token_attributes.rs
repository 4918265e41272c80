//! Token attributes (metadata, entity alias, creators and Vault flags) and orphan tokens.

use super::done;
use crate::decide::{DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{IdentityEvent, TokenAttributes, VaultTokenSpec};
use crate::ids::{Accessor, EnvironmentName, PrincipalName};
use crate::limits;
use crate::policy::acl::Scope;
use crate::policy::vault_settings::{ORPHAN_ENDPOINT, ORPHANS, VAULT_ENV};
use crate::policy::{Capability, TokenScope};
use crate::redaction::contains_token;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, Token, TokenSpec};
use std::collections::BTreeSet;

/// The policy that every token has in Vault, unless it is made without it.
const DEFAULT: &str = "default";

impl RequestContext<'_> {
    pub(super) fn create_vault_token(&self, request: VaultTokenSpec) -> DecideResult {
        let VaultTokenSpec { spec, note: attributes } = request;
        check_metadata(&attributes)?;
        let mut policies = spec.policies.clone();
        let roles = spec.roles.clone();
        let holder = attributes.holder.clone().filter(|_| !self.is_copy_of_login(&spec, &attributes));
        if holder.as_ref().is_some_and(|holder| *holder == spec.principal && !holder.as_str().starts_with("token/")) {
            return Err(Rejection::invalid("only a child token with your own name, policies and roles can share your entity"));
        }
        let created = self.create_token(spec, Some(attributes), Login::Token)?;
        if let Some(holder) = holder {
            self.check_alias(&holder)?;
            let entities = &self.state.areas.entities;
            if entities.entity_for(&holder).is_some_and(|(_, entity)| entity.disabled) {
                return Err(Rejection::invalid("entity from given entity alias is disabled"));
            }
            // The token has the policies of the entity, too, so the caller must be allowed to give them.
            policies.extend(entities.login_policies(&holder));
            self.check_grants(&policies, &roles)?;
        }
        Ok(created)
    }

    pub(super) fn create_scoped_token(&self, spec: TokenSpec, scope: String) -> DecideResult {
        if TokenScope::decode(&scope).is_none() {
            return Err(Rejection::invalid("a read-only, names-only or use-only token needs a valid scope"));
        }
        let metadata = [(TokenAttributes::SCOPE.to_owned(), scope)].into();
        let attributes = TokenAttributes { metadata, ..TokenAttributes::new(Accessor::from_hash(&spec.hash)) };
        check_metadata(&attributes)?;
        self.create_token(spec, Some(attributes), Login::Scoped)
    }

    /// Whether the token would be a child with exactly the caller's access. It shares their entity, and so follows changes of their groups.
    pub(in crate::decide) fn is_copy_of_login(&self, spec: &TokenSpec, attributes: &TokenAttributes) -> bool {
        let own = self.token;
        !spec.orphan
            && spec.principal == own.principal
            && BTreeSet::from_iter(&spec.policies) == BTreeSet::from_iter(&own.policies)
            && BTreeSet::from_iter(&spec.roles) == BTreeSet::from_iter(&own.roles)
            && attributes.holder.as_ref() == Some(&own.principal)
            && self.state.holder_of(own) == Some(&own.principal)
    }

    /// Requires `tokens` on an entity alias, unless the caller belongs to that entity. However few permissions the new token has,
    /// it proves the entity's identity to other services.
    fn check_alias(&self, holder: &PrincipalName) -> Result<(), Rejection> {
        let own = self.state.entity_of(self.token).map(|(own, _)| own.id);
        let wanted = self.state.areas.entities.entity_for(holder).map(|(wanted, _)| wanted.id);
        if own.is_some() && own == wanted {
            return Ok(());
        }
        let alias = holder.as_str().strip_prefix("token/").unwrap_or(holder.as_str());
        self.permit_system(Capability::Tokens, alias).map(drop)
    }

    /// Adds attributes to a new token's records, if it needs any. An orphan's attributes list its creators, because it has no
    /// parent chain.
    pub(in crate::decide) fn add_attributes(
        &self,
        events: Vec<Event>,
        attributes: Option<TokenAttributes>,
        is_orphan: bool,
    ) -> Result<Vec<Event>, Rejection> {
        let creators = if is_orphan && !self.holds_root() { self.creators_to_record(self.token)? } else { Vec::new() };
        let attributes = attributes.or_else(|| (!creators.is_empty()).then(|| TokenAttributes::new(self.token.accessor)));
        Ok(attach_attributes(self.state, events, attributes.map(|attributes| TokenAttributes { makers: creators, ..attributes })))
    }

    /// Records which policies of a new child token the caller has through an entity or a group.
    pub(in crate::decide) fn with_inheritance(
        &self,
        spec: &TokenSpec,
        attributes: Option<TokenAttributes>,
    ) -> Option<TokenAttributes> {
        let Some(names) = self.state.inheritance(self.token, &spec.policies).filter(|_| !spec.orphan) else { return attributes };
        let mut attributes = attributes.unwrap_or_else(|| TokenAttributes::new(self.token.accessor));
        attributes.metadata.insert(TokenAttributes::INHERITED.to_owned(), names);
        Some(attributes)
    }

    /// Marks a new token as lacking the `default` policy if its creator has Vault policies and lacks `default` too. Such a caller
    /// can grant `default` only with `sudo` or through a token role.
    pub(in crate::decide) fn inherit_no_default(&self, attributes: Option<TokenAttributes>) -> Option<TokenAttributes> {
        let is_bare = self.state.identity.token_attributes(&self.token.accessor).is_some_and(|own| own.is_bare);
        if !is_bare || !self.state.has_acl(self.token) || self.holds_root() {
            return attributes;
        }
        let may_grant = self.delegation().is_some_and(|delegation| {
            delegation.has_sudo || matches!(delegation.request.scope, Scope::NewToken { has_role_policies: true, .. })
        });
        if may_grant {
            return attributes;
        }
        Some(TokenAttributes { is_bare: true, ..attributes.unwrap_or_else(|| TokenAttributes::new(self.token.accessor)) })
    }

    /// The principals who control the tokens that `token` creates, to be stored in those tokens' attributes.
    fn creators_to_record(&self, token: &Token) -> Result<Vec<PrincipalName>, Rejection> {
        let names: BTreeSet<_> = self.state.lineage_principals(token).into_iter().cloned().collect();
        if names.len() > limits::TOKEN_CREATORS_MAX {
            return Err(Rejection::Limit("the chain of parent tokens is too long: use a token higher up the chain".into()));
        }
        Ok(names.into_iter().collect())
    }

    /// Revokes a token and orphans its children, like Vault's `revoke-orphan`.
    pub(super) fn revoke_orphan(&self, accessor: Accessor) -> DecideResult {
        let token = self.find_token(accessor)?;
        let principal = token.principal.clone();
        if self.state.children_count(&accessor) == 0 {
            return self.revoke_token(accessor);
        }
        self.check_orphans(principal.as_str())?;
        self.creators_to_record(token)?;
        if self.state.is_disabled(token) {
            let why = "the token's entity is disabled, and orphaning its child tokens would make them valid again: revoke it together \
                 with them";
            return Err(Rejection::invalid(why));
        }
        let has_lost_policy = |child: &Token| self.state.own_policies(child).len() < child.policies.len();
        if self.state.children(&accessor).any(has_lost_policy) {
            let why = "one of its child tokens has lost a policy, and orphaning it would give it back: revoke that token first";
            return Err(Rejection::invalid(why));
        }
        if self.state.children(&accessor).any(Token::is_scoped) {
            let why =
                "one of its child tokens is read-only, names-only or use-only, and cannot outlive it: revoke that token first";
            return Err(Rejection::invalid(why));
        }
        // The children would have expired with it. As orphans they must not outlive a new login.
        let latest = self.context.stamp.plus_ms(limits::LOGIN_TTL_MS_MAX);
        let outlasts_logins = |token: &Token| {
            let end = if token.terms.renewal_ms > 0 { token.terms.expires_latest } else { token.expires };
            end.is_none_or(|end| end > latest)
        };
        if !self.holds_root() && self.state.children(&accessor).any(outlasts_logins) {
            let why = "one of its child tokens can outlive a login: only a holder of the policy root may orphan that token";
            return Err(Rejection::invalid(why));
        }
        done(IdentityEvent::TokenRevokedAlone { accessor, principal })
    }

    pub(in crate::decide) fn may_create_orphans(&self) -> bool {
        // A caller with `identities` can already outlive their token by creating a new login.
        self.holds_root() || [ORPHANS, ORPHAN_ENDPOINT].iter().any(|path| self.may_use_token_path(Capability::Identities, path))
    }

    /// Whether the caller has a capability on one of Vault's token creation paths, such as `token/create`. Rules name these paths
    /// in the environment [`VAULT_ENV`].
    pub(in crate::decide) fn may_use_token_path(&self, capability: Capability, path: &str) -> bool {
        let may =
            |environment: EnvironmentName| self.state.authorize(&self.access(), capability, Some(&environment), path).is_ok();
        EnvironmentName::parse(VAULT_ENV).is_ok_and(may)
    }

    /// Rejects a caller who may not create orphan tokens.
    pub(in crate::decide) fn check_orphans(&self, subject: &str) -> Result<(), Rejection> {
        if self.may_create_orphans() {
            return Ok(());
        }
        Err(Rejection::Denied {
            principal: self.token.principal.to_string(),
            capability: "orphan".into(),
            subject: subject.to_owned(),
            environment: "the system".into(),
            why:
                "creating an orphan token requires the policy root, or the capability identities on token/create-orphan in vault"
                    .into(),
        })
    }

    /// Refuses a batch token. `what` says in the refusal what batch tokens cannot do.
    pub(in crate::decide) fn check_no_batch(&self, what: &str) -> Result<(), Rejection> {
        let attributes = self.state.identity.token_attributes(&self.token.accessor);
        if attributes.is_some_and(|attributes| attributes.is_batch) {
            Err(Rejection::invalid(format!("batch tokens {what}")))
        } else {
            Ok(())
        }
    }

    /// Checks that the caller may look up or renew their own token. Without Vault's `default` policy, that needs `tokens` on
    /// their own name.
    pub(in crate::decide) fn check_own_token(&self) -> Result<(), Rejection> {
        let may = || self.permit_system(Capability::Tokens, self.token.principal.as_str());
        self.check_default_policy().or_else(|denied| may().map(drop).map_err(|_| denied))
    }

    /// Rejects a token created without Vault's `default` policy. Other tokens need no policy to look up, renew or revoke
    /// themselves.
    pub(in crate::decide) fn check_default_policy(&self) -> Result<(), Rejection> {
        let attributes = self.state.identity.token_attributes(&self.token.accessor);
        if !attributes.is_some_and(|attributes| attributes.is_bare) || self.delegation().is_some() {
            return Ok(());
        }
        Err(Rejection::Denied {
            principal: self.token.principal.to_string(),
            capability: Capability::Tokens.word().into(),
            subject: self.token.accessor.to_string(),
            environment: "the system".into(),
            why: "the token was created without the policy default".into(),
        })
    }
}

/// Attaches the attributes to the last event, if that event creates a token.
pub(super) fn attach_attributes(state: &State, mut events: Vec<Event>, attributes: Option<TokenAttributes>) -> Vec<Event> {
    let Some(attributes) = attributes else { return events };
    if let Some(Event::TokenCreated { mut token }) = events.pop_if(|event| matches!(event, Event::TokenCreated { .. })) {
        if attributes.is_bare {
            // A token without other policies has `default`. Remove it, unless it is a stored native policy with deny rules.
            token
                .policies
                .retain(|name| name.as_str() != DEFAULT || (state.has_denials(name) && state.areas.acl.get(DEFAULT).is_none()));
        }
        let attributes = Box::new(TokenAttributes { token: token.accessor, ..attributes });
        events.push(Event::Identity(IdentityEvent::TokenCreatedWith { token, note: attributes }));
    }
    events
}

fn check_metadata(attributes: &TokenAttributes) -> Result<(), Rejection> {
    if attributes.metadata.contains_key(TokenAttributes::INHERITED) {
        return Err(Rejection::invalid(format!("the metadata key {} is reserved: choose another", TokenAttributes::INHERITED)));
    }
    let entries = || {
        attributes.metadata.iter().filter(|(name, value)| *name != TokenAttributes::PERIODIC || value.parse::<bool>().is_err())
    };
    let texts = || entries().flat_map(|(name, value)| [name, value]);
    let max = limits::TOKEN_METADATA_MAX;
    let max_bytes = limits::TOKEN_METADATA_BYTES_MAX;
    if entries().count() > max || texts().map(String::len).sum::<usize>() > max_bytes {
        return Err(Rejection::Limit(format!("a token has at most {max} entries of metadata, of {max_bytes} bytes in all")));
    }
    if texts().any(|text| contains_token(text)) {
        return Err(Rejection::invalid("the metadata contains what looks like a token: remove it"));
    }
    Ok(())
}
