//! Metrics of change requests. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use node_services::prometheus::{Metric, gauge};
use node_services::request::ServiceContext;
use std::sync::Arc;
use std::time::Duration;

const UPDATE_PERIOD: Duration = Duration::from_secs(5);

pub(super) const METRICS: &[Metric] = &[
    gauge("holdfast_change_requests_open", "", "Change requests that wait to be approved or applied"),
    gauge("holdfast_change_request_oldest_seconds", "", "Age of the oldest open change request; 0 if there is none"),
];

pub(super) async fn update_gauges(services: Arc<ServiceContext>) {
    loop {
        set_gauges(&services);
        tokio::time::sleep(UPDATE_PERIOD).await;
    }
}

fn set_gauges(services: &ServiceContext) {
    let view = services.view();
    let now = services.authn.clock.log_time(&view.state);
    let open: Vec<_> = view.state.areas().changes.requests().filter(|request| request.is_open(now)).collect();
    let oldest_ms = open.first().map_or(0, |oldest| now.as_ms().saturating_sub(oldest.created.as_ms()));
    ::metrics::gauge!("holdfast_change_requests_open").set(open.len() as f64);
    ::metrics::gauge!("holdfast_change_request_oldest_seconds").set(oldest_ms as f64 / 1000.0);
}
