//! Metrics of the access inventory.

use node_services::prometheus::{Metric, counter, gauge};

pub(super) const METRICS: &[Metric] = &[
    gauge("holdfast_access_baseline_seq", "", "The last audit record in the newest access baseline of this node"),
    counter(
        "holdfast_access_replayed_records_total",
        "",
        "Audit records that this node has replayed for questions about past access",
    ),
    counter(
        "holdfast_edits_total",
        "outcome, risky",
        "Edits with a report: applied, dry-run or unconfirmed, and whether they have risks",
    ),
];
