//! Metrics of audit streams and of the audit backup. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use node_services::prometheus::{Metric, counter, gauge};

pub(super) const METRICS: &[Metric] = &[
    gauge(
        "holdfast_audit_stream_lag_records",
        "kind",
        "Undelivered records of the audit stream of this kind that is furthest behind",
    ),
    gauge(
        "holdfast_audit_stream_lag_seconds",
        "kind",
        "Age of the oldest record that an audit stream of this kind has not delivered",
    ),
    gauge("holdfast_audit_streams_failing", "kind", "Audit streams whose receiver does not accept records"),
    counter("holdfast_audit_stream_records_total", "kind", "Records that this node sent to audit streams, including repeats"),
    gauge(
        "holdfast_audit_backup_lag_seconds",
        "",
        "On the leader, the time since all audit records were last in the backup store; 0 while copying keeps up",
    ),
];
