//! The Prometheus metrics of this process. Label values come from fixed lists in the code, and are never paths or user names.

use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use std::sync::OnceLock;
use std::time::Duration;

/// How often histogram samples are drained into their buckets. They use memory until then.
const DRAIN_INTERVAL: Duration = Duration::from_secs(5);
/// Operation latency in seconds, from a write to a fast disk to a wait for an election.
const LATENCY_BUCKETS: [f64; 12] = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0];
/// Rotation lateness in seconds, up to one day.
const LATENESS_BUCKETS: [f64; 8] = [1.0, 5.0, 30.0, 60.0, 300.0, 3600.0, 21_600.0, 86_400.0];
const BATCH_BUCKETS: [f64; 9] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0];

/// The description of one metric.
pub struct Metric {
    name: &'static str,
    labels: &'static str,
    help: &'static str,
    kind: Kind,
}

enum Kind {
    Counter,
    Gauge,
    Histogram(&'static [f64]),
}

pub const fn counter(name: &'static str, labels: &'static str, help: &'static str) -> Metric {
    Metric { name, labels, help, kind: Kind::Counter }
}

pub const fn gauge(name: &'static str, labels: &'static str, help: &'static str) -> Metric {
    Metric { name, labels, help, kind: Kind::Gauge }
}

pub const fn histogram(name: &'static str, labels: &'static str, help: &'static str, buckets: &'static [f64]) -> Metric {
    Metric { name, labels, help, kind: Kind::Histogram(buckets) }
}

/// The source of `ops/docs/reference/metrics.md`. `cargo xtask verify` reports metrics that are emitted but missing here.
/// Released metrics are never removed.
const METRICS: &[Metric] = &[
    counter("holdfast_operations_total", "operation, refused", "Requests that were decided, by operation; refused: yes or no"),
    counter("holdfast_denials_total", "", "Those refused for lack of authentication or permission"),
    histogram(
        "holdfast_operation_seconds",
        "operation",
        "Time from submitting a request until its outcome is committed",
        &LATENCY_BUCKETS,
    ),
    counter("holdfast_operations_lost_total", "operation", "Requests without an outcome: no leader, or none in time"),
    counter("holdfast_http_requests_total", "code", "Answers to requests over plain HTTP, by status code"),
    counter("holdfast_throttled_total", "", "Requests refused by a rate limit"),
    counter("holdfast_logins_shed_total", "", "Logins refused because of overload"),
    counter("holdfast_refusals_unrecorded_total", "", "Refused unauthenticated requests that have no audit record of their own"),
    counter("holdfast_connections_refused_total", "", "Client connections refused at the connection limit"),
    counter("holdfast_requests_forwarded_total", "outcome", "Requests for another member's client port: sent or unreachable"),
    counter("holdfast_handshakes_failed_total", "", "Connections of clients whose TLS handshake failed"),
    counter("holdfast_streams_refused_total", "", "Streams refused because too many were open"),
    histogram("holdfast_batch_decisions", "", "Requests per Raft log entry", &BATCH_BUCKETS),
    gauge(
        "holdfast_backup_unsaved_seconds",
        "",
        "Age of the oldest change that the continuous backup has not saved; 0 if there is none",
    ),
    counter("holdfast_alert_deliveries_total", "outcome", "Alerts sent to a sink"),
    counter("holdfast_values_rewrapped_total", "", "Values re-encrypted with a new version of their environment's key"),
    counter(
        "holdfast_rotations_total",
        "outcome",
        "Automatic rotations by outcome: changed, failed (will be retried) or given-up",
    ),
    counter("holdfast_rotation_keys_total", "event", "Keys in targets that issue them: issued, revoked, or left to a person"),
    histogram(
        "holdfast_rotation_lateness_seconds",
        "",
        "Time from when a rotation was due until readers got the new value",
        &LATENESS_BUCKETS,
    ),
    counter(
        "holdfast_leases_total",
        "outcome",
        "Removals of database users after their lease ended: ended, or failed (will be retried)",
    ),
    counter("holdfast_damage_found_total", "part", "Damage found on this node's disk"),
    counter("holdfast_repairs_total", "part", "Damage that was repaired"),
    counter("holdfast_values_damaged_total", "", "Values that were damaged here and read from another node"),
    counter("holdfast_scrub_passes_total", "", "Completed integrity checks of the whole data directory"),
    counter("holdfast_scrub_bytes_total", "", "Bytes read by integrity checks"),
    gauge("holdfast_cache_bytes", "cache", "Memory of each cache: values, pages (an estimate), log or journal"),
    gauge("holdfast_cache_limit_bytes", "cache", "Each cache's share of `storage.cache_bytes`"),
    counter("holdfast_value_cache_misses_total", "", "Reads of a value that had to go to its database"),
    gauge("holdfast_open_databases", "", "Databases of environments and of the audit index that are open"),
    counter("holdfast_database_evictions_total", "", "Databases that were closed to stay within the cache budget"),
    gauge("holdfast_journal_verified_seq", "", "Newest record of the journal that was checked on this node's disk"),
    gauge("holdfast_journal_archived_seq", "", "Newest journal record that is archived in the backup store"),
    gauge("holdfast_journal_archive_faults", "", "Archived journal segments that this node has found missing or damaged"),
    gauge("holdfast_journal_unindexed_records", "", "Journal records that are not indexed yet; queries about them take longer"),
    gauge("holdfast_ready", "", "1 while the node answers requests"),
    gauge("holdfast_leader", "", "1 while the node is the leader"),
    gauge("holdfast_indicator_status", "indicator", "Each indicator of the node's health: 0 pass, 1 warn, 2 fail"),
    gauge(
        "holdfast_indicator_value",
        "indicator, unit",
        "The number behind an indicator: lag, free bytes, days left of a certificate, age of a snapshot …",
    ),
    gauge("holdfast_open_alerts", "kind, severity", "Alerts of the cluster that nobody has acknowledged (`holdfast alert ack`)"),
    gauge("holdfast_secrets", "", "Secrets in all environments, deleted ones too"),
    gauge("holdfast_secrets_unchanged", "days", "Secrets that have had the same value for so many days: 30, 90 or 365"),
    gauge(
        "holdfast_oldest_secret_timestamp_seconds",
        "",
        "When the oldest current value of a secret was written; looked for once a minute, NaN without secrets",
    ),
    gauge("holdfast_tokens", "", "Stored tokens, including expired ones"),
    gauge("holdfast_members", "", "Nodes that are members of the cluster, including learners"),
    gauge("holdfast_read_nodes", "", "Members that are read nodes"),
    gauge("holdfast_standbys", "", "Members that are standbys"),
    gauge("holdfast_standbys_in_sync", "", "Standbys that answer the leader and are less than 5 seconds behind"),
    gauge("holdfast_standby_lag_seconds", "", "The largest known lag of a standby: the age of the oldest entry that it lacks"),
    gauge("holdfast_term", "", "Current Raft term; each election starts a new one"),
    gauge("holdfast_log_committed_index", "", "Newest committed Raft log entry, as far as this node knows"),
    gauge("holdfast_log_applied_index", "", "Newest Raft log entry that this node has applied"),
    gauge("holdfast_log_size_bytes", "", "Size of the log on this node's disk"),
    gauge("holdfast_log_slowest_write_seconds", "", "Longest write to the Raft log since the last scrape"),
    counter("holdfast_log_syncs_total", "", "Syncs of the Raft log to disk"),
    counter("holdfast_log_written_bytes_total", "", "Bytes of entries that were written to the log"),
    gauge("process_resident_memory_bytes", "", "Memory that this process uses"),
    gauge("process_open_fds", "", "Files and connections that this process has open"),
    gauge("process_max_fds", "", "Limit on the files and connections that this process may have open"),
    counter("process_cpu_seconds_total", "", "CPU time that this process has used, in seconds"),
];

static EXPORTER: OnceLock<Option<PrometheusHandle>> = OnceLock::new();

/// Starts recording the metrics above and those of the features. Only the first call in a process has an effect.
pub fn install(feature_metrics: &[&'static Metric]) {
    EXPORTER.get_or_init(|| install_recorder(&METRICS.iter().chain(feature_metrics.iter().copied()).collect::<Vec<_>>()));
}

pub(crate) fn exporter() -> Option<&'static PrometheusHandle> {
    EXPORTER.get()?.as_ref()
}

fn install_recorder(all: &[&Metric]) -> Option<PrometheusHandle> {
    let mut builder = PrometheusBuilder::new();
    for Metric { name, kind, .. } in all {
        if let Kind::Histogram(buckets) = kind {
            builder = builder.set_buckets_for_metric(Matcher::Full((*name).to_owned()), buckets).ok()?;
        }
    }
    let recorder = builder.build_recorder();
    let handle = recorder.handle();
    metrics::set_global_recorder(recorder).ok()?;
    for Metric { name, labels, help, kind } in all {
        match kind {
            Kind::Counter => {
                metrics::describe_counter!(*name, *help);
                // Prometheus sees the first increment only if it has scraped a 0 before.
                if labels.is_empty() {
                    metrics::counter!(*name).absolute(0);
                }
            }
            Kind::Gauge => metrics::describe_gauge!(*name, *help),
            Kind::Histogram(_) => metrics::describe_histogram!(*name, *help),
        }
    }
    Some(handle)
}

/// Drains histogram samples periodically, until the future is dropped. All nodes in a process share one recorder.
pub async fn run_maintenance() {
    let Some(exporter) = exporter() else { return std::future::pending().await };
    loop {
        tokio::time::sleep(DRAIN_INTERVAL).await;
        exporter.run_upkeep();
    }
}

/// Renders all metrics in the Prometheus text format.
pub(crate) fn render() -> String {
    exporter().map(PrometheusHandle::render).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_counted_under_their_names() {
        install(&[]);
        metrics::counter!("holdfast_throttled_total").increment(2);
        metrics::histogram!("holdfast_operation_seconds", "operation" => "secret.read").record(0.002);
        let text = render();
        assert!(text.contains("# TYPE holdfast_throttled_total counter"), "{text}");
        assert!(text.contains("\nholdfast_streams_refused_total 0"), "{text}");
        assert!(text.contains("holdfast_operation_seconds_bucket{operation=\"secret.read\",le=\"0.0025\"} 1"), "{text}");
    }
}
