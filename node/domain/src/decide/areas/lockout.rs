//! The rules of the lockout period.

use crate::areas::credentials::NoRequest;
use crate::areas::lockout::{LockoutCommand, LockoutEvent};
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::limits;
use crate::rejection::Rejection;
use crate::state::State;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &LockoutCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    ctx.permit_system(super::required_capability(operation)?, &subject)?;
    let event = match *command {
        LockoutCommand::Read => Event::Observed { operation, environment: None, subject },
        LockoutCommand::Set { period_ms } => {
            let is_in_range = (limits::LOCKOUT_MS..=limits::LOCKOUT_MS_MAX).contains(&period_ms);
            if !is_in_range || !period_ms.is_multiple_of(60_000) {
                return Err(Rejection::invalid("the lockout period must be whole minutes, from 15 minutes to 24 hours"));
            }
            Event::Area(AreaEvent::Lockout(LockoutEvent::PeriodSet { period_ms }))
        }
    };
    Ok((vec![event], CommandReply::Done))
}

pub(super) fn system_command(_state: &State, _context: &Context, system_command: &NoRequest) -> DecideResult {
    match *system_command {}
}
