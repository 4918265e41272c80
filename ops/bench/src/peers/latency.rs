//! One caller's reads and writes beside etcd's, with delayed links and syncs.

use super::{
    PeersPlan,
    report::{Amount, Findings, Report},
    rounds::{Round, Rounds},
    rows::{DELAYED_ROWS, Route, Row, Who, Work},
    testbed::Stage,
};
use crate::{
    error::Fault,
    results::summary::{Figures, Goal, Ratio, p50_us},
    say,
    testbed::{Processes, delays::Delays},
};

/// The goals apply to the first.
const DELAYS_MS: [u64; 2] = [1, 2];
const P50_TO_ETCD: f64 = 1.0;
const READ_P99_MS: f64 = 10.0;
/// A follower would cost either system one more round trip.
const ROUTES: [(Who, Route); 2] = [(Who::Holdfast, Route::Leader), (Who::Etcd, Route::Leader)];

pub(super) async fn measure(
    plan: &PeersPlan,
    stage: &Stage,
    delays: &Delays,
    processes: &mut Processes,
    report: &mut Report,
) -> Result<(), Fault> {
    for delay_ms in DELAYS_MS {
        delays.set_ms(delay_ms)?;
        let mut rounds = Rounds::for_plan(plan);
        for row in &DELAYED_ROWS {
            say(&format!("measuring {}", title(row, delay_ms)));
            rounds.measure(plan, stage, row, ROUTES.as_slice(), processes).await?;
            add_row(report, stage, row, delay_ms, &rounds.of(row));
        }
        report.rounds_thrown_away += rounds.thrown_away.len();
    }
    Ok(())
}

fn title(row: &Row, delay_ms: u64) -> String {
    format!("{}, {delay_ms} ms links and syncs", row.work.title())
}

fn add_row(report: &mut Report, stage: &Stage, row: &Row, delay_ms: u64, rounds: &[&Round]) {
    let title = title(row, delay_ms);
    let has_goals = delay_ms == DELAYS_MS[0];
    if rounds.is_empty() {
        report.missing.push(title);
        return;
    }
    let mut amounts = Vec::new();
    for system in row.everybody() {
        let slots: Vec<_> = rounds.iter().filter_map(|round| round.of(system)).collect();
        let figures = Figures::of(&slots);
        let p50_ms = figures.p50_us / 1000.0;
        let p99_ms = figures.p99_us / 1000.0;
        if let Some(error) = figures.first_error {
            report.failures.push(format!("{title}: {}: {error}", system.name()));
        } else if p50_ms < 2.0 * delay_ms as f64 {
            report.failures.push(format!("{title}: {} did not wait for one sync and one round trip", system.name()));
        }
        let goal_max = (has_goals && system == Who::Holdfast && row.work == Work::Reads).then_some(READ_P99_MS);
        amounts.push(Amount { name: format!("{title}, p50"), system, value: p50_ms, unit: "ms", goal_max: None });
        amounts.push(Amount { name: format!("{title}, p99"), system, value: p99_ms, unit: "ms", goal_max });
    }
    let time = |round: &&Round| Some(p50_us(round.of(Who::Holdfast)?) / p50_us(round.of(Who::Etcd)?));
    let ratio = Ratio::of(format!("{title}: p50 ÷ etcd"), has_goals.then_some(Goal::AtMost(P50_TO_ETCD)), rounds, &time);
    report.add(Findings { stage: stage.description(), ratios: Vec::from_iter(ratio), amounts });
}
