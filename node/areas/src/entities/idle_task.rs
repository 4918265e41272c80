//! The leader's task that removes idle CI identities.

use crate::feature::FeatureContext;
use node_domain::areas::AreaSystemCommand;
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use std::time::Duration;

const TASK: PeriodicTask =
    PeriodicTask { name: "idle-identities", period: Duration::from_secs(10), failed: "idle CI identities were not removed" };

pub(super) async fn run(context: FeatureContext) {
    let FeatureContext { services, replica, clock, .. } = context;
    run_periodically(services.engine.clone(), replica, TASK, move |_, view| {
        let steps = view.state.idle_identity_steps(clock.times(&view.state));
        steps.into_iter().take(STEPS_MAX).map(AreaSystemCommand::Entities).collect()
    })
    .await;
}
