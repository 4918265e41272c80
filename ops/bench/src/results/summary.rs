//! Summarizes the rounds: medians over all rounds, and ratios that are computed within each round.

use serde::Serialize;

use crate::{
    measure::{Round, Trial},
    plan::{Case, Plan, Workload},
    testbed::Testbed,
};

/// The results of a run, as `--json` writes them. Times are in microseconds.
#[derive(Serialize)]
pub(crate) struct Summary {
    pub(crate) about: Conditions,
    pub(crate) cases: Vec<CaseResult>,
    pub(crate) ratios: Vec<Ratio>,
}

/// The conditions of the run.
#[derive(Serialize)]
pub(crate) struct Conditions {
    /// A description of the servers.
    pub(crate) testbed: String,
    pub(crate) file_system: String,
    pub(crate) seconds: u64,
    pub(crate) rounds: u64,
    /// The node names, in the order of each case's `by_node`.
    pub(crate) nodes: Vec<String>,
    /// The leader at the start of the run, and at the end if it changed.
    pub(crate) leaders: Vec<String>,
    /// The largest share of the machine that other processes used in any trial, if known.
    pub(crate) background_cpu_share_max: Option<f64>,
}

/// The results of one case: a workload at one concurrency.
#[derive(Serialize)]
pub(crate) struct CaseResult {
    #[serde(flatten)]
    pub(crate) case: Case,
    pub(crate) title: &'static str,
    #[serde(flatten)]
    pub(crate) stats: SummaryStats,
    pub(crate) by_node: Vec<NodeShare>,
}

/// The summary statistics of one case. Each is the median of the rounds, except for the maximum latency and the counts.
#[derive(Serialize)]
pub(crate) struct SummaryStats {
    pub(crate) per_second: f64,
    pub(crate) per_second_rounds: Vec<f64>,
    /// The number of timed requests in all rounds. With few of them, p99 is unreliable.
    pub(crate) calls: u64,
    /// The latency of a request. One `GetMany` request contains many operations.
    pub(crate) p50_us: f64,
    pub(crate) p99_us: f64,
    pub(crate) max_us: f64,
    /// The CPU time of all servers per operation; `None` if it is unknown or zero.
    pub(crate) server_cpu_us: Option<f64>,
    /// The CPU time of this program per operation.
    pub(crate) client_cpu_us: f64,
    pub(crate) errors: u64,
    pub(crate) first_error: Option<String>,
    /// The share of the machine that unrelated ("foreign") processes used, if known.
    pub(crate) background_cpu_share: Option<f64>,
}

/// One node's share of a case's operations, and its median latency.
#[derive(Serialize)]
pub(crate) struct NodeShare {
    pub(crate) share: f64,
    pub(crate) p50_us: f64,
}

/// The ratio of two measurements, over all rounds.
#[derive(Serialize)]
pub(crate) struct Ratio {
    pub(crate) name: String,
    pub(crate) median: f64,
    pub(crate) min: f64,
    pub(crate) max: f64,
    /// The design goal, if there is one.
    pub(crate) goal: Option<Goal>,
}

/// A lower or upper bound that the design sets for a ratio.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Goal {
    AtLeast(f64),
    AtMost(f64),
}

impl Summary {
    pub(crate) fn of(plan: &Plan, testbed: &Testbed, leaders: Vec<String>, rounds: &[Round]) -> Summary {
        let cases: Vec<CaseResult> = plan.cases().into_iter().map(|case| CaseResult::of(case, rounds)).collect();
        let background = rounds.iter().flatten().filter_map(|trial| trial.cpu_usage.background);
        let about = Conditions {
            testbed: testbed.description.clone(),
            file_system: testbed.file_system.clone(),
            seconds: plan.seconds,
            rounds: plan.rounds,
            nodes: testbed.cluster.as_ref().map(crate::testbed::Nodes::names).unwrap_or_default(),
            leaders,
            background_cpu_share_max: background.max_by(f64::total_cmp),
        };
        Summary { about, cases, ratios: ratios(plan, rounds) }
    }

    pub(crate) fn errors(&self) -> u64 {
        self.cases.iter().map(|result| result.stats.errors).sum()
    }
}

impl CaseResult {
    fn of(case: Case, rounds: &[Round]) -> CaseResult {
        let trials: Vec<&Trial> = rounds.iter().filter_map(|round| find(round, case)).collect();
        let median_of = |metric: &dyn Fn(&Trial) -> f64| median(trials.iter().map(|trial| metric(trial)));
        let nodes = trials.first().map_or(0, |trial| trial.stats.operations_by_node.len());
        let share = |node: usize| NodeShare {
            share: median_of(&|trial| trial.stats.operations_by_node[node] as f64 / trial.stats.operations().max(1) as f64),
            p50_us: median_of(&|trial| trial.stats.by_node[node].quantile_us(0.5)),
        };
        CaseResult {
            case,
            title: case.workload.title(),
            stats: SummaryStats::of(&trials),
            by_node: (0..nodes).map(share).collect(),
        }
    }
}

impl SummaryStats {
    pub(crate) fn of<M>(trials: &[&Trial<M>]) -> SummaryStats {
        let median_of = |metric: &dyn Fn(&Trial<M>) -> f64| median(trials.iter().map(|trial| metric(trial)));
        let servers = trials.iter().map(|trial| server_cpu_us(trial)).collect::<Option<Vec<_>>>().map(median);
        SummaryStats {
            per_second: median_of(&per_second),
            per_second_rounds: trials.iter().map(|trial| per_second(trial)).collect(),
            calls: trials.iter().map(|trial| trial.stats.latencies().count()).sum(),
            p50_us: median_of(&p50_us),
            p99_us: median_of(&|trial| trial.stats.latencies().quantile_us(0.99)),
            max_us: trials.iter().map(|trial| trial.stats.latencies().longest_us()).fold(0.0, f64::max),
            server_cpu_us: servers.filter(|us| *us > 0.0),
            client_cpu_us: median_of(&|trial| per_operation_us(trial, trial.cpu_usage.client)),
            errors: trials.iter().map(|trial| trial.stats.errors).sum(),
            first_error: trials.iter().find_map(|trial| trial.stats.first_error.clone()),
            background_cpu_share: trials.iter().map(|trial| trial.cpu_usage.background).collect::<Option<Vec<_>>>().map(median),
        }
    }
}

pub(crate) fn find<M: PartialEq>(round: &[Trial<M>], case: M) -> Option<&Trial<M>> {
    round.iter().find(|trial| trial.case == case)
}

/// Completed operations per second.
pub(crate) fn per_second<M>(trial: &Trial<M>) -> f64 {
    trial.stats.operations() as f64 / trial.seconds
}

/// The median latency.
pub(crate) fn p50_us<M>(trial: &Trial<M>) -> f64 {
    trial.stats.latencies().quantile_us(0.5)
}

/// The CPU time of the measured servers per operation, if their processes are known.
pub(crate) fn server_cpu_us<M>(trial: &Trial<M>) -> Option<f64> {
    trial.cpu_usage.servers.map(|seconds| per_operation_us(trial, seconds))
}

fn per_operation_us<M>(trial: &Trial<M>, seconds: f64) -> f64 {
    seconds * 1e6 / trial.stats.operations().max(1) as f64
}

fn ratios(plan: &Plan, rounds: &[Round]) -> Vec<Ratio> {
    let case_of = |workload, in_flight| Case { workload, in_flight };
    let mut ratios = Vec::new();
    for case in plan.cases().into_iter().filter(|case| case.workload == Workload::Reads) {
        let in_flight = case.in_flight;
        let rate =
            |round: &Round| Some(per_second(find(round, case)?) / per_second(find(round, case_of(Workload::Echo, in_flight))?));
        ratios.extend(Ratio::of(format!("reads ÷ echoes a second, {in_flight} in flight"), None, rounds, &rate));
    }
    let one_write = |round: &Round| {
        let floor = p50_us(find(round, case_of(Workload::Disk, 1))?) + p50_us(find(round, case_of(Workload::Echo, 1))?);
        Some(p50_us(find(round, case_of(Workload::Writes, 1))?) / floor)
    };
    let name = "one client's write ÷ (fdatasync + echo round trip), p50".to_owned();
    ratios.extend(Ratio::of(name, None, rounds, &one_write));
    for (workload, goal) in [(Workload::BatchRead, 150.0), (Workload::Stream, 250.0)] {
        let thousands = |round: &Round| Some(per_second(round.iter().find(|trial| trial.case.workload == workload)?) / 1000.0);
        ratios.extend(Ratio::of(
            format!("{}, thousands a second", workload.title()),
            Some(Goal::AtLeast(goal)),
            rounds,
            &thousands,
        ));
    }
    ratios
}

impl Ratio {
    /// Returns `None` if a required case was not measured, or completed no operations.
    pub(crate) fn of<R>(name: String, goal: Option<Goal>, rounds: &[R], ratio: &dyn Fn(&R) -> Option<f64>) -> Option<Ratio> {
        let ratios: Vec<f64> = rounds.iter().map(ratio).collect::<Option<_>>()?;
        if ratios.is_empty() || !ratios.iter().all(|ratio| ratio.is_finite()) {
            return None;
        }
        let min = ratios.iter().copied().fold(f64::INFINITY, f64::min);
        let max = ratios.iter().copied().fold(0.0, f64::max);
        Some(Ratio { name, median: median(ratios), min, max, goal })
    }

    pub(crate) fn is_reached(&self) -> Option<bool> {
        self.goal.map(|goal| match goal {
            Goal::AtLeast(bound) => self.median >= bound,
            Goal::AtMost(bound) => self.median <= bound,
        })
    }
}

/// The median. For an even count it is the mean of the two middle values, and for no values it is 0.
pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut sorted: Vec<f64> = values.into_iter().collect();
    sorted.sort_unstable_by(f64::total_cmp);
    match (sorted.len(), sorted.len() / 2) {
        (0, _) => 0.0,
        (count, middle) if count % 2 == 0 => f64::midpoint(sorted[middle - 1], sorted[middle]),
        (_, middle) => sorted[middle],
    }
}

/// The nearest-rank quantile of sorted values, or 0 if there are none.
pub(crate) fn quantile(sorted: &[f64], share: f64) -> f64 {
    let rank = (sorted.len() as f64 * share).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).copied().unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use clap::Parser;

    use super::*;
    use crate::{
        arguments::Arguments,
        measure::{CpuUsage, stats::Stats},
    };

    fn trial(workload: Workload, in_flight: usize, count: u64, latency_us: u64) -> Trial {
        let mut stats = Stats::new(1);
        (0..count).for_each(|_| stats.record_success(0, Duration::from_micros(latency_us), 1));
        let cpu_usage = CpuUsage { servers: Some(0.5), client: 0.25, other_servers: Some(0.0), background: Some(0.0) };
        Trial { case: Case { workload, in_flight }, seconds: 1.0, stats, cpu_usage }
    }

    fn plan(arguments: &[&str]) -> Plan {
        Arguments::try_parse_from([&["ops-bench"], arguments].concat()).unwrap().plan
    }

    #[test]
    fn the_median_handles_odd_even_and_empty_lists() {
        assert!((median([3.0, 1.0, 2.0]) - 2.0).abs() < 1e-9);
        assert!((median([4.0, 1.0, 2.0, 3.0]) - 2.5).abs() < 1e-9);
        assert!(median([]).abs() < 1e-9);
    }

    #[test]
    fn the_p99_of_thirty_rounds_is_the_worst_round() {
        let times: Vec<f64> = (1..=30).map(f64::from).collect();
        assert!((quantile(&times, 0.99) - 30.0).abs() < f64::EPSILON);
        assert!((quantile(&times, 0.5) - 15.0).abs() < f64::EPSILON);
        assert!(quantile(&[], 0.5).abs() < f64::EPSILON);
    }

    #[test]
    fn reads_are_compared_with_the_echo_of_the_same_round() {
        let rounds = [(100, 200), (10, 10), (300, 400)]
            .map(|(reads, echoes)| vec![trial(Workload::Echo, 64, echoes, 1), trial(Workload::Reads, 64, reads, 1)]);
        let ratios = ratios(&plan(&["--only", "reads,echo", "--in-flight", "64"]), &rounds);
        let [ratio] = ratios.as_slice() else { panic!("{} ratios", ratios.len()) };
        assert!((ratio.median - 0.75).abs() < 1e-9 && (ratio.min - 0.5).abs() < 1e-9 && (ratio.max - 1.0).abs() < 1e-9);
        assert_eq!(ratio.is_reached(), None);
    }

    #[test]
    fn a_ratio_is_omitted_if_a_row_was_not_measured() {
        let rounds = [vec![trial(Workload::Reads, 64, 10, 1)]];
        assert!(ratios(&plan(&["--only", "reads", "--in-flight", "64"]), &rounds).is_empty());
    }

    #[test]
    fn write_latency_is_compared_with_a_sync_plus_a_round_trip() {
        let round = vec![trial(Workload::Disk, 1, 9, 100), trial(Workload::Echo, 1, 9, 100), trial(Workload::Writes, 1, 9, 600)];
        let ratios = ratios(&plan(&["--only", "disk,echo,writes", "--in-flight", "1"]), &[round]);
        assert!((ratios[0].median - 3.0).abs() < 0.1);
        assert_eq!(ratios[0].is_reached(), None);
    }

    #[test]
    fn cpu_time_is_reported_per_operation() {
        let result =
            CaseResult::of(Case { workload: Workload::Reads, in_flight: 1 }, &[vec![trial(Workload::Reads, 1, 1000, 1)]]);
        assert!((result.stats.server_cpu_us.unwrap() - 500.0).abs() < 1e-6 && (result.stats.client_cpu_us - 250.0).abs() < 1e-6);
    }
}
