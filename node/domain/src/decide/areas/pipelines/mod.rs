//! The rules of CI pipelines.
//!
//! | file | decides |
//! |---|---|
//! | `definitions` | who may write a pipeline, and its generated policy |
//! | `proxies` | which proxies a pipeline may give its runs |
//! | `begin` | which job gets a run |
//! | `runs` | deployments, the end of a run, and its hold |
//! | `restrictions` | what a run may not do, whatever its policies allow |

mod begin;
mod definitions;
mod proxies;
mod restrictions;
mod runs;

pub(in crate::decide) use begin::begin;
pub(super) use definitions::cancel_runs;
pub(in crate::decide) use restrictions::check_effects;
pub(super) use runs::system_command;

use crate::areas::pipelines::{PipelinesCommand, PipelinesEvent, RunStep, run_path};
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};

pub(super) fn decide(ctx: &RequestContext<'_>, command: &PipelinesCommand) -> DecideResult {
    use PipelinesCommand as C;
    permit(ctx, command)?;
    let run = |id: &u64| ctx.state.areas.pipelines.run(*id).ok_or_else(|| Rejection::missing(ObjectKind::PipelineRun, id));
    let mut events = match command {
        C::Put { pipeline } => definitions::put(ctx, pipeline, &[])?,
        C::PutWithProxies { pipeline, proxies } => definitions::put(ctx, pipeline, proxies)?,
        C::Delete { name } => definitions::delete(ctx, name)?,
        C::End { id, outcome, may_hold } => runs::end(ctx, run(id)?, *outcome, *may_hold)?,
        C::Release { id } => runs::release(ctx, run(id)?)?,
        C::RecordDeployment { id, deployment } => runs::record_deployment(ctx, run(id)?, *deployment)?,
        C::ReadRun { id } => run(id).map(|_| Vec::new())?,
        C::List | C::ListRuns => Vec::new(),
    };
    if events.is_empty() {
        let (operation, _, subject) = command.describe();
        events.push(Event::Observed { operation, environment: None, subject });
    }
    Ok((events, CommandReply::Done))
}

/// Checks the permission of a command, also when it is repeated.
pub(super) fn permit(ctx: &RequestContext<'_>, command: &PipelinesCommand) -> Result<(), Rejection> {
    use PipelinesCommand as C;
    let own = ctx.state.areas.pipelines.run_of_token(&ctx.token.accessor).map(|run| run.id);
    let (_, _, subject) = command.describe();
    let capability = match command {
        C::End { id, .. } | C::Release { id } | C::RecordDeployment { id, .. } if own == Some(*id) => return Ok(()),
        C::RecordDeployment { .. } => {
            return Err(denied(ctx, "record a deployment of", &subject, "only the run's own token can"));
        }
        C::Put { .. } | C::PutWithProxies { .. } | C::List | C::Delete { .. } | C::End { .. } | C::Release { .. } => {
            Capability::Identities
        }
        C::ListRuns | C::ReadRun { .. } => Capability::Audit,
    };
    ctx.permit_system(capability, &subject).map(drop)
}

fn denied(ctx: &RequestContext<'_>, verb: &str, subject: &str, why: &str) -> Rejection {
    Rejection::Denied {
        principal: ctx.token.principal.to_string(),
        capability: verb.to_owned(),
        subject: subject.to_owned(),
        environment: "the system".to_owned(),
        why: why.to_owned(),
    }
}

fn to_event(event: PipelinesEvent) -> Event {
    Event::Area(AreaEvent::Pipelines(event))
}

fn step_event(id: u64, step: RunStep) -> Event {
    to_event(PipelinesEvent::Stepped { subject: run_path(id), id, step })
}
