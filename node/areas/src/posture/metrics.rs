//! Metrics of expiry and the PDCA cycle. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use super::counts::Counts;
use super::findings::{Finding, Kind};
use node_domain::State;
use node_domain::areas::posture::{Phase, TaskState};
use node_domain::guard::Severity;
use node_services::prometheus::{Metric, gauge};

pub(super) const METRICS: &[Metric] = &[
    gauge("holdfast_secrets_expiring", "", "Secrets within the lead time of their type's date or of their TTL"),
    gauge("holdfast_secrets_overdue", "", "Secrets past their own or their type's date, or late for their schedule"),
    gauge("holdfast_rotations_pending", "", "Rotations that are requested, due or running"),
    gauge(
        "holdfast_open_findings",
        "kind, severity",
        "Current posture findings about exposures, deadlines, capacity and backups",
    ),
    gauge("holdfast_posture_findings", "severity", "Findings that the last completed PDCA cycle left"),
    gauge("holdfast_pdca_tasks", "state", "Tasks of the last completed PDCA cycle"),
    gauge("holdfast_pdca_last_cycle_timestamp_seconds", "", "When the last PDCA cycle was completed"),
    gauge("holdfast_capacity_used", "cap", "Use of a limit that can fill up, by its fullest holder"),
    gauge("holdfast_capacity_limit", "cap", "The use at which requests are refused"),
];

pub(super) fn set_counts(counts: Counts) {
    ::metrics::gauge!("holdfast_secrets_expiring").set(counts.expiring as f64);
    ::metrics::gauge!("holdfast_secrets_overdue").set(counts.overdue as f64);
    ::metrics::gauge!("holdfast_rotations_pending").set(counts.pending_rotations as f64);
}

pub(super) fn set_findings(findings: &[Finding]) {
    for kind in Kind::all().filter(|kind| kind.is_monitored()) {
        for severity in [Severity::Warning, Severity::Critical] {
            let count = findings.iter().filter(|found| (found.kind, found.severity) == (kind, severity)).count();
            ::metrics::gauge!("holdfast_open_findings", "kind" => kind.word(), "severity" => severity.word()).set(count as f64);
        }
    }
}

/// Sets the gauges of the last completed cycle. Every node does so, so that alert rules do not depend on which node is the
/// leader.
pub(super) fn set_cycle(state: &State) {
    let completed = state.areas().posture.cycles().rev().find(|cycle| cycle.phase() == Phase::Act);
    let Some((cycle, after)) = completed.and_then(|cycle| Some((cycle, cycle.after.as_ref()?))) else { return };
    for (severity, count) in [("critical", after.critical), ("warning", after.warning), ("note", after.note)] {
        ::metrics::gauge!("holdfast_posture_findings", "severity" => severity).set(count as f64);
    }
    for state in TaskState::ALL {
        ::metrics::gauge!("holdfast_pdca_tasks", "state" => state.word()).set(cycle.tasks_in(*state).count() as f64);
    }
    ::metrics::gauge!("holdfast_pdca_last_cycle_timestamp_seconds").set((cycle.time_of(Phase::Act).as_ms() / 1000) as f64);
}
