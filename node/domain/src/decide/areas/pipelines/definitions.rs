//! Writing and deleting pipelines. The author of a pipeline chooses who gets its access, so they must have all of that access.

use super::{proxies, runs, to_event};
use crate::areas::pipelines::{Outcome, Pipeline, PipelinesEvent, RunStep, pipeline_path};
use crate::decide::RequestContext;
use crate::decide::disclosure::Scope;
use crate::decide::quota;
use crate::event::Event;
use crate::ids::IdentityName;
use crate::limits;
use crate::policy::{Capability, Rule};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::sync::Arc;

pub(super) fn put(ctx: &RequestContext<'_>, pipeline: &Pipeline, proxy_names: &[IdentityName]) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let policy = pipeline.policy_name();
    pipeline.check(proxy_names)?;
    let rules = pipeline.rules()?;
    let folder_rules = rules.iter().map(|(_, rule)| Ok(rule.clone()));
    let all_rules = folder_rules.chain(proxy_names.iter().map(|name| proxies::rule(ctx, pipeline, name)));
    let (policy_events, _) = ctx.put_policy(policy.clone(), all_rules.collect::<Result<_, _>>()?)?;
    rules.iter().try_for_each(|(folder, rule)| check_author_access(ctx, pipeline, folder, rule))?;
    if !pipeline.policies.is_empty() {
        ctx.check_grants(&pipeline.policies, &[])?;
    }
    if !ctx.token.terms.environments.is_empty() && !ctx.token.terms.environments.contains(&pipeline.environment) {
        return Err(Rejection::invalid(format!("{} is not among the environments of the calling token", pipeline.environment)));
    }
    state.environment(&pipeline.environment)?;
    if pipeline.networks.len() > limits::NETWORKS_MAX {
        return Err(Rejection::invalid(format!("a pipeline is bound to at most {} networks", limits::NETWORKS_MAX)));
    }
    ctx.check_login_networks(&pipeline.networks)?;
    if state.areas.pipelines.get(&pipeline.name).is_none() {
        if state.policy(&policy).is_some() {
            return Err(Rejection::invalid(format!(
                "the pipeline would replace the existing policy {policy}: choose another name"
            )));
        }
        let all = state.areas.pipelines.all();
        let environment = &pipeline.environment;
        quota::PIPELINES.check(all.len(), environment, || all.filter(|other| other.environment == *environment).count())?;
    }
    let pipeline = Arc::new(Pipeline { version: ctx.seq(0).0, updated: ctx.context.stamp, ..pipeline.clone() });
    let put = to_event(PipelinesEvent::Put { subject: pipeline_path(pipeline.name.as_str()), pipeline });
    Ok(std::iter::once(put).chain(policy_events).collect())
}

pub(super) fn delete(ctx: &RequestContext<'_>, name: &IdentityName) -> Result<Vec<Event>, Rejection> {
    let pipelines = &ctx.state.areas.pipelines;
    let pipeline = pipelines.get(name).ok_or_else(|| Rejection::missing(ObjectKind::Pipeline, name))?;
    let deleted = to_event(PipelinesEvent::Deleted { subject: pipeline_path(name.as_str()), name: name.clone() });
    let mut events = vec![deleted, Event::PolicyDeleted { name: pipeline.policy_name() }];
    events.extend(cancel_runs(ctx.state, name));
    Ok(events)
}

/// Ends the access of all running and held runs of a pipeline.
pub(in crate::decide) fn cancel_runs(state: &State, name: &IdentityName) -> Vec<Event> {
    let cancelled = RunStep::Ended { outcome: Outcome::Cancelled, expires: None };
    let open = state.areas.pipelines.open_runs().filter(|run| run.pipeline == *name);
    open.flat_map(|run| runs::revoke(state, run, if run.end.is_some() { RunStep::Released } else { cancelled })).collect()
}

/// A run has no second factor and works at any hour, so access that the author has only under conditions is not enough.
fn check_author_access(ctx: &RequestContext<'_>, pipeline: &Pipeline, folder: &str, rule: &Rule) -> Result<(), Rejection> {
    let state = ctx.state;
    let environment = &pipeline.environment;
    for (capability, _) in Capability::ALL.into_iter().filter(|(capability, _)| rule.capabilities.has(*capability)) {
        state.authorize_all_under(&ctx.access(), capability, environment, folder)?;
        ctx.check_unconditional(capability, environment, Scope::Prefix(folder))?;
    }
    Ok(())
}
