//! Runs a batch of sync jobs. The intent to send each value is committed before it is sent, and the outcomes are committed
//! afterwards.

use super::job::{Job, Outcome, invalid};
use super::link::{CALLS_MAX, is_outage};
use super::planner::Task;
use super::push::{Outgoing, PreparedPush};
use super::removal::{self, SameNameRow};
use super::{inspect, pull, push, resolve};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use node_adapters::stores::ErrorKind;
use node_core::engine::View;
use node_domain::CommandReply;
use node_domain::areas::stores::{CopyStep, CopyUpdate, Store, StoreCopy, StoresSystemCommand, UpdateResult};
use node_domain::ids::SecretPath;
use node_domain::limits;
use node_domain::redaction::mask_tokens;
use node_domain::sealed::Sealed;
use std::sync::Arc;

/// Transient failures that are tolerated before the secret is reported as failed.
const QUIET_FAILURES_MAX: u32 = 2;
/// Approximate limit on the value bytes in one record request.
const RECORD_BYTES_MAX: usize = 2 << 20;
/// The largest batch that sets Vault's owner marks along with the values. Larger batches defer them, because each mark needs a
/// separate request.
const MARKED_AT_ONCE_MAX: usize = 32;

/// The result of one job, which is returned to its lane (sync worker).
pub(super) struct JobResult {
    pub(super) path: SecretPath,
    /// The scan for which the secret has been compared.
    pub(super) scan: Option<u64>,
    pub(super) needs_retry: bool,
}

/// What a job does once the batch's send intents are committed.
enum NextStep {
    Run,
    Send(Outgoing),
    Done(Box<Outcome>),
    /// Its send was not recorded.
    Retry,
}

pub(super) async fn run(store: Arc<Store>, mut jobs: Vec<Job>) -> Vec<JobResult> {
    let next = record_sends(&store, &mut jobs).await;
    let same_name_rows = removal::find_same_name(&jobs).await;
    let is_small = jobs.len() <= MARKED_AT_ONCE_MAX;
    let mut finished: Vec<_> =
        jobs.iter().map(|job| JobResult { path: job.copy.path.clone(), scan: None, needs_retry: true }).collect();
    let mut waiting = next.into_iter().enumerate();
    let mut running = FuturesUnordered::new();
    let mut updates = Vec::new();
    loop {
        while running.len() < CALLS_MAX
            && let Some((index, next)) = waiting.next()
        {
            running.push(perform(index, &jobs[index], next, is_small, &same_name_rows));
        }
        let Some((index, outcome)) = running.next().await else { break };
        let Some((update, needs_retry)) = outcome.and_then(|outcome| classify(&jobs[index], outcome)) else { continue };
        finished[index].scan = jobs[index].scan;
        finished[index].needs_retry = needs_retry;
        updates.extend(update.map(|update| (index, update)));
    }
    for (index, (result, _)) in record(&store, &jobs, updates).await {
        finished[index].needs_retry |= result != UpdateResult::Done as u64;
        finished[index].scan = finished[index].scan.filter(|_| result != UpdateResult::Outdated as u64);
    }
    finished
}

/// Commits the intent of each send, which is audited as a read by the store. Updates each such job's `copy` to the committed row.
async fn record_sends(store: &Store, jobs: &mut [Job]) -> Vec<NextStep> {
    let mut next = Vec::with_capacity(jobs.len());
    let mut intents = Vec::new();
    for (index, job) in jobs.iter().enumerate() {
        if job.task != Task::Send {
            next.push(NextStep::Run);
            continue;
        }
        next.push(match push::prepare(job).await {
            Ok(PreparedPush::Send(intent)) => {
                intents.push((index, intent));
                NextStep::Retry
            }
            Ok(PreparedPush::Unchanged(update)) => NextStep::Done(Box::new(Ok(Some(update)))),
            Err(error) => NextStep::Done(Box::new(Err(error))),
        });
    }
    for (index, (result, view)) in record(store, jobs, intents).await {
        let job = &mut jobs[index];
        let Some(view) = view.filter(|_| result == UpdateResult::Done as u64) else { continue };
        let Some(recorded) = view.state.areas().stores.of(&job.environment).copy(&store.name, &job.copy.path) else { continue };
        next[index] = Outgoing::load(job, &view).await.map_or_else(|error| NextStep::Done(Box::new(Err(error))), NextStep::Send);
        job.copy = StoreCopy::clone(recorded);
    }
    next
}

async fn perform(
    index: usize,
    job: &Job,
    next: NextStep,
    is_small: bool,
    same_name_rows: &[SameNameRow],
) -> (usize, Option<Outcome>) {
    let outcome = match (next, &job.task) {
        (NextStep::Retry, _) => return (index, None),
        (NextStep::Done(outcome), _) => *outcome,
        (NextStep::Send(outgoing), _) => push::send(job, &outgoing, is_small || job.scan.is_some()).await,
        (NextStep::Run, Task::Wait) if job.scan.is_none() => Ok(None),
        (NextStep::Run, Task::Inspect | Task::Wait | Task::Send) => inspect::inspect(job, job.copy.intent != 0).await,
        (NextStep::Run, Task::Remove) => removal::remove(job, same_name_rows).await,
        (NextStep::Run, Task::Pull) => pull::pull(job).await,
        (NextStep::Run, Task::Resolve(keep)) => resolve::resolve(job, *keep).await,
        (NextStep::Run, Task::Record) => Ok(Some(job.update(CopyStep::Confirmed, job.copy.clone()))),
        (NextStep::Run, Task::Release) => Ok(Some(job.update(CopyStep::Released, job.row()))),
        (NextStep::Run, Task::Fail(why)) => Err(invalid(why)),
    };
    (index, Some(outcome))
}

/// What to record, and whether to try again later. `None` if the store was not reached, so that a scan has learned nothing.
fn classify(job: &Job, outcome: Outcome) -> Option<(Option<CopyUpdate>, bool)> {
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
    // Truncate and mask the error as it would be stored, so that a repeated failure compares equal and is recorded only once.
    let error = mask_tokens(limits::truncate(error.to_string(), limits::STORE_ERROR_BYTES_MAX));
    Some((job.if_changed(CopyStep::Failed, StoreCopy { error, ..job.copy.clone() }), true))
}

/// Returns the [`UpdateResult`] of each update, with a view that contains it.
async fn record(store: &Store, jobs: &[Job], updates: Vec<(usize, CopyUpdate)>) -> Vec<(usize, (u64, Option<Arc<View>>))> {
    let mut results = Vec::with_capacity(updates.len());
    let mut updates = updates.into_iter().peekable();
    while let Some(job) = jobs.first().filter(|_| updates.peek().is_some()) {
        let mut indexes = Vec::new();
        let mut batch = Vec::new();
        let mut bytes = 0;
        while bytes < RECORD_BYTES_MAX
            && let Some((index, update)) = updates.next()
        {
            bytes += update.values.iter().map(Sealed::payload_bytes).sum::<usize>();
            indexes.push(index);
            batch.push(update);
        }
        let environment = job.environment.clone();
        let name = store.name.clone();
        let system_command = StoresSystemCommand::Update { environment, store: name, version: store.version, updates: batch };
        match job.leader.record(system_command).await {
            Some((CommandReply::Versions(codes), view)) => {
                results.extend(indexes.into_iter().zip(codes).map(|(index, code)| (index, (code, Some(view.clone())))))
            }
            _ => results.extend(indexes.into_iter().map(|index| (index, (UpdateResult::Outdated as u64, None)))),
        }
    }
    results
}
