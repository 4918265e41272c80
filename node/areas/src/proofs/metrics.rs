//! Metrics of checkpoints. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use super::witnesses::last_cosigned;
use node_domain::State;
use node_domain::areas::proofs::SignedCheckpoint;
use node_domain::ids::Stamp;
use node_services::prometheus::{Metric, counter, gauge};
use proto_proof::Witness;

pub(super) const METRICS: &[Metric] = &[
    gauge("holdfast_checkpoint_age_seconds", "", "Time since the newest signed checkpoint of the journal"),
    gauge("holdfast_checkpoint_unsigned_records", "", "Audit records after the newest signed checkpoint"),
    gauge(
        "holdfast_checkpoint_unwitnessed_records",
        "witness",
        "Audit records after the newest checkpoint that a witness has cosigned",
    ),
    counter("holdfast_checkpoint_hashed_records_total", "", "Audit records that this node has added to the Merkle tree"),
    counter(
        "holdfast_checkpoint_publications_total",
        "destination, result",
        "Attempts to publish a checkpoint; result: ok or failed",
    ),
];

pub(super) fn update_gauges(state: &State, witnesses: &[Witness], now: Stamp) {
    for witness in witnesses {
        let records = state.revision().0.saturating_sub(last_cosigned(state, witness).map_or(0, SignedCheckpoint::last));
        ::metrics::gauge!("holdfast_checkpoint_unwitnessed_records", "witness" => witness.name.clone()).set(records as f64);
    }
    let Some(latest) = state.areas().proofs.latest() else { return };
    ::metrics::gauge!("holdfast_checkpoint_age_seconds").set(now.as_ms().saturating_sub(latest.at.as_ms()) as f64 / 1000.0);
    ::metrics::gauge!("holdfast_checkpoint_unsigned_records").set(state.revision().0.saturating_sub(latest.last()) as f64);
}
