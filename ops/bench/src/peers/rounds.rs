//! Rounds: in each, all systems do the work of a row right after each other. A round in which other processes took much of the machine is
//! thrown away, and measured again.

use std::time::Duration;

use super::{
    PeersPlan,
    rows::{ROWS, Route, Row, Who, Work},
    testbed::Stage,
};
use crate::{
    error::Fault,
    measure::{Slot, shuffled},
    say,
    testbed::Processes,
};

/// Between two slots: what one system still writes is not to slow the next one down.
pub(super) const REST: Duration = Duration::from_millis(500);
/// How long a route is tried at a time.
const TRIAL: Duration = Duration::from_millis(750);
/// How many times the rounds that are wanted may be tried.
const TRIES: u64 = 2;

/// What one row gave in one round.
pub(super) struct Round {
    pub(super) row: &'static Row,
    pub(super) slots: Vec<Slot<Who>>,
    pub(super) routes: Vec<(Who, Route)>,
}

/// The rounds that count, and the others.
pub(super) struct Rounds {
    /// What they were measured on.
    pub(super) stage: String,
    pub(super) kept: Vec<Round>,
    /// The share of the machine that others took in each round that was thrown away.
    pub(super) thrown_away: Vec<f64>,
    wanted: u64,
    foreign_max: f64,
}

/// Measures each row on new servers.
pub(super) async fn all(plan: &PeersPlan, processes: &mut Processes) -> Result<Rounds, Fault> {
    let mut rounds = Rounds::for_plan(plan);
    for row in ROWS.iter().filter(|row| plan.measures(row.work.part())) {
        say(&format!("measuring {}", row.title()));
        let mut stage = Stage::set_up(plan, processes).await?;
        if row.work == Work::VaultReads {
            // Both are read over the version of HTTP that is faster for OpenBao.
            stage.holdfast.set_up_vault_api(stage.openbao.http, processes).await?;
        }
        rounds.stage = stage.description();
        let mut routes = Vec::new();
        for who in row.everybody() {
            routes.push((who, best_route(&stage, row, who).await?));
        }
        rounds.measure(plan, &stage, row, routes.as_slice(), processes).await?;
        plan.clear(processes).await;
    }
    Ok(rounds)
}

/// Tries both routes, and returns the one on which the system answers more calls.
async fn best_route(stage: &Stage, row: &Row, who: Who) -> Result<Route, Fault> {
    if matches!(who, Who::Echo | Who::Disk) {
        return Ok(Route::AllNodes);
    }
    let routes = [Route::AllNodes, Route::Leader];
    let mut answered = [0; 2];
    // In this order, a system that slows down over time favours neither.
    for route in [0, 1, 1, 0] {
        answered[route] += stage.measure(row, who, routes[route], TRIAL).await?.tally.operations();
    }
    Ok(routes[usize::from(answered[1] > answered[0])])
}

async fn round(stage: &Stage, row: &'static Row, routes: &[(Who, Route)], length: Duration, number: u64) -> Result<Round, Fault> {
    let mut slots = Vec::new();
    for at in shuffled(routes.len(), number) {
        tokio::time::sleep(REST).await;
        let (who, route) = routes[at];
        slots.push(stage.measure(row, who, route, length).await?);
    }
    Ok(Round { row, slots, routes: routes.to_vec() })
}

impl Round {
    pub(super) fn of(&self, who: Who) -> Option<&Slot<Who>> {
        self.slots.iter().find(|slot| slot.measure == who)
    }

    /// The largest share of the machine that others took in a slot.
    fn foreign(&self) -> f64 {
        self.slots.iter().filter_map(|slot| slot.spent.foreign).fold(0.0, f64::max)
    }
}

impl Rounds {
    fn new(wanted: u64, foreign_max: f64) -> Rounds {
        Rounds { stage: String::new(), kept: Vec::new(), thrown_away: Vec::new(), wanted, foreign_max }
    }

    pub(super) fn for_plan(plan: &PeersPlan) -> Rounds {
        Rounds::new(plan.rounds, plan.foreign_max as f64 / 100.0)
    }

    /// Measures a row until it has enough quiet rounds, or the tries are used up.
    pub(super) async fn measure(
        &mut self,
        plan: &PeersPlan,
        stage: &Stage,
        row: &'static Row,
        routes: &[(Who, Route)],
        processes: &mut Processes,
    ) -> Result<(), Fault> {
        let length = Duration::from_secs(plan.seconds).div_f64(plan.rounds as f64);
        for number in 1..=TRIES * plan.rounds {
            if !self.lack(row) {
                break;
            }
            let round = round(stage, row, routes, length, number).await;
            // A server that has ended explains more than what came of it.
            processes.all_run()?;
            self.take(round?);
        }
        Ok(())
    }

    /// The rounds that count for a row.
    pub(super) fn of(&self, row: &Row) -> Vec<&Round> {
        self.kept.iter().filter(|round| std::ptr::eq(round.row, row)).collect()
    }

    fn lack(&self, row: &Row) -> bool {
        (self.of(row).len() as u64) < self.wanted
    }

    fn take(&mut self, round: Round) {
        let foreign = round.foreign();
        if foreign > self.foreign_max {
            self.thrown_away.push(foreign);
        } else {
            self.kept.push(round);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::{Spent, tally::Tally};

    /// A round of a row in whose slots others took these shares of the machine.
    fn round(row: &'static Row, foreign: &[f64]) -> Round {
        let slot = |foreign: &f64| {
            let spent = Spent { servers: Some(1.0), own: 1.0, waiting: Some(0.5), foreign: Some(*foreign) };
            Slot { measure: Who::Holdfast, seconds: 1.0, tally: Tally::of(1), spent }
        };
        Round { row, slots: foreign.iter().map(slot).collect(), routes: Vec::new() }
    }

    #[test]
    fn a_round_counts_unless_others_were_busy_in_one_of_its_slots() {
        let mut rounds = Rounds::new(1, 0.05);
        rounds.take(round(&ROWS[0], &[0.01, 0.2, 0.0]));
        assert!(rounds.lack(&ROWS[0]) && rounds.thrown_away == [0.2]);
        rounds.take(round(&ROWS[0], &[0.01, 0.05]));
        assert!(!rounds.lack(&ROWS[0]) && rounds.of(&ROWS[0]).len() == 1);
        assert!(rounds.lack(&ROWS[1]));
    }
}
