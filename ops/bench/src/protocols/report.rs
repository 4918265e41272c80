//! The protocols report: each protocol's ratios to gRPC, and the underlying measurements.

use std::io::{self, Write};

use serde::Serialize;

use super::{
    ProtocolsPlan, Round,
    clients::{PROTOCOLS, Protocol},
    scrape::ScrapeStats,
};
use crate::results::{
    report::{stats_cells, write_errors, write_ratios, write_table},
    summary::{Goal, Ratio, SummaryStats, find, per_second, server_cpu_us},
};

/// The goal for the server CPU time of a REST read, divided by that of a gRPC read.
const REST_CPU_RATIO_GOAL: f64 = 1.3;

/// The results of a run, as `--json` writes them. Times are in microseconds.
#[derive(Serialize)]
pub(super) struct Report {
    file_system: String,
    seconds: u64,
    rounds: u64,
    in_flight: u64,
    ratios: Vec<Ratio>,
    protocols: Vec<ProtocolRow>,
    scrapes: ScrapeStats,
}

/// The results of one protocol.
#[derive(Serialize)]
struct ProtocolRow {
    protocol: Protocol,
    #[serde(flatten)]
    stats: SummaryStats,
}

impl Report {
    pub(super) fn new(plan: &ProtocolsPlan, file_system: String, rounds: &[Round], scrapes: ScrapeStats) -> Report {
        let row = |protocol: Protocol| {
            let trials: Vec<_> = rounds.iter().filter_map(|round| find(round, protocol)).collect();
            ProtocolRow { protocol, stats: SummaryStats::of(&trials) }
        };
        Report {
            file_system,
            seconds: plan.seconds,
            rounds: plan.rounds,
            in_flight: plan.in_flight,
            ratios: PROTOCOLS
                .into_iter()
                .filter(|protocol| *protocol != Protocol::Grpc)
                .flat_map(|protocol| ratios(protocol, rounds))
                .collect(),
            protocols: PROTOCOLS.map(row).into(),
            scrapes,
        }
    }

    /// Whether every read succeeded, and both reads and `/metrics` met their goals.
    pub(super) fn has_passed(&self) -> bool {
        let has_failed = self.protocols.iter().any(|row| row.stats.errors > 0);
        !has_failed && self.scrapes.has_passed() && self.ratios.iter().all(|ratio| ratio.is_reached() != Some(false))
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "audited reads of 1 KiB of text, {} in flight, three nodes, data on {}", self.in_flight, self.file_system)?;
        writeln!(out, "{} s for each protocol, median of {} rounds", self.seconds, self.rounds)?;
        write_ratios(out, &self.ratios)?;
        let titles = ["PROTOCOL", "PER SECOND", "P50", "P99", "MAX", "SERVER CPU", "CLIENT CPU", "ERRORS"];
        write_table(out, &titles, self.protocols.iter().map(ProtocolRow::cells))?;
        self.scrapes.write(out)?;
        writeln!(out)?;
        self.protocols.iter().try_for_each(|row| write_errors(out, row.protocol.name(), &row.stats))
    }
}

impl ProtocolRow {
    fn cells(&self) -> Vec<String> {
        let mut cells = vec![self.protocol.name().to_owned()];
        cells.extend(stats_cells(&self.stats));
        cells.push(self.stats.errors.to_string());
        cells
    }
}

/// A protocol's server CPU time per read and its throughput, each divided by gRPC's in the same round.
fn ratios(protocol: Protocol, rounds: &[Round]) -> Vec<Ratio> {
    let cost = |round: &Round| Some(server_cpu_us(find(round, protocol)?)? / server_cpu_us(find(round, Protocol::Grpc)?)?);
    let rate = |round: &Round| Some(per_second(find(round, protocol)?) / per_second(find(round, Protocol::Grpc)?));
    let goal = (protocol != Protocol::Vault).then_some(Goal::AtMost(REST_CPU_RATIO_GOAL));
    let name = |what: &str| format!("{}: {what} ÷ gRPC", protocol.name());
    let ratios =
        [Ratio::of(name("CPU of all servers"), goal, rounds, &cost), Ratio::of(name("answers a second"), None, rounds, &rate)];
    ratios.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use clap::Parser;

    use super::*;
    use crate::{
        arguments::{Arguments, Benchmark},
        measure::{CpuUsage, Trial, stats::Stats},
    };

    fn trial(protocol: Protocol, cpu: f64) -> Trial<Protocol> {
        let mut stats = Stats::new(1);
        stats.record_success(0, Duration::from_micros(100), 1000);
        let cpu_usage = CpuUsage { servers: Some(cpu), client: 0.1, other_servers: Some(0.0), background: Some(0.0) };
        Trial { case: protocol, seconds: 1.0, stats, cpu_usage }
    }

    #[test]
    fn a_rest_read_may_use_at_most_30_percent_more_cpu_than_grpc() {
        let arguments = Arguments::try_parse_from(["ops-bench", "protocols"]).unwrap();
        let Some(Benchmark::Protocols(plan)) = arguments.benchmark else {
            panic!("the arguments were parsed as a different subcommand")
        };
        let report = |rest: f64| {
            let round = [(Protocol::Grpc, 1.0), (Protocol::RestHttp1, rest), (Protocol::RestHttp2, 1.2), (Protocol::Vault, 9.0)];
            Report::new(
                &plan,
                String::new(),
                &[round.map(|(protocol, cpu)| trial(protocol, cpu)).into()],
                ScrapeStats::of(Vec::new(), 0),
            )
        };
        assert!(report(1.25).has_passed() && !report(1.4).has_passed());
    }
}
