//! Runs the rounds of a comparison. In each round, all systems run a case's workload one after another. A round in which other
//! processes used too much of the machine is discarded and repeated.

use std::time::Duration;

use super::{
    PeersPlan,
    cases::{CASES, Case, Route, System, Workload},
    testbed::Testbed,
};
use crate::{
    error::BenchError,
    log_progress,
    measure::{Trial, shuffled},
    testbed::Processes,
};

/// The pause between two trials, so that one system's background writes do not slow down the next system.
pub(super) const COOLDOWN: Duration = Duration::from_millis(500);
/// The length of one calibration run, which helps to choose the faster route.
const CALIBRATION_LENGTH: Duration = Duration::from_millis(750);
/// A case gets at most this many attempts for each required round.
const ATTEMPTS_PER_ROUND: u64 = 2;

/// The measurements of one case in one round.
pub(super) struct Round {
    pub(super) case: &'static Case,
    pub(super) trials: Vec<Trial<System>>,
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
    background_max: f64,
}

/// Measures each case on new servers.
pub(super) async fn measure_cases(plan: &PeersPlan, processes: &mut Processes) -> Result<Rounds, BenchError> {
    let mut rounds = Rounds::for_plan(plan);
    for case in CASES.iter().filter(|case| plan.measures(case.workload.part())) {
        log_progress(&format!("measuring {}", case.title()));
        let mut testbed = Testbed::set_up(plan, processes).await?;
        if case.workload == Workload::VaultReads {
            // Both systems are read over the HTTP version that is faster for OpenBao.
            testbed.holdfast.set_up_vault_api(testbed.openbao.http, processes).await?;
        }
        rounds.testbed = testbed.description();
        let mut routes = Vec::new();
        for system in case.systems() {
            routes.push((system, best_route(&testbed, case, system).await?));
        }
        rounds.measure(plan, &testbed, case, routes.as_slice(), processes).await?;
        plan.clean_up(processes).await;
    }
    Ok(rounds)
}

/// Tries both routes, and returns the one with the higher throughput.
async fn best_route(testbed: &Testbed, case: &Case, system: System) -> Result<Route, BenchError> {
    if matches!(system, System::Echo | System::Disk) {
        return Ok(Route::AllNodes);
    }
    let routes = [Route::AllNodes, Route::Leader];
    let mut completed = [0; 2];
    // In this order, a system that slows down over time favours neither.
    for route in [0, 1, 1, 0] {
        completed[route] += testbed.measure(case, system, routes[route], CALIBRATION_LENGTH).await?.stats.operations();
    }
    Ok(routes[usize::from(completed[1] > completed[0])])
}

async fn round(
    testbed: &Testbed,
    case: &'static Case,
    routes: &[(System, Route)],
    length: Duration,
    number: u64,
) -> Result<Round, BenchError> {
    let mut trials = Vec::new();
    for index in shuffled(routes.len(), number) {
        tokio::time::sleep(COOLDOWN).await;
        let (system, route) = routes[index];
        trials.push(testbed.measure(case, system, route, length).await?);
    }
    Ok(Round { case, trials, routes: routes.to_vec() })
}

impl Round {
    pub(super) fn trial_of(&self, system: System) -> Option<&Trial<System>> {
        self.trials.iter().find(|trial| trial.case == system)
    }

    /// The largest share of the machine that other processes used in any trial.
    fn max_background_share(&self) -> f64 {
        self.trials.iter().filter_map(|trial| trial.cpu_usage.background).fold(0.0, f64::max)
    }
}

impl Rounds {
    fn new(required: u64, background_max: f64) -> Rounds {
        Rounds { testbed: String::new(), kept: Vec::new(), discarded: Vec::new(), required, background_max }
    }

    pub(super) fn for_plan(plan: &PeersPlan) -> Rounds {
        Rounds::new(plan.rounds, plan.background_max as f64 / 100.0)
    }

    /// Measures a case until it has enough undisturbed rounds, or the attempts are used up.
    pub(super) async fn measure(
        &mut self,
        plan: &PeersPlan,
        testbed: &Testbed,
        case: &'static Case,
        routes: &[(System, Route)],
        processes: &mut Processes,
    ) -> Result<(), BenchError> {
        let length = Duration::from_secs(plan.seconds).div_f64(plan.rounds as f64);
        for number in 1..=ATTEMPTS_PER_ROUND * plan.rounds {
            if !self.needs_more(case) {
                break;
            }
            let round = round(testbed, case, routes, length, number).await;
            // Check the servers first: if one has exited, that explains more than the round's own error.
            processes.check_running()?;
            self.keep_or_discard(round?);
        }
        Ok(())
    }

    /// The kept rounds of a case.
    pub(super) fn for_case(&self, case: &Case) -> Vec<&Round> {
        self.kept.iter().filter(|round| std::ptr::eq(round.case, case)).collect()
    }

    fn needs_more(&self, case: &Case) -> bool {
        (self.for_case(case).len() as u64) < self.required
    }

    fn keep_or_discard(&mut self, round: Round) {
        let background = round.max_background_share();
        if background > self.background_max {
            self.discarded.push(background);
        } else {
            self.kept.push(round);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::{CpuUsage, stats::Stats};

    /// A round in which other processes used these shares of the machine, one for each trial.
    fn round(case: &'static Case, background: &[f64]) -> Round {
        let trial = |background: &f64| {
            let cpu_usage = CpuUsage { servers: Some(1.0), client: 1.0, other_servers: Some(0.5), background: Some(*background) };
            Trial { case: System::Holdfast, seconds: 1.0, stats: Stats::new(1), cpu_usage }
        };
        Round { case, trials: background.iter().map(trial).collect(), routes: Vec::new() }
    }

    #[test]
    fn a_round_is_discarded_if_other_processes_were_busy_in_any_trial() {
        let mut rounds = Rounds::new(1, 0.05);
        rounds.keep_or_discard(round(&CASES[0], &[0.01, 0.2, 0.0]));
        assert!(rounds.needs_more(&CASES[0]) && rounds.discarded == [0.2]);
        rounds.keep_or_discard(round(&CASES[0], &[0.01, 0.05]));
        assert!(!rounds.needs_more(&CASES[0]) && rounds.for_case(&CASES[0]).len() == 1);
        assert!(rounds.needs_more(&CASES[1]));
    }
}
