//! The leader's task: sends reminders, records the end of requests and cleans up. An expired grant is refused even without it.

use crate::feature::FeatureContext;
use node_core::engine::{Engine, View};
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::break_glass::BreakGlassSystemCommand;
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use std::time::Duration;

const ADVANCE: PeriodicTask = PeriodicTask {
    name: "break-glass",
    period: Duration::from_secs(1),
    failed: "a step of a break-glass request could not be recorded",
};

pub(super) async fn advance_requests(FeatureContext { services, replica, clock, .. }: FeatureContext) {
    let plan = move |_: &Engine, view: &View| -> Vec<AreaSystemCommand> {
        let due = view.state.break_glass_due(clock.log_time(&view.state));
        due.take(STEPS_MAX).map(|id| AreaSystemCommand::BreakGlass(BreakGlassSystemCommand::Advance { id })).collect()
    };
    run_periodically(services.engine.clone(), replica, ADVANCE, plan).await;
}
