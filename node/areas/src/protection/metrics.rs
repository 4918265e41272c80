//! Metrics of detection and protection. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use crate::feature::FeatureContext;
use node_domain::areas::protection::Action;
use node_services::prometheus::{Metric, counter, gauge};
use std::time::Duration;

const UPDATE_PERIOD: Duration = Duration::from_secs(2);

pub(super) const METRICS: &[Metric] = &[
    counter(
        "holdfast_detection_records_total",
        "",
        "Audit records that the detector has examined while this node was the leader",
    ),
    counter("holdfast_detection_busy_microseconds_total", "", "Time that the detector has spent on reading and examining them"),
    counter("holdfast_detection_findings_total", "rule", "Findings in the audit log that this node has reported"),
    gauge("holdfast_detection_lag_records", "", "Audit records that the detector has yet to examine; 0 on followers"),
    gauge("holdfast_detection_memory_bytes", "", "Estimated memory of the detector; 0 on followers"),
    gauge("holdfast_protection_measures_active", "action", "Protective measures that apply now"),
];

/// Updates the gauges on every node, so that alert rules do not depend on which node is the leader.
pub(super) async fn update_gauges(context: FeatureContext) {
    loop {
        let view = context.services.view();
        let now = context.clock.log_time(&view.state);
        for action in Action::ALL {
            let count = view.state.areas().protection.active_measures(now).filter(|measure| measure.action == *action).count();
            ::metrics::gauge!("holdfast_protection_measures_active", "action" => action.word()).set(count as f64);
        }
        drop(view);
        tokio::time::sleep(UPDATE_PERIOD).await;
    }
}
