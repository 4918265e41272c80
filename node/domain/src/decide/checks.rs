//! The checks around every command, whether it is sent alone, or is a step of a batch or of a change request.
//!
//! A handler checks the capabilities that its command needs. Any other check belongs into one of the two lists here, so that
//! wrapping a command in another one cannot skip it.

use super::{DecideResult, RequestContext, areas, dispatch, login_settings, new_names};
use crate::command::Command;
use crate::event::Event;
use crate::rejection::Rejection;

/// The checks that look at the command itself.
pub(super) fn check_command(ctx: &RequestContext<'_>, command: &Command) -> Result<(), Rejection> {
    areas::protection::check_not_suspended(ctx, command)?;
    ctx.check_within_scope(command)?;
    areas::acl::check_command(ctx, command)
}

/// The checks that look at the records of a decision, and that no approval lifts.
pub(super) fn check_effects(ctx: &RequestContext<'_>, events: &[Event]) -> Result<(), Rejection> {
    areas::acl::check_effects(ctx, events)?;
    login_settings::check_effects(ctx, events)?;
    areas::break_glass::check_effects(ctx, events)?;
    areas::pipelines::check_effects(ctx, events)?;
    areas::stores::check_effects(ctx, events)?;
    new_names::check(ctx.state, events)
}

/// Decides a command that is part of another. Its records are checked with those of the whole decision.
pub(super) fn decide_step(ctx: &RequestContext<'_>, command: Command) -> DecideResult {
    check_command(ctx, &command)?;
    dispatch(ctx, command)
}
