//! Metrics of checkpoints. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use node_domain::State;
use node_domain::ids::Stamp;
use node_services::counted::{Metric, counter, gauge};

pub(super) const METRICS: &[Metric] = &[
    gauge("holdfast_checkpoint_age_seconds", "", "Time since the newest signed checkpoint of the journal"),
    gauge("holdfast_checkpoint_unsigned_records", "", "Audit records after the newest signed checkpoint"),
    counter("holdfast_checkpoint_hashed_records_total", "", "Audit records that this node has added to the Merkle tree"),
    counter(
        "holdfast_checkpoint_publications_total",
        "destination, result",
        "Attempts to publish a checkpoint; result: ok or failed",
    ),
];

pub(super) fn update_gauges(state: &State, now: Stamp) {
    let Some(latest) = state.areas().proofs.latest() else { return };
    ::metrics::gauge!("holdfast_checkpoint_age_seconds").set(now.as_ms().saturating_sub(latest.at.as_ms()) as f64 / 1000.0);
    ::metrics::gauge!("holdfast_checkpoint_unsigned_records").set(state.revision().0.saturating_sub(latest.last()) as f64);
}
