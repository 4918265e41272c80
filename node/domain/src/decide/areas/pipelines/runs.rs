//! Records a run's deployments and completion, and holds a failed run (keeps its read access for a while). A run's access expires
//! with its token, without waiting for the leader's background task.

use super::step_event;
use crate::areas::pipelines::{Deployment, DeploymentResult, Outcome, PipelinesSystemCommand, Run, RunStep};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::IdentityEvent;
use crate::ids::Stamp;
use crate::limits;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::Token;

impl State {
    /// The runs whose token has expired or was revoked by `now`, without a record that says so.
    pub fn expired_pipeline_runs(&self, now: Stamp) -> impl Iterator<Item = u64> + '_ {
        self.areas.pipelines.open_runs().filter(move |run| valid_token(self, run, now).is_none()).map(|run| run.id)
    }
}

pub(in crate::decide::areas) fn system_command(
    state: &State,
    context: &Context,
    system_command: &PipelinesSystemCommand,
) -> DecideResult {
    let PipelinesSystemCommand::Expire { id } = system_command;
    let run =
        state.areas.pipelines.run(*id).filter(|run| run.revoked.is_none() && valid_token(state, run, context.stamp).is_none());
    Ok((
        revoke(state, run.ok_or_else(|| Rejection::not_found("expired pipeline run", id))?, RunStep::Expired),
        CommandReply::Done,
    ))
}

/// Finishes a run. Repeating this is not an error, because a job's clean-up step does not know whether an earlier step did it.
/// With `may_hold` false, a repeat releases a held run.
pub(super) fn end(ctx: &RequestContext<'_>, run: &Run, outcome: Outcome, may_hold: bool) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let now = ctx.context.stamp;
    if outcome == Outcome::Abandoned {
        return Err(Rejection::invalid("the outcome must be one of succeeded, failed, cancelled"));
    }
    if run.end.is_some() {
        return if may_hold { Ok(Vec::new()) } else { release(ctx, run) };
    }
    let hold_ms = state.areas.pipelines.get(&run.pipeline).map_or(0, |pipeline| pipeline.hold_ms);
    let held = valid_token(state, run, now).filter(|_| outcome == Outcome::Failed && may_hold && hold_ms > 0);
    let Some(token) = held else { return Ok(revoke(state, run, RunStep::Ended { outcome, expires: None })) };
    // The pipeline may have got a longer hold since the run began.
    let expires = now.plus_ms(hold_ms).min(token.terms.expires_latest.unwrap_or(now));
    let renewed = IdentityEvent::TokenRenewed { accessor: token.accessor, principal: token.principal.clone(), expires };
    Ok(vec![step_event(run.id, RunStep::Ended { outcome, expires: Some(expires) }), Event::Identity(renewed)])
}

pub(super) fn release(ctx: &RequestContext<'_>, run: &Run) -> Result<Vec<Event>, Rejection> {
    match (run.end, run.revoked) {
        (None, _) => Err(wrong_state(run, "held")),
        (Some(_), None) => Ok(revoke(ctx.state, run, RunStep::Released)),
        (Some(_), Some(_)) => Ok(Vec::new()),
    }
}

pub(super) fn record_deployment(ctx: &RequestContext<'_>, run: &Run, deployment: Deployment) -> Result<Vec<Event>, Rejection> {
    if run.end.is_some() {
        return Err(wrong_state(run, "running"));
    }
    if !(run.id + 1..=ctx.state.revision.0).contains(&deployment.record) {
        return Err(Rejection::invalid(format!("record {} was not written during run {}", deployment.record, run.id)));
    }
    match run.deployments.iter().find(|existing| existing.record == deployment.record) {
        Some(existing) if existing.result != DeploymentResult::Verifying => {
            Err(Rejection::Exists { what: "result of the deployment".into(), name: deployment.record.to_string() })
        }
        None if run.deployments.len() >= limits::PIPELINE_DEPLOYMENTS_MAX => {
            Err(Rejection::Limit(format!("a run has at most {} deployments", limits::PIPELINE_DEPLOYMENTS_MAX)))
        }
        _ => Ok(vec![step_event(run.id, RunStep::Deployed(deployment))]),
    }
}

/// The last step of a run, and the revocation of its token. Its leases are revoked with the token.
pub(super) fn revoke(state: &State, run: &Run, step: RunStep) -> Vec<Event> {
    let token = state.token_by_accessor(&run.token);
    let revoked = token.map(|token| Event::TokenRevoked { accessor: token.accessor, principal: token.principal.clone() });
    std::iter::once(step_event(run.id, step)).chain(revoked).collect()
}

fn valid_token<'a>(state: &'a State, run: &Run, now: Stamp) -> Option<&'a Token> {
    state.token_by_accessor(&run.token).filter(|token| token.is_valid_at(now))
}

fn wrong_state(run: &Run, expected: &str) -> Rejection {
    Rejection::invalid(format!("pipeline run {} is {}, not {expected}", run.id, run.state().word()))
}
