//! The flood report: the impact of the unauthenticated clients, and whether it is within the limits.

use std::{io::Write, path::Path};

use serde::Serialize;

use super::{CallStats, Measurement, UnauthenticatedPlan, flood::FloodStats};
use crate::{error::BenchError, results::output::show};

/// The limit for the relative increase of the authenticated clients' p99 latency.
const SLOWDOWN_MAX: f64 = 0.2;
/// The limit for a server's memory growth beyond that of the baseline run.
const MEMORY_MIB_MAX: f64 = 64.0;
/// The limit for the number of journal records that the flood causes.
const RECORDS_MAX: u64 = 1000;

/// The results of a run, as `--json` writes them.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    seconds: u64,
    addresses: u32,
    #[serde(flatten)]
    flood: FloodStats,
    /// Without the flood.
    baseline: Latencies,
    /// During the flood.
    flooded: Latencies,
    failed: u64,
    first_failure: Option<String>,
    /// The relative increase of the p99 latency of all requests.
    slower_by: f64,
    /// The average number of cores that the servers used.
    server_cores_baseline: f64,
    server_cores_flooded: f64,
    memory_grown_mib: f64,
    records: u64,
}

/// The authenticated clients' latencies, in milliseconds.
#[derive(Debug, Serialize)]
struct Latencies {
    calls: u64,
    read_p50_ms: f64,
    read_p99_ms: f64,
    write_p50_ms: f64,
    write_p99_ms: f64,
    all_p99_ms: f64,
}

impl Latencies {
    fn of(stats: &CallStats) -> Latencies {
        let ms = |us: f64| us / 1000.0;
        let all = stats.all();
        Latencies {
            calls: all.count(),
            read_p50_ms: ms(stats.reads.quantile_us(0.5)),
            read_p99_ms: ms(stats.reads.quantile_us(0.99)),
            write_p50_ms: ms(stats.writes.quantile_us(0.5)),
            write_p99_ms: ms(stats.writes.quantile_us(0.99)),
            all_p99_ms: ms(all.quantile_us(0.99)),
        }
    }

    fn write(&self, out: &mut dyn Write, label: &str) -> std::io::Result<()> {
        let Latencies { calls, read_p50_ms, read_p99_ms, write_p50_ms, write_p99_ms, all_p99_ms } = self;
        writeln!(
            out,
            "{label:<18} {calls:>7} calls  p99 {all_p99_ms:>6.2} ms  (reads p50 {read_p50_ms:.2}, p99 {read_p99_ms:.2}; writes p50 {write_p50_ms:.2}, p99 {write_p99_ms:.2})"
        )
    }
}

impl Report {
    pub(super) fn new(
        plan: &UnauthenticatedPlan,
        flood: FloodStats,
        baseline: &Measurement,
        flooded: &Measurement,
        records: u64,
    ) -> Report {
        let quiet = Latencies::of(&baseline.stats);
        let noisy = Latencies::of(&flooded.stats);
        Report {
            seconds: plan.seconds,
            addresses: plan.addresses,
            flood,
            slower_by: noisy.all_p99_ms / quiet.all_p99_ms.max(f64::MIN_POSITIVE) - 1.0,
            baseline: quiet,
            flooded: noisy,
            failed: baseline.stats.failed + flooded.stats.failed,
            first_failure: flooded.stats.first_failure.clone().or_else(|| baseline.stats.first_failure.clone()),
            server_cores_baseline: baseline.busy_cores,
            server_cores_flooded: flooded.busy_cores,
            // The authenticated clients' writes use memory too, so the baseline's growth is subtracted.
            memory_grown_mib: flooded.memory_growth_mib - baseline.memory_growth_mib,
            records,
        }
    }

    /// Each check's description, and whether it passed.
    fn verdicts(&self) -> [(String, bool); 5] {
        let slower = self.slower_by;
        let memory = self.memory_grown_mib;
        let records = self.records;
        [
            (
                format!("p99 of authenticated clients {:+.0} % (at most {:.0})", slower * 100.0, SLOWDOWN_MAX * 100.0),
                slower < SLOWDOWN_MAX,
            ),
            (
                format!("memory of a server {memory:+.0} MiB over the baseline (at most {MEMORY_MIB_MAX:.0})"),
                memory < MEMORY_MIB_MAX,
            ),
            (format!("{records} journal records (fewer than {RECORDS_MAX})"), records < RECORDS_MAX),
            (format!("{} authenticated requests failed (must be 0)", self.failed), self.failed == 0),
            ("the run is valid: the flood was active, and the baseline was not much slower".to_owned(), self.is_valid()),
        ]
    }

    /// Whether the comparison is meaningful. It is not if the machine stalled during the baseline, or had no CPU time left for
    /// the flood: either would hide the flood's impact.
    fn is_valid(&self) -> bool {
        let FloodStats { connections, partial_messages, refused_calls, .. } = self.flood;
        self.slower_by > -SLOWDOWN_MAX && connections.min(partial_messages).min(refused_calls) >= self.seconds
    }

    pub(super) fn has_passed(&self) -> bool {
        self.verdicts().iter().all(|(_, is_met)| *is_met)
    }

    /// Prints the report, and writes it as JSON if a file is given.
    pub(super) fn show(&self, json: Option<&Path>) -> Result<(), BenchError> {
        show(self, Report::write, json)
    }

    fn write(&self, out: &mut dyn Write) -> std::io::Result<()> {
        let Report { seconds, addresses, flood, server_cores_baseline, server_cores_flooded, .. } = self;
        let FloodStats { connections, partial_messages, refused_calls, cpu_seconds } = flood;
        writeln!(
            out,
            "flood from {addresses} addresses in {seconds} s: {connections} connections, {partial_messages} partial messages, {refused_calls} refused calls"
        )?;
        self.baseline.write(out, "baseline")?;
        self.flooded.write(out, "during the flood")?;
        writeln!(
            out,
            "cores used: servers {server_cores_baseline:.2} (baseline) and {server_cores_flooded:.2} (flooded), flood process {:.2}",
            cpu_seconds / *seconds as f64
        )?;
        for (text, is_met) in self.verdicts() {
            writeln!(out, "{} {text}", if is_met { "met   " } else { "MISSED" })?;
        }
        self.first_failure.iter().try_for_each(|reason| writeln!(out, "first failure: {reason}"))
    }
}
