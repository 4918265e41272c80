//! The report: ratios with their aims, and below them the figures that they are made of.

use std::io::{self, Write};

use serde::Serialize;

use super::{
    PeersPlan,
    rounds::{Round, Rounds},
    rows::{ROWS, Route, Row, Who, Work},
};
use crate::results::{
    report::{figures, write_errors, write_ratios, write_table},
    summary::{Figures, Goal, Ratio, median, p50_us, per_second, server_cpu_us},
};

/// A whole run, as `--json` writes it. Times are in microseconds.
#[derive(Serialize)]
pub(super) struct Report {
    stage: String,
    seconds: u64,
    rounds: u64,
    /// Rounds that did not count, for what other processes took of the machine.
    pub(super) rounds_thrown_away: usize,
    foreign_percent_max: u64,
    /// The share of the machine that the servers took which were not measured; the median.
    waiting_cpu_share: f64,
    ratios: Vec<Ratio>,
    systems: Vec<System>,
    amounts: Vec<Amount>,
    /// Rows without a round that counts.
    pub(super) missing: Vec<String>,
    /// Conditions of the tasks, and variants in which OpenBao failed.
    pub(super) notes: Vec<String>,
    /// What failed or could not be verified with delays.
    pub(super) failures: Vec<String>,
}

/// What a part without rounds of calls found.
pub(super) struct Findings {
    pub(super) stage: String,
    pub(super) ratios: Vec<Ratio>,
    pub(super) amounts: Vec<Amount>,
}

/// One figure of one system.
#[derive(Serialize)]
pub(super) struct Amount {
    pub(super) name: String,
    pub(super) system: Who,
    pub(super) value: f64,
    pub(super) unit: &'static str,
    pub(super) goal_max: Option<f64>,
}

/// What one of them did of a row.
#[derive(Serialize)]
struct System {
    work: Work,
    in_flight: usize,
    system: Who,
    route: Route,
    #[serde(flatten)]
    figures: Figures,
}

impl Report {
    pub(super) fn new(plan: &PeersPlan, rounds: &Rounds) -> Report {
        let rows: Vec<&Row> = ROWS.iter().filter(|row| plan.measures(row.work.part())).collect();
        let slots = rounds.kept.iter().flat_map(|round| &round.slots);
        Report {
            stage: rounds.stage.clone(),
            seconds: plan.seconds,
            rounds: plan.rounds,
            rounds_thrown_away: rounds.thrown_away.len(),
            foreign_percent_max: plan.foreign_max,
            waiting_cpu_share: median(slots.filter_map(|slot| slot.spent.waiting)),
            ratios: rows.iter().flat_map(|row| ratios(row, &rounds.of(row))).collect(),
            systems: rows.iter().flat_map(|row| systems(row, &rounds.of(row))).collect(),
            amounts: Vec::new(),
            notes: Vec::new(),
            failures: Vec::new(),
            missing: rows.iter().filter(|row| rounds.of(row).is_empty()).map(|row| row.title()).collect(),
        }
    }

    pub(super) fn add(&mut self, findings: Findings) {
        self.stage = findings.stage;
        self.ratios.extend(findings.ratios);
        self.amounts.extend(findings.amounts);
    }

    /// Whether every row was measured, without an error of Holdfast. Errors of others are told.
    pub(super) fn is_good(&self) -> bool {
        let failed = self.systems.iter().any(|system| system.system == Who::Holdfast && system.figures.errors > 0);
        self.missing.is_empty() && self.failures.is_empty() && !failed
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.stage)?;
        writeln!(
            out,
            "{} s a row, median of {} rounds; {} more were thrown away, in which other processes took over {} % of the machine",
            self.seconds, self.rounds, self.rounds_thrown_away, self.foreign_percent_max
        )?;
        if !self.systems.is_empty() {
            writeln!(
                out,
                "the servers that were not measured took {:.1} % of the machine meanwhile",
                self.waiting_cpu_share * 100.0
            )?;
        }
        write_ratios(out, &self.ratios)?;
        let titles = ["WORK AND SYSTEM", "PER SECOND", "P50", "P99", "MAX", "SERVER CPU", "CLIENT CPU", "ERRORS"];
        if !self.systems.is_empty() {
            write_table(out, &titles, self.systems.iter().map(System::cells))?;
        }
        if !self.amounts.is_empty() {
            write_table(out, &["FIGURE AND SYSTEM", "VALUE", "GOAL"], self.amounts.iter().map(Amount::cells))?;
        }
        writeln!(out)?;
        for system in &self.systems {
            write_errors(out, &system.title(), &system.figures)?;
        }
        self.notes.iter().try_for_each(|note| writeln!(out, "{note}"))?;
        self.failures.iter().try_for_each(|failure| writeln!(out, "failed: {failure}"))?;
        self.missing.iter().try_for_each(|row| writeln!(out, "{row}: in no round was the machine quiet enough"))
    }
}

impl Amount {
    fn cells(&self) -> Vec<String> {
        let goal = self.goal_max.map(|most| format!("≤ {most} {}", self.unit)).unwrap_or_default();
        vec![format!("{}: {}", self.name, self.system.name()), format!("{:.1} {}", self.value, self.unit), goal]
    }
}

impl System {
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

fn systems(row: &Row, rounds: &[&Round]) -> Vec<System> {
    let system = |&(who, route): &(Who, Route)| {
        let slots: Vec<_> = rounds.iter().filter_map(|round| round.of(who)).collect();
        let in_flight = if who == Who::Disk { 1 } else { row.in_flight };
        System { work: row.work, in_flight, system: who, route, figures: Figures::of(&slots) }
    };
    rounds.first().iter().flat_map(|round| &round.routes).map(system).collect()
}

/// How many times as much Holdfast answers as each rival, and what it costs beside what no server can be faster than.
fn ratios(row: &Row, rounds: &[&Round]) -> Vec<Ratio> {
    let mut ratios = Vec::new();
    for rival in row.rivals {
        let rate = |round: &&Round| Some(per_second(round.of(Who::Holdfast)?) / per_second(round.of(rival.who)?));
        let name = format!("{}: answers ÷ {}", row.title(), rival.who.name());
        ratios.extend(Ratio::of(name, rival.aim.map(Goal::AtLeast), rounds, &rate));
    }
    let cost = |round: &&Round| Some(server_cpu_us(round.of(Who::Holdfast)?)? / server_cpu_us(round.of(Who::Echo)?)?);
    if row.work == Work::Reads {
        let name = format!("{}: CPU of all servers ÷ that of a bare echo", row.title());
        ratios.extend(Ratio::of(name, None, rounds, &cost));
    }
    let time = |round: &&Round| {
        let floor = p50_us(round.of(Who::Disk)?) + p50_us(round.of(Who::Echo)?);
        Some(p50_us(round.of(Who::Holdfast)?) / floor)
    };
    let name = format!("{}: p50 ÷ (fdatasync + bare echo)", row.title());
    ratios.extend(Ratio::of(name, None, rounds, &time));
    ratios
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::measure::{Slot, Spent, tally::Tally};

    fn slot(who: Who, answers: u64, took_us: u64) -> Slot<Who> {
        let mut tally = Tally::of(1);
        (0..answers).for_each(|_| tally.answered(0, Duration::from_micros(took_us), 1));
        let spent = Spent { servers: Some(1.0), own: 0.1, waiting: Some(0.0), foreign: Some(0.0) };
        Slot { measure: who, seconds: 1.0, tally, spent }
    }

    #[test]
    fn ratios_are_made_within_a_round_and_the_median_is_told() {
        let row = &ROWS[0];
        let rounds = [(60, 10), (400, 100), (80, 10)].map(|(own, others)| {
            let slots = row.everybody().into_iter().map(|who| slot(who, if who == Who::Holdfast { own } else { others }, 100));
            Round { row, slots: slots.collect(), routes: Vec::new() }
        });
        let ratios = ratios(row, &rounds.iter().collect::<Vec<_>>());
        let [openbao, etcd, cost] = ratios.as_slice() else { panic!("{} ratios", ratios.len()) };
        assert!((openbao.median - 6.0).abs() < 1e-9 && (openbao.least - 4.0).abs() < 1e-9 && (etcd.most - 8.0).abs() < 1e-9);
        assert_eq!((openbao.is_reached(), cost.is_reached()), (Some(true), None));
    }
}
