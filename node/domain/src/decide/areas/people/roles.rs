//! Records since when a role for people has its provider, and whether it proves a second factor.

use super::to_event;
use crate::areas::people::{PeopleEvent, RoleHistory};
use crate::event::Event;
use crate::identity::{IdentityEvent, Issuer};
use crate::ids::Stamp;
use crate::state::State;
use std::sync::Arc;

/// The record that accompanies a change of a login role.
pub(in crate::decide) fn role_record(state: &State, event: &IdentityEvent, now: Stamp) -> Option<Event> {
    let event = match event {
        IdentityEvent::IssuerPut { issuer } | IdentityEvent::IssuerUpdated { issuer } => {
            PeopleEvent::RoleWritten(Arc::new(history_after(state, issuer, now)?))
        }
        IdentityEvent::IssuerDeleted { name } => PeopleEvent::RoleDeleted(state.areas.people.role(name)?.issuer.clone()),
        _ => return None,
    };
    Some(to_event(event))
}

/// `None` if the role needs no history, or it stays the same.
fn history_after(state: &State, issuer: &Issuer, now: Stamp) -> Option<RoleHistory> {
    let old = state.identity.issuer(&issuer.name);
    let stored = state.areas.people.role(&issuer.name);
    let proves_mfa = state.has_mfa_claims(issuer);
    if stored.is_none() && !issuer.is_oidc_only() && !proves_mfa {
        return None;
    }
    let keeps_provider = old.is_some_and(|old| {
        (&old.url, &old.keys, &old.audience, old.is_oidc_only())
            == (&issuer.url, &issuer.keys, &issuer.audience, issuer.is_oidc_only())
    });
    let history = RoleHistory {
        issuer: issuer.name.clone(),
        authors: None,
        updated: if keeps_provider { stored.map_or(Stamp(0), |stored| stored.updated) } else { now },
        proves_mfa,
    };
    (stored != Some(&history)).then_some(history)
}
