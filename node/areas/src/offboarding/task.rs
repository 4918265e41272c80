//! The leader's task: records when a leaver has no usable credential any more.

use crate::feature::FeatureContext;
use node_core::engine::{Engine, View};
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::offboarding::OffboardingSystemCommand;
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const END_ACCESS: PeriodicTask = PeriodicTask {
    name: "offboarding",
    period: Duration::from_secs(1),
    failed: "the end of a leaver's access could not be recorded",
};
/// Each check is a pass over all tokens. So a leaver is checked in every run only for this long.
const RECENT_MS: u64 = 10 * 60 * 1000;
/// After that, they are checked once in this many runs.
const RUNS_PER_LATE_CHECK: u64 = 60;

pub(super) async fn record_ended_access(FeatureContext { services, replica, clock, .. }: FeatureContext) {
    let runs = Arc::new(AtomicU64::new(0));
    let plan = move |_: &Engine, view: &View| -> Vec<AreaSystemCommand> {
        let state = &view.state;
        let now = clock.log_time(state);
        let checks_all = runs.fetch_add(1, Ordering::Relaxed).is_multiple_of(RUNS_PER_LATE_CHECK);
        let due = state.areas().offboarding.leavers_with_access().filter(|(_, left)| checks_all || now < left.plus_ms(RECENT_MS));
        let ended = due.filter(|(login, _)| !state.has_usable_credential(&state.leaver(login), now)).take(STEPS_MAX);
        let commands = ended.map(|(login, _)| OffboardingSystemCommand::EndAccess { principal: login.clone() });
        commands.map(AreaSystemCommand::Offboarding).collect()
    };
    run_periodically(services.engine.clone(), replica, END_ACCESS, plan).await;
}
