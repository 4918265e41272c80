//! The report: each way beside gRPC, and the figures that the ratios are made of.

use std::io::{self, Write};

use serde::Serialize;

use super::{
    ProtocolsPlan, Round,
    clients::{WAYS, Way},
    scrape::Scrapes,
};
use crate::results::{
    report::{figures, write_errors, write_ratios, write_table},
    summary::{Figures, Goal, Ratio, find, per_second, server_cpu_us},
};

/// What a read over the REST API may cost beside one over gRPC.
const REST_TO_GRPC: f64 = 1.3;

/// A whole run, as `--json` writes it. Times are in microseconds.
#[derive(Serialize)]
pub(super) struct Report {
    file_system: String,
    seconds: u64,
    rounds: u64,
    in_flight: u64,
    ratios: Vec<Ratio>,
    ways: Vec<Measured>,
    scrapes: Scrapes,
}

/// What one way gave.
#[derive(Serialize)]
struct Measured {
    way: Way,
    #[serde(flatten)]
    figures: Figures,
}

impl Report {
    pub(super) fn new(plan: &ProtocolsPlan, file_system: String, rounds: &[Round], scrapes: Scrapes) -> Report {
        let measured = |way: Way| {
            let slots: Vec<_> = rounds.iter().filter_map(|round| find(round, way)).collect();
            Measured { way, figures: Figures::of(&slots) }
        };
        Report {
            file_system,
            seconds: plan.seconds,
            rounds: plan.rounds,
            in_flight: plan.in_flight,
            ratios: WAYS.into_iter().filter(|way| *way != Way::Grpc).flat_map(|way| ratios(way, rounds)).collect(),
            ways: WAYS.map(measured).into(),
            scrapes,
        }
    }

    /// Whether every read was answered, and neither reads nor metrics cost more than they may.
    pub(super) fn is_good(&self) -> bool {
        let has_failed = self.ways.iter().any(|measured| measured.figures.errors > 0);
        !has_failed && self.scrapes.is_good() && self.ratios.iter().all(|ratio| ratio.is_reached() != Some(false))
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "audited reads of 1 KiB of text, {} in flight, three nodes, data on {}", self.in_flight, self.file_system)?;
        writeln!(out, "{} s for each protocol, median of {} rounds", self.seconds, self.rounds)?;
        write_ratios(out, &self.ratios)?;
        let titles = ["PROTOCOL", "PER SECOND", "P50", "P99", "MAX", "SERVER CPU", "CLIENT CPU", "ERRORS"];
        write_table(out, &titles, self.ways.iter().map(Measured::cells))?;
        self.scrapes.write(out)?;
        writeln!(out)?;
        self.ways.iter().try_for_each(|measured| write_errors(out, measured.way.name(), &measured.figures))
    }
}

impl Measured {
    fn cells(&self) -> Vec<String> {
        let mut cells = vec![self.way.name().to_owned()];
        cells.extend(figures(&self.figures));
        cells.push(self.figures.errors.to_string());
        cells
    }
}

/// What a read costs the servers, and how many are answered, beside gRPC in the same round.
fn ratios(way: Way, rounds: &[Round]) -> Vec<Ratio> {
    let cost = |round: &Round| Some(server_cpu_us(find(round, way)?)? / server_cpu_us(find(round, Way::Grpc)?)?);
    let rate = |round: &Round| Some(per_second(find(round, way)?) / per_second(find(round, Way::Grpc)?));
    let goal = (way != Way::Vault).then_some(Goal::AtMost(REST_TO_GRPC));
    let name = |what: &str| format!("{}: {what} ÷ gRPC", way.name());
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
        arguments::{Arguments, Other},
        measure::{Slot, Spent, tally::Tally},
    };

    fn slot(way: Way, cpu: f64) -> Slot<Way> {
        let mut tally = Tally::of(1);
        tally.answered(0, Duration::from_micros(100), 1000);
        let spent = Spent { servers: Some(cpu), own: 0.1, waiting: Some(0.0), foreign: Some(0.0) };
        Slot { measure: way, seconds: 1.0, tally, spent }
    }

    #[test]
    fn a_read_over_http_may_cost_a_third_more_at_most() {
        let arguments = Arguments::try_parse_from(["ops-bench", "protocols"]).unwrap();
        let Some(Other::Protocols(plan)) = arguments.other else { panic!("another command") };
        let of = |rest: f64| {
            let round = [(Way::Grpc, 1.0), (Way::RestOne, rest), (Way::RestTwo, 1.2), (Way::Vault, 9.0)];
            Report::new(&plan, String::new(), &[round.map(|(way, cpu)| slot(way, cpu)).into()], Scrapes::of(Vec::new(), 0))
        };
        assert!(of(1.25).is_good() && !of(1.4).is_good());
    }
}
