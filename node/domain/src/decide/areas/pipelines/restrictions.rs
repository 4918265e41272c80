//! What no request may do to a pipeline's policy, and what a run may not do, whatever its policies allow.
//!
//! The check looks at the records that a request would write, so it covers every API.

use super::denied;
use crate::areas::AreaEvent;
use crate::areas::pipelines::Pipeline;
use crate::decide::RequestContext;
use crate::event::Event;
use crate::identity::IdentityEvent;
use crate::rejection::Rejection;

pub(in crate::decide) fn check_effects(ctx: &RequestContext<'_>, events: &[Event]) -> Result<(), Rejection> {
    let pipelines = &ctx.state.areas.pipelines;
    if pipelines.all().len() == 0 || matches!(events.first(), Some(Event::Area(AreaEvent::Pipelines(_)))) {
        return Ok(());
    }
    let own = pipelines.run_of_token(&ctx.token.accessor);
    for event in events {
        match event {
            Event::PolicyPut { name, .. } | Event::PolicyDeleted { name } => {
                if let Some(pipeline) = Pipeline::name_of_policy(name).filter(|pipeline| pipelines.get(pipeline).is_some()) {
                    let why =
                        format!("policy {name} is generated from pipeline {pipeline}: change it with `holdfast pipeline put`");
                    return Err(Rejection::invalid(why));
                }
            }
            Event::Identity(IdentityEvent::TokenRenewed { accessor, .. })
                if pipelines.run_of_token(accessor).is_some_and(|run| run.end.is_some()) =>
            {
                return Err(denied(
                    ctx,
                    "renew",
                    &accessor.to_string(),
                    "its pipeline run has failed, and a hold is never extended",
                ));
            }
            _ => {}
        }
        let why = match own {
            Some(_) if event.new_token().is_some() || is_wrapping(event) => {
                "a pipeline run cannot create tokens or wrap values, because their use would be missing from its records"
            }
            Some(run) if run.end.is_some() && !event.operation().is_allowed_on_hold() => {
                "the run has failed, and is held for reading only"
            }
            _ => continue,
        };
        return Err(Rejection::Denied {
            principal: ctx.token.principal.to_string(),
            capability: "perform".to_owned(),
            subject: event.operation().word().to_owned(),
            environment: "its run".to_owned(),
            why: why.to_owned(),
        });
    }
    Ok(())
}

fn is_wrapping(event: &Event) -> bool {
    matches!(event, Event::Identity(IdentityEvent::Wrapped { .. } | IdentityEvent::SecretWrapped { .. }))
}
