//! What a provider's deactivation does to a person's access.

use super::{lost_notices, to_event};
use crate::areas::AreaEvent;
use crate::areas::entities::{Change, EntitiesEvent, EntityId};
use crate::areas::offboarding::Leaver;
use crate::areas::scim::{Deactivation, LoginKeys, ScimEvent, ScimUser};
use crate::decide::departure::DecidedBy;
use crate::decide::{RequestContext, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::identity::Issuer;
use crate::ids::PrincipalName;
use crate::rejection::Rejection;
use crate::state::State;

/// Ends the access of everyone for whom `user` has stood, and notes that in `user`. `was_active` is false for a user who is created
/// inactive.
pub(super) fn deactivate(ctx: &RequestContext<'_>, user: &mut ScimUser, was_active: bool) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let now = ctx.context.stamp;
    let matches = state.people_matching(user, was_active);
    let cause = format!("the identity provider of the mount {} reported that they have left", user.mount);
    let mut notices = Vec::new();
    let mut events = Vec::new();
    // Two matches can share an entity, so each departure sees the effects of the earlier ones.
    let mut after = state.clone();
    for found in &matches {
        // The leaver who has seen this token could otherwise lock the whole team out.
        if state.areas.scim.owns(ctx.token)
            && state.has_creator_left(ctx.token)
            && after.are_last_administrators(&found.person.principals, now)
        {
            return Err(Rejection::invalid(format!(
                "the creator of this SCIM token has left, so it cannot disable the last administrator: replace it with `holdfast scim enable {}`",
                user.mount
            )));
        }
        let ended = after.departure_by(DecidedBy::Provider, ctx.context, &found.person, &cause)?;
        after.fold_events(&ended, now, &ctx.token.principal)?;
        let is_ended_now = !ended.is_empty();
        events.extend(ended);
        let Some(login) = login_at(state, &found.person, &user.mount) else { continue };
        if is_ended_now || found.kind.is_present() {
            let had_ended = !is_ended_now && state.access_ended(login).is_some();
            notices.push(to_event(ScimEvent::Noticed { login: login.clone(), had_ended }));
        }
        if is_ended_now {
            events.extend(last_administrator_alert(ctx, &found.person));
        }
        if is_ended_now && found.is_contested {
            events.extend(lost_notices::contested(state, user, login));
        }
    }
    if events.is_empty() && user.deactivation.is_some() {
        return Ok(events);
    }
    if events.is_empty() && !matches.iter().any(|found| found.kind.is_present()) {
        events = lost_notices::unmatched(state, user, was_active);
    }
    let disabled: Vec<(EntityId, u64)> = events.iter().flat_map(disabled_entities).collect();
    let left = user.deactivation.get_or_insert(Deactivation { at: now, logins: Vec::new(), entities: Vec::new() });
    left.entities.retain(|(old, _)| disabled.iter().all(|(new, _)| new != old));
    left.entities.extend(disabled);
    left.logins = matches.iter().flat_map(|found| found.person.principals.iter().cloned()).collect();
    Ok([notices, events].concat())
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
