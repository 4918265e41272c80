//! Metrics that are sampled at scrape time: health, Raft log, state and process.

use super::{Grade, Health, HealthSources, Indicator, Report};
use node_domain::State;
use node_domain::guard::{AlertKind, Severity};
use parking_lot::Mutex;
use proto::v1;
use rustix::process::{Resource, getrlimit};
use std::collections::BTreeSet;

/// The indicators exported so far. One that has disappeared from the report must be reset to `Pass`.
static EXPORTED: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());

/// Sets the gauges for a health report.
pub(super) fn export_report(report: &Report) {
    let flag = |is_set: bool| f64::from(u8::from(is_set));
    metrics::gauge!("holdfast_ready").set(flag(report.ready));
    metrics::gauge!("holdfast_leader").set(flag(report.role == v1::NodeRole::Leader));
    let mut exported = EXPORTED.lock();
    exported.extend(report.indicators.iter().map(|indicator| indicator.name));
    for name in exported.iter() {
        let indicator = report.indicators.iter().find(|indicator| indicator.name == *name);
        let status = indicator.map_or(Grade::Pass, |indicator| indicator.status);
        metrics::gauge!("holdfast_indicator_status", "indicator" => *name).set(f64::from(status as u8));
    }
    for Indicator { name, value, unit, .. } in &report.indicators {
        if let Some(value) = value {
            metrics::gauge!("holdfast_indicator_value", "indicator" => *name, "unit" => *unit).set(*value);
        }
    }
}

impl Health {
    /// Sets the membership, log and state metrics of the running node.
    pub(super) fn export_metrics(&self) {
        let HealthSources { engine, replica, wal, .. } = &self.sources;
        let status = replica.status();
        let log = wal.stats();
        let members = replica.members();
        metrics::gauge!("holdfast_members").set(members.len() as f64);
        metrics::gauge!("holdfast_read_nodes").set(members.keys().filter(|id| raft::is_read_node(**id)).count() as f64);
        super::standby::export_metrics(&self.standbys().progress());
        metrics::gauge!("holdfast_term").set(status.term as f64);
        metrics::gauge!("holdfast_log_committed_index").set(status.committed.unwrap_or(0) as f64);
        metrics::gauge!("holdfast_log_applied_index").set(status.applied.unwrap_or(0) as f64);
        metrics::counter!("holdfast_log_syncs_total").absolute(log.syncs);
        metrics::counter!("holdfast_log_written_bytes_total").absolute(log.bytes);
        metrics::gauge!("holdfast_log_size_bytes").set(log.live_bytes as f64);
        metrics::gauge!("holdfast_log_slowest_write_seconds").set(wal.slowest_write().as_secs_f64());
        export_state(&engine.view().state);
    }
}

fn export_state(state: &State) {
    metrics::gauge!("holdfast_secrets").set(state.secret_count() as f64);
    metrics::gauge!("holdfast_tokens").set(state.token_count() as f64);
    let open = || state.guard().outbox.alerts().filter(|alert| alert.acknowledged.is_none());
    for kind in AlertKind::ALL {
        for severity in Severity::ALL {
            let count = open().filter(|alert| (alert.kind, alert.severity) == (*kind, *severity)).count();
            metrics::gauge!("holdfast_open_alerts", "kind" => kind.word(), "severity" => severity.word()).set(count as f64);
        }
    }
}

/// Sets the process metrics, mostly from `/proc`. Skips those that are unavailable.
pub(super) fn export_process() {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    if let Some(bytes) = resident_bytes(&status) {
        metrics::gauge!("process_resident_memory_bytes").set(bytes as f64);
    }
    if let Ok(files) = std::fs::read_dir("/proc/self/fd") {
        metrics::gauge!("process_open_fds").set(files.count() as f64);
    }
    if let Some(limit) = getrlimit(Resource::Nofile).current {
        metrics::gauge!("process_max_fds").set(limit as f64);
    }
    if let Some(seconds) = cpu_seconds(&std::fs::read_to_string("/proc/self/stat").unwrap_or_default()) {
        metrics::counter!("process_cpu_seconds_total").absolute(seconds);
    }
}

/// Parses the CPU time in seconds from `/proc/PID/stat`. Fields 14 and 15 are user and kernel time, in hundredths of a second.
/// Field 2, the program name, is in parentheses and may itself contain spaces and parentheses.
fn cpu_seconds(stat: &str) -> Option<u64> {
    let mut ticks = stat.rsplit(')').next()?.split_whitespace().skip(11).map(str::parse::<u64>);
    Some((ticks.next()?.ok()? + ticks.next()?.ok()?) / 100)
}

/// `VmRSS:     12345 kB`
fn resident_bytes(status: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(line.trim().strip_suffix(" kB")?.parse::<u64>().ok()? * 1024)
}

#[cfg(test)]
mod tests {
    use super::super::indicators::warn;
    use super::*;
    use crate::prometheus;

    #[test]
    fn an_indicator_that_is_gone_is_as_it_should_be() {
        // Numbers are kept from the first look on.
        prometheus::install(&[]);
        let report = |indicators| Report { indicators, ..Report::sealed(1, "a", "sealed") };
        let line = |status: u8| format!("holdfast_indicator_status{{indicator=\"comes-and-goes\"}} {status}");
        export_report(&report(vec![warn("comes-and-goes", "new certificates are not used".to_owned())]));
        assert!(prometheus::render().contains(&line(1)), "{}", prometheus::render());
        export_report(&report(Vec::new()));
        assert!(prometheus::render().contains(&line(0)), "{}", prometheus::render());
    }

    #[test]
    fn the_memory_of_a_process_is_read_as_the_system_writes_it() {
        assert_eq!(resident_bytes("Name:\tx\nVmRSS:\t   12345 kB\nThreads:\t4\n"), Some(12_641_280));
        assert_eq!(resident_bytes("Name:\tx\n"), None);
    }

    #[test]
    fn the_work_of_processors_is_read_as_the_system_writes_it() {
        assert_eq!(cpu_seconds("7 (a) (b)) S 1 7 7 0 -1 4194560 9 0 0 0 250 60 0 0 20"), Some(3));
        assert_eq!(cpu_seconds(""), None);
    }
}
