//! Which fault strikes when: every one of the plan in turn, in an order that the seed decides.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use rand::{RngExt, SeedableRng, seq::SliceRandom};
use rand_chacha::ChaCha8Rng;
use tokio::{task::JoinSet, time::Instant};

use super::{
    FaultContext, FaultEvent, FaultKind, Injection, administration, backup, certificates, clock, disk, late_attempts, network,
    process, regions,
};
use crate::{error::RunError, plan::FaultPlan};

/// What a run has seen so far, for whoever watches.
type Told = Arc<dyn Fn(&FaultEvent) + Send + Sync>;

/// What is still missing when the time is up has as much time again, but no less than it takes every fault of a short run to have its
/// turn on a busy machine, …
const EXTRA_TIME_MIN: Duration = Duration::from_secs(60);
/// … and no more than this.
const EXTRA_TIME_MAX: Duration = Duration::from_secs(5 * 60);

/// Strikes until the time is up, and on for a while where a fault has struck too rarely; every strike, in order.
pub(crate) async fn run_schedule(
    context: &Arc<FaultContext>,
    faults: &[FaultPlan],
    hands: usize,
    rest: Duration,
    lasts: Duration,
    seed: u64,
    told: Told,
) -> Vec<FaultEvent> {
    let up = Instant::now() + lasts;
    let extra = lasts.clamp(EXTRA_TIME_MIN, EXTRA_TIME_MAX);
    let time = Time { up, over: up + extra };
    let bag = Arc::new(Mutex::new(Bag::of(faults.to_vec(), seed)));
    let mut running = JoinSet::new();
    for hand in 0..hands {
        let context = context.clone();
        let bag = bag.clone();
        let told = told.clone();
        let rng = ChaCha8Rng::seed_from_u64(seed ^ (hand as u64 + 1).rotate_left(32));
        running.spawn(async move { one_hand(&context, &bag, rest, time, rng, &*told).await });
    }
    let mut strikes = Vec::new();
    while let Some(hand) = running.join_next().await {
        strikes.extend(hand.unwrap_or_default());
    }
    strikes.sort_by_key(|strike: &FaultEvent| strike.began_ms);
    strikes
}

/// A fault that missed has another turn before the others come again, but not for ever.
const MISSES_MAX: u32 = 3;

/// Every fault comes once before any comes twice.
struct Bag {
    faults: Vec<FaultPlan>,
    left: Vec<FaultPlan>,
    misses: HashMap<FaultKind, u32>,
    struck: HashMap<FaultKind, u32>,
    rng: ChaCha8Rng,
}

/// When faults end.
#[derive(Clone, Copy)]
struct Time {
    /// From here on only those strike that have struck too rarely, …
    up: Instant,
    /// … and from here on none.
    over: Instant,
}

impl Bag {
    fn of(faults: Vec<FaultPlan>, seed: u64) -> Bag {
        let rng = ChaCha8Rng::seed_from_u64(seed);
        Bag { faults, left: Vec::new(), misses: HashMap::new(), struck: HashMap::new(), rng }
    }

    fn take(&mut self, is_up: bool) -> Option<FaultPlan> {
        if is_up {
            let left = std::mem::take(&mut self.left);
            self.left = left.into_iter().filter(|fault| self.lacks(fault)).collect();
        }
        if self.left.is_empty() {
            self.misses.clear();
            self.left = self.faults.iter().filter(|fault| !is_up || self.lacks(fault)).cloned().collect();
            self.left.shuffle(&mut self.rng);
        }
        self.left.pop()
    }

    fn lacks(&self, fault: &FaultPlan) -> bool {
        self.struck.get(&fault.kind).copied().unwrap_or(0) < fault.times_min
    }

    /// One that missed comes again soon: others had its target, or too little went on for it to show.
    fn note(&mut self, fault: FaultPlan, fired: bool) {
        if fired {
            *self.struck.entry(fault.kind).or_default() += 1;
            return;
        }
        let misses = self.misses.entry(fault.kind).or_default();
        *misses += 1;
        if *misses < MISSES_MAX {
            let at = self.rng.random_range(0..=self.left.len());
            self.left.insert(at, fault);
        }
    }
}

async fn one_hand(
    context: &FaultContext,
    bag: &Mutex<Bag>,
    rest: Duration,
    time: Time,
    mut rng: ChaCha8Rng,
    told: &(dyn Fn(&FaultEvent) + Send + Sync),
) -> Vec<FaultEvent> {
    let mut strikes = Vec::new();
    while Instant::now() < time.over {
        let is_up = Instant::now() > time.up;
        let Some(fault) = bag.lock().unwrap_or_else(PoisonError::into_inner).take(is_up) else { break };
        let strike = strike(context, &fault, &mut rng).await;
        told(&strike);
        bag.lock().unwrap_or_else(PoisonError::into_inner).note(fault, strike.fired);
        strikes.push(strike);
        tokio::time::sleep(rest.mul_f64(rng.random_range(0.5..1.5))).await;
    }
    strikes
}

async fn strike(context: &FaultContext, fault: &FaultPlan, rng: &mut ChaCha8Rng) -> FaultEvent {
    let began_ms = context.recorder.now_ms();
    let outcome = blow(context, fault.kind, fault.lasts.0, rng).await;
    let ended_ms = context.recorder.now_ms();
    let kind = fault.kind;
    match outcome {
        Ok(Injection { target, evidence }) => FaultEvent { kind, target, began_ms, ended_ms, fired: true, evidence },
        Err(error) => FaultEvent { kind, target: String::new(), began_ms, ended_ms, fired: false, evidence: error.to_string() },
    }
}

async fn blow(context: &FaultContext, kind: FaultKind, lasts: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    match kind {
        FaultKind::Kill => process::kill(context, lasts, rng).await,
        FaultKind::KillAll => process::kill_all(context, lasts, rng).await,
        FaultKind::Pause => process::pause(context, lasts, rng).await,
        FaultKind::Restart => process::restart(context, lasts, rng).await,
        FaultKind::RollingRestart => process::rolling_restart(context, lasts).await,
        FaultKind::PowerCut => disk::power_cut(context, lasts, rng).await,
        FaultKind::PowerCutAll => disk::power_cut_all(context, lasts, rng).await,
        FaultKind::Isolate => network::isolate(context, lasts, rng).await,
        FaultKind::IsolateOneWay => network::isolate_one_way(context, lasts, rng).await,
        FaultKind::Ring => network::ring(context, lasts, rng).await,
        FaultKind::Flap => network::flap(context, lasts, rng).await,
        FaultKind::Delay => network::delay(context, lasts, rng).await,
        FaultKind::Loss => network::loss(context, lasts, rng).await,
        FaultKind::LateRequest => late_attempts::of_client(context, lasts, rng).await,
        FaultKind::LateForward => late_attempts::of_follower(context, lasts, rng).await,
        FaultKind::SlowDisk => disk::slow(context, lasts, rng).await,
        FaultKind::HungDisk => disk::hung(context, lasts, rng).await,
        FaultKind::FullDisk => disk::full(context, lasts, rng).await,
        FaultKind::FailingDisk => disk::failing(context, lasts, rng).await,
        FaultKind::HandOver => administration::hand_over(context).await,
        FaultKind::Snapshot => administration::snapshot(context, rng).await,
        FaultKind::Member => administration::member(context, lasts, rng).await,
        FaultKind::RotateKey => administration::rotate_key(context).await,
        FaultKind::SealEnvironment => administration::seal_environment(context, lasts).await,
        FaultKind::Certificates => certificates::certificates(context, lasts, rng).await,
        FaultKind::SaveAndRestore => backup::save_and_restore(context).await,
        FaultKind::RegionSwitch => regions::switch(context, lasts, rng).await,
        FaultKind::RegionLoss => regions::lose(context, lasts, rng).await,
        FaultKind::Clock => clock::clock(context, lasts, rng).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;

    fn bag() -> Bag {
        let faults = Plan::find("smoke").unwrap().fault;
        Bag::of(faults, 1)
    }

    #[test]
    fn every_fault_comes_once_before_any_comes_twice() {
        let mut bag = bag();
        let count = bag.faults.len();
        let mut seen: Vec<FaultKind> = (0..count).map(|_| bag.take(false).unwrap().kind).collect();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), count);
        assert!(bag.take(false).is_some(), "and then again");
    }

    #[test]
    fn a_fault_that_missed_comes_again_and_when_the_time_is_up_only_those_that_are_missing_do() {
        let mut bag = bag();
        let missed = bag.take(false).unwrap();
        bag.note(missed.clone(), false);
        while let Some(fault) = bag.take(false) {
            if fault.kind == missed.kind {
                break;
            }
            bag.note(fault, true);
        }
        for fault in bag.faults.clone() {
            if fault.kind != missed.kind {
                bag.note(fault, true);
            }
        }
        assert_eq!(bag.take(true).map(|fault| fault.kind), Some(missed.kind));
        bag.note(missed, true);
        assert_eq!(bag.take(true), None);
    }
}
