//! Metrics of SSH. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use node_services::prometheus::{Metric, counter};

pub(super) const METRICS: &[Metric] =
    &[counter("holdfast_ssh_certificates_total", "kind", "SSH certificates that this node signed; kind: user or host")];
