//! Metrics of the access inventory.

use node_services::counted::{Metric, counter};

pub(super) const METRICS: &[Metric] = &[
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
