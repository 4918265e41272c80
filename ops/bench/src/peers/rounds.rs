//! Runs the rounds of a comparison. In each round, all systems run a row's workload one after another. A round in which other
//! processes used too much of the machine is discarded and repeated.

use std::time::Duration;

use super::{
    PeersPlan,
    cases::{ROWS, Route, Row, System, Workload},
    testbed::Testbed,
};
use crate::{
    error::BenchError,
    log_progress,
    measure::{Slot, shuffled},
    testbed::Processes,
};

/// The pause between two slots, so that one system's background writes do not slow down the next system.
pub(super) const COOLDOWN: Duration = Duration::from_millis(500);
/// The length of one trial of a route.
const TRIAL_LENGTH: Duration = Duration::from_millis(750);
/// A row gets at most this many attempts for each required round.
const ATTEMPTS_PER_ROUND: u64 = 2;

/// The measurements of one row in one round.
pub(super) struct Round {
    pub(super) row: &'static Row,
    pub(super) slots: Vec<Slot<System>>,
    pub(super) routes: Vec<(System, Route)>,
}

/// The kept and the discarded rounds.
pub(super) struct Rounds {
    /// The description of the testbed.
    pub(super) testbed: String,
    pub(super) kept: Vec<Round>,
    /// The share of the machine that other processes used in each discarded round.
    pub(super) discarded: Vec<f64>,
    required: u64,
    foreign_max: f64,
}

/// Measures each row on new servers.
pub(super) async fn measure_rows(plan: &PeersPlan, processes: &mut Processes) -> Result<Rounds, BenchError> {
    let mut rounds = Rounds::for_plan(plan);
    for row in ROWS.iter().filter(|row| plan.measures(row.work.part())) {
        log_progress(&format!("measuring {}", row.title()));
        let mut testbed = Testbed::set_up(plan, processes).await?;
        if row.work == Workload::VaultReads {
            // Both systems are read over the HTTP version that is faster for OpenBao.
            testbed.holdfast.set_up_vault_api(testbed.openbao.http, processes).await?;
        }
        rounds.testbed = testbed.description();
        let mut routes = Vec::new();
        for system in row.systems() {
            routes.push((system, best_route(&testbed, row, system).await?));
        }
        rounds.measure(plan, &testbed, row, routes.as_slice(), processes).await?;
        plan.clean_up(processes).await;
    }
    Ok(rounds)
}

/// Tries both routes, and returns the one with the higher throughput.
async fn best_route(testbed: &Testbed, row: &Row, system: System) -> Result<Route, BenchError> {
    if matches!(system, System::Echo | System::Disk) {
        return Ok(Route::AllNodes);
    }
    let routes = [Route::AllNodes, Route::Leader];
    let mut completed = [0; 2];
    // In this order, a system that slows down over time favours neither.
    for route in [0, 1, 1, 0] {
        completed[route] += testbed.measure(row, system, routes[route], TRIAL_LENGTH).await?.tally.operations();
    }
    Ok(routes[usize::from(completed[1] > completed[0])])
}

async fn round(
    testbed: &Testbed,
    row: &'static Row,
    routes: &[(System, Route)],
    length: Duration,
    number: u64,
) -> Result<Round, BenchError> {
    let mut slots = Vec::new();
    for index in shuffled(routes.len(), number) {
        tokio::time::sleep(COOLDOWN).await;
        let (system, route) = routes[index];
        slots.push(testbed.measure(row, system, route, length).await?);
    }
    Ok(Round { row, slots, routes: routes.to_vec() })
}

impl Round {
    pub(super) fn slot_of(&self, system: System) -> Option<&Slot<System>> {
        self.slots.iter().find(|slot| slot.case == system)
    }

    /// The largest share of the machine that other processes used in any slot.
    fn max_foreign_share(&self) -> f64 {
        self.slots.iter().filter_map(|slot| slot.cpu_usage.foreign).fold(0.0, f64::max)
    }
}

impl Rounds {
    fn new(required: u64, foreign_max: f64) -> Rounds {
        Rounds { testbed: String::new(), kept: Vec::new(), discarded: Vec::new(), required, foreign_max }
    }

    pub(super) fn for_plan(plan: &PeersPlan) -> Rounds {
        Rounds::new(plan.rounds, plan.foreign_max as f64 / 100.0)
    }

    /// Measures a row until it has enough undisturbed rounds, or the attempts are used up.
    pub(super) async fn measure(
        &mut self,
        plan: &PeersPlan,
        testbed: &Testbed,
        row: &'static Row,
        routes: &[(System, Route)],
        processes: &mut Processes,
    ) -> Result<(), BenchError> {
        let length = Duration::from_secs(plan.seconds).div_f64(plan.rounds as f64);
        for number in 1..=ATTEMPTS_PER_ROUND * plan.rounds {
            if !self.needs_more(row) {
                break;
            }
            let round = round(testbed, row, routes, length, number).await;
            // Check the servers first: if one has exited, that explains more than the round's own error.
            processes.check_running()?;
            self.keep_or_discard(round?);
        }
        Ok(())
    }

    /// The kept rounds of a row.
    pub(super) fn for_row(&self, row: &Row) -> Vec<&Round> {
        self.kept.iter().filter(|round| std::ptr::eq(round.row, row)).collect()
    }

    fn needs_more(&self, row: &Row) -> bool {
        (self.for_row(row).len() as u64) < self.required
    }

    fn keep_or_discard(&mut self, round: Round) {
        let foreign = round.max_foreign_share();
        if foreign > self.foreign_max {
            self.discarded.push(foreign);
        } else {
            self.kept.push(round);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::{CpuUsage, stats::Tally};

    /// A round in which other processes used these shares of the machine, one for each slot.
    fn round(row: &'static Row, foreign: &[f64]) -> Round {
        let slot = |foreign: &f64| {
            let cpu_usage = CpuUsage { servers: Some(1.0), client: 1.0, other_servers: Some(0.5), foreign: Some(*foreign) };
            Slot { case: System::Holdfast, seconds: 1.0, tally: Tally::new(1), cpu_usage }
        };
        Round { row, slots: foreign.iter().map(slot).collect(), routes: Vec::new() }
    }

    #[test]
    fn a_round_is_discarded_if_other_processes_were_busy_in_any_slot() {
        let mut rounds = Rounds::new(1, 0.05);
        rounds.keep_or_discard(round(&ROWS[0], &[0.01, 0.2, 0.0]));
        assert!(rounds.needs_more(&ROWS[0]) && rounds.discarded == [0.2]);
        rounds.keep_or_discard(round(&ROWS[0], &[0.01, 0.05]));
        assert!(!rounds.needs_more(&ROWS[0]) && rounds.for_row(&ROWS[0]).len() == 1);
        assert!(rounds.needs_more(&ROWS[1]));
    }
}
