//! Metrics of people. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use crate::feature::FeatureContext;
use node_services::prometheus::{Metric, gauge};
use std::time::Duration;

/// Counting looks at all people, and their number changes slowly.
const UPDATE_PERIOD: Duration = Duration::from_secs(60);

pub(super) const METRICS: &[Metric] = &[gauge(
    "holdfast_likely_duplicates",
    "",
    "Pairs of logins that probably belong to one person, and that nobody has linked or separated",
)];

pub(super) async fn update_gauges(context: FeatureContext) {
    loop {
        let view = context.services.view();
        if let Ok(count) = raft::offload(move || view.state.duplicates().len()).await {
            ::metrics::gauge!("holdfast_likely_duplicates").set(count as f64);
        }
        tokio::time::sleep(UPDATE_PERIOD).await;
    }
}
