//! Granting policies and confirming logins. `requests` has the rules for doing so with a second person's approval.

mod confirmation;
mod consequences;
mod delegation;
mod edits;
mod grants;
mod holder;
pub(super) mod requests;

use crate::areas::administration::{AdministrationCommand, AdministrationEvent, AdministrationSystemCommand};
use crate::areas::{AreaEvent, Described as _};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::policy::Capability;
use crate::state::State;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &AdministrationCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    ctx.state.check_level(operation)?;
    ctx.permit_system(Capability::Identities, &subject).map_err(|denial| match command {
        AdministrationCommand::ListGrants => denial,
        _ => denial.with_detail("; to request it for your own login, add --propose"),
    })?;
    let events = match command {
        AdministrationCommand::Grant(grant) => grants::apply_directly(ctx, grant)?,
        AdministrationCommand::ListGrants => vec![Event::Observed { operation, environment: None, subject }],
        AdministrationCommand::Confirm(user) => confirmation::confirm_directly(ctx, user)?,
    };
    Ok((events, CommandReply::Done))
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &AdministrationSystemCommand) -> DecideResult {
    let AdministrationSystemCommand::Expire(record) = system_command;
    Ok((grants::expire(state, record, context.stamp)?, CommandReply::Done))
}

fn to_event(event: AdministrationEvent) -> Event {
    Event::Area(AreaEvent::Administration(event))
}
