//! Runs the tasks of a batch. One request records all sends before they happen, and one records the outcomes.

use super::job::{Job, Outcome, invalid};
use super::link::{CALLS_MAX, is_outage};
use super::planner::Task;
use super::push::{Outgoing, Prepared};
use super::removal::{self, Namesake};
use super::{inspect, pull, push, resolve};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use node_adapters::stores::ErrorKind;
use node_core::engine::View;
use node_domain::Answer;
use node_domain::areas::stores::{CopyStep, CopyUpdate, Store, StoreCopy, StoresUpkeep, UpdateResult};
use node_domain::ids::SecretPath;
use node_domain::limits;
use node_domain::redaction::without_tokens;
use node_domain::sealed::Sealed;
use std::sync::Arc;

/// Attempts that may fail in passing before the secret is reported as failed.
const QUIET_FAILURES_MAX: u32 = 2;
/// One request records values of about this size.
const RECORD_BYTES_MAX: usize = 2 << 20;
/// In a larger batch, Vault's owner marks follow after the values, because each takes a request of its own.
const MARKED_AT_ONCE_MAX: usize = 32;

/// What the lane learns of one job.
pub(super) struct Finished {
    pub(super) path: SecretPath,
    /// The scan for which the secret has been compared.
    pub(super) scan: Option<u64>,
    pub(super) needs_retry: bool,
}

/// What a job does after the first record.
enum Next {
    Run,
    Send(Outgoing),
    Done(Box<Outcome>),
    /// Its send was not recorded.
    Retry,
}

pub(super) async fn run(store: Arc<Store>, mut jobs: Vec<Job>) -> Vec<Finished> {
    let next = record_sends(&store, &mut jobs).await;
    let namesakes = removal::namesakes(&jobs).await;
    let is_small = jobs.len() <= MARKED_AT_ONCE_MAX;
    let mut finished: Vec<_> =
        jobs.iter().map(|job| Finished { path: job.copy.path.clone(), scan: None, needs_retry: true }).collect();
    let (mut waiting, mut running, mut updates) = (next.into_iter().enumerate(), FuturesUnordered::new(), Vec::new());
    loop {
        while running.len() < CALLS_MAX
            && let Some((at, next)) = waiting.next()
        {
            running.push(perform(at, &jobs[at], next, is_small, &namesakes));
        }
        let Some((at, outcome)) = running.next().await else { break };
        let Some((update, needs_retry)) = outcome.and_then(|outcome| judge(&jobs[at], outcome)) else { continue };
        (finished[at].scan, finished[at].needs_retry) = (jobs[at].scan, needs_retry);
        updates.extend(update.map(|update| (at, update)));
    }
    for (at, (result, _)) in record(&store, &jobs, updates).await {
        finished[at].needs_retry |= result != UpdateResult::Done as u64;
        finished[at].scan = finished[at].scan.filter(|_| result != UpdateResult::Outdated as u64);
    }
    finished
}

/// Records each send as a read by the store, and leaves the recorded row in its job.
async fn record_sends(store: &Store, jobs: &mut [Job]) -> Vec<Next> {
    let (mut next, mut intents) = (Vec::with_capacity(jobs.len()), Vec::new());
    for (at, job) in jobs.iter().enumerate() {
        if job.task != Task::Send {
            next.push(Next::Run);
            continue;
        }
        next.push(match push::prepare(job).await {
            Ok(Prepared::Send(intent)) => {
                intents.push((at, intent));
                Next::Retry
            }
            Ok(Prepared::Unchanged(update)) => Next::Done(Box::new(Ok(Some(update)))),
            Err(error) => Next::Done(Box::new(Err(error))),
        });
    }
    for (at, (result, view)) in record(store, jobs, intents).await {
        let job = &mut jobs[at];
        let Some(view) = view.filter(|_| result == UpdateResult::Done as u64) else { continue };
        let Some(recorded) = view.state.areas().stores.of(&job.environment).copy(&store.name, &job.copy.path) else { continue };
        next[at] = Outgoing::of(job, &view).await.map_or_else(|error| Next::Done(Box::new(Err(error))), Next::Send);
        job.copy = StoreCopy::clone(recorded);
    }
    next
}

async fn perform(at: usize, job: &Job, next: Next, is_small: bool, namesakes: &[Namesake]) -> (usize, Option<Outcome>) {
    let outcome = match (next, &job.task) {
        (Next::Retry, _) => return (at, None),
        (Next::Done(outcome), _) => *outcome,
        (Next::Send(outgoing), _) => push::send(job, &outgoing, is_small || job.scan.is_some()).await,
        (Next::Run, Task::Wait) if job.scan.is_none() => Ok(None),
        (Next::Run, Task::Inspect | Task::Wait | Task::Send) => inspect::inspect(job, job.copy.intent != 0).await,
        (Next::Run, Task::Remove) => removal::remove(job, namesakes).await,
        (Next::Run, Task::Pull) => pull::pull(job).await,
        (Next::Run, Task::Resolve(keep)) => resolve::resolve(job, *keep).await,
        (Next::Run, Task::Note) => Ok(Some(job.update(CopyStep::Confirmed, job.copy.clone()))),
        (Next::Run, Task::Release) => Ok(Some(job.update(CopyStep::Released, job.row()))),
        (Next::Run, Task::Fail(why)) => Err(invalid(why)),
    };
    (at, Some(outcome))
}

/// What to record, and whether to try again later. `None` if the store was not reached, so that a scan has learned nothing.
fn judge(job: &Job, outcome: Outcome) -> Option<(Option<CopyUpdate>, bool)> {
    let error = match outcome {
        Ok(update) => {
            let is_polling = job.task == Task::Pull && job.copy.rotation.started.is_some();
            let waits = update.is_none() && (is_polling || job.task == Task::Wait || job.copy.resolution.is_some());
            return Some((update, waits));
        }
        Err(error) => error,
    };
    if job.link.is_down() || error.kind == ErrorKind::Throttled || (is_outage(&error) && job.failures < QUIET_FAILURES_MAX) {
        return None;
    }
    // As the record would have it, so that the same failure is recorded once.
    let error = without_tokens(limits::cut(error.to_string(), limits::STORE_ERROR_BYTES_MAX));
    Some((job.if_changed(CopyStep::Failed, StoreCopy { error, ..job.copy.clone() }), true))
}

/// Returns the [`UpdateResult`] of each update, with a view that contains it.
async fn record(store: &Store, jobs: &[Job], updates: Vec<(usize, CopyUpdate)>) -> Vec<(usize, (u64, Option<Arc<View>>))> {
    let (mut results, mut updates) = (Vec::with_capacity(updates.len()), updates.into_iter().peekable());
    while let Some(job) = jobs.first().filter(|_| updates.peek().is_some()) {
        let (mut places, mut together, mut bytes) = (Vec::new(), Vec::new(), 0);
        while bytes < RECORD_BYTES_MAX
            && let Some((at, update)) = updates.next()
        {
            bytes += update.values.iter().map(Sealed::payload_bytes).sum::<usize>();
            places.push(at);
            together.push(update);
        }
        let (environment, name) = (job.environment.clone(), store.name.clone());
        let upkeep = StoresUpkeep::Update { environment, store: name, version: store.version, updates: together };
        match job.leader.record(upkeep).await {
            Some((Answer::Versions(codes), view)) => {
                results.extend(places.into_iter().zip(codes).map(|(at, code)| (at, (code, Some(view.clone())))))
            }
            _ => results.extend(places.into_iter().map(|at| (at, (UpdateResult::Outdated as u64, None)))),
        }
    }
    results
}
