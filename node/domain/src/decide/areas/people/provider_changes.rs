//! Records who changes the identity provider of a login role, until a second person confirms the change.
//!
//! The author of such a change could impersonate the role's users. So later sessions are *tied* to the author: the two-person
//! rule treats them as the author's own.

use super::to_event;
use crate::areas::administration::Grantee;
use crate::areas::people::{PeopleEvent, ProviderChange};
use crate::decide::SYSTEM_PRINCIPAL;
use crate::decide::two_person::Party;
use crate::event::Event;
use crate::identity::{IdentityEvent, Issuer};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::policy::ROOT;
use crate::policy::vault_settings::{EXTERNAL_AUTH, EXTERNAL_ROLES, VAULT_ENV};
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::Token;
use std::sync::Arc;

/// A role, and the fingerprint of its provider after a write. `None` if it is deleted.
type RoleWrite = (Grantee, Option<[u8; 32]>);

/// The records that accompany an event which the holder of `token` caused.
pub(in crate::decide) fn provider_records(state: &State, token: &Token, event: &Event, now: Stamp) -> Vec<Event> {
    let writes = role_writes(state, event);
    if writes.is_empty() {
        return Vec::new();
    }
    let is_obsolete = |change: &&ProviderChange| {
        change.since.plus_ms(limits::CHANGE_AGE_MS) < now
            && state.provider_fingerprint(&change.role).is_none()
            && !has_tied_tokens(state, change, now)
    };
    // Deleting a role adds at most one row, so removing two obsolete rows for each deletion keeps them from accumulating.
    let deletions = writes.iter().filter(|(_, after)| after.is_none()).count();
    let obsolete = state.areas.people.provider_changes().filter(is_obsolete).take(2 * deletions).map(cleared_event);
    let is_for_people = match event {
        Event::Identity(IdentityEvent::IssuerPut { issuer } | IdentityEvent::IssuerUpdated { issuer }) => issuer.is_interactive(),
        other => !matches!(other, Event::Identity(_)),
    };
    obsolete
        .chain(writes.into_iter().filter_map(|(role, after)| record_of(state, token, role, after, is_for_people, now)))
        .collect()
}

/// Confirms a role's provider, also for the other roles that have it.
pub(in crate::decide) fn confirm_provider(state: &State, role: &Grantee, now: Stamp) -> Result<Vec<Event>, Rejection> {
    let (kind, name) = role.parts();
    state.provider_fingerprint(role).ok_or_else(|| Rejection::not_found(kind, name))?;
    // The approver sees the current provider, so sessions from an undone change stay tied.
    let current = state.changes_of_provider(role).into_iter().filter(|change| change.undone.is_none());
    let events: Vec<Event> = current.map(|change| confirmed_event(state, change, now)).collect();
    if events.is_empty() {
        return Err(Rejection::invalid(format!("{name} has no unconfirmed change, so there is nothing to confirm")));
    }
    Ok(events)
}

/// What the approver of a confirmation checks.
pub(in crate::decide) fn describe_provider(state: &State, role: &Grantee) -> String {
    let authors = state.areas.people.provider_change(role).into_iter().flat_map(|change| &change.authors);
    let authors = authors.map(|name| state.label(name)).collect::<Vec<_>>().join(", ");
    // Never truncated, or a long setting could hide the next one. The limits of roles and metadata bound it.
    format!("{}, configured by {authors}", state.provider_settings(role).join(", "))
}

/// Sessions from before the settings were last written stay tied: they may come from settings that the approver never saw.
fn confirmed_event(state: &State, change: &ProviderChange, now: Stamp) -> Event {
    let written = state.provider_written(&change.role).unwrap_or(now);
    let earlier = ProviderChange { before: state.provider_fingerprint(&change.role), undone: Some(written), ..change.clone() };
    let stays_tied = |token: &Token| {
        token.is_valid_at(now) && state.may_date_from(token, &earlier) && state.provider_changes_behind(token).contains(&change)
    };
    if change.since < written && state.tokens().any(stays_tied) {
        to_event(PeopleEvent::ProviderChanged(Arc::new(earlier)))
    } else {
        cleared_event(change)
    }
}

fn role_writes(state: &State, event: &Event) -> Vec<RoleWrite> {
    use IdentityEvent as E;
    match event {
        Event::Identity(E::IssuerPut { issuer } | E::IssuerUpdated { issuer }) if has_logins(issuer) => {
            vec![(Grantee::Issuer(issuer.name.clone()), Some(state.issuer_fingerprint(issuer, None)))]
        }
        Event::Identity(E::CertRolePut { role } | E::CertRoleUpdated { role }) => {
            vec![(Grantee::CertRole(role.name.clone()), Some(role.provider_fingerprint()))]
        }
        Event::Identity(E::IssuerDeleted { name }) if state.identity.issuer(name).is_some_and(has_logins) => {
            vec![(Grantee::Issuer(name.clone()), None)]
        }
        Event::Identity(E::CertRoleDeleted { name }) => vec![(Grantee::CertRole(name.clone()), None)],
        Event::SecretVersionAdded { environment, path, about, .. }
        | Event::SecretMetadataChanged { environment, path, about, .. }
            if environment.as_str() == VAULT_ENV
                && [EXTERNAL_AUTH, EXTERNAL_ROLES].iter().any(|folder| path.as_str().starts_with(folder)) =>
        {
            let written = about.custom.as_ref().map(|custom| (path.as_str(), custom));
            let changed = |issuer: &Issuer| {
                let after = state.issuer_fingerprint(issuer, written);
                (after != state.issuer_fingerprint(issuer, None)).then(|| (Grantee::Issuer(issuer.name.clone()), Some(after)))
            };
            roles_for_people(state).filter_map(changed).collect()
        }
        _ => Vec::new(),
    }
}

fn record_of(
    state: &State,
    token: &Token,
    role: Grantee,
    after: Option<[u8; 32]>,
    is_for_people: bool,
    now: Stamp,
) -> Option<Event> {
    let stored = state.areas.people.provider_change(&role);
    let before = state.provider_fingerprint(&role);
    let mut authors = state.possible_holders(Party::holding(token));
    authors.extend(state.provider_authors(token).into_iter().cloned());
    authors.retain(|name| ![ROOT, SYSTEM_PRINCIPAL].contains(&name.as_str()));
    // Changes by the root token are trusted, as its password resets are.
    if authors.is_empty() {
        return stored.map(cleared_event);
    }
    if before == after {
        return None;
    }
    let existing = stored.filter(|existing| existing.undone.is_none() || has_tied_tokens(state, existing, now));
    let is_by_unrestricted =
        (state.has_root(token) || state.is_unrestricted(token)) && existing.is_none_or(|existing| existing.is_by_unrestricted);
    if is_by_unrestricted && is_initial_setup(state, &role, is_for_people, &token.principal) {
        return stored.map(cleared_event);
    }
    let change = if after.is_some_and(|after| is_trusted(state, existing, after)) {
        ProviderChange { undone: Some(now), ..existing?.clone() }
    } else {
        authors.extend(existing.into_iter().flat_map(|existing| &existing.authors).cloned());
        let (before, since) = existing.map_or((before, now), |existing| (existing.before, existing.since));
        let authors = authors.into_iter().take(limits::CONTROLLERS_MAX).collect();
        ProviderChange { role, authors, is_by_unrestricted, before, since, undone: None }
    };
    Some(to_event(PeopleEvent::ProviderChanged(Arc::new(change))))
}

/// Whether the cluster is still being set up: nothing requires approval yet, and only the author has logged in through this role
/// or, if it is for people, through any interactive role.
fn is_initial_setup(state: &State, role: &Grantee, is_for_people: bool, author: &PrincipalName) -> bool {
    let logins = state.areas.people.profiles().map(|profile| &profile.principal);
    let mut relevant = logins.filter(|login| {
        Grantee::from_principal(login).as_ref() == Some(role)
            || (is_for_people && state.issuer_of(login).is_some_and(Issuer::is_interactive))
    });
    !state.requires_approvals() && relevant.all(|login| state.is_same_person(author, login))
}

/// Whether the role had this provider before the change, or a role without an unconfirmed change has it.
fn is_trusted(state: &State, existing: Option<&ProviderChange>, provider: [u8; 32]) -> bool {
    let has_it = |other: &Issuer| {
        state.issuer_fingerprint(other, None) == provider
            && state.unconfirmed_change(&Grantee::Issuer(other.name.clone())).is_none()
    };
    existing.is_some_and(|existing| existing.before == Some(provider)) || roles_for_people(state).any(has_it)
}

fn has_tied_tokens(state: &State, change: &ProviderChange, now: Stamp) -> bool {
    state.tokens().any(|token| token.is_valid_at(now) && state.provider_changes_behind(token).contains(&change))
}

fn roles_for_people(state: &State) -> impl Iterator<Item = &Issuer> {
    state.identity.issuers().filter(|issuer| issuer.is_interactive() && has_logins(issuer))
}

/// Whether users log in through this role. The roles of LDAP groups and users only add policies.
fn has_logins(issuer: &Issuer) -> bool {
    !issuer.is_ldap() || issuer.bound_claims.is_empty()
}

fn cleared_event(change: &ProviderChange) -> Event {
    to_event(PeopleEvent::ProviderChangeCleared(change.role.clone()))
}
