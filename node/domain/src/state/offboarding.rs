//! What is revoked when a person is disabled, deleted or offboarded. It is derived from the record, so it holds for every API.

use super::State;
use crate::areas::AreaEvent;
use crate::areas::entities::{Change, EntitiesEvent};
use crate::areas::offboarding::{ItemId, ItemKind, OffboardingEvent};
use crate::event::Event;
use crate::identity::{IdentityEvent, LoginSource, Wrapped, machine_principal, user_principal};
use crate::ids::{Accessor, PrincipalName, Stamp};
use crate::record::{Digest, RecordContext};
use crate::stored::levels;
use crate::token::Token;
use std::collections::BTreeSet;

impl State {
    /// Whether the user of this name, or its entity, is disabled.
    #[must_use]
    pub fn is_principal_disabled(&self, principal: &PrincipalName) -> bool {
        self.is_user_disabled(principal) || self.areas.entities.is_disabled(principal)
    }

    pub(crate) fn is_user_disabled(&self, principal: &PrincipalName) -> bool {
        matches!(self.identity.login_source(principal), Some(LoginSource::User(user)) if user.disabled)
    }

    /// Since when credentials in this name belong to its login; `None` without a login. Older ones are left alone, or anyone who
    /// may create users could revoke the tokens of a service by taking its name.
    pub(crate) fn login_exists_since(&self, principal: &PrincipalName) -> Option<Stamp> {
        Some(match self.identity.login_source(principal)? {
            LoginSource::User(user) => user.created,
            LoginSource::Machine(machine) => machine.created,
            LoginSource::CertRole(_) | LoginSource::Issuer(_) => Stamp(0),
        })
    }

    /// The tokens that have this principal, or this alias.
    pub(super) fn tokens_named<'a>(&'a self, principal: &'a PrincipalName) -> impl Iterator<Item = &'a Token> {
        let is_alias = principal.as_str().starts_with("token/");
        let is_named =
            move |token: &&Token| token.principal == *principal || (is_alias && self.holder_of(token) == Some(principal));
        self.tokens.values().map(|token| &**token).filter(is_named)
    }

    /// The principals of these tokens and of all their descendants.
    pub(super) fn descendant_principals(&self, mut pending: Vec<Accessor>) -> BTreeSet<PrincipalName> {
        let mut names = BTreeSet::new();
        while let Some(accessor) = pending.pop() {
            names.extend(self.token_by_accessor(&accessor).map(|token| token.principal.clone()));
            pending.extend(self.token_children.get(&accessor).into_iter().flatten().copied());
        }
        names
    }

    /// The effects of a record on owners and on a leaver's credentials. It runs before the record itself is folded.
    pub(super) fn fold_offboarding(&mut self, event: &Event, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        if !levels::tracks_owners(ctx.level) {
            return Ok(());
        }
        match event {
            Event::Identity(IdentityEvent::UserDisabled { name }) => self.revoke_credentials(&user_principal(name), ctx)?,
            Event::Identity(IdentityEvent::UserDeleted { name }) => {
                let principal = user_principal(name);
                self.revoke_credentials(&principal, ctx)?;
                self.mark_owner_deleted(&principal);
                if let Some(alias) = self.areas.entities.alias_for(&principal).map(|(alias, _)| alias.id) {
                    self.areas.offboarding.set_alias_stale(alias, true, &mut self.digest);
                }
            }
            Event::Identity(IdentityEvent::MachineDeleted { name }) => {
                let principal = machine_principal(name);
                self.revoke_credentials(&principal, ctx)?;
                self.mark_owner_deleted(&principal);
            }
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) => {
                self.track_readmissions(changes, ctx)?;
                changes.iter().try_for_each(|change| self.follow_entity_change(change, ctx))?;
            }
            Event::Area(AreaEvent::Offboarding(event)) => match event {
                OffboardingEvent::TokensRevoked { principal } => self.revoke_tokens_named(principal, Stamp(0), ctx)?,
                OffboardingEvent::LoginsRevoked { principal } => self.revoke_logins(principal)?,
                OffboardingEvent::Paused { item, .. } => self.pause(item)?,
                OffboardingEvent::Transferred { .. }
                | OffboardingEvent::SignedOff { .. }
                | OffboardingEvent::AccessEnded { .. } => {}
            },
            event => self.track_owner(event, ctx.actor),
        }
        Ok(())
    }

    /// Revokes the wrapping tokens of a disabled entity. Its ordinary tokens are refused but not revoked, as in Vault. That is
    /// not enough for wrapping tokens, because unwrapping needs no authentication.
    fn follow_entity_change(&mut self, change: &Change, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        self.areas.offboarding.set_alias_stale(change.id(), false, &mut self.digest);
        let Change::Put(entry) = change else { return Ok(()) };
        if entry.entity().is_some_and(|entity| entity.disabled) {
            for principal in self.areas.entities.principals_below(vec![entry.id]) {
                self.revoke_wrappings_by(&principal, ctx)?;
            }
        }
        Ok(())
    }

    /// Tracks offboarded people whose disabled entity is removed, because their identity provider may let them log in again. They
    /// remain leavers until they have an enabled entity.
    fn track_readmissions(&mut self, changes: &[Change], ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        let before = &self.areas.entities;
        if !levels::tracks_readmissions(ctx.level) || !before.has_disabled() {
            return Ok(());
        }
        let mut logins =
            before.principals_below(changes.iter().map(Change::id).filter(|id| before.group(*id).is_none()).collect());
        logins.retain(|login| {
            before.is_disabled(login)
                && matches!(self.identity.login_source(login), Some(LoginSource::Issuer(_) | LoginSource::CertRole(_)))
        });
        if logins.is_empty() {
            return Ok(());
        }
        let mut after = before.clone();
        after.apply(changes, ctx.stamp, &mut Digest::disabled())?;
        for login in &logins {
            self.areas.offboarding.set_readmitted(login, after.entity_for(login).is_none(), &mut self.digest);
        }
        Ok(())
    }

    fn revoke_credentials(&mut self, principal: &PrincipalName, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        let since = self.login_exists_since(principal).ok_or("its row does not exist")?;
        self.revoke_tokens_named(principal, since, ctx)?;
        self.revoke_wrappings_by(principal, ctx)
    }

    /// Revokes the principal's tokens created at or after `since`, with their descendants. Wrapping tokens record only the
    /// creating principal, so unused ones are revoked for each affected principal that is left without a login or a valid token.
    pub(super) fn revoke_tokens_named(
        &mut self,
        principal: &PrincipalName,
        since: Stamp,
        ctx: &RecordContext<'_>,
    ) -> Result<(), &'static str> {
        let named = self.tokens_named(principal).filter(|token| token.created >= since);
        let accessors: Vec<Accessor> = named.map(|token| token.accessor).collect();
        let mut gone = self.descendant_principals(accessors.clone());
        for accessor in accessors {
            // It may have been revoked with its parent.
            if self.accessors.contains_key(&accessor) {
                self.revoke_token(&accessor)?;
            }
        }
        gone.retain(|name| self.identity.login_source(name).is_none());
        for token in self.tokens.values().filter(|token| token.is_valid_at(ctx.stamp)) {
            gone.remove(&token.principal);
        }
        self.revoke_unused_wrappings(|wrapped| gone.contains(&wrapped.created_by), ctx)
    }

    fn revoke_wrappings_by(&mut self, principal: &PrincipalName, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        let Some(since) = self.login_exists_since(principal) else { return Ok(()) };
        self.revoke_unused_wrappings(|wrapped| wrapped.created_by == *principal && wrapped.created >= since, ctx)
    }

    /// Revokes the matching wrapping tokens. Already unwrapped ones are kept, so that a second unwrap still raises an alert.
    fn revoke_unused_wrappings(
        &mut self,
        is_match: impl Fn(&Wrapped) -> bool,
        ctx: &RecordContext<'_>,
    ) -> Result<(), &'static str> {
        let matching = self.identity.all_wrapped().filter(|wrapped| wrapped.unwrapped.is_none() && is_match(wrapped));
        for accessor in matching.map(|wrapped| wrapped.accessor).collect::<Vec<Accessor>>() {
            let ended = IdentityEvent::WrappedEnded { accessor, about: String::new(), was_unwrapped: false };
            self.identity.fold(&ended, ctx, &mut self.digest)?;
        }
        Ok(())
    }

    fn pause(&mut self, item: &ItemId) -> Result<(), &'static str> {
        match (item.kind, &item.environment) {
            (ItemKind::Route, Some(environment)) => self.areas.stores.pause_route(environment, &item.name, &mut self.digest),
            (ItemKind::Store, Some(environment)) => self.areas.stores.pause_store(environment, &item.name, &mut self.digest),
            (ItemKind::Connection, Some(environment)) => {
                self.rotation.pause_connection(environment, &item.name, &mut self.digest)
            }
            (ItemKind::Proxy, Some(environment)) => self.areas.proxies.pause(environment, &item.name, &mut self.digest),
            (ItemKind::Pipeline, None) => Ok(()),
            _ => Err("its item cannot be paused"),
        }
    }
}
