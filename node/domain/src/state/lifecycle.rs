//! Which end date applies to a person, and how records of other areas change the end dates.

use super::State;
use crate::areas::AreaEvent;
use crate::areas::entities::{Change, EntitiesEvent};
use crate::areas::lifecycle::{LifecycleEvent, PersonKey};
use crate::areas::offboarding::Leaver;
use crate::event::Event;
use crate::identity::{IdentityEvent, machine_principal, user_principal};
use crate::ids::{PrincipalName, Stamp};
use crate::record::RecordContext;
use crate::stored::levels;
use crate::token::Token;
use std::collections::BTreeSet;

impl State {
    /// When the access of the person with this login or entity ends, or when it has ended if they are still disabled.
    #[must_use]
    pub fn end_date(&self, key: &PersonKey) -> Option<Stamp> {
        let keys = person_keys(&self.person_with(key));
        self.pending_end(&keys).or_else(|| keys.iter().filter_map(|key| self.areas.lifecycle.reached(key)).max())
    }

    /// One key for each person whose end date the leader has to act on.
    pub fn due_departures(&self, now: Stamp) -> impl Iterator<Item = &PersonKey> {
        let mut seen = BTreeSet::new();
        self.areas.lifecycle.due(now).filter(move |key| self.person_with(key).entity.is_none_or(|entity| seen.insert(entity)))
    }

    /// The person with this login or entity.
    pub(crate) fn person_with(&self, key: &PersonKey) -> Leaver {
        let entities = &self.areas.entities;
        match key {
            PersonKey::Login(login) => Leaver {
                principals: entities.all_logins_of(login),
                entity: entities.entity_for(login).map(|(entry, _)| entry.id),
            },
            PersonKey::Entity(id) => Leaver { principals: entities.principals_below(vec![*id]), entity: Some(*id) },
        }
    }

    /// The earliest of the dates that have not been acted on.
    pub(crate) fn pending_end(&self, keys: &[PersonKey]) -> Option<Stamp> {
        keys.iter().filter_map(|key| self.areas.lifecycle.pending(key)).min()
    }

    /// Whether the token or one of its parents belongs to a person whose end date has passed. That ends their access on time, even
    /// though the leader disables them a moment later.
    pub(crate) fn is_past_end_date(&self, token: &Token, now: Stamp) -> bool {
        let has_ended = |token: &Token| {
            let is_of_login = self.login_exists_since(&token.principal).is_some_and(|since| since <= token.created);
            let mut logins = self.holder_of(token).into_iter().chain(is_of_login.then_some(&token.principal));
            logins.any(|login| self.has_login_ended(login, now))
        };
        self.areas.lifecycle.has_due(now) && self.lineage(token).any(has_ended)
    }

    /// Whether the end date of the person with this login has passed, and has not been acted on.
    pub(super) fn has_login_ended(&self, login: &PrincipalName, now: Stamp) -> bool {
        let keys = || person_keys(&self.person_with(&PersonKey::Login(login.clone())));
        self.areas.lifecycle.has_due(now) && self.pending_end(&keys()).is_some_and(|ends| ends <= now)
    }

    /// The effects of a record on end dates and on a signed-out person's tokens. It runs before the record itself is folded.
    pub(super) fn fold_lifecycle(&mut self, event: &Event, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        if !levels::tracks_departures(ctx.level) {
            return Ok(());
        }
        match event {
            Event::Identity(IdentityEvent::UserDeleted { name }) => {
                self.areas.lifecycle.set(&PersonKey::Login(user_principal(name)), None, &mut self.digest);
            }
            Event::Identity(IdentityEvent::MachineDeleted { name }) => {
                self.areas.lifecycle.set(&PersonKey::Login(machine_principal(name)), None, &mut self.digest);
            }
            Event::Identity(IdentityEvent::UserEnabled { name }) => {
                self.areas.lifecycle.forget_reached(&PersonKey::Login(user_principal(name)), &mut self.digest);
            }
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) => {
                for change in changes {
                    match change {
                        Change::Drop(id) => self.areas.lifecycle.set(&PersonKey::Entity(*id), None, &mut self.digest),
                        Change::Put(entry) if entry.entity().is_some_and(|entity| !entity.disabled) => {
                            self.areas.lifecycle.forget_reached(&PersonKey::Entity(entry.id), &mut self.digest);
                        }
                        Change::Put(_) => {}
                    }
                }
            }
            Event::Area(AreaEvent::Lifecycle(LifecycleEvent::SignedOut { logins, .. })) => {
                for login in logins {
                    self.revoke_tokens_named(login, self.login_exists_since(login).unwrap_or_default(), ctx)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// The keys under which a person's end date is stored.
pub(crate) fn person_keys(person: &Leaver) -> Vec<PersonKey> {
    person.principals.iter().cloned().map(PersonKey::Login).chain(person.entity.map(PersonKey::Entity)).collect()
}
