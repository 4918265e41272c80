//! What ends when a person is disabled, deleted or offboarded. It follows from the record, so it holds for every API.

use super::State;
use crate::areas::AreaEvent;
use crate::areas::entities::{Change, EntitiesEvent};
use crate::areas::offboarding::{ItemId, ItemKind, OffboardingEvent};
use crate::event::Event;
use crate::identity::{IdentityEvent, LoginSource, Wrapped, machine_principal, user_principal};
use crate::ids::{Accessor, PrincipalName, Stamp};
use crate::operation::{APPROVALS_LEVEL, CONTROLS_LEVEL};
use crate::record::{At, Digest};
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

    /// Since when credentials in this name belong to its login; `None` without a login. Older ones are left alone, or anyone who may create
    /// users could end the tokens of a service by taking its name.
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
    pub(super) fn names_below(&self, mut open: Vec<Accessor>) -> BTreeSet<PrincipalName> {
        let mut names = BTreeSet::new();
        while let Some(accessor) = open.pop() {
            names.extend(self.token_by_accessor(&accessor).map(|token| token.principal.clone()));
            open.extend(self.families.get(&accessor).into_iter().flatten().copied());
        }
        names
    }

    /// The effects of a record on owners and on a leaver's credentials. It runs before the record itself is folded.
    pub(super) fn fold_offboarding(&mut self, event: &Event, at: &At<'_>) -> Result<(), &'static str> {
        if at.level < CONTROLS_LEVEL {
            return Ok(());
        }
        match event {
            Event::Identity(IdentityEvent::UserDisabled { name }) => self.end_credentials(&user_principal(name), at)?,
            Event::Identity(IdentityEvent::UserDeleted { name }) => {
                let principal = user_principal(name);
                self.end_credentials(&principal, at)?;
                self.mark_owner_deleted(&principal);
                if let Some((alias, _)) = self.areas.entities.login_of(&principal) {
                    self.areas.offboarding.set_alias_stale(alias.id, true, &mut self.digest);
                }
            }
            Event::Identity(IdentityEvent::MachineDeleted { name }) => {
                let principal = machine_principal(name);
                self.end_credentials(&principal, at)?;
                self.mark_owner_deleted(&principal);
            }
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) => {
                self.track_readmissions(changes, at)?;
                changes.iter().try_for_each(|change| self.follow_entity_change(change, at))?;
            }
            Event::Area(AreaEvent::Offboarding(event)) => match event {
                OffboardingEvent::TokensRevoked { principal } => self.end_tokens_named(principal, Stamp(0), at)?,
                OffboardingEvent::LoginsRevoked { principal } => self.end_logins(principal)?,
                OffboardingEvent::Paused { item, .. } => self.pause(item)?,
                OffboardingEvent::Transferred { .. } => {}
            },
            event => self.track_owner(event, at.actor),
        }
        Ok(())
    }

    /// The tokens of a disabled entity are only refused, as in Vault. Its wrappings are used without a token, so they have to go.
    fn follow_entity_change(&mut self, change: &Change, at: &At<'_>) -> Result<(), &'static str> {
        self.areas.offboarding.set_alias_stale(change.id(), false, &mut self.digest);
        let Change::Put(entry) = change else { return Ok(()) };
        if entry.entity().is_some_and(|entity| entity.disabled) {
            for principal in self.areas.entities.principals_below(vec![entry.id]) {
                self.end_wrappings_by(&principal, at)?;
            }
        }
        Ok(())
    }

    /// A provider may still know a leaver whose disabled entity is removed. They remain a leaver until an entity of theirs is enabled.
    fn track_readmissions(&mut self, changes: &[Change], at: &At<'_>) -> Result<(), &'static str> {
        let before = &self.areas.entities;
        if at.level < APPROVALS_LEVEL || !before.has_disabled() {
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
        after.change(changes, at.stamp, &mut Digest::idle())?;
        for login in &logins {
            self.areas.offboarding.set_readmitted(login, after.of_principal(login).is_none(), &mut self.digest);
        }
        Ok(())
    }

    fn end_credentials(&mut self, principal: &PrincipalName, at: &At<'_>) -> Result<(), &'static str> {
        let since = self.login_exists_since(principal).ok_or("its row does not exist")?;
        self.end_tokens_named(principal, since, at)?;
        self.end_wrappings_by(principal, at)
    }

    /// A wrapping names only the principal that created it. It ends too if that principal had no login and no token but these.
    fn end_tokens_named(&mut self, principal: &PrincipalName, since: Stamp, at: &At<'_>) -> Result<(), &'static str> {
        let named = self.tokens_named(principal).filter(|token| token.created >= since);
        let accessors: Vec<Accessor> = named.map(|token| token.accessor).collect();
        let mut gone = self.names_below(accessors.clone());
        for accessor in accessors {
            // It may have ended with its parent.
            if self.accessors.contains_key(&accessor) {
                self.end_token(&accessor)?;
            }
        }
        gone.retain(|name| self.identity.login_source(name).is_none());
        for token in self.tokens.values().filter(|token| token.is_valid_at(at.stamp)) {
            gone.remove(&token.principal);
        }
        self.end_unused_wrappings(|wrapped| gone.contains(&wrapped.created_by), at)
    }

    fn end_wrappings_by(&mut self, principal: &PrincipalName, at: &At<'_>) -> Result<(), &'static str> {
        let Some(since) = self.login_exists_since(principal) else { return Ok(()) };
        self.end_unused_wrappings(|wrapped| wrapped.created_by == *principal && wrapped.created >= since, at)
    }

    /// Those that were unwrapped stay, so that a second use still raises its alert.
    fn end_unused_wrappings(&mut self, is_theirs: impl Fn(&Wrapped) -> bool, at: &At<'_>) -> Result<(), &'static str> {
        let theirs = self.identity.all_wrapped().filter(|wrapped| wrapped.unwrapped.is_none() && is_theirs(wrapped));
        for accessor in theirs.map(|wrapped| wrapped.accessor).collect::<Vec<Accessor>>() {
            let ended = IdentityEvent::WrappedEnded { accessor, about: String::new(), was_unwrapped: false };
            self.identity.fold(&ended, at, &mut self.digest)?;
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
            (ItemKind::Pipeline, None) => Ok(()),
            _ => Err("its item cannot be paused"),
        }
    }
}
