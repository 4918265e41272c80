//! Metrics of pipelines. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use crate::feature::FeatureContext;
use node_domain::areas::pipelines::RunState;
use node_services::prometheus::{Metric, counter, gauge};
use std::time::Duration;

const UPDATE_PERIOD: Duration = Duration::from_secs(2);

pub(super) const METRICS: &[Metric] = &[
    gauge("holdfast_pipeline_runs_open", "state", "Pipeline runs that have access: running or held"),
    counter("holdfast_pipeline_begins_total", "result", "Requests for a pipeline run that this node answered: opened or refused"),
];

/// Updates the gauges on every node, so that alert rules do not depend on which node is the leader.
pub(super) async fn update_gauges(context: FeatureContext) {
    loop {
        let view = context.services.view();
        for state in [RunState::Running, RunState::Held] {
            let count = view.state.areas().pipelines.open_runs().filter(|run| run.state() == state).count();
            ::metrics::gauge!("holdfast_pipeline_runs_open", "state" => state.word()).set(count as f64);
        }
        drop(view);
        tokio::time::sleep(UPDATE_PERIOD).await;
    }
}
