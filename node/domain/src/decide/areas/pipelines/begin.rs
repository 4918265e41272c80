//! Opening a run. Each identity token opens one.

use super::to_event;
use crate::areas::pipelines::{BeginRun, Pipeline, PipelinesEvent, Run, run_path};
use crate::decide::identity::admit;
use crate::decide::{CommandReply, Context, DecideResult};
use crate::event::Event;
use crate::ids::{Accessor, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, Token, TokenLimits, is_within};
use std::sync::Arc;

pub(in crate::decide) fn begin(state: &State, context: &Context, request: &BeginRun) -> DecideResult {
    let pipelines = &state.areas.pipelines;
    let name = &request.pipeline;
    let now = context.stamp;
    let pipeline = pipelines.get(name).ok_or_else(|| Rejection::NotLoggedIn(format!("pipeline {name} does not exist")))?;
    if pipeline.version != request.version {
        return Err(Rejection::outdated(format!("pipeline {name}"), pipeline.version, request.version));
    }
    let (identity, job) = request.verdict.clone().map_err(Rejection::NotLoggedIn)?;
    if state.areas.offboarding.is_pipeline_paused(name.as_str()) {
        return Err(Rejection::NotLoggedIn(format!(
            "pipeline {name} was paused by an offboarding: review it, and write it again with `holdfast pipeline put`"
        )));
    }
    if !is_within(&pipeline.networks, context.address) {
        return Err(Rejection::NotLoggedIn(format!("pipeline {name} does not accept jobs from this address")));
    }
    if let Some(run) = pipelines.opened_by(&identity) {
        // Only the job that opened the run can name its token. It asks again because the response was lost.
        if run.token == Accessor::from_hash(&request.token) && run.end.is_none() {
            let subject = run_path(run.id);
            return Ok((
                vec![Event::Observed { operation: Operation::PipelineBegin, environment: None, subject }],
                CommandReply::Done,
            ));
        }
        return Err(Rejection::NotLoggedIn(format!(
            "the identity token has already opened run {}, and each opens only one. For several steps, use `holdfast pipeline begin`",
            run.id
        )));
    }
    // Check the expiry again by the cluster's clock: the receiving node's may differ. A run can be evicted once its identity
    // token expires, after which a replay would go undetected.
    if identity.expires <= context.clock {
        return Err(Rejection::NotLoggedIn("the identity token has expired".to_owned()));
    }
    if request.heartbeat_ms != 0 && request.heartbeat_ms < limits::PIPELINE_TTL_MS_MIN {
        return Err(Rejection::invalid("the heartbeat timeout must be at least 1 second"));
    }
    let replaces = run_to_evict(state, pipeline, context)?;
    let id = state.revision.0 + 1;
    let token = run_token(pipeline, request, now);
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
    let began = to_event(PipelinesEvent::Began { subject: run_path(id), run: Arc::new(run), replaces });
    Ok((std::iter::once(began).chain(admit(state, context, token)?).collect(), CommandReply::Done))
}

/// The run to evict if the table is full. Its access must be revoked, and its identity token must have expired.
fn run_to_evict(state: &State, pipeline: &Pipeline, context: &Context) -> Result<Option<u64>, Rejection> {
    let pipelines = &state.areas.pipelines;
    let name = &pipeline.name;
    let max = limits::PIPELINE_OPEN_RUNS_MAX;
    if state.has_logins(&pipeline.principal(), max, context.stamp) {
        return Err(Rejection::Limit(format!("pipeline {name} has reached the limit of {max} running or held runs: end some")));
    }
    let max = limits::PIPELINE_RUNS_MAX;
    if pipelines.runs().len() < max {
        return Ok(None);
    }
    let oldest = pipelines.runs().find(|run| run.revoked.is_some() && run.identity.expires <= context.retention);
    let full = || Rejection::Limit(format!("the limit of {max} runs with unexpired identity tokens is reached: try again later"));
    Ok(Some(oldest.ok_or_else(full)?.id))
}

fn run_token(pipeline: &Pipeline, request: &BeginRun, now: Stamp) -> Token {
    let renewal_ms = request.heartbeat_ms.min(pipeline.ttl_ms);
    Token {
        hash: request.token,
        accessor: Accessor::from_hash(&request.token),
        principal: pipeline.principal(),
        policies: std::iter::once(pipeline.policy_name()).chain(pipeline.policies.iter().cloned()).collect(),
        roles: Vec::new(),
        created: now,
        created_by: pipeline.principal(),
        login: Login::Jwt,
        mfa: false,
        expires: Some(now.plus_ms(if renewal_ms == 0 { pipeline.ttl_ms } else { renewal_ms })),
        terms: TokenLimits {
            renewal_ms,
            // Only a hold goes beyond the TTL: renewals stop at the end of the run.
            expires_latest: Some(now.plus_ms(pipeline.ttl_ms + pipeline.hold_ms)),
            networks: pipeline.networks.clone(),
            environments: vec![pipeline.environment.clone()],
            ..TokenLimits::default()
        },
    }
}
