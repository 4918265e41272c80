//! Checks the history while the run goes on, so that memory and the final checking time do not grow with its length.
//!
//! When the last operation of a window (see [`KeySpace`]) has completed, the checker reads the window's secrets back, reads the new
//! part of the journal, and runs every checker of `chaos-history` on them. The operations then go to `history.jsonl` and are
//! dropped. [`recheck`] later confirms that the secrets and every node's copy of those records have survived further faults.

pub(crate) mod coverage;
pub(crate) mod final_checks;
mod read_back;
mod recheck;
mod retry;

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use chaos_history::{ChangeLog, CheckResult, IncrementalChecker, Operation};
use chaos_rig::evidence::{self, ChainPosition};
use proto_client::{Client, v1};
use tokio::{sync::watch, task::block_in_place};

use self::{
    recheck::{Batch, Rechecker},
    retry::Retry,
};
#[cfg(doc)]
use crate::workload::KeySpace;
use crate::{
    error::RunError,
    fault_kind::FaultKind,
    fork,
    history_file::HistoryWriter,
    logs::{self, PanicScanner},
    minimum_work::CompletedWork,
    nemesis::{FaultContext, FaultEvent},
    options::RunOptions,
    progress,
    proxy::ProxyLog,
    statistics::Statistics,
};

const HASH_CHAIN: &str = "every node has the same journal, with an intact hash chain";
const KEEPS_UP: &str = "the checker can read the cluster's state during the run";
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A read of the journal that a fault interrupts repeats at most this many records.
const JOURNAL_CHUNK_RECORDS: u64 = 10_000;

/// The faults that have ended so far, in that order.
pub(crate) type FaultLog = Arc<Mutex<Vec<FaultEvent>>>;

pub(crate) struct Checker {
    context: Arc<FaultContext>,
    client: Client,
    incremental: IncrementalChecker,
    rechecker: Rechecker,
    panics: Option<PanicScanner>,
    history: HistoryWriter,
    faults: FaultLog,
    /// Windows with a lower number have been checked.
    checked_before: u64,
    /// The newest record that has been read, and the newest that has been handed to the rechecker.
    journal_read: ChainPosition,
    journal_batched: ChainPosition,
    forks_applied: usize,
    /// How long a response may still be lost in a promotion. It is zero unless the plan loses regions.
    loss_period: Duration,
    /// The journal's changes to the workload's secrets, which the watchers compare their events with.
    pub(crate) changes: Arc<Mutex<ChangeLog>>,
    /// The calls of the proxy workload, if the run has one.
    pub(crate) proxy_log: Option<ProxyLog>,
    pub(crate) statistics: Statistics,
    pub(crate) work: CompletedWork,
}

impl Checker {
    /// Must be called before the workload starts. In an attached cluster, the records before that are not checked.
    pub(crate) async fn new(options: &RunOptions, context: &Arc<FaultContext>, faults: &FaultLog) -> Result<Checker, RunError> {
        let client = context.client.with_timeout(REQUEST_TIMEOUT);
        let head = client.audit().head(v1::HeadRequest {}).await.map_err(RunError::call("get the journal's head"))?;
        let start = if context.cluster.is_some() { ChainPosition::genesis(&head) } else { ChainPosition::of_head(&head) };
        let loses_regions = options.plan.fault.iter().any(|fault| fault.kind == FaultKind::RegionLoss);
        // A read on a stream that the lost region answered is recorded only when the others in its group have timed out.
        let loss_period = fork::LOSS_MAX.max(options.plan.workload.timeout.0) + Duration::from_secs(1);
        let mut incremental = IncrementalChecker::new(&context.secrets.prefix);
        // This lists the invariants in the report, even if the run ends before anything is examined.
        context.results.add_all(incremental.check(0, &[]).results);
        context.results.declare_optional(logs::NO_CRASH, logs::UNIT);
        Ok(Checker {
            context: context.clone(),
            client,
            incremental,
            rechecker: Rechecker::new(context, start),
            panics: context.cluster.as_ref().map(|cluster| PanicScanner::new(cluster.directory())),
            history: HistoryWriter::create(&options.out)?,
            faults: faults.clone(),
            checked_before: 0,
            journal_read: start,
            journal_batched: start,
            forks_applied: 0,
            loss_period: if loses_regions { loss_period } else { Duration::ZERO },
            changes: Arc::default(),
            proxy_log: None,
            statistics: Statistics::default(),
            work: CompletedWork::default(),
        })
    }

    /// Checks each window once it is complete, until `is_done` is set or the run is stopped. Cancelling a check at any point is
    /// safe: the next one repeats what is missing.
    pub(crate) async fn run(mut self, mut is_done: watch::Receiver<bool>) -> Checker {
        let stop = self.context.stop.clone();
        tokio::select! {
            error = self.check_continuously() => self.stop_run(&error),
            _ = is_done.changed() => {}
            () = stop.wait() => {}
        }
        self
    }

    async fn check_continuously(&mut self) -> RunError {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let first_open = self.context.secrets.first_open(&self.context.recorder);
            if first_open > self.checked_before {
                if let Err(error) = self.check_windows(first_open, Retry::DuringFaults).await {
                    return error;
                }
                if let Err(error) = self.rechecker.check_due().await {
                    return error;
                }
            }
        }
    }

    /// If the checker is stuck, the faults end. The final checks then show whether Holdfast has lost something.
    fn stop_run(&self, error: &RunError) {
        if error.is_harness_failure() {
            return self.context.stop.harness_failure(error);
        }
        self.context.results.add(CheckResult::new(KEEPS_UP, 1, "attempts").with_undecided([error.to_string()]));
        self.context.stop.request();
    }

    /// Checks the windows with a number below `before`.
    async fn check_windows(&mut self, before: u64, retry: Retry) -> Result<(), RunError> {
        let folders: Vec<String> = (self.checked_before..before).map(|window| self.context.secrets.folder(window)).collect();
        let secrets = read_back::secrets(&self.context, &self.client, &folders, retry).await?;
        let proxy_observations = self.proxy_log.as_ref().map_or(0, |log| log.lock().unchecked());
        let head = retry.run(&self.context.recorder, || self.durable_head(retry)).await?;
        let forks_before = self.forks_applied;
        self.collect_operations().await;
        self.read_journal(head, retry).await?;
        self.scan_logs()?;
        self.context.results.add_all(self.proxy_log.as_ref().map(|log| log.lock().check(proxy_observations)));

        let checked = block_in_place(|| self.incremental.check(before, &secrets));
        self.checked_before = before;
        self.context.results.add_all(checked.results);
        // A promotion after the secrets were read may have lost some of what they show.
        let state = if self.forks_applied == forks_before { secrets } else { Vec::new() };
        self.rechecker.add(Batch::new(self.journal_batched, self.journal_read, checked.retained_writes, state));
        self.journal_batched = self.journal_read;
        block_in_place(|| self.store(&checked.operations))?;
        self.print_progress();
        Ok(())
    }

    /// The journal's newest record. If a region can be lost, this returns once a promotion may no longer lose that record.
    async fn durable_head(&self, retry: Retry) -> Result<u64, RunError> {
        let head = self.client.audit().head(v1::HeadRequest {}).await.map_err(RunError::call("get the journal's head"))?;
        if retry == Retry::DuringFaults {
            tokio::time::sleep(self.loss_period).await;
        }
        Ok(head.seq)
    }

    /// Takes the newly completed operations, and marks the responses that new promotions lost as unknown.
    async fn collect_operations(&mut self) {
        let forks = self.context.forks.lock().await;
        let pending = self.incremental.pending_operations();
        pending.extend(self.context.recorder.take_operations());
        for fork in &forks[self.forks_applied..] {
            let read = self.journal_read.seq;
            let too_old =
                (fork.record < read).then(|| format!("the promotion lost records {} to {read} or more", fork.record + 1));
            self.context.results.add_one(fork::INVARIANT, "promotions", fork.mark_lost_as_unknown(pending).err().or(too_old));
        }
        self.forks_applied = forks.len();
    }

    async fn read_journal(&mut self, to_seq: u64, retry: Retry) -> Result<(), RunError> {
        while self.journal_read.seq < to_seq {
            let start = self.journal_read;
            let chunk_end = to_seq.min(start.seq + JOURNAL_CHUNK_RECORDS);
            let (journal, end) = retry.run(&self.context.recorder, || read_from_any_node(&self.client, start, chunk_end)).await?;
            self.journal_read = end;
            self.context.results.add(CheckResult::new(HASH_CHAIN, 0, "records").with_violations(journal.violation));
            let prefix = &self.context.secrets.prefix;
            let changes = journal.records.iter().filter(|record| record.is_change() && record.subject.starts_with(prefix));
            self.changes.lock().unwrap_or_else(PoisonError::into_inner).extend(changes.map(|record| record.seq), end.seq);
            if let Some(log) = &self.proxy_log {
                log.lock().add_records(&journal.records);
            }
            self.context.results.add_all(self.incremental.add_records(journal.records));
        }
        Ok(())
    }

    /// Looks for new panics in the nodes' logs.
    pub(crate) fn scan_logs(&mut self) -> Result<(), RunError> {
        if let Some(panics) = &mut self.panics {
            self.context.results.add(panics.scan()?);
        }
        Ok(())
    }

    fn store(&mut self, operations: &[Operation]) -> Result<(), RunError> {
        self.statistics.add(operations);
        self.work.add(operations, &self.faults.lock().unwrap_or_else(PoisonError::into_inner));
        self.history.append(operations)
    }

    /// Writes the operations that were not checked to the history, after a run that ended early.
    pub(crate) fn store_unchecked(&mut self) -> Result<(), RunError> {
        let mut operations = std::mem::take(self.incremental.pending_operations());
        operations.extend(self.context.recorder.take_operations());
        // A fault that still holds the lock has been cancelled, and has added no promotion.
        if let Ok(forks) = self.context.forks.try_lock() {
            forks[self.forks_applied..].iter().for_each(|fork| drop(fork.mark_lost_as_unknown(&mut operations)));
        }
        self.store(&operations)
    }

    fn print_progress(&self) {
        let seconds = self.context.recorder.now_ms() as f64 / 1e3;
        let outcome = if self.context.results.has_violation() { "found a violation" } else { "no violation so far" };
        let operations = self.statistics.operations_total();
        progress(&format!(
            "{seconds:17.1} s  checked {operations} operations, up to record {}: {outcome}",
            self.journal_read.seq
        ));
    }
}

impl Drop for Checker {
    /// Completes the history of an interrupted run.
    fn drop(&mut self) {
        if let Err(error) = self.store_unchecked() {
            progress(&format!("the history is incomplete: {error}"));
        }
    }
}

/// A node that started from a snapshot may not have copied the older records yet, so each node is tried.
async fn read_from_any_node(
    client: &Client,
    start: ChainPosition,
    to_seq: u64,
) -> Result<(evidence::Journal, ChainPosition), RunError> {
    let mut result = evidence::journal_range(client, start, to_seq).await;
    for (_, node) in client.each_node() {
        if result.is_err() {
            result = evidence::journal_range(&node, start, to_seq).await;
        }
    }
    Ok(result?)
}
