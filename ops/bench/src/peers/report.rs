//! The comparison report: ratios with their goals, followed by the underlying measurements.

use std::io::{self, Write};

use serde::Serialize;

use super::{
    PeersPlan,
    cases::{CASES, Case, Route, System, Workload},
    rounds::{Round, Rounds},
};
use crate::results::{
    report::{stats_cells, write_errors, write_ratios, write_table},
    summary::{Goal, Ratio, SummaryStats, median, p50_us, per_second, server_cpu_us},
};

/// The results of a run, as `--json` writes them. Times are in microseconds.
#[derive(Serialize)]
pub(super) struct Report {
    /// A description of the servers.
    testbed: String,
    seconds: u64,
    rounds: u64,
    /// The number of rounds that were discarded because other processes used too much CPU.
    pub(super) rounds_discarded: usize,
    /// The limit for the CPU share of unrelated ("foreign") processes, above which a round is discarded.
    background_percent_max: u64,
    /// The median share of the machine used by the servers that were not under load.
    idle_cpu_share: f64,
    ratios: Vec<Ratio>,
    systems: Vec<SystemResult>,
    /// Results other than throughput, such as memory and latency.
    metrics: Vec<Metric>,
    /// Cases for which every round was discarded.
    pub(super) missing: Vec<String>,
    /// Conditions of the tasks, and variants in which OpenBao failed.
    pub(super) notes: Vec<String>,
    /// What failed or could not be verified with delays.
    pub(super) failures: Vec<String>,
}

/// The results of a part that is not a throughput case, such as the footprint or the command line.
pub(super) struct PartResults {
    pub(super) testbed: String,
    pub(super) ratios: Vec<Ratio>,
    pub(super) metrics: Vec<Metric>,
}

/// One measured value of one system.
#[derive(Serialize)]
pub(super) struct Metric {
    pub(super) name: String,
    pub(super) system: System,
    pub(super) value: f64,
    pub(super) unit: &'static str,
    pub(super) goal_max: Option<f64>,
}

/// One system's results for one case.
#[derive(Serialize)]
struct SystemResult {
    workload: Workload,
    in_flight: usize,
    system: System,
    route: Route,
    #[serde(flatten)]
    stats: SummaryStats,
}

impl Report {
    pub(super) fn new(plan: &PeersPlan, rounds: &Rounds) -> Report {
        let cases: Vec<&Case> = CASES.iter().filter(|case| plan.measures(case.workload.part())).collect();
        let trials = rounds.kept.iter().flat_map(|round| &round.trials);
        Report {
            testbed: rounds.testbed.clone(),
            seconds: plan.seconds,
            rounds: plan.rounds,
            rounds_discarded: rounds.discarded.len(),
            background_percent_max: plan.background_max,
            idle_cpu_share: median(trials.filter_map(|trial| trial.cpu_usage.other_servers)),
            ratios: cases.iter().flat_map(|case| ratios(case, &rounds.for_case(case))).collect(),
            systems: cases.iter().flat_map(|case| system_results(case, &rounds.for_case(case))).collect(),
            metrics: Vec::new(),
            notes: Vec::new(),
            failures: Vec::new(),
            missing: cases.iter().filter(|case| rounds.for_case(case).is_empty()).map(|case| case.title()).collect(),
        }
    }

    pub(super) fn add(&mut self, results: PartResults) {
        self.testbed = results.testbed;
        self.ratios.extend(results.ratios);
        self.metrics.extend(results.metrics);
    }

    /// Whether every case was measured without an error from Holdfast. Errors from other systems are only reported.
    pub(super) fn has_passed(&self) -> bool {
        let failed = self.systems.iter().any(|result| result.system == System::Holdfast && result.stats.errors > 0);
        self.missing.is_empty() && self.failures.is_empty() && !failed
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.testbed)?;
        writeln!(
            out,
            "{} s per case, median of {} rounds; {} more were discarded because other processes used over {} % of the machine",
            self.seconds, self.rounds, self.rounds_discarded, self.background_percent_max
        )?;
        if !self.systems.is_empty() {
            writeln!(out, "the idle servers used {:.1} % of the machine during the measurements", self.idle_cpu_share * 100.0)?;
        }
        write_ratios(out, &self.ratios)?;
        let titles = ["WORKLOAD AND SYSTEM", "PER SECOND", "P50", "P99", "MAX", "SERVER CPU", "CLIENT CPU", "ERRORS"];
        if !self.systems.is_empty() {
            write_table(out, &titles, self.systems.iter().map(SystemResult::cells))?;
        }
        if !self.metrics.is_empty() {
            write_table(out, &["METRIC AND SYSTEM", "VALUE", "GOAL"], self.metrics.iter().map(Metric::cells))?;
        }
        writeln!(out)?;
        for system in &self.systems {
            write_errors(out, &system.title(), &system.stats)?;
        }
        self.notes.iter().try_for_each(|note| writeln!(out, "{note}"))?;
        self.failures.iter().try_for_each(|failure| writeln!(out, "failed: {failure}"))?;
        self.missing.iter().try_for_each(|case| writeln!(out, "{case}: the machine was too busy in every round"))
    }
}

impl Metric {
    fn cells(&self) -> Vec<String> {
        let goal = self.goal_max.map(|max| format!("≤ {max} {}", self.unit)).unwrap_or_default();
        vec![format!("{}: {}", self.name, self.system.name()), format!("{:.1} {}", self.value, self.unit), goal]
    }
}

impl SystemResult {
    fn title(&self) -> String {
        let route = if self.route == Route::Leader { ", at the leader" } else { "" };
        format!("{}, {} in flight: {}{route}", self.workload.title(), self.in_flight, self.system.name())
    }

    fn cells(&self) -> Vec<String> {
        let mut cells = vec![self.title()];
        cells.extend(stats_cells(&self.stats));
        cells.push(self.stats.errors.to_string());
        cells
    }
}

fn system_results(case: &Case, rounds: &[&Round]) -> Vec<SystemResult> {
    let system_result = |&(system, route): &(System, Route)| {
        let trials: Vec<_> = rounds.iter().filter_map(|round| round.trial_of(system)).collect();
        let in_flight = if system == System::Disk { 1 } else { case.in_flight };
        SystemResult { workload: case.workload, in_flight, system, route, stats: SummaryStats::of(&trials) }
    };
    rounds.first().iter().flat_map(|round| &round.routes).map(system_result).collect()
}

/// Holdfast's throughput relative to each competitor's, and its CPU time and latency relative to the baselines.
fn ratios(case: &Case, rounds: &[&Round]) -> Vec<Ratio> {
    let mut ratios = Vec::new();
    for competitor in case.competitors {
        let rate =
            |round: &&Round| Some(per_second(round.trial_of(System::Holdfast)?) / per_second(round.trial_of(competitor.system)?));
        let name = format!("{}: answers ÷ {}", case.title(), competitor.system.name());
        ratios.extend(Ratio::of(name, competitor.goal.map(Goal::AtLeast), rounds, &rate));
    }
    let cost =
        |round: &&Round| Some(server_cpu_us(round.trial_of(System::Holdfast)?)? / server_cpu_us(round.trial_of(System::Echo)?)?);
    if case.workload == Workload::Reads {
        let name = format!("{}: CPU of all servers ÷ that of a bare echo", case.title());
        ratios.extend(Ratio::of(name, None, rounds, &cost));
    }
    let time = |round: &&Round| {
        let baseline_us = p50_us(round.trial_of(System::Disk)?) + p50_us(round.trial_of(System::Echo)?);
        Some(p50_us(round.trial_of(System::Holdfast)?) / baseline_us)
    };
    let name = format!("{}: p50 ÷ (fdatasync + bare echo)", case.title());
    ratios.extend(Ratio::of(name, None, rounds, &time));
    ratios
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::measure::{CpuUsage, Trial, stats::Stats};

    fn trial(system: System, operations: u64, latency_us: u64) -> Trial<System> {
        let mut stats = Stats::new(1);
        (0..operations).for_each(|_| stats.record_success(0, Duration::from_micros(latency_us), 1));
        let cpu_usage = CpuUsage { servers: Some(1.0), client: 0.1, other_servers: Some(0.0), background: Some(0.0) };
        Trial { case: system, seconds: 1.0, stats, cpu_usage }
    }

    #[test]
    fn ratios_are_computed_per_round_and_their_median_is_reported() {
        let case = &CASES[0];
        let rounds = [(60, 10), (400, 100), (80, 10)].map(|(holdfast, others)| {
            let trials = case
                .systems()
                .into_iter()
                .map(|system| trial(system, if system == System::Holdfast { holdfast } else { others }, 100));
            Round { case, trials: trials.collect(), routes: Vec::new() }
        });
        let ratios = ratios(case, &rounds.iter().collect::<Vec<_>>());
        let [openbao, etcd, cost] = ratios.as_slice() else { panic!("{} ratios", ratios.len()) };
        assert!((openbao.median - 6.0).abs() < 1e-9 && (openbao.min - 4.0).abs() < 1e-9 && (etcd.max - 8.0).abs() < 1e-9);
        assert_eq!((openbao.is_reached(), cost.is_reached()), (Some(true), None));
    }
}
