//! The comparison report: ratios with their goals, followed by the underlying measurements.

use std::io::{self, Write};

use serde::Serialize;

use super::{
    PeersPlan,
    cases::{ROWS, Route, Row, System, Workload},
    rounds::{Round, Rounds},
};
use crate::results::{
    report::{figures, write_errors, write_ratios, write_table},
    summary::{Figures, Goal, Ratio, median, p50_us, per_second, server_cpu_us},
};

/// The results of a run, as `--json` writes them. Times are in microseconds.
#[derive(Serialize)]
pub(super) struct Report {
    #[serde(rename = "stage")]
    testbed: String,
    seconds: u64,
    rounds: u64,
    /// The number of rounds that were discarded because other processes used too much CPU.
    #[serde(rename = "rounds_thrown_away")]
    pub(super) rounds_discarded: usize,
    foreign_percent_max: u64,
    /// The median share of the machine used by the servers that were not under load.
    #[serde(rename = "waiting_cpu_share")]
    idle_cpu_share: f64,
    ratios: Vec<Ratio>,
    systems: Vec<SystemRow>,
    #[serde(rename = "amounts")]
    metrics: Vec<Metric>,
    /// Rows for which every round was discarded.
    pub(super) missing: Vec<String>,
    /// Conditions of the tasks, and variants in which OpenBao failed.
    pub(super) notes: Vec<String>,
    /// What failed or could not be verified with delays.
    pub(super) failures: Vec<String>,
}

/// The results of a part that is not a throughput row, such as the footprint or the command line.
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

/// One system's results for one row.
#[derive(Serialize)]
struct SystemRow {
    work: Workload,
    in_flight: usize,
    system: System,
    route: Route,
    #[serde(flatten)]
    figures: Figures,
}

impl Report {
    pub(super) fn new(plan: &PeersPlan, rounds: &Rounds) -> Report {
        let rows: Vec<&Row> = ROWS.iter().filter(|row| plan.measures(row.work.part())).collect();
        let slots = rounds.kept.iter().flat_map(|round| &round.slots);
        Report {
            testbed: rounds.testbed.clone(),
            seconds: plan.seconds,
            rounds: plan.rounds,
            rounds_discarded: rounds.discarded.len(),
            foreign_percent_max: plan.foreign_max,
            idle_cpu_share: median(slots.filter_map(|slot| slot.cpu_usage.other_servers)),
            ratios: rows.iter().flat_map(|row| ratios(row, &rounds.for_row(row))).collect(),
            systems: rows.iter().flat_map(|row| system_rows(row, &rounds.for_row(row))).collect(),
            metrics: Vec::new(),
            notes: Vec::new(),
            failures: Vec::new(),
            missing: rows.iter().filter(|row| rounds.for_row(row).is_empty()).map(|row| row.title()).collect(),
        }
    }

    pub(super) fn add(&mut self, results: PartResults) {
        self.testbed = results.testbed;
        self.ratios.extend(results.ratios);
        self.metrics.extend(results.metrics);
    }

    /// Whether every row was measured without an error from Holdfast. Errors from other systems are only reported.
    pub(super) fn has_passed(&self) -> bool {
        let failed = self.systems.iter().any(|row| row.system == System::Holdfast && row.figures.errors > 0);
        self.missing.is_empty() && self.failures.is_empty() && !failed
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.testbed)?;
        writeln!(
            out,
            "{} s per row, median of {} rounds; {} more were discarded because other processes used over {} % of the machine",
            self.seconds, self.rounds, self.rounds_discarded, self.foreign_percent_max
        )?;
        if !self.systems.is_empty() {
            writeln!(out, "the idle servers used {:.1} % of the machine during the measurements", self.idle_cpu_share * 100.0)?;
        }
        write_ratios(out, &self.ratios)?;
        let titles = ["WORK AND SYSTEM", "PER SECOND", "P50", "P99", "MAX", "SERVER CPU", "CLIENT CPU", "ERRORS"];
        if !self.systems.is_empty() {
            write_table(out, &titles, self.systems.iter().map(SystemRow::cells))?;
        }
        if !self.metrics.is_empty() {
            write_table(out, &["FIGURE AND SYSTEM", "VALUE", "GOAL"], self.metrics.iter().map(Metric::cells))?;
        }
        writeln!(out)?;
        for system in &self.systems {
            write_errors(out, &system.title(), &system.figures)?;
        }
        self.notes.iter().try_for_each(|note| writeln!(out, "{note}"))?;
        self.failures.iter().try_for_each(|failure| writeln!(out, "failed: {failure}"))?;
        self.missing.iter().try_for_each(|row| writeln!(out, "{row}: the machine was too busy in every round"))
    }
}

impl Metric {
    fn cells(&self) -> Vec<String> {
        let goal = self.goal_max.map(|max| format!("≤ {max} {}", self.unit)).unwrap_or_default();
        vec![format!("{}: {}", self.name, self.system.name()), format!("{:.1} {}", self.value, self.unit), goal]
    }
}

impl SystemRow {
    fn title(&self) -> String {
        let route = if self.route == Route::Leader { ", at the leader" } else { "" };
        format!("{}, {} in flight: {}{route}", self.work.title(), self.in_flight, self.system.name())
    }

    fn cells(&self) -> Vec<String> {
        let mut cells = vec![self.title()];
        cells.extend(figures(&self.figures));
        cells.push(self.figures.errors.to_string());
        cells
    }
}

fn system_rows(row: &Row, rounds: &[&Round]) -> Vec<SystemRow> {
    let system_row = |&(system, route): &(System, Route)| {
        let slots: Vec<_> = rounds.iter().filter_map(|round| round.slot_of(system)).collect();
        let in_flight = if system == System::Disk { 1 } else { row.in_flight };
        SystemRow { work: row.work, in_flight, system, route, figures: Figures::of(&slots) }
    };
    rounds.first().iter().flat_map(|round| &round.routes).map(system_row).collect()
}

/// Holdfast's throughput relative to each competitor's, and its CPU time and latency relative to the baselines.
fn ratios(row: &Row, rounds: &[&Round]) -> Vec<Ratio> {
    let mut ratios = Vec::new();
    for competitor in row.competitors {
        let rate =
            |round: &&Round| Some(per_second(round.slot_of(System::Holdfast)?) / per_second(round.slot_of(competitor.system)?));
        let name = format!("{}: answers ÷ {}", row.title(), competitor.system.name());
        ratios.extend(Ratio::of(name, competitor.goal.map(Goal::AtLeast), rounds, &rate));
    }
    let cost =
        |round: &&Round| Some(server_cpu_us(round.slot_of(System::Holdfast)?)? / server_cpu_us(round.slot_of(System::Echo)?)?);
    if row.work == Workload::Reads {
        let name = format!("{}: CPU of all servers ÷ that of a bare echo", row.title());
        ratios.extend(Ratio::of(name, None, rounds, &cost));
    }
    let time = |round: &&Round| {
        let baseline_us = p50_us(round.slot_of(System::Disk)?) + p50_us(round.slot_of(System::Echo)?);
        Some(p50_us(round.slot_of(System::Holdfast)?) / baseline_us)
    };
    let name = format!("{}: p50 ÷ (fdatasync + bare echo)", row.title());
    ratios.extend(Ratio::of(name, None, rounds, &time));
    ratios
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::measure::{CpuUsage, Slot, stats::Tally};

    fn slot(system: System, operations: u64, latency_us: u64) -> Slot<System> {
        let mut tally = Tally::new(1);
        (0..operations).for_each(|_| tally.record_success(0, Duration::from_micros(latency_us), 1));
        let cpu_usage = CpuUsage { servers: Some(1.0), client: 0.1, other_servers: Some(0.0), foreign: Some(0.0) };
        Slot { case: system, seconds: 1.0, tally, cpu_usage }
    }

    #[test]
    fn ratios_are_computed_per_round_and_their_median_is_reported() {
        let row = &ROWS[0];
        let rounds = [(60, 10), (400, 100), (80, 10)].map(|(holdfast, others)| {
            let slots = row
                .systems()
                .into_iter()
                .map(|system| slot(system, if system == System::Holdfast { holdfast } else { others }, 100));
            Round { row, slots: slots.collect(), routes: Vec::new() }
        });
        let ratios = ratios(row, &rounds.iter().collect::<Vec<_>>());
        let [openbao, etcd, cost] = ratios.as_slice() else { panic!("{} ratios", ratios.len()) };
        assert!((openbao.median - 6.0).abs() < 1e-9 && (openbao.min - 4.0).abs() < 1e-9 && (etcd.max - 8.0).abs() < 1e-9);
        assert_eq!((openbao.is_reached(), cost.is_reached()), (Some(true), None));
    }
}
