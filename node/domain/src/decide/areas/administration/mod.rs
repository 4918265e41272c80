//! Granting policies and confirming logins. `requests` has the rules for doing so with a second person's approval.

mod confirmation;
mod consequences;
mod delegation;
mod edits;
mod grants;
mod holder;
pub(super) mod requests;

use crate::areas::administration::{AdministrationCommand, AdministrationEvent, AdministrationUpkeep};
use crate::areas::{AreaEvent, Described as _};
use crate::decide::{Answer, Context, Decided, Desk};
use crate::event::Event;
use crate::policy::Capability;
use crate::state::State;

pub(super) fn decide(desk: &Desk<'_>, command: &AdministrationCommand) -> Decided {
    let (operation, _, subject) = command.describe();
    desk.state.check_level(operation)?;
    desk.permit_system(Capability::Identities, &subject).map_err(|denial| match command {
        AdministrationCommand::ListGrants => denial,
        _ => denial.because("; to request it for your own login, add --propose"),
    })?;
    let events = match command {
        AdministrationCommand::Grant(grant) => grants::without_approval(desk, grant)?,
        AdministrationCommand::ListGrants => vec![Event::Observed { operation, environment: None, subject }],
        AdministrationCommand::Confirm(user) => confirmation::without_approval(desk, user)?,
    };
    Ok((events, Answer::Done))
}

pub(super) fn upkeep(state: &State, context: &Context, upkeep: &AdministrationUpkeep) -> Decided {
    let AdministrationUpkeep::Expire(record) = upkeep;
    Ok((grants::expire(state, record, context.stamp)?, Answer::Done))
}

fn recorded(event: AdministrationEvent) -> Event {
    Event::Area(AreaEvent::Administration(event))
}
