//! The leader records the end of runs with an expired token. They lose access on expiry even without this task.

use crate::feature::FeatureContext;
use node_core::engine::{Engine, View};
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::pipelines::PipelinesSystemCommand;
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use std::time::Duration;

const EXPIRE: PeriodicTask =
    PeriodicTask { name: "pipelines", period: Duration::from_secs(1), failed: "the end of a pipeline run could not be recorded" };

pub(super) async fn expire_runs(FeatureContext { services, replica, clock, .. }: FeatureContext) {
    let plan = move |_: &Engine, view: &View| -> Vec<AreaSystemCommand> {
        let expired = view.state.expired_pipeline_runs(clock.log_time(&view.state));
        expired.take(STEPS_MAX).map(|id| AreaSystemCommand::Pipelines(PipelinesSystemCommand::Expire { id })).collect()
    };
    run_periodically(services.engine.clone(), replica, EXPIRE, plan).await;
}
