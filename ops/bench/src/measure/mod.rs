//! Measuring: rounds of short slots, one slot for each row, in another order each round.

pub(crate) mod calls;
mod cpu;
pub(crate) mod disk;
pub(crate) mod histogram;
pub(crate) mod memory;
pub(crate) mod paced;
mod stream;
pub(crate) mod tally;
pub(crate) mod worker;

use std::time::{Duration, Instant};

use tokio::task::JoinSet;

pub(crate) use self::cpu::{Servers, Spent, seconds_of};
use self::{calls::Job, disk::RawFile, tally::Tally};
use crate::{
    error::Fault,
    plan::{Measure, Plan, STREAM_WINDOW, Work},
    say,
    testbed::{Dice, Nodes, Stage},
};

/// Work that is done before a slot counts: connections are made, caches filled.
const WARM: Duration = Duration::from_millis(250);
/// How long a call may be under way after its slot has ended.
const LATE_MAX: Duration = Duration::from_secs(20);

/// What one slot gave, and which row it is for.
pub(crate) struct Slot<M = Measure> {
    pub(crate) measure: M,
    pub(crate) seconds: f64,
    pub(crate) tally: Tally,
    pub(crate) spent: Spent,
}

/// One slot for each row, in the order of the report.
pub(crate) type Round = Vec<Slot>;

/// When a slot counts: what is answered in it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    begin: Instant,
    end: Instant,
}

impl Window {
    pub(crate) fn after_warming(length: Duration) -> Window {
        let begin = Instant::now() + WARM;
        Window { begin, end: begin + length }
    }

    fn length(&self) -> Duration {
        self.end - self.begin
    }

    fn is_over(&self, now: Instant) -> bool {
        now >= self.end
    }

    fn holds(&self, answered: Instant) -> bool {
        self.begin <= answered && answered < self.end
    }
}

/// Runs all rounds of `plan`.
pub(crate) async fn all(plan: &Plan, stage: &Stage) -> Result<Vec<Round>, Fault> {
    let measures = plan.measures();
    let length = Duration::from_secs(plan.seconds).div_f64(plan.rounds as f64);
    let raw =
        if measures.iter().any(|measure| measure.work == Work::Disk) { Some(RawFile::make(&stage.directory)?) } else { None };
    let mut rounds = Vec::new();
    for number in 1..=plan.rounds {
        say(&format!("round {number} of {}", plan.rounds));
        let mut round = Round::new();
        for at in shuffled(measures.len(), number) {
            round.push(slot(stage, raw.as_ref(), measures[at], length).await?);
        }
        round.sort_unstable_by_key(|slot| slot.measure);
        rounds.push(round);
    }
    Ok(rounds)
}

/// The numbers below `count` in an order that depends on `seed`.
pub(crate) fn shuffled(count: usize, seed: u64) -> Vec<usize> {
    let mut dice = Dice::new(seed);
    let mut keyed: Vec<(u64, usize)> = (0..count).map(|number| (dice.roll(), number)).collect();
    keyed.sort_unstable();
    keyed.into_iter().map(|(_, number)| number).collect()
}

async fn slot(stage: &Stage, raw: Option<&RawFile>, measure: Measure, length: Duration) -> Result<Slot, Fault> {
    let missing = || Fault::Unexpected(format!("{} is measured without its stage", measure.work.title()));
    let window = Window::after_warming(length);
    let (workers, names) = match measure.work {
        Work::Disk => (raw.ok_or_else(missing)?.begin(window), vec!["disk".to_owned()]),
        Work::Echo => {
            let (echo, _) = stage.echo.as_ref().ok_or_else(missing)?;
            (begin(stage, echo, measure, window), echo.names())
        }
        _ => {
            let cluster = stage.cluster.as_ref().ok_or_else(missing)?;
            (begin(stage, cluster, measure, window), cluster.names())
        }
    };
    finish(measure, workers, names.len(), window, &servers(stage, measure.work)).await
}

/// Whose processor time a slot of this work takes.
fn servers(stage: &Stage, work: Work) -> Servers {
    let cluster = (stage.cluster.is_none() || !stage.servers.is_empty()).then(|| stage.servers.clone());
    let echo = Vec::from_iter(stage.echo.as_ref().map(|(_, id)| *id));
    match work {
        Work::Disk => Servers { measured: Some(Vec::new()), waiting: cluster.map(|cluster| [cluster, echo].concat()) },
        Work::Echo => Servers { measured: Some(echo), waiting: cluster },
        _ => Servers { measured: cluster, waiting: Some(echo) },
    }
}

/// Starts the workers of one slot.
fn begin(stage: &Stage, nodes: &Nodes, measure: Measure, window: Window) -> JoinSet<Tally> {
    if measure.work != Work::Stream {
        return begin_calls(measure.work, measure.in_flight, nodes, &stage.environment, window);
    }
    let mut workers = JoinSet::new();
    for worker in 0..measure.in_flight / STREAM_WINDOW {
        let route = nodes.route(worker, nodes.len());
        workers.spawn(stream::read(route, nodes.len(), stage.environment.clone(), window, worker));
    }
    workers
}

/// Starts workers that make calls of one kind.
pub(crate) fn begin_calls(work: Work, in_flight: usize, nodes: &Nodes, environment: &str, window: Window) -> JoinSet<Tally> {
    worker::start(in_flight, nodes.len(), window, |worker| (Job::new(work, environment, worker), nodes.route(worker, in_flight)))
}

/// Waits until a slot is over, and adds up what its workers counted at `nodes` nodes and the processor time of `servers`.
pub(crate) async fn finish<M>(
    measure: M,
    workers: JoinSet<Tally>,
    nodes: usize,
    window: Window,
    servers: &Servers,
) -> Result<Slot<M>, Fault> {
    let (tally, spent) = tokio::join!(sum(workers, Tally::of(nodes), window), cpu::watch(servers, window));
    Ok(Slot { measure, seconds: window.length().as_secs_f64(), tally, spent: spent? })
}

/// Waits for all workers; what is not answered long after the end is an error.
async fn sum(mut workers: JoinSet<Tally>, mut sum: Tally, window: Window) -> Tally {
    let latest = tokio::time::Instant::from_std(window.end + LATE_MAX);
    loop {
        match tokio::time::timeout_at(latest, workers.join_next()).await {
            Ok(Some(Ok(tally))) => sum.add(&tally),
            Ok(Some(Err(failed))) => sum.failed(&format!("a worker of the bench failed: {failed}")),
            Ok(None) => return sum,
            Err(_) => {
                (0..workers.len()).for_each(|_| sum.failed(&format!("no answer {LATE_MAX:?} after the end of the slot")));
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
    fn every_round_has_all_rows_in_an_order_of_its_own() {
        let first = shuffled(15, 1);
        let second = shuffled(15, 2);
        assert_ne!(first, second);
        for mut order in [first, second] {
            order.sort_unstable();
            assert_eq!(order, (0..15).collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_slot_counts_what_is_answered_in_it() {
        let window = Window::after_warming(Duration::from_secs(1));
        assert!(!window.holds(window.begin - Duration::from_nanos(1)));
        assert!(window.holds(window.begin) && !window.is_over(window.begin));
        assert!(!window.holds(window.end) && window.is_over(window.end));
    }
}
