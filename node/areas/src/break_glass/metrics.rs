//! Metrics of break-glass. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use crate::feature::FeatureContext;
use node_domain::State;
use node_domain::areas::break_glass::Status;
use node_domain::ids::Stamp;
use node_services::prometheus::{Metric, gauge};
use std::time::Duration;

const UPDATE_PERIOD: Duration = Duration::from_secs(2);

pub(super) const METRICS: &[Metric] = &[
    gauge("holdfast_break_glass_requests", "state", "Break-glass requests that the cluster keeps, by state"),
    gauge("holdfast_break_glass_reviews_overdue", "", "Break-glass reviews that are overdue"),
    gauge(
        "holdfast_break_glass_exposures_open",
        "",
        "Secret versions that were read under a grant and are not yet rotated or replaced",
    ),
];

/// Updates the gauges on every node, so that alert rules do not depend on which node is the leader.
pub(super) async fn update_gauges(context: FeatureContext) {
    loop {
        let view = context.services.view();
        update(&view.state, context.clock.log_time(&view.state));
        drop(view);
        tokio::time::sleep(UPDATE_PERIOD).await;
    }
}

fn update(state: &State, now: Stamp) {
    let incidents = || state.areas().break_glass.incidents();
    let statuses: Vec<_> = incidents().map(|incident| state.break_glass_status(incident, now)).collect();
    for status in Status::ALL {
        let count = statuses.iter().filter(|other| *other == status).count();
        ::metrics::gauge!("holdfast_break_glass_requests", "state" => status.word()).set(count as f64);
    }
    let overdue = incidents().filter(|incident| state.is_review_overdue(incident, now)).count();
    ::metrics::gauge!("holdfast_break_glass_reviews_overdue").set(overdue as f64);
    let open: usize = incidents().map(|incident| state.open_exposures(incident)).sum();
    ::metrics::gauge!("holdfast_break_glass_exposures_open").set(open as f64);
}
