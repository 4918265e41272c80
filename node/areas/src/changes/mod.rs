//! Background tasks and metrics of change requests. The gRPC service is in `node-services`, because it shares parsers with the
//! direct write handlers.

mod metrics;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use node_core::engine::{Engine, View};
use node_domain::State;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::changes::{ChangeRequest, ChangesSystemCommand};
use node_domain::ids::Stamp;
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use node_services::prometheus::Metric;
use std::time::Duration;

const TASK: PeriodicTask = PeriodicTask {
    name: "changes",
    period: Duration::from_secs(5),
    failed: "a change request could not be expired or re-encrypted",
};

pub(crate) struct Changes(FeatureContext);

impl Feature for Changes {
    fn new(context: &FeatureContext) -> Changes {
        Changes(context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        let services = self.0.services.clone();
        let steps = move |engine: &Engine, view: &View| plan(engine, &view.state, services.authn.clock.log_time(&view.state));
        vec![
            Box::pin(run_periodically(self.0.services.engine.clone(), self.0.replica.clone(), TASK, steps)),
            Box::pin(metrics::update_gauges(self.0.services.clone())),
        ]
    }
}

fn plan(engine: &Engine, state: &State, now: Stamp) -> Vec<AreaSystemCommand> {
    let unclosed = state.areas().changes.requests().filter(|request| request.closure.is_none());
    let steps = unclosed.flat_map(|request| {
        if request.is_open(now) { rewraps(engine, state, request) } else { vec![ChangesSystemCommand::Expire { id: request.id }] }
    });
    steps.take(STEPS_MAX).map(AreaSystemCommand::Changes).collect()
}

/// Moves pending values to the newest key of their environment, so that the older one can be retired.
fn rewraps(engine: &Engine, state: &State, request: &ChangeRequest) -> Vec<ChangesSystemCommand> {
    let env = state.unsealed_environments().find(|env| request.change.environment() == Some(&env.metadata.name));
    let (Some(env), id) = (env, request.id) else { return Vec::new() };
    let older = state.areas().changes.values(id).filter(|(_, value)| value.seal.key_version < env.metadata.newest_key());
    let steps = older.filter_map(|(item, value)| {
        let rewrapped = engine.barrier.rewrap(&env.metadata, &value.seal, value.payload.as_ref()?);
        let rewrapped = rewrapped.inspect_err(|why| tracing::warn!(request = id, %why, "a pending value cannot be decrypted"));
        Some(ChangesSystemCommand::Rewrap { id, item, sealed: Box::new(rewrapped.ok()??) })
    });
    steps.collect()
}
