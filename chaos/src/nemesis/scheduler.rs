//! Schedules the plan's faults in rounds, each shuffled by the seed.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use rand::{RngExt, SeedableRng, seq::SliceRandom};
use rand_chacha::ChaCha8Rng;
use tokio::{task::JoinSet, time::Instant};

use super::{
    FaultContext, FaultEvent, FaultKind, Injection, administration, backup, certificates, clock, corruption, disk, late_attempts,
    network, new_address, process, regions,
};
use crate::{error::RunError, plan::FaultPlan};

/// Called after each fault, to show progress.
type Observer = Arc<dyn Fn(&FaultEvent) + Send + Sync>;

/// If a fault is below its `times_min` at the planned end, the run is extended by its own duration, within these limits. The
/// minimum lets every fault of a short run have its turn on a busy machine.
const EXTRA_TIME_MIN: Duration = Duration::from_secs(60);
const EXTRA_TIME_MAX: Duration = Duration::from_secs(5 * 60);

/// Injects faults for `duration`, and longer if one is below its `times_min`. Returns all attempts, ordered by start time.
///
/// Once `context.stop` is set, it only waits for the faults that are active.
pub(crate) async fn run_schedule(
    context: &Arc<FaultContext>,
    faults: &[FaultPlan],
    concurrency: usize,
    rest: Duration,
    duration: Duration,
    seed: u64,
    observer: Observer,
) -> Vec<FaultEvent> {
    let planned_end = Instant::now() + duration;
    let extra = duration.clamp(EXTRA_TIME_MIN, EXTRA_TIME_MAX);
    let deadlines = Deadlines { planned_end, hard_end: planned_end + extra };
    let queue = Arc::new(Mutex::new(FaultQueue::of(faults.to_vec(), seed)));
    let mut running = JoinSet::new();
    for worker in 0..concurrency {
        let context = context.clone();
        let queue = queue.clone();
        let observer = observer.clone();
        let rng = ChaCha8Rng::seed_from_u64(seed ^ (worker as u64 + 1).rotate_left(32));
        running.spawn(async move { run_worker(&context, &queue, rest, deadlines, rng, &*observer).await });
    }
    let mut fault_events = Vec::new();
    while let Some(worker) = running.join_next().await {
        fault_events.extend(worker.unwrap_or_default());
    }
    fault_events.sort_by_key(|event: &FaultEvent| event.began_ms);
    fault_events
}

/// A fault that misses is retried within the same round, up to this many attempts.
const MISSES_MAX: u32 = 3;

/// Yields every fault once, in random order, before it repeats any.
struct FaultQueue {
    faults: Vec<FaultPlan>,
    remaining: Vec<FaultPlan>,
    misses: HashMap<FaultKind, u32>,
    injected: HashMap<FaultKind, u32>,
    rng: ChaCha8Rng,
}

#[derive(Clone, Copy)]
struct Deadlines {
    /// After this, only faults below their `times_min` are injected.
    planned_end: Instant,
    /// After this, no fault is injected.
    hard_end: Instant,
}

impl FaultQueue {
    fn of(faults: Vec<FaultPlan>, seed: u64) -> FaultQueue {
        let rng = ChaCha8Rng::seed_from_u64(seed);
        FaultQueue { faults, remaining: Vec::new(), misses: HashMap::new(), injected: HashMap::new(), rng }
    }

    fn take(&mut self, in_extra_time: bool) -> Option<FaultPlan> {
        if in_extra_time {
            let remaining = std::mem::take(&mut self.remaining);
            self.remaining = remaining.into_iter().filter(|fault| self.is_below_minimum(fault)).collect();
        }
        if self.remaining.is_empty() {
            self.misses.clear();
            self.remaining = self.faults.iter().filter(|fault| !in_extra_time || self.is_below_minimum(fault)).cloned().collect();
            self.remaining.shuffle(&mut self.rng);
        }
        self.remaining.pop()
    }

    fn is_below_minimum(&self, fault: &FaultPlan) -> bool {
        self.injected.get(&fault.kind).copied().unwrap_or(0) < fault.times_min
    }

    /// A fault that missed is queued again. Usually another fault held its target, or there was too little load for an effect.
    fn record_result(&mut self, fault: FaultPlan, injected: bool) {
        if injected {
            *self.injected.entry(fault.kind).or_default() += 1;
            return;
        }
        let misses = self.misses.entry(fault.kind).or_default();
        *misses += 1;
        if *misses < MISSES_MAX {
            let index = self.rng.random_range(0..=self.remaining.len());
            self.remaining.insert(index, fault);
        }
    }
}

async fn run_worker(
    context: &FaultContext,
    queue: &Mutex<FaultQueue>,
    rest: Duration,
    deadlines: Deadlines,
    mut rng: ChaCha8Rng,
    observer: &(dyn Fn(&FaultEvent) + Send + Sync),
) -> Vec<FaultEvent> {
    let mut fault_events = Vec::new();
    while Instant::now() < deadlines.hard_end && !context.stop.is_set() {
        let in_extra_time = Instant::now() > deadlines.planned_end;
        let Some(fault) = queue.lock().unwrap_or_else(PoisonError::into_inner).take(in_extra_time) else { break };
        let event = inject_and_record(context, &fault, &mut rng).await;
        observer(&event);
        queue.lock().unwrap_or_else(PoisonError::into_inner).record_result(fault, event.injected);
        fault_events.push(event);
        let _ = tokio::time::timeout(rest.mul_f64(rng.random_range(0.5..1.5)), context.stop.wait()).await;
    }
    fault_events
}

async fn inject_and_record(context: &FaultContext, fault: &FaultPlan, rng: &mut ChaCha8Rng) -> FaultEvent {
    let began_ms = context.recorder.now_ms();
    let outcome = inject(context, fault.kind, fault.duration.0, rng).await;
    let ended_ms = context.recorder.now_ms();
    let kind = fault.kind;
    match outcome {
        Ok(Injection { target, evidence }) => FaultEvent { kind, target, began_ms, ended_ms, injected: true, evidence },
        Err(error) => {
            if error.is_harness_failure() {
                context.stop.harness_failure(&error);
            }
            FaultEvent { kind, target: String::new(), began_ms, ended_ms, injected: false, evidence: error.to_string() }
        }
    }
}

async fn inject(
    context: &FaultContext,
    kind: FaultKind,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<Injection, RunError> {
    match kind {
        FaultKind::Kill => process::kill(context, duration, rng).await,
        FaultKind::KillAll => process::kill_all(context, duration, rng).await,
        FaultKind::Pause => process::pause(context, duration, rng).await,
        FaultKind::Restart => process::restart(context, duration, rng).await,
        FaultKind::RollingRestart => process::rolling_restart(context, duration).await,
        FaultKind::PowerCut => disk::power_cut(context, duration, rng).await,
        FaultKind::PowerCutAll => disk::power_cut_all(context, duration, rng).await,
        FaultKind::Isolate => network::isolate(context, duration, rng).await,
        FaultKind::IsolateOneWay => network::isolate_one_way(context, duration, rng).await,
        FaultKind::Ring => network::ring(context, duration, rng).await,
        FaultKind::Flap => network::flap(context, duration, rng).await,
        FaultKind::Delay => network::delay(context, duration, rng).await,
        FaultKind::Loss => network::loss(context, duration, rng).await,
        FaultKind::LateRequest => late_attempts::late_request(context, duration, rng).await,
        FaultKind::LateForward => late_attempts::late_forward(context, duration, rng).await,
        FaultKind::SlowDisk => disk::slow(context, duration, rng).await,
        FaultKind::HungDisk => disk::hung(context, duration, rng).await,
        FaultKind::FullDisk => disk::full(context, duration, rng).await,
        FaultKind::FailingDisk => disk::failing(context, duration, rng).await,
        FaultKind::LeadershipTransfer => administration::transfer_leadership(context).await,
        FaultKind::Snapshot => administration::snapshot(context, rng).await,
        FaultKind::MembershipChange => administration::add_and_remove_member(context, duration, rng).await,
        FaultKind::RotateKey => administration::rotate_key(context).await,
        FaultKind::SealEnvironment => administration::seal_environment(context, duration).await,
        FaultKind::Certificates => certificates::certificates(context, duration, rng).await,
        FaultKind::SaveAndRestore => backup::save_and_restore(context).await,
        FaultKind::RegionSwitch => regions::switch(context, duration, rng).await,
        FaultKind::RegionLoss => regions::lose(context, duration, rng).await,
        FaultKind::NewAddress => new_address::new_address(context, duration, rng).await,
        FaultKind::CorruptFile => corruption::corrupt_file(context, duration, rng).await,
        FaultKind::Clock => clock::clock(context, duration, rng).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;

    fn queue() -> FaultQueue {
        let faults = Plan::find("smoke").unwrap().fault;
        FaultQueue::of(faults, 1)
    }

    #[test]
    fn every_fault_is_scheduled_once_before_any_is_repeated() {
        let mut queue = queue();
        let count = queue.faults.len();
        let mut seen: Vec<FaultKind> = (0..count).map(|_| queue.take(false).unwrap().kind).collect();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), count);
        assert!(queue.take(false).is_some(), "the next round begins");
    }

    #[test]
    fn a_missed_fault_is_retried_and_extra_time_is_only_for_faults_below_their_minimum() {
        let mut queue = queue();
        let missed = queue.take(false).unwrap();
        queue.record_result(missed.clone(), false);
        while let Some(fault) = queue.take(false) {
            if fault.kind == missed.kind {
                break;
            }
            queue.record_result(fault, true);
        }
        for fault in queue.faults.clone() {
            if fault.kind != missed.kind {
                queue.record_result(fault, true);
            }
        }
        assert_eq!(queue.take(true).map(|fault| fault.kind), Some(missed.kind));
        queue.record_result(missed, true);
        assert_eq!(queue.take(true), None);
    }
}
