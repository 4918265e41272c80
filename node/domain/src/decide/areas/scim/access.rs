//! What a provider's statement does to a person's access.

use super::to_event;
use crate::areas::AreaEvent;
use crate::areas::entities::{Change, ENTITIES_FOLDER, EntitiesEvent, Entity, EntityId, EntryBody};
use crate::areas::offboarding::Leaver;
use crate::areas::scim::{Deactivation, LoginKeys, ScimEvent, ScimUser, scim_path};
use crate::decide::departure::DecidedBy;
use crate::decide::{RequestContext, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::identity::Issuer;
use crate::ids::PrincipalName;
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;

/// Most people that the alert about an ambiguous deactivation names.
const NAMED_MAX: usize = 5;

/// The records of a deactivation.
pub(super) enum Outcome {
    Applied(Vec<Event>),
    /// They only report that nothing was changed.
    Ambiguous(Vec<Event>),
}

/// Ends the access of the person whom `user` means, and notes that in `user`.
pub(super) fn deactivate(ctx: &RequestContext<'_>, user: &mut ScimUser) -> Result<Outcome, Rejection> {
    let state = ctx.state;
    let now = ctx.context.stamp;
    let was_active = user.deactivation.is_none();
    let matches = state.people_matching(user, was_active);
    let cause = format!("the identity provider of the mount {} reported that they have left", user.mount);
    let mut events = Vec::new();
    for person in &matches.people {
        events.extend(state.departure_by(DecidedBy::Provider, ctx.context, person, &cause)?);
    }
    // Once everyone whom it could mean is disabled, it no longer matters who was meant.
    if (matches.people.len() > 1 || matches.is_contested) && !events.is_empty() {
        return Ok(Outcome::Ambiguous(ambiguity_records(state, user, &matches.people)));
    }
    let left = user.deactivation.get_or_insert(Deactivation { at: now, logins: Vec::new(), entities: Vec::new() });
    if !events.is_empty() {
        left.entities = events.iter().flat_map(disabled_entities).collect();
        events.extend(matches.people.iter().filter_map(|person| last_administrator_alert(ctx, person)));
    } else if !was_active {
        return Ok(Outcome::Applied(events));
    }
    left.logins = matches.people.iter().flat_map(|person| person.principals.iter().cloned()).collect();
    let notice = |login: &PrincipalName| {
        to_event(ScimEvent::Noticed { login: login.clone(), had_ended: events.is_empty() && state.access_ended(login).is_some() })
    };
    let notices: Vec<Event> =
        matches.people.iter().filter_map(|person| login_at(state, person, &user.mount)).map(notice).collect();
    Ok(Outcome::Applied([notices, events].concat()))
}

/// Lifts the block that the deactivation of `user` has caused, and no other. Tokens stay revoked, and local users disabled.
pub(super) fn reactivate(state: &State, user: &mut ScimUser) -> Vec<Event> {
    let Some(left) = user.deactivation.take().filter(|left| !left.entities.is_empty()) else { return Vec::new() };
    let is_other_report =
        |other: &Deactivation| other.at != left.at && other.logins.iter().any(|login| left.logins.contains(login));
    let is_still_reported = state.areas.scim.users().filter_map(|other| other.deactivation.as_ref()).any(is_other_report);
    let mut events = Vec::new();
    for (id, version) in left.entities.iter().copied() {
        let Some((entry, entity)) = state.areas.entities.entity(id).filter(|(_, entity)| entity.disabled) else { continue };
        let subject = format!("{ENTITIES_FOLDER}{}", entity.name);
        let outcome = if entry.version == version && !is_still_reported {
            let changes = vec![Change::update(entry, EntryBody::Entity(Entity { disabled: false, ..entity.clone() }))];
            let enabled = EntitiesEvent::Changed { operation: Operation::EntityPut, subject: subject.clone(), changes };
            events.push(Event::Area(AreaEvent::Entities(enabled)));
            "They can log in again.".to_owned()
        } else {
            format!(
                "They stay disabled, because of a later change or report. To admit them, run `holdfast entity enable {}`.",
                entity.name
            )
        };
        let text =
            format!("The identity provider of the mount {} reactivated {}. {outcome}", user.mount, user.attributes.user_name);
        events.extend(alert(state, AlertKind::Offboarding, Severity::Warning, &format!("{subject} reactivated"), text));
    }
    events
}

/// Refuses a login without an entity if the provider has deactivated its user. A person who has an entity is blocked by that,
/// so an administrator can overrule the provider.
pub(in crate::decide) fn check_first_login(state: &State, issuer: &Issuer, login: LoginKeys<'_>) -> Result<(), Rejection> {
    let scim = &state.areas.scim;
    if scim.users().len() == 0 {
        return Ok(());
    }
    match scim.matching(&state.provider_path_of(issuer), login).first() {
        Some((_, user)) if user.deactivation.is_some() => Err(Rejection::NotLoggedIn(format!(
            "the identity provider has deactivated {} by SCIM: reactivate them there",
            user.attributes.user_name
        ))),
        _ => Ok(()),
    }
}

/// The login by which the audit log names the person.
fn login_at<'a>(state: &State, person: &'a Leaver, mount: &str) -> Option<&'a PrincipalName> {
    let at_mount = person.principals.iter().find(|login| state.provider_path(login).is_some_and(|path| path == mount));
    at_mount.or(person.principals.first())
}

fn disabled_entities(event: &Event) -> Vec<(EntityId, u64)> {
    let Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) = event else { return Vec::new() };
    let disabled = |change: &Change| match change {
        Change::Put(entry) if entry.entity().is_some_and(|entity| entity.disabled) => Some((entry.id, entry.version)),
        _ => None,
    };
    changes.iter().filter_map(disabled).collect()
}

fn ambiguity_records(state: &State, user: &ScimUser, people: &[Leaver]) -> Vec<Event> {
    let subject = scim_path(&user.mount);
    let user_name = user.attributes.user_name.clone();
    let logins = people.iter().filter_map(|person| login_at(state, person, &user.mount));
    let logins: Vec<&str> = logins.take(NAMED_MAX).map(PrincipalName::as_str).collect();
    let text = format!(
        "Nobody was disabled: the identity provider reported that {user_name} has left, but it is ambiguous who that is. Run \
         `holdfast offboard LOGIN --revoke` for the right one, and map externalId to the subject. Candidates: {}",
        logins.join(", ")
    );
    let raised = alert(state, AlertKind::Offboarding, Severity::Critical, &format!("{subject} {user_name}"), text);
    std::iter::once(to_event(ScimEvent::Ambiguous { subject, user_name })).chain(raised).collect()
}

/// Even the last administrator is disabled: a leaver must not keep every permission because nobody else has them.
fn last_administrator_alert(ctx: &RequestContext<'_>, person: &Leaver) -> Option<Event> {
    let state = ctx.state;
    let login = person.principals.first().filter(|_| state.are_last_administrators(&person.principals, ctx.context.stamp))?;
    let text = format!(
        "{} has left, and no other administrator is a local user or has a valid token. If none can log in, create a root token \
         with `holdfast operator root`.",
        state.label(login)
    );
    alert(state, AlertKind::Offboarding, Severity::Critical, "the last administrator", text)
}
