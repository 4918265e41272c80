//! Stores a provider's users. `POST`, `PUT`, `PATCH` and `DELETE` all end in `write`, so that none of them leaves a session behind.

use super::drafts::{self, Draft};
use super::{access, reactivation, to_event};
use crate::areas::scim::{Deactivation, MatchKind, ScimEvent, ScimId, ScimUser, UserAttributes, UserWrite, scim_path};
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::limits;
use crate::rejection::Rejection;
use crate::state::State;
use std::sync::Arc;

pub(super) fn write(ctx: &RequestContext<'_>, mount: &str, id: ScimId, write: &UserWrite) -> DecideResult {
    let state = ctx.state;
    let Draft { mut user, previous, forgotten } = drafts::draft(ctx, mount, id, write)?;
    user.modified = ctx.context.stamp;
    let forget =
        |old: &ScimUser| ScimEvent::UserForgotten { subject: scim_path(&old.mount), mount: old.mount.clone(), id: old.id };
    let mut events: Vec<Event> = forgotten.map(forget).map(to_event).into_iter().collect();
    let is_deactivation = write.is_deactivation() || user.attributes.active == Some(false);
    if is_deactivation {
        let was_active = previous.is_some_and(|previous| previous.deactivation.is_none());
        events.extend(access::deactivate(ctx, &mut user, was_active)?);
        // The logins of all these names have just ended.
        let surplus = user.former_names.len().saturating_sub(limits::SCIM_FORMER_NAMES_MAX);
        user.former_names.drain(..surplus);
    } else {
        check_token_is_trusted(ctx, &user, previous)?;
        forget_unused_names(state, &mut user)?;
    }
    if let Some(previous) = previous.filter(|previous| is_taken_over(previous, &user)) {
        reactivation::keep_former_holders_out(state, &mut user);
        events.extend(former_holder(ctx, previous).map(put));
    }
    // An unassigned `active` changes nothing: only an explicit `true` may restore access.
    if !is_deactivation && user.attributes.active == Some(true) {
        events.extend(reactivation::reactivate(state, &mut user));
    }
    Ok((std::iter::once(put(user)).chain(events).collect(), CommandReply::Done))
}

/// A leaver who has seen the provider's token must not use it to admit anyone, or to shield a login from its user's deactivation.
fn check_token_is_trusted(ctx: &RequestContext<'_>, user: &ScimUser, previous: Option<&ScimUser>) -> Result<(), Rejection> {
    let state = ctx.state;
    if !state.areas.scim.owns(ctx.token) || !state.has_creator_left(ctx.token) {
        return Ok(());
    }
    let has_new_names = previous.is_none_or(|previous| !previous.attributes.keys().eq(user.attributes.keys()));
    let action = if user.deactivation.is_some() {
        "reactivate a user, or change an inactive one"
    } else if has_new_names && state.people_matching(user, true).iter().any(|found| found.is_shared) {
        "give a user the login of another"
    } else {
        return Ok(());
    };
    Err(Rejection::invalid(format!(
        "the creator of this SCIM token has left, so it cannot {action}: replace it with `holdfast scim enable {}`",
        user.mount
    )))
}

/// Keeps the former names within their limit. A name is never dropped while a deactivation needs it to find a login.
fn forget_unused_names(state: &State, user: &mut ScimUser) -> Result<(), Rejection> {
    while user.former_names.len() > limits::SCIM_FORMER_NAMES_MAX {
        let is_unused = |name: &String| {
            let alone = ScimUser { attributes: UserAttributes::default(), former_names: vec![name.clone()], ..user.clone() };
            let matches = state.people_matching(&alone, true);
            !matches.iter().flat_map(|found| &found.person.principals).any(|login| state.can_log_in(login))
        };
        let Some(oldest) = user.former_names.iter().position(is_unused) else {
            let max = limits::SCIM_FORMER_NAMES_MAX;
            return Err(Rejection::Limit(format!("this user has stood for {max} enabled logins: offboard some of them")));
        };
        user.former_names.remove(oldest);
    }
    Ok(())
}

/// Whether a deactivated user has got another external id, which makes it another person.
fn is_taken_over(previous: &ScimUser, user: &ScimUser) -> bool {
    let old_id = &previous.attributes.external_id;
    user.deactivation.is_some() && !old_id.is_empty() && *old_id != user.attributes.external_id
}

/// A deleted user that refuses the first login of the former holder. One who has logged in is blocked by their entity instead.
fn former_holder(ctx: &RequestContext<'_>, previous: &ScimUser) -> Option<ScimUser> {
    let scim = &ctx.state.areas.scim;
    let old_id = &previous.attributes.external_id;
    let is_blocked = ctx.state.people_matching(previous, true).iter().any(|found| found.kind == MatchKind::ExternalId)
        || scim.named(&previous.mount, old_id).any(|other| other.is_deleted && other.attributes.external_id == *old_id);
    let at = previous.deactivation.as_ref().map_or(ctx.context.stamp, |left| left.at);
    (!is_blocked && scim.users().len() < limits::SCIM_USERS_MAX).then(|| ScimUser {
        id: drafts::derived_id(ctx, previous.id),
        is_deleted: true,
        deactivation: Some(Deactivation { at, logins: Vec::new(), entities: Vec::new() }),
        ..previous.clone()
    })
}

fn put(user: ScimUser) -> Event {
    to_event(ScimEvent::UserPut { subject: scim_path(&user.mount), user: Arc::new(user) })
}
