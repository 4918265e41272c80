//! Compares a single client's read and write latency with etcd's, with delays added to network links and disk syncs.

use super::{
    PeersPlan,
    cases::{Case, DELAYED_CASES, Route, System, Workload},
    report::{Metric, PartResults, Report},
    rounds::{Round, Rounds},
    testbed::Testbed,
};
use crate::{
    error::BenchError,
    log_progress,
    results::summary::{Goal, Ratio, SummaryStats, p50_us},
    testbed::{Processes, delays::Delays},
};

/// The delays to measure with. The goals apply only to the first.
const DELAYS_MS: [u64; 2] = [1, 2];
const P50_RATIO_GOAL: f64 = 1.0;
const READ_P99_GOAL_MS: f64 = 10.0;
/// Requests go to the leader, because a follower would add a round trip in either system.
const ROUTES: [(System, Route); 2] = [(System::Holdfast, Route::Leader), (System::Etcd, Route::Leader)];

pub(super) async fn measure(
    plan: &PeersPlan,
    testbed: &Testbed,
    delays: &Delays,
    processes: &mut Processes,
    report: &mut Report,
) -> Result<(), BenchError> {
    for delay_ms in DELAYS_MS {
        delays.set_ms(delay_ms)?;
        let mut rounds = Rounds::for_plan(plan);
        for case in &DELAYED_CASES {
            log_progress(&format!("measuring {}", title(case, delay_ms)));
            rounds.measure(plan, testbed, case, ROUTES.as_slice(), processes).await?;
            add_case(report, testbed, case, delay_ms, &rounds.for_case(case));
        }
        report.rounds_discarded += rounds.discarded.len();
    }
    Ok(())
}

fn title(case: &Case, delay_ms: u64) -> String {
    format!("{}, {delay_ms} ms links and syncs", case.workload.title())
}

fn add_case(report: &mut Report, testbed: &Testbed, case: &Case, delay_ms: u64, rounds: &[&Round]) {
    let title = title(case, delay_ms);
    let has_goals = delay_ms == DELAYS_MS[0];
    if rounds.is_empty() {
        report.missing.push(title);
        return;
    }
    let mut metrics = Vec::new();
    for system in case.systems() {
        let trials: Vec<_> = rounds.iter().filter_map(|round| round.trial_of(system)).collect();
        let stats = SummaryStats::of(&trials);
        let p50_ms = stats.p50_us / 1000.0;
        let p99_ms = stats.p99_us / 1000.0;
        if let Some(error) = stats.first_error {
            report.failures.push(format!("{title}: {}: {error}", system.name()));
        } else if p50_ms < 2.0 * delay_ms as f64 {
            report.failures.push(format!("{title}: {} did not wait for one sync and one round trip", system.name()));
        }
        let goal_max = (has_goals && system == System::Holdfast && case.workload == Workload::Reads).then_some(READ_P99_GOAL_MS);
        metrics.push(Metric { name: format!("{title}, p50"), system, value: p50_ms, unit: "ms", goal_max: None });
        metrics.push(Metric { name: format!("{title}, p99"), system, value: p99_ms, unit: "ms", goal_max });
    }
    let time = |round: &&Round| Some(p50_us(round.trial_of(System::Holdfast)?) / p50_us(round.trial_of(System::Etcd)?));
    let ratio = Ratio::of(format!("{title}: p50 ÷ etcd"), has_goals.then_some(Goal::AtMost(P50_RATIO_GOAL)), rounds, &time);
    report.add(PartResults { testbed: testbed.description(), ratios: Vec::from_iter(ratio), metrics });
}
