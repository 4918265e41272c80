//! Stores a provider's users. `POST`, `PUT`, `PATCH` and `DELETE` all end in `write`, so that none of them leaves a session behind.

use super::{access, to_event};
use crate::areas::scim::{AttributeChange, Scim, ScimEvent, ScimId, ScimUser, UserAttributes, UserWrite, scim_path};
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::limits;
use crate::rejection::Rejection;
use std::sync::Arc;

pub(super) fn write(ctx: &RequestContext<'_>, mount: &str, id: ScimId, write: &UserWrite) -> DecideResult {
    let scim = &ctx.state.areas.scim;
    let now = ctx.context.stamp;
    let stored = || scim.user(mount, id).ok_or_else(|| Rejection::not_found("SCIM user", "with this id"));
    let (mut user, replaced) = match write {
        UserWrite::Create(changes) => create(ctx, mount, id, changes)?,
        UserWrite::Update(changes) => (update(stored()?, changes)?, None),
        UserWrite::Delete => (ScimUser { is_deleted: true, ..stored()?.clone() }, None),
    };
    user.modified = now;
    check_unique(scim, &user)?;
    // An unassigned `active` changes nothing: only an explicit `true` may restore access.
    let effects = match user.attributes.active {
        Some(true) if !user.is_deleted => access::reactivate(ctx.state, &mut user),
        None if !user.is_deleted => Vec::new(),
        _ => match access::deactivate(ctx, &mut user)? {
            access::Outcome::Applied(events) => events,
            access::Outcome::Ambiguous(events) => return Ok((events, CommandReply::AMBIGUOUS)),
        },
    };
    let put = to_event(ScimEvent::UserPut { subject: scim_path(mount), user: Arc::new(user) });
    Ok((std::iter::once(put).chain(replaced).chain(effects).collect(), CommandReply::Done))
}

/// Returns the new user, and the event that removes a deleted one. The same external id is the same person, who has returned.
fn create(
    ctx: &RequestContext<'_>,
    mount: &str,
    id: ScimId,
    changes: &[AttributeChange],
) -> Result<(ScimUser, Option<Event>), Rejection> {
    let scim = &ctx.state.areas.scim;
    let attributes = changed(UserAttributes { active: Some(true), ..UserAttributes::default() }, changes)?;
    let external_id = &attributes.external_id;
    let earlier = scim.named(mount, external_id).find(|other| other.is_deleted && other.attributes.external_id == *external_id);
    let mut replaced = earlier;
    if earlier.is_none() && scim.users().len() >= limits::SCIM_USERS_MAX {
        let oldest = scim.users().filter(|other| other.is_deleted).min_by_key(|other| other.modified);
        let limit = || Rejection::Limit(format!("the limit of {} SCIM users is reached: delete some", limits::SCIM_USERS_MAX));
        replaced = Some(oldest.ok_or_else(limit)?);
    }
    let user = ScimUser {
        mount: mount.to_owned(),
        id,
        attributes,
        former_names: Vec::new(),
        created: ctx.context.stamp,
        modified: ctx.context.stamp,
        is_deleted: false,
        deactivation: earlier.and_then(|earlier| earlier.deactivation.clone()),
    };
    let forget =
        |old: &ScimUser| ScimEvent::UserForgotten { subject: scim_path(&old.mount), mount: old.mount.clone(), id: old.id };
    Ok((user, replaced.map(forget).map(to_event)))
}

fn update(stored: &ScimUser, changes: &[AttributeChange]) -> Result<ScimUser, Rejection> {
    let attributes = changed(stored.attributes.clone(), changes)?;
    let current: Vec<String> = attributes.keys().map(|key| key.to_lowercase()).collect();
    let mut former_names = Vec::new();
    for name in stored.former_names.iter().chain(stored.attributes.keys()).map(|name| name.to_lowercase()) {
        if !current.contains(&name) && !former_names.contains(&name) {
            former_names.push(name);
        }
    }
    former_names.drain(..former_names.len().saturating_sub(limits::SCIM_FORMER_NAMES_MAX));
    Ok(ScimUser { attributes, former_names, ..stored.clone() })
}

/// The messages quote no value, because a provider's mapping can put a password into any attribute.
fn changed(mut attributes: UserAttributes, changes: &[AttributeChange]) -> Result<UserAttributes, Rejection> {
    if changes.len() > limits::SCIM_CHANGES_MAX {
        return Err(Rejection::invalid(format!("a request can change at most {} attributes", limits::SCIM_CHANGES_MAX)));
    }
    changes.iter().for_each(|change| attributes.apply(change));
    attributes.emails.retain(|email| !email.value.is_empty());
    let problem = if attributes.user_name.trim().is_empty() {
        "userName is required".to_owned()
    } else if attributes.emails.len() > limits::SCIM_EMAILS_MAX {
        format!("a user can have at most {} email addresses", limits::SCIM_EMAILS_MAX)
    } else if attributes.texts().any(|text| text.len() > limits::SCIM_TEXT_BYTES_MAX) {
        format!("the value of an attribute can be at most {} bytes", limits::SCIM_TEXT_BYTES_MAX)
    } else if attributes.texts().any(|text| text.contains(char::is_control)) {
        "the value of an attribute cannot contain control characters".to_owned()
    } else {
        return Ok(attributes);
    };
    Err(Rejection::invalid(problem))
}

/// Refuses a repeated creation, which would otherwise leave two users for one person.
fn check_unique(scim: &Scim, user: &ScimUser) -> Result<(), Rejection> {
    let UserAttributes { user_name, external_id, .. } = &user.attributes;
    let others = |name: &str| scim.named(&user.mount, name).filter(|other| other.id != user.id && !other.is_deleted);
    let attribute = if user.is_deleted {
        return Ok(());
    } else if others(user_name).any(|other| other.attributes.user_name.to_lowercase() == user_name.to_lowercase()) {
        "userName"
    } else if others(external_id).any(|other| other.attributes.external_id == *external_id) {
        "externalId"
    } else {
        return Ok(());
    };
    Err(Rejection::Exists { what: "a SCIM user with this".into(), name: attribute.into() })
}
