//! Tokens with a note, and tokens that outlive the one that made them.

use super::done;
use crate::decide::{Decided, Desk};
use crate::event::Event;
use crate::identity::{IdentityEvent, NotedWish, TokenNote};
use crate::ids::{Accessor, EnvironmentName, PrincipalName};
use crate::limits;
use crate::operation::ENTITIES_LEVEL;
use crate::policy::Capability;
use crate::policy::acl::Scope;
use crate::policy::vault_settings::{HOME, ORPHANS, ORPHANS_APART};
use crate::redaction::holds_token;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Token, TokenWish};
use std::collections::BTreeSet;

/// The policy that every token has in Vault, unless it is made without it.
const DEFAULT: &str = "default";

impl Desk<'_> {
    pub(super) fn create_noted_token(&self, noted: NotedWish) -> Decided {
        let NotedWish { wish, note } = noted;
        self.state.check_feature(ENTITIES_LEVEL, "a token with metadata")?;
        check_metadata(&note)?;
        let (mut policies, roles) = (wish.policies.clone(), wish.roles.clone());
        let holder = note.holder.clone().filter(|_| !self.is_copy_of_login(&wish, &note));
        if holder.as_ref().is_some_and(|holder| *holder == wish.principal && !holder.as_str().starts_with("token/")) {
            return Err(Rejection::invalid("only a child token with your own name, policies and roles can share your entity"));
        }
        let created = self.create_token(wish, Some(note))?;
        if let Some(holder) = holder {
            self.check_alias(&holder)?;
            let entities = &self.state.areas.entities;
            if entities.of_principal(&holder).is_some_and(|(_, entity)| entity.disabled) {
                return Err(Rejection::invalid("entity from given entity alias is disabled"));
            }
            // The token has the policies of the entity, too, so the caller must be allowed to give them.
            policies.extend(entities.given_by_logins_of(&holder));
            self.check_grants(&policies, &roles)?;
        }
        Ok(created)
    }

    /// Whether the token would be a child with exactly the caller's access. It shares their entity, and so follows changes of their groups.
    pub(in crate::decide) fn is_copy_of_login(&self, wish: &TokenWish, note: &TokenNote) -> bool {
        let own = self.token;
        !wish.orphan
            && wish.principal == own.principal
            && BTreeSet::from_iter(&wish.policies) == BTreeSet::from_iter(&own.policies)
            && BTreeSet::from_iter(&wish.roles) == BTreeSet::from_iter(&own.roles)
            && note.holder.as_ref() == Some(&own.principal)
            && self.state.holder_of(own) == Some(&own.principal)
    }

    /// Refuses a token with an alias to a caller who may make none in the name of that alias. Whoever has it can show other services that he is the
    /// entity of the alias, however little the token may. Whoever belongs to that entity himself needs no right for this.
    fn check_alias(&self, holder: &PrincipalName) -> Result<(), Rejection> {
        let own = self.state.entity_of(self.token).map(|(own, _)| own.id);
        let wanted = self.state.areas.entities.of_principal(holder).map(|(wanted, _)| wanted.id);
        if own.is_some() && own == wanted {
            return Ok(());
        }
        let alias = holder.as_str().strip_prefix("token/").unwrap_or(holder.as_str());
        self.permit_system(Capability::Tokens, alias).map(drop)
    }

    /// Adds a note to the records of a new token, if there is something to note. For a token without a parent that is who led to it: nothing
    /// else says so.
    pub(in crate::decide) fn with_note(
        &self,
        events: Vec<Event>,
        note: Option<TokenNote>,
        is_orphan: bool,
    ) -> Result<Vec<Event>, Rejection> {
        let makers = if is_orphan && !self.holds_root() { self.makers_to_note(self.token)? } else { Vec::new() };
        let note = note.or_else(|| (!makers.is_empty()).then(|| TokenNote::new(self.token.accessor)));
        Ok(noted(self.state, events, note.map(|note| TokenNote { makers, ..note })))
    }

    /// The note of a new token. A caller with Vault policies but without `default` passes it on only by `sudo` or by a token role.
    pub(in crate::decide) fn without_default(&self, note: Option<TokenNote>) -> Option<TokenNote> {
        let is_bare = self.state.identity.token_note(&self.token.accessor).is_some_and(|own| own.is_bare);
        if !is_bare || !self.state.has_acl(self.token) || self.holds_root() {
            return note;
        }
        let may_grant = self.delegation().is_some_and(|delegation| {
            delegation.has_sudo || matches!(delegation.request.scope, Scope::NewToken { has_role_policies: true, .. })
        });
        if may_grant {
            return note;
        }
        Some(TokenNote { is_bare: true, ..note.unwrap_or_else(|| TokenNote::new(self.token.accessor)) })
    }

    /// Everybody who leads to the tokens that `token` makes, for a note on one of these.
    fn makers_to_note(&self, token: &Token) -> Result<Vec<PrincipalName>, Rejection> {
        let names: BTreeSet<_> = self.state.names_behind(token).into_iter().cloned().collect();
        if names.len() > limits::TOKEN_MAKERS_MAX {
            return Err(Rejection::Limit("the chain of parent tokens is too long: use a token higher up the chain".into()));
        }
        Ok(names.into_iter().collect())
    }

    /// Ends a token, but not the tokens that it made. These go on without a parent.
    pub(super) fn revoke_alone(&self, accessor: Accessor) -> Decided {
        self.state.check_feature(ENTITIES_LEVEL, "revoking a token without its child tokens")?;
        let token = self.token_at(accessor)?;
        let principal = token.principal.clone();
        if self.state.children_count(&accessor) == 0 {
            return self.revoke_token(accessor);
        }
        self.check_orphans(principal.as_str())?;
        self.makers_to_note(token)?;
        if self.state.is_disabled(token) {
            let why = "the token's entity is disabled, and orphaning its child tokens would make them valid again: revoke it together \
                 with them";
            return Err(Rejection::invalid(why));
        }
        // The tokens that it made would have ended with it. Now they must not last longer than a new login would.
        let latest = self.context.stamp.plus_ms(limits::LOGIN_TTL_MS_MAX);
        let outlasts_logins = |token: &Token| {
            let end = if token.terms.renewal_ms > 0 { token.terms.expires_latest } else { token.expires };
            token.terms.parent == Some(accessor) && end.is_none_or(|end| end > latest)
        };
        if !self.holds_root() && self.state.tokens().any(outlasts_logins) {
            let why = "one of its child tokens can outlive a login: only a holder of the policy root may orphan that token";
            return Err(Rejection::invalid(why));
        }
        done(IdentityEvent::TokenRevokedAlone { accessor, principal })
    }

    /// Whether the caller may make tokens that outlive his own.
    pub(in crate::decide) fn may_make_orphans(&self) -> bool {
        // Whoever has `identities` can make himself a new login, and so come back after his token has ended anyway.
        self.holds_root() || [ORPHANS, ORPHANS_APART].iter().any(|path| self.may_as_in_vault(Capability::Identities, path))
    }

    /// Whether the caller has a right on a path of Vault that makes tokens, such as `token/create`. Rules name these paths in the environment
    /// [`HOME`].
    pub(in crate::decide) fn may_as_in_vault(&self, capability: Capability, path: &str) -> bool {
        let may = |home: EnvironmentName| self.state.authorize(&self.asking(), capability, Some(&home), path).is_ok();
        self.state.members.level() >= ENTITIES_LEVEL && EnvironmentName::parse(HOME).is_ok_and(may)
    }

    /// Refuses a caller who may not make tokens that outlive his own.
    pub(in crate::decide) fn check_orphans(&self, subject: &str) -> Result<(), Rejection> {
        if self.may_make_orphans() {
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
        let note = self.state.identity.token_note(&self.token.accessor);
        if note.is_some_and(|note| note.is_batch) { Err(Rejection::invalid(format!("batch tokens {what}"))) } else { Ok(()) }
    }

    /// Refuses a caller who may not look at the token that he shows, nor renew it. Without Vault's policy `default` it takes `tokens` on his
    /// own name, as it does for tokens of others.
    pub(in crate::decide) fn check_own_token(&self) -> Result<(), Rejection> {
        let may = || self.permit_system(Capability::Tokens, self.token.principal.as_str());
        self.check_not_bare().or_else(|denied| may().map(drop).map_err(|_| denied))
    }

    /// Refuses a token that was made without Vault's policy `default`. Other tokens may look at, renew and end themselves without any policy.
    pub(in crate::decide) fn check_not_bare(&self) -> Result<(), Rejection> {
        let note = self.state.identity.token_note(&self.token.accessor);
        if !note.is_some_and(|note| note.is_bare) || self.delegation().is_some() {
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

/// Adds a note to the records of a new token. The last of them is the one that makes the token.
pub(super) fn noted(state: &State, mut events: Vec<Event>, note: Option<TokenNote>) -> Vec<Event> {
    let Some(note) = note else { return events };
    if let Some(Event::TokenCreated { mut token }) = events.pop_if(|event| matches!(event, Event::TokenCreated { .. })) {
        if note.is_bare {
            // A token without any other policy has this one. It is taken away, unless somebody has written it and it denies something.
            token
                .policies
                .retain(|name| name.as_str() != DEFAULT || (state.has_denials(name) && state.areas.acl.get(DEFAULT).is_none()));
        }
        let note = Box::new(TokenNote { token: token.accessor, ..note });
        events.push(Event::Identity(IdentityEvent::TokenCreatedWith { token, note }));
    }
    events
}

fn check_metadata(note: &TokenNote) -> Result<(), Rejection> {
    let entries = || note.metadata.iter().filter(|(name, value)| *name != TokenNote::PERIODIC || value.parse::<bool>().is_err());
    let texts = || entries().flat_map(|(name, value)| [name, value]);
    let (most, most_bytes) = (limits::TOKEN_METADATA_MAX, limits::TOKEN_METADATA_BYTES_MAX);
    if entries().count() > most || texts().map(String::len).sum::<usize>() > most_bytes {
        return Err(Rejection::Limit(format!("a token has at most {most} entries of metadata, of {most_bytes} bytes in all")));
    }
    if texts().any(|text| holds_token(text)) {
        return Err(Rejection::invalid("the metadata contains what looks like a token: remove it"));
    }
    Ok(())
}
