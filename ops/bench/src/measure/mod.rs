//! The measurement loop. A trial is a short period in which one case (a workload at one concurrency) is measured. A round has one
//! trial for each case, and each round uses a different order.

pub(crate) mod calls;
mod cpu;
pub(crate) mod disk;
pub(crate) mod histogram;
pub(crate) mod memory;
pub(crate) mod paced;
pub(crate) mod stats;
mod stream;
pub(crate) mod worker;

use std::time::{Duration, Instant};

use tokio::task::JoinSet;

pub(crate) use self::cpu::{CpuUsage, Servers, total_cpu_seconds, watch as watch_cpu};
use self::{calls::Job, disk::RawFile, stats::Stats};
use crate::{
    error::BenchError,
    log_progress,
    plan::{Case, Plan, STREAM_WINDOW, Workload},
    testbed::{Nodes, Rng, Testbed},
};

/// The load runs this long before a trial is measured, so that connections are open and caches are filled.
const WARMUP: Duration = Duration::from_millis(250);
/// How long a request may stay in flight after its trial has ended.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);

/// The measurements of one trial, and the case that they belong to.
pub(crate) struct Trial<M = Case> {
    pub(crate) case: M,
    pub(crate) seconds: f64,
    pub(crate) stats: Stats,
    pub(crate) cpu_usage: CpuUsage,
}

/// One trial for each case, in the order of the report.
pub(crate) type Round = Vec<Trial>;

/// The measured period of a trial. Only responses that arrive within it are counted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    begin: Instant,
    end: Instant,
}

impl Window {
    pub(crate) fn after_warmup(length: Duration) -> Window {
        let begin = Instant::now() + WARMUP;
        Window { begin, end: begin + length }
    }

    fn length(&self) -> Duration {
        self.end - self.begin
    }

    fn is_over(&self, now: Instant) -> bool {
        now >= self.end
    }

    fn contains(&self, received_at: Instant) -> bool {
        self.begin <= received_at && received_at < self.end
    }
}

/// Runs all rounds of `plan`.
pub(crate) async fn run_rounds(plan: &Plan, testbed: &Testbed) -> Result<Vec<Round>, BenchError> {
    let cases = plan.cases();
    let length = Duration::from_secs(plan.seconds).div_f64(plan.rounds as f64);
    let raw =
        if cases.iter().any(|case| case.workload == Workload::Disk) { Some(RawFile::create(&testbed.directory)?) } else { None };
    let mut rounds = Vec::new();
    for number in 1..=plan.rounds {
        log_progress(&format!("round {number} of {}", plan.rounds));
        let mut round = Round::new();
        for index in shuffled(cases.len(), number) {
            round.push(run_trial(testbed, raw.as_ref(), cases[index], length).await?);
        }
        round.sort_unstable_by_key(|trial| trial.case);
        rounds.push(round);
    }
    Ok(rounds)
}

/// The numbers below `count` in an order that depends on `seed`.
pub(crate) fn shuffled(count: usize, seed: u64) -> Vec<usize> {
    let mut rng = Rng::new(seed);
    let mut keyed: Vec<(u64, usize)> = (0..count).map(|number| (rng.next_u64(), number)).collect();
    keyed.sort_unstable();
    keyed.into_iter().map(|(_, number)| number).collect()
}

async fn run_trial(testbed: &Testbed, raw: Option<&RawFile>, case: Case, length: Duration) -> Result<Trial, BenchError> {
    let missing = || BenchError::Unexpected(format!("{} was not set up in the testbed", case.workload.title()));
    let window = Window::after_warmup(length);
    let (workers, names) = match case.workload {
        Workload::Disk => (raw.ok_or_else(missing)?.start_load(window), vec!["disk".to_owned()]),
        Workload::Echo => {
            let (echo, _) = testbed.echo.as_ref().ok_or_else(missing)?;
            (start_trial(testbed, echo, case, window), echo.names())
        }
        _ => {
            let cluster = testbed.cluster.as_ref().ok_or_else(missing)?;
            (start_trial(testbed, cluster, case, window), cluster.names())
        }
    };
    finish(case, workers, names.len(), window, &servers(testbed, case.workload)).await
}

/// Splits the servers into those that this workload uses and those that are idle.
fn servers(testbed: &Testbed, workload: Workload) -> Servers {
    let cluster = (testbed.cluster.is_none() || !testbed.servers.is_empty()).then(|| testbed.servers.clone());
    let echo = Vec::from_iter(testbed.echo.as_ref().map(|(_, id)| *id));
    match workload {
        Workload::Disk => Servers { measured: Some(Vec::new()), other_servers: cluster.map(|cluster| [cluster, echo].concat()) },
        Workload::Echo => Servers { measured: Some(echo), other_servers: cluster },
        _ => Servers { measured: cluster, other_servers: Some(echo) },
    }
}

/// Starts the workers of one trial.
fn start_trial(testbed: &Testbed, nodes: &Nodes, case: Case, window: Window) -> JoinSet<Stats> {
    if case.workload != Workload::Stream {
        return start_workers(case.workload, case.in_flight, nodes, &testbed.environment, window);
    }
    let mut workers = JoinSet::new();
    for worker in 0..case.in_flight / STREAM_WINDOW {
        let route = nodes.route(worker, nodes.len());
        workers.spawn(stream::read(route, nodes.len(), testbed.environment.clone(), window, worker));
    }
    workers
}

/// Starts `in_flight` workers that send unary requests of one kind.
pub(crate) fn start_workers(
    workload: Workload,
    in_flight: usize,
    nodes: &Nodes,
    environment: &str,
    window: Window,
) -> JoinSet<Stats> {
    worker::start(in_flight, nodes.len(), window, |worker| {
        (Job::new(workload, environment, worker), nodes.route(worker, in_flight))
    })
}

/// Waits until a trial is over, then merges the workers' statistics for `nodes` nodes and adds the CPU usage of `servers`.
pub(crate) async fn finish<M>(
    case: M,
    workers: JoinSet<Stats>,
    nodes: usize,
    window: Window,
    servers: &Servers,
) -> Result<Trial<M>, BenchError> {
    let (stats, cpu_usage) = tokio::join!(merge_stats(workers, Stats::new(nodes), window), cpu::watch(servers, window));
    Ok(Trial { case, seconds: window.length().as_secs_f64(), stats, cpu_usage: cpu_usage? })
}

/// Merges the statistics of all workers. A worker that is still waiting after `DRAIN_TIMEOUT` counts as an error.
async fn merge_stats(mut workers: JoinSet<Stats>, mut sum: Stats, window: Window) -> Stats {
    let deadline = tokio::time::Instant::from_std(window.end + DRAIN_TIMEOUT);
    loop {
        match tokio::time::timeout_at(deadline, workers.join_next()).await {
            Ok(Some(Ok(stats))) => sum.add(&stats),
            Ok(Some(Err(error))) => sum.record_error(&format!("a benchmark worker failed: {error}")),
            Ok(None) => return sum,
            Err(_) => {
                (0..workers.len())
                    .for_each(|_| sum.record_error(&format!("no response {DRAIN_TIMEOUT:?} after the end of the trial")));
                workers.shutdown().await;
                return sum;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_round_has_all_cases_in_a_different_order() {
        let first = shuffled(15, 1);
        let second = shuffled(15, 2);
        assert_ne!(first, second);
        for mut order in [first, second] {
            order.sort_unstable();
            assert_eq!(order, (0..15).collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_window_includes_its_start_and_excludes_its_end() {
        let window = Window::after_warmup(Duration::from_secs(1));
        assert!(!window.contains(window.begin - Duration::from_nanos(1)));
        assert!(window.contains(window.begin) && !window.is_over(window.begin));
        assert!(!window.contains(window.end) && window.is_over(window.end));
    }
}
