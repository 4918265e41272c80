//! Ends the access of a person who has left. Every cause of a departure uses this, so that none leaves a session behind.

use super::areas::disable_entities;
use super::{Context, SYSTEM_PRINCIPAL, alert};
use crate::areas::AreaEvent;
use crate::areas::offboarding::{Leaver, OffboardingEvent};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::identity::{IdentityEvent, LoginSource};
use crate::ids::PrincipalName;
use crate::policy::ROOT;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;

/// Who ends a person's access.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DecidedBy {
    /// An administrator or an end date. This takes over a provider's block, so that only an administrator can admit the person.
    Holdfast,
    /// An identity provider, which can lift its own block.
    Provider,
}

impl State {
    /// The events that disable a person, revoke the tokens of all their logins, open their offboarding and raise an alert. Child
    /// tokens and leases are revoked with those tokens. Nothing is rotated, and nothing that they set up for others stops.
    ///
    /// `person` comes from [`State::leaver`]. `cause` completes the alert's "… was disabled because", as in "their end date has
    /// passed". The result is empty if they are already disabled, other than by SCIM, and have no tokens. It checks no
    /// permission.
    ///
    /// # Errors
    /// If a login needs an entity to be disabled and cannot get one.
    pub fn departure_events(&self, context: &Context, person: &Leaver, cause: &str) -> Result<Vec<Event>, Rejection> {
        self.departure_by(DecidedBy::Holdfast, context, person, cause)
    }

    pub(super) fn departure_by(
        &self,
        by: DecidedBy,
        context: &Context,
        person: &Leaver,
        cause: &str,
    ) -> Result<Vec<Event>, Rejection> {
        let entities = &self.areas.entities;
        let mut logins = entities.principals_below(person.entity.into_iter().collect());
        logins.extend(person.principals.iter().flat_map(|principal| entities.all_logins_of(principal)));
        logins.retain(|login| ![ROOT, SYSTEM_PRINCIPAL].contains(&login.as_str()));
        let mut events = disable_entities(self, context, person.entity, &logins, by)?;
        events.extend(logins.iter().filter_map(|login| self.revocation_of(login)));
        if !events.is_empty() {
            events.extend(self.departure_alert(person, &logins, cause));
        }
        Ok(events)
    }

    /// The tokens of a disabled entity are only refused, so enabling it would make them valid again.
    fn revocation_of(&self, login: &PrincipalName) -> Option<Event> {
        if let Some(LoginSource::User(user)) = self.identity.login_source(login) {
            // This also revokes the user's tokens.
            return (!user.disabled).then(|| Event::Identity(IdentityEvent::UserDisabled { name: user.name.clone() }));
        }
        let revoked = OffboardingEvent::TokensRevoked { principal: login.clone() };
        self.has_tokens(login).then(|| Event::Area(AreaEvent::Offboarding(revoked)))
    }

    fn departure_alert(&self, person: &Leaver, logins: &BTreeSet<PrincipalName>, cause: &str) -> Option<Event> {
        let (name, label) = match logins.first() {
            Some(login) => (login.to_string(), self.label(login)),
            None => {
                let name = self.areas.entities.entry(person.entity?)?.name();
                (name.to_owned(), name.to_owned())
            }
        };
        let text = format!(
            "{label} was disabled because {cause}. Their logins are revoked, but they still know the secrets that they have seen. \
             Run `holdfast offboard {name}` to finish the offboarding."
        );
        alert(self, AlertKind::Offboarding, Severity::Warning, &name, text)
    }
}
