//! Metrics of scans. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use node_services::prometheus::{Metric, counter};

pub(super) const METRICS: &[Metric] = &[counter(
    "holdfast_scan_matches_total",
    "confirmed",
    "Matches of stored values that scanners reported to this node; confirmed: yes or no",
)];
