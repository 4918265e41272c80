//! The rules of posture reports, expiry, the PDCA cycle and maintenance announcements.
//!
//! | file | decides |
//! |---|---|
//! | `expiry` | whose owner is notified of a due date |
//! | `cycle` | the order of phases, and what the act phase keeps and escalates |
//! | `tasks` | who may allow an action, and how a task is started, confirmed and undone |
//! | `maintenance` | announcements |

mod cycle;
mod expiry;
mod maintenance;
mod tasks;

use crate::areas::posture::{Action, CycleStep, PdcaChange, PostureCommand, PostureEvent, PostureSystemCommand};
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::EnvironmentName;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &PostureCommand) -> DecideResult {
    use PostureCommand as C;
    let state = ctx.state;
    let posture = &ctx.state.areas.posture;
    permit(ctx, command)?;
    let changed = |event| Ok((vec![to_event(event)], CommandReply::Done));
    let environment = match command {
        C::SetExpiry(change) => return changed(PostureEvent::ExpirySet(Arc::new(posture.expiry().with_change(change)?))),
        C::SetPdca(change) => return changed(PostureEvent::PdcaSet(Arc::new(posture.pdca().with_change(change)?))),
        C::Cycle(step) => return cycle::advance(state, ctx.context, Some(&ctx.token.principal), step),
        C::Announce { text, starts, duration_ms, when } => {
            return maintenance::announce(ctx, text, *starts, *duration_ms, when);
        }
        C::CancelMaintenance { id } => return maintenance::cancel(ctx, *id),
        C::Report { environment } | C::ExpiryStatus { environment } => environment.clone(),
        C::Inspect { environment } => Some(environment.clone()),
        C::ReviewAccess { policy: Some(name) } if state.policy(name).is_none() => {
            return Err(Rejection::missing(ObjectKind::Policy, name));
        }
        C::ReadCycle { id } if *id != 0 && posture.cycle(*id).is_none() => {
            return Err(Rejection::missing(ObjectKind::PdcaCycle, id));
        }
        C::ReviewAccess { .. } | C::ReadCycle { .. } | C::ListCycles | C::ReadPdcaSettings | C::ListMaintenance => None,
    };
    environment.iter().try_for_each(|name| state.environment(name).map(drop))?;
    let (operation, _, subject) = command.describe();
    Ok((vec![Event::Observed { operation, environment, subject }], CommandReply::Done))
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &PostureSystemCommand) -> DecideResult {
    match system_command {
        PostureSystemCommand::RotateExpiring { .. } => {
            Err(Rejection::invalid("a due date replaces no value: only a schedule does"))
        }
        PostureSystemCommand::Notify { environment, owner, stage, secrets } => {
            expiry::notify(state, context, environment, owner, *stage, secrets)
        }
        PostureSystemCommand::Cycle(step) => cycle::advance(state, context, None, step),
    }
}

/// Checks the permission of a command, also when it is repeated.
pub(super) fn permit(ctx: &RequestContext<'_>, command: &PostureCommand) -> Result<(), Rejection> {
    use PostureCommand as C;
    if let C::Inspect { environment } = command {
        return permit_inspection(ctx, environment);
    }
    let (operation, _, subject) = command.describe();
    if let Some(capability) = operation.capability() {
        ctx.permit_system(capability, &subject)?;
    }
    match command {
        C::ReviewAccess { .. } => ctx.permit_system(Capability::Audit, "").map(drop),
        C::SetPdca(change) => widened_by(ctx.state, change).try_for_each(|action| tasks::permit(ctx, action)),
        C::Cycle(CycleStep::Plan { apply: true, allow, .. }) => allow.iter().try_for_each(|action| tasks::permit(ctx, *action)),
        C::Cycle(CycleStep::Do { id, .. }) => {
            let cycle = ctx.state.areas.posture.cycle(*id).filter(|cycle| !cycle.is_dry_run);
            cycle.iter().flat_map(|cycle| &cycle.granted).try_for_each(|action| tasks::permit(ctx, *action))
        }
        _ => Ok(()),
    }
}

fn permit_inspection(ctx: &RequestContext<'_>, environment: &EnvironmentName) -> Result<(), Rejection> {
    let permit = ctx.state.authorize_under(&ctx.access(), Capability::Read, environment, String::new());
    permit.map_err(|rejection| ctx.classify_denial(environment, "", rejection))?;
    ctx.state.keys.check_unsealed(environment)
}

/// The actions that a change allows or extends. A shorter idle time lets cycles revoke more tokens.
fn widened_by<'a>(state: &State, change: &'a PdcaChange) -> impl Iterator<Item = Action> + use<'a> {
    let is_shorter = change.unused_after_ms.is_some_and(|ms| ms < state.areas.posture.pdca().idle_ms_max());
    change.allow.iter().copied().chain(is_shorter.then_some(Action::RevokeUnusedToken))
}

fn to_event(event: PostureEvent) -> Event {
    Event::Area(AreaEvent::Posture(event))
}
