//! The rules of the area: deciding which logins are different people, and the records that accompany logins and changes of roles.

mod profiles;
mod provider_changes;
mod roles;

pub(in crate::decide) use profiles::{profile_records, refusal_record};
pub(in crate::decide) use provider_changes::{confirm_provider, describe_provider, provider_records};
pub(in crate::decide) use roles::role_record;

use crate::areas::credentials::NoRequest;
use crate::areas::people::{DistinctPair, PeopleCommand, PeopleEvent};
use crate::areas::{AreaEvent, Described};
use crate::decide::areas::administration::may_vouch;
use crate::decide::two_person::confirm_split;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::PrincipalName;
use crate::limits;
use crate::policy::Capability;
use crate::rejection::{Rejection, SYSTEM};
use crate::state::State;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &PeopleCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    match command {
        PeopleCommand::ListDuplicates => ctx.permit_system_read(Capability::Identities, &subject)?,
        PeopleCommand::ConfirmNoOwner { .. } if ctx.is_own_login() && may_vouch(ctx.state, ctx.token) => {}
        _ => ctx.permit_system(Capability::Identities, &subject).map(drop)?,
    }
    ctx.state.check_level(operation)?;
    let events = match command {
        PeopleCommand::ListDuplicates => vec![Event::Observed { operation, environment: None, subject }],
        PeopleCommand::MarkDistinct { names } => mark_distinct(ctx, names)?,
        PeopleCommand::ConfirmNoOwner { name } => ctx.confirm_no_owner(&main_login(ctx.state, name)?)?,
    };
    Ok((events, CommandReply::Done))
}

pub(super) fn system_command(_state: &State, _context: &Context, system_command: &NoRequest) -> DecideResult {
    match *system_command {}
}

fn mark_distinct(ctx: &RequestContext<'_>, names: &[String; 2]) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let one = main_login(state, &names[0])?;
    let other = main_login(state, &names[1])?;
    let subject = format!("{one} and {other}");
    if state.areas.entities.all_logins_of(&one).contains(&other) {
        return Err(Rejection::invalid(format!("{subject} are logins of one entity: unlink one of them first")));
    }
    check_impartial(ctx, [&one, &other], &subject)?;
    let is_new = state.areas.people.distinct_since(&one, &other).is_none();
    // Otherwise two logins could be declared distinct in advance, and given matching attributes later.
    if is_new && state.likeness(&one, &other).is_none() {
        return Err(Rejection::invalid(format!("{subject} count as different people already")));
    }
    if is_new && state.areas.people.distinct_count() >= limits::DISTINCT_PAIRS_MAX {
        return Err(Rejection::Limit(format!("the limit of {} such decisions is reached", limits::DISTINCT_PAIRS_MAX)));
    }
    let pair = Arc::new(DistinctPair { logins: DistinctPair::key(&one, &other), created: ctx.context.stamp });
    let marked = to_event(PeopleEvent::MarkedDistinct { subject, pair });
    Ok(std::iter::once(marked).chain(confirm_split(state, [&one, &other])?).collect())
}

/// The login with exactly this name, or else that of the person at a provider, whose evidence also covers the logins that it owns.
fn main_login(state: &State, name: &str) -> Result<PrincipalName, Rejection> {
    let exact = PrincipalName::parse(name.trim()).ok();
    if let Some(user) = exact.clone().filter(|login| state.source(login).is_some() && state.account(login).is_none()) {
        return Ok(state.owners(&user).pop().map_or(user, |owner| owner.login));
    }
    let logins = state.person_named(name)?.principals;
    let at_provider = || logins.iter().find(|login| state.account(login).is_some());
    let login = exact.and_then(|exact| logins.get(&exact)).or_else(at_provider).or(logins.first());
    login.cloned().ok_or_else(|| Rejection::not_found("a login of", name))
}

/// Rejects a caller who may own either login, so that they cannot declare their own second login to be another person.
fn check_impartial(ctx: &RequestContext<'_>, logins: [&PrincipalName; 2], subject: &str) -> Result<(), Rejection> {
    if ctx.state.is_impartial(ctx.token, logins) {
        return Ok(());
    }
    let why = "either of them could be using this token, so another administrator must decide with their own login".to_owned();
    Err(Rejection::Denied {
        principal: ctx.token.principal.to_string(),
        capability: "separate".to_owned(),
        subject: subject.to_owned(),
        environment: SYSTEM.to_owned(),
        why,
    })
}

fn to_event(event: PeopleEvent) -> Event {
    Event::Area(AreaEvent::People(event))
}
