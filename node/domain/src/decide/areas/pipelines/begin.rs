//! Opening a run. Each identity token opens one.

use super::recorded;
use crate::areas::pipelines::{BeginRun, Pipeline, PipelinesEvent, Run, run_path};
use crate::decide::identity::admit;
use crate::decide::{Answer, Context, Decided};
use crate::event::Event;
use crate::ids::{Accessor, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, Terms, Token, is_within};
use std::sync::Arc;

pub(in crate::decide) fn begin(state: &State, context: &Context, asked: &BeginRun) -> Decided {
    state.check_level(Operation::PipelineBegin)?;
    let (known, name, now) = (&state.areas.pipelines, &asked.pipeline, context.stamp);
    let pipeline = known.get(name).ok_or_else(|| Rejection::NotLoggedIn(format!("pipeline {name} does not exist")))?;
    if pipeline.version != asked.version {
        let (found, expected) = (format!("v{}", pipeline.version), format!("v{}", asked.version));
        return Err(Rejection::Conflict { path: format!("pipeline {name}"), found, expected });
    }
    let (identity, job) = asked.verdict.clone().map_err(Rejection::NotLoggedIn)?;
    if state.areas.offboarding.is_pipeline_paused(name.as_str()) {
        return Err(Rejection::NotLoggedIn(format!(
            "pipeline {name} was paused by an offboarding: review it, and write it again with `holdfast pipeline put`"
        )));
    }
    if !is_within(&pipeline.networks, context.address) {
        return Err(Rejection::NotLoggedIn(format!("pipeline {name} does not accept jobs from this address")));
    }
    if let Some(run) = known.opened_by(&identity) {
        // Only the job that opened the run can name its token. It asks again because the response was lost.
        if run.token == Accessor::of(&asked.token) && run.end.is_none() {
            let subject = run_path(run.id);
            return Ok((vec![Event::Observed { operation: Operation::PipelineBegin, environment: None, subject }], Answer::Done));
        }
        return Err(Rejection::NotLoggedIn(format!(
            "the identity token has already opened run {}, and each opens only one. For several steps, use `holdfast pipeline begin`",
            run.id
        )));
    }
    // A run is forgotten only after this time, whatever the clock of the node that checked the token says.
    if identity.expires <= context.clock {
        return Err(Rejection::NotLoggedIn("the identity token has expired".to_owned()));
    }
    if asked.heartbeat_ms != 0 && asked.heartbeat_ms < limits::PIPELINE_TTL_MS_MIN {
        return Err(Rejection::invalid("the heartbeat timeout must be at least 1 second"));
    }
    let replaces = make_room(state, pipeline, context)?;
    let (id, token) = (state.revision.0 + 1, token(pipeline, asked, now));
    let run = Run {
        id,
        pipeline: name.clone(),
        environment: pipeline.environment.clone(),
        identity,
        job,
        token: token.accessor,
        begins: now,
        expires_latest: now.plus_ms(pipeline.ttl_ms),
        deployments: Vec::new(),
        end: None,
        revoked: None,
    };
    let began = recorded(PipelinesEvent::Began { subject: run_path(id), run: Arc::new(run), replaces });
    Ok((std::iter::once(began).chain(admit(state, context, token)?).collect(), Answer::Done))
}

/// The run to forget, if there is no room for another. It must be over, and its identity token must have expired.
fn make_room(state: &State, pipeline: &Pipeline, context: &Context) -> Result<Option<u64>, Rejection> {
    let (known, name) = (&state.areas.pipelines, &pipeline.name);
    let most = limits::PIPELINE_OPEN_RUNS_MAX;
    if state.has_logins(&pipeline.principal(), most, context.stamp) {
        return Err(Rejection::Limit(format!("pipeline {name} has reached the limit of {most} running or held runs: end some")));
    }
    let most = limits::PIPELINE_RUNS_MAX;
    if known.runs().len() < most {
        return Ok(None);
    }
    let oldest = known.runs().find(|run| run.revoked.is_some() && run.identity.expires <= context.retention);
    let full =
        || Rejection::Limit(format!("the limit of {most} runs with unexpired identity tokens is reached: try again later"));
    Ok(Some(oldest.ok_or_else(full)?.id))
}

fn token(pipeline: &Pipeline, asked: &BeginRun, now: Stamp) -> Token {
    let renewal_ms = asked.heartbeat_ms.min(pipeline.ttl_ms);
    Token {
        hash: asked.token,
        accessor: Accessor::of(&asked.token),
        principal: pipeline.principal(),
        policies: std::iter::once(pipeline.policy_name()).chain(pipeline.policies.iter().cloned()).collect(),
        roles: Vec::new(),
        created: now,
        created_by: pipeline.principal(),
        login: Login::Jwt,
        mfa: false,
        expires: Some(now.plus_ms(if renewal_ms == 0 { pipeline.ttl_ms } else { renewal_ms })),
        terms: Terms {
            renewal_ms,
            // Only a hold goes beyond the TTL: renewals stop at the end of the run.
            expires_latest: Some(now.plus_ms(pipeline.ttl_ms + pipeline.hold_ms)),
            networks: pipeline.networks.clone(),
            environments: vec![pipeline.environment.clone()],
            ..Terms::default()
        },
    }
}
