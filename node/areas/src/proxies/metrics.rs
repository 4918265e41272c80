//! Metrics of proxied calls. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use node_core::status::Code;
use node_services::prometheus::{Metric, counter, gauge, histogram};
use node_services::request::Reply;

/// From a server nearby to a language model that thinks for minutes.
const UPSTREAM_BUCKETS: [f64; 10] = [0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 5.0, 30.0, 120.0, 600.0];

pub(super) const METRICS: &[Metric] = &[
    counter("holdfast_proxy_calls_total", "outcome", "Recorded proxy calls of this node: answered, failed or cancelled"),
    counter("holdfast_proxy_busy_total", "", "Proxy calls refused because of `limits.proxy_calls_max`"),
    gauge("holdfast_proxy_open_calls", "", "Proxy calls that are running on this node"),
    counter("holdfast_proxy_bytes_total", "direction", "Body bytes of proxy calls: request or response"),
    counter("holdfast_proxy_echoes_total", "", "Responses of upstream servers in which the key was masked"),
    histogram(
        "holdfast_proxy_upstream_seconds",
        "",
        "Time until the headers of an upstream server's response",
        &UPSTREAM_BUCKETS,
    ),
];

/// Counts the outcome of a recorded call when it is dropped.
pub(super) struct Outcome(&'static str);

impl Outcome {
    /// A call that is dropped before it has an outcome was cancelled by its caller.
    pub(super) fn pending() -> Outcome {
        Outcome("cancelled")
    }

    /// Counts a call that failed between its record and its request.
    pub(super) fn count_failure() {
        drop(Outcome("failed"));
    }

    pub(super) fn set<T>(&mut self, result: &Reply<T>) {
        self.0 = match result {
            Ok(_) => "answered",
            Err(refused) if refused.code() == Code::Cancelled => "cancelled",
            Err(_) => "failed",
        };
    }
}

impl Drop for Outcome {
    fn drop(&mut self) {
        metrics::counter!("holdfast_proxy_calls_total", "outcome" => self.0).increment(1);
    }
}
