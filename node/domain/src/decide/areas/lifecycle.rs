//! Lists people, sets their end dates, signs them out, and ends their access when the date has passed.

use crate::areas::entities::ENTITIES_FOLDER;
use crate::areas::lifecycle::{LifecycleCommand, LifecycleEvent, LifecycleSystemCommand, PersonKey};
use crate::areas::offboarding::Leaver;
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{Invite, Invitee, LoginSource, user_principal};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection, SYSTEM};
use crate::state::{State, person_keys};

type Events = Result<Vec<Event>, Rejection>;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &LifecycleCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    let events = match command {
        LifecycleCommand::List => {
            ctx.permit_system(Capability::Audit, "").or_else(|_| ctx.permit_system(Capability::Identities, ""))?;
            vec![Event::Observed { operation, environment: None, subject }]
        }
        LifecycleCommand::SetEndDate { name, ends } => set_end_date(ctx, name, *ends)?,
        LifecycleCommand::SignOut { name } => sign_out(ctx, name)?,
        LifecycleCommand::Invite { invite, ends, is_without_policy } => invite_user(ctx, invite, *ends, *is_without_policy)?,
    };
    Ok((events, CommandReply::Done))
}

pub(super) fn system_command(state: &State, context: &Context, command: &LifecycleSystemCommand) -> DecideResult {
    let LifecycleSystemCommand::End(key) = command;
    if state.areas.lifecycle.pending(key).is_none_or(|ends| context.stamp < ends) {
        return Err(Rejection::invalid("this end date has not passed, or was changed meanwhile"));
    }
    let person = state.person_with(key);
    let entity_name = || Some(state.areas.entities.entry(person.entity?)?.name().to_owned());
    let name = person.principals.first().map(ToString::to_string).or_else(entity_name).unwrap_or_default();
    let mut events = vec![to_event(LifecycleEvent::EndDateReached { name, keys: person_keys(&person) })];
    events.extend(state.departure_events(context, &person, "their end date has passed")?);
    Ok((events, CommandReply::Done))
}

fn set_end_date(ctx: &RequestContext<'_>, name: &PrincipalName, ends: Option<Stamp>) -> Events {
    let person = managed_person(ctx, name)?;
    let keys = person_keys(&person);
    let is_extended = ctx.state.pending_end(&keys).is_some_and(|old| ends.is_none_or(|new| old < new));
    if is_extended && !ctx.possible_callers().is_disjoint(&person.principals) {
        return Err(Rejection::Denied {
            principal: ctx.token.principal.to_string(),
            capability: "postpone the end date of".to_owned(),
            subject: name.to_string(),
            environment: SYSTEM.to_owned(),
            why: format!("{name} could be using this token, so another administrator must do that with their own login"),
        });
    }
    Ok(vec![end_date_event(ctx, name, keys, ends)?])
}

fn sign_out(ctx: &RequestContext<'_>, name: &PrincipalName) -> Events {
    // A child token may have been given to a program, which must not sign its creator out.
    let own = ctx.token.login.is_auth_method().then(|| ctx.state.listed_person(&ctx.token.principal, ctx.context.stamp));
    let is_own = own.flatten().is_some_and(|own| own.logins.contains(name));
    let person = if is_own { ctx.state.person_with(&PersonKey::Login(name.clone())) } else { managed_person(ctx, name)? };
    let logins = person.principals.into_iter().collect();
    Ok(vec![to_event(LifecycleEvent::SignedOut { name: name.to_string(), logins })])
}

fn invite_user(ctx: &RequestContext<'_>, invite: &Invite, ends: Option<Stamp>, is_without_policy: bool) -> Events {
    if !matches!(invite.invitee, Invitee::New { .. }) {
        return Err(Rejection::invalid("only an invitation of a new user can have an end date, or no policy"));
    }
    let (mut events, _) = ctx.invite(invite.clone(), is_without_policy)?;
    if ends.is_some() {
        let name = user_principal(&invite.name);
        // An entity that was prepared for this name ends with the user.
        if let Some((_, entity)) = ctx.state.areas.entities.entity_for(&name) {
            ctx.permit_system(Capability::Identities, &format!("{ENTITIES_FOLDER}{}", entity.name))?;
        }
        events.push(end_date_event(ctx, &name, vec![PersonKey::Login(name.clone())], ends)?);
    }
    Ok(events)
}

fn end_date_event(
    ctx: &RequestContext<'_>,
    name: &PrincipalName,
    keys: Vec<PersonKey>,
    ends: Option<Stamp>,
) -> Result<Event, Rejection> {
    let now = ctx.context.stamp;
    let lifecycle = &ctx.state.areas.lifecycle;
    if ends == Some(Stamp(0)) {
        return Err(Rejection::invalid("the end date is missing: give the time at which the person's access ends"));
    }
    if ends.is_some_and(|ends| ends <= now) {
        return Err(Rejection::invalid(
            "the end date has passed: to end a person's access now, use `holdfast offboard --revoke`",
        ));
    }
    if ends.is_some_and(|ends| ends > now.plus_ms(limits::END_DATE_MS_MAX)) {
        return Err(Rejection::invalid("the end date can be at most ten years from now"));
    }
    let added = keys.iter().filter(|key| ends.is_some() && lifecycle.pending(key).is_none()).count();
    if lifecycle.pending_count() + added > limits::END_DATES_MAX {
        return Err(Rejection::Limit(format!("the limit of {} end dates is reached: remove some", limits::END_DATES_MAX)));
    }
    Ok(to_event(LifecycleEvent::EndDateSet { name: name.to_string(), keys, ends }))
}

/// The person with this name, if the caller could disable each of their users and their entity.
fn managed_person(ctx: &RequestContext<'_>, name: &PrincipalName) -> Result<Leaver, Rejection> {
    let state = ctx.state;
    ctx.permit_system(Capability::Identities, name.as_str())?;
    let person = match state.leaver(name).entity {
        Some(id) => state.person_with(&PersonKey::Entity(id)),
        None if state.listed_person(name, ctx.context.stamp).is_some() => state.person_with(&PersonKey::Login(name.clone())),
        None => return Err(Rejection::missing(ObjectKind::Person, name)),
    };
    let is_user = |login: &&PrincipalName| matches!(state.identity.login_source(login), Some(LoginSource::User(_)));
    for user in person.principals.iter().filter(is_user) {
        ctx.permit_system(Capability::Identities, user.as_str())?;
    }
    if person.entity.is_some() || !is_user(&name) {
        let entity = person.entity.and_then(|id| state.areas.entities.entry(id)).map_or("", |entry| entry.name());
        ctx.permit_system(Capability::Identities, &format!("{ENTITIES_FOLDER}{entity}"))?;
    }
    Ok(person)
}

fn to_event(event: LifecycleEvent) -> Event {
    Event::Area(AreaEvent::Lifecycle(event))
}
