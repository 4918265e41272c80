//! Metrics of owners. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use crate::feature::FeatureContext;
use node_domain::State;
use node_domain::areas::offboarding::OwnerState;
use node_services::prometheus::{Metric, gauge};
use std::time::Duration;

const UPDATE_PERIOD: Duration = Duration::from_secs(10);

pub(super) const METRICS: &[Metric] = &[gauge(
    "holdfast_owned_objects",
    "owner",
    "Routes, stores, connections, schedules, pipelines and proxies that are not paused, by the state of their owner: active, disabled, deleted or unknown",
)];

/// Updates the gauges on every node, so that alert rules do not depend on which node is the leader.
pub(super) async fn update_gauges(context: FeatureContext) {
    loop {
        report(&context.services.view().state);
        tokio::time::sleep(UPDATE_PERIOD).await;
    }
}

fn report(state: &State) {
    let owners: Vec<OwnerState> =
        state.owned_objects().filter(|item| item.is_active).map(|item| state.owner_of(&item.id).1).collect();
    for wanted in OwnerState::ALL {
        let count = owners.iter().filter(|owner| *owner == wanted).count();
        ::metrics::gauge!("holdfast_owned_objects", "owner" => wanted.word()).set(count as f64);
    }
}
