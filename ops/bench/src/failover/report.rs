//! The failover report: a histogram of the gaps for each fault, and the results of the checkers.

use std::{io::Write, path::Path, time::Duration};

use serde::Serialize;

use super::{
    FailoverPlan, FaultKind, NetworkMode,
    checks::CheckSummary,
    cluster::Cluster,
    faults::{FaultResults, Round},
    history::Recording,
};
use crate::{
    error::BenchError,
    results::{output::show, summary::quantile},
};

/// The maximum length of a histogram bar, in characters.
const BAR_LENGTH_MAX: usize = 40;

/// The results of a run, as `--json` writes them.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    network: NetworkMode,
    setting: String,
    secrets: u64,
    faults: Vec<Row>,
    skipped: Vec<FaultKind>,
    writes_acknowledged: u64,
    writes_failed: u64,
    reads_answered_by_node: Vec<u64>,
    reads_failed: u64,
    findings: CheckSummary,
    secrets_lost: u64,
}

/// The statistics of one kind of fault. Times are in milliseconds.
#[derive(Debug, Serialize)]
struct Row {
    fault: FaultKind,
    rounds: usize,
    target_ms: f64,
    met: bool,
    p50_ms: f64,
    p99_ms: f64,
    max_ms: f64,
    /// The slowest single writer of each round.
    writer_p50_ms: f64,
    writer_max_ms: f64,
    rejoin_max_ms: f64,
    terms_max: u64,
    gaps_ms: Vec<f64>,
}

impl Row {
    fn of(results: &FaultResults) -> Row {
        let sorted = |gap: fn(&Round) -> Duration| {
            let mut times: Vec<f64> = results.rounds.iter().map(|round| gap(round).as_secs_f64() * 1000.0).collect();
            times.sort_by(f64::total_cmp);
            times
        };
        let gaps = sorted(|round| round.gap);
        let writers = sorted(|round| round.writer);
        let rejoin = sorted(|round| round.rejoin);
        let p99_ms = quantile(&gaps, 0.99);
        let target_ms = results.kind.target_ms();
        Row {
            fault: results.kind,
            rounds: gaps.len(),
            target_ms,
            met: p99_ms <= target_ms,
            p50_ms: quantile(&gaps, 0.5),
            p99_ms,
            max_ms: quantile(&gaps, 1.0),
            writer_p50_ms: quantile(&writers, 0.5),
            writer_max_ms: quantile(&writers, 1.0),
            rejoin_max_ms: quantile(&rejoin, 1.0),
            terms_max: results.rounds.iter().map(|round| round.terms).max().unwrap_or(0),
            gaps_ms: gaps,
        }
    }

    fn write(&self, out: &mut dyn Write) -> std::io::Result<()> {
        let met = if self.met { "met" } else { "MISSED" };
        writeln!(out, "\n{}, {} times: no write was acknowledged for", self.fault.title(), self.rounds)?;
        writeln!(
            out,
            "  p50 {:.0} ms, p99 {:.0} ms, max {:.0} ms (target p99 {:.0} ms: {met})",
            self.p50_ms, self.p99_ms, self.max_ms, self.target_ms
        )?;
        writeln!(
            out,
            "  slowest writer: p50 {:.0} ms, max {:.0} ms; while the old leader rejoined: max {:.0} ms; terms: at most {} per round",
            self.writer_p50_ms, self.writer_max_ms, self.rejoin_max_ms, self.terms_max
        )?;
        let width = self.target_ms / 20.0;
        for (bucket, count) in buckets(&self.gaps_ms, width) {
            let from = bucket as f64 * width;
            let to = (bucket + 1) as f64 * width;
            let bar = "#".repeat((count * BAR_LENGTH_MAX).div_ceil(self.rounds.max(1)));
            writeln!(out, "  {from:>7.1} – {to:>7.1} ms {count:>4} {bar}")?;
        }
        Ok(())
    }
}

impl Report {
    pub(super) fn of(
        plan: &FailoverPlan,
        cluster: &Cluster,
        skipped: Vec<FaultKind>,
        results: Vec<FaultResults>,
        recording: &Recording,
        findings: CheckSummary,
    ) -> Report {
        Report {
            network: plan.network,
            setting: cluster.description(),
            secrets: plan.secrets,
            faults: results.iter().map(Row::of).collect(),
            skipped,
            writes_acknowledged: recording.writes_by_writer.iter().sum(),
            writes_failed: recording.writes_failed,
            reads_answered_by_node: recording.reads_by_node.clone(),
            reads_failed: recording.reads_failed,
            secrets_lost: plan.secrets.saturating_sub(findings.secrets),
            findings,
        }
    }

    /// Whether no invariant was violated, no secret was lost, no write failed after its retries, and every target was met.
    pub(super) fn has_passed(&self) -> bool {
        self.findings.violations_total == 0
            && self.secrets_lost == 0
            && self.writes_failed == 0
            && self.faults.iter().all(|row| row.met)
    }

    /// Prints the report, and writes it as JSON if a file is given.
    pub(super) fn show(&self, json: Option<&Path>) -> Result<(), BenchError> {
        show(self, Report::write, json)
    }

    fn write(&self, out: &mut dyn Write) -> std::io::Result<()> {
        writeln!(out, "{}; {} secrets", self.setting, self.secrets)?;
        for row in &self.faults {
            row.write(out)?;
        }
        let by_node: Vec<String> =
            self.reads_answered_by_node.iter().enumerate().map(|(node, count)| format!("node {}: {count}", node + 1)).collect();
        writeln!(out, "\n{} writes acknowledged, {} failed after retries", self.writes_acknowledged, self.writes_failed)?;
        writeln!(out, "successful reads: {}; {} failed at their node", by_node.join(", "), self.reads_failed)?;
        writeln!(
            out,
            "{} records in every node's journal; the hash chains match unless a violation is listed",
            self.findings.records
        )?;
        writeln!(out, "{} secrets lost, {} invariant violations", self.secrets_lost, self.findings.violations_total)?;
        self.findings.violations.iter().try_for_each(|violation| writeln!(out, "  {violation}"))
    }
}

/// Counts the sorted times in each bucket. Empty buckets are omitted.
fn buckets(sorted: &[f64], width: f64) -> Vec<(u64, usize)> {
    let mut counted: Vec<(u64, usize)> = Vec::new();
    for time in sorted {
        let bucket = (time / width) as u64;
        match counted.last_mut() {
            Some((last, count)) if *last == bucket => *count += 1,
            _ => counted.push((bucket, 1)),
        }
    }
    counted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_counted_per_bucket() {
        assert_eq!(buckets(&[1.0, 9.0, 10.0, 35.0], 10.0), [(0, 2), (1, 1), (3, 1)]);
    }
}
