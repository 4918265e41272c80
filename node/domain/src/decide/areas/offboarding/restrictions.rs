//! A disabled person gets no new tokens and cannot enable themselves, and a new user does not take over a deleted user's entity.

use crate::areas::AreaEvent;
use crate::areas::entities::{Change, ENTITIES_FOLDER, Entities, EntitiesEvent};
use crate::decide::RequestContext;
use crate::event::Event;
use crate::ids::PrincipalName;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::record::Digest;
use crate::rejection::{Rejection, SYSTEM};
use crate::state::State;
use crate::token::Login;
use std::collections::BTreeSet;

impl RequestContext<'_> {
    pub(in crate::decide) fn check_may_hold_tokens(&self, principal: &PrincipalName) -> Result<(), Rejection> {
        if self.state.login_exists_since(principal).is_some() && self.state.is_principal_disabled(principal) {
            return Err(Rejection::invalid(format!(
                "{principal} is disabled: enable their user or entity, or choose another name"
            )));
        }
        Ok(())
    }

    pub(in crate::decide) fn check_not_enabling_self(&self, user: &PrincipalName) -> Result<(), Rejection> {
        if self.state.is_user_disabled(user) && self.possible_callers().contains(user) {
            return Err(self.self_enabling_denied(user));
        }
        Ok(())
    }

    /// Rejects entity changes by which a disabled caller could enable themselves. Deleting, unlinking or merging an entity can
    /// enable its logins, or hide the link between the caller and a disabled user.
    pub(in crate::decide) fn check_entities_keep_caller_disabled(&self, after: &Entities) -> Result<(), Rejection> {
        let before = &self.state.areas.entities;
        let is_freed = |name: &PrincipalName| {
            (before.is_disabled(name) && !after.is_disabled(name))
                || (self.state.is_user_disabled(name) && !before.all_logins_of(name).is_subset(&after.all_logins_of(name)))
        };
        self.possible_callers().into_iter().find(is_freed).map_or(Ok(()), |name| Err(self.self_enabling_denied(&name)))
    }

    /// If this name still has a deleted user's alias and the caller may remove it, returns the event that removes it and the
    /// resulting state.
    pub(in crate::decide) fn without_stale_alias(&self, user: &PrincipalName) -> Option<(Event, State)> {
        let areas = &self.state.areas;
        let (alias, _) = areas.entities.alias_for(user).filter(|(alias, _)| areas.offboarding.is_alias_stale(alias.id))?;
        let subject = format!("{ENTITIES_FOLDER}{}", areas.entities.entity_for(user)?.1.name);
        self.permit_system(Capability::Identities, &subject).ok()?;
        let changes = vec![Change::Drop(alias.id)];
        let mut after = self.state.clone();
        after.areas.entities.apply(&changes, self.context.stamp, &mut Digest::disabled()).ok()?;
        Some((
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { operation: Operation::EntityPut, subject, changes })),
            after,
        ))
    }

    /// The principals who may be using the caller's token. For a password login, that excludes the user's creator: otherwise no
    /// user could enable the administrator who created all accounts.
    pub(in crate::decide) fn possible_callers(&self) -> BTreeSet<PrincipalName> {
        match self.token.login {
            Login::Password => self.state.areas.entities.all_logins_of(&self.token.principal),
            _ => self.state.controllers(self.token),
        }
    }

    fn self_enabling_denied(&self, name: &PrincipalName) -> Rejection {
        Rejection::Denied {
            principal: self.token.principal.to_string(),
            capability: "enable or unlink".to_owned(),
            subject: name.to_string(),
            environment: SYSTEM.to_owned(),
            why: format!(
                "{name} is disabled and could be using this token, so another administrator must do that with their own login"
            ),
        }
    }
}
