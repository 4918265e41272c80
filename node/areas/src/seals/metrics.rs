//! Metrics of the seals.

use node_services::prometheus::{Metric, gauge};

pub(super) const METRICS: &[Metric] =
    &[gauge("holdfast_seal_kms_failing", "", "KMS keys that did not open the seal at this node's last test")];

pub(super) fn set_failing(count: usize) {
    metrics::gauge!("holdfast_seal_kms_failing").set(count as f64);
}
