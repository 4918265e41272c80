//! Records the clients' history: in memory for the checkers, and in a file for `holdfast-chaos check`.

use std::{
    fs::File,
    io::{BufWriter, Write},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Instant,
};

use chaos_history::{Operation, Outcome, to_json_line};
use tokio::{sync::mpsc, task::JoinHandle};

use crate::error::RunError;

/// Records operations as they complete. Cloning is cheap.
#[derive(Clone, Debug)]
pub(crate) struct Recorder {
    began: Instant,
    sender: mpsc::UnboundedSender<Operation>,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    power_is_failing: AtomicBool,
    power_cuts: AtomicU64,
    answered: AtomicU64,
    /// Responses that were recorded as unknown, because all nodes were losing power.
    uncertain_responses: AtomicU64,
}

/// Marks a power failure of all nodes until it is dropped, which also happens if the fault returns an error.
#[derive(Debug)]
pub(crate) struct PowerFailureGuard(Arc<Shared>);

impl Drop for PowerFailureGuard {
    fn drop(&mut self) {
        self.0.power_is_failing.store(false, Ordering::SeqCst);
    }
}

/// The background task that stores operations until every `Recorder` has been dropped.
#[derive(Debug)]
pub(crate) struct HistoryWriter {
    task: JoinHandle<Result<Vec<Operation>, RunError>>,
}

/// Starts recording to `path`.
pub(crate) fn start(path: &Path) -> Result<(Recorder, HistoryWriter), RunError> {
    let file = File::create(path).map_err(RunError::io("create", path))?;
    let (sender, operations) = mpsc::unbounded_channel();
    let task = tokio::spawn(write_history(operations, BufWriter::new(file), path.to_owned()));
    let recorder = Recorder { began: Instant::now(), sender, shared: Arc::default() };
    Ok((recorder, HistoryWriter { task }))
}

async fn write_history(
    mut operations: mpsc::UnboundedReceiver<Operation>,
    mut file: BufWriter<File>,
    path: PathBuf,
) -> Result<Vec<Operation>, RunError> {
    let mut history = Vec::new();
    while let Some(operation) = operations.recv().await {
        writeln!(file, "{}", to_json_line(&operation)).map_err(RunError::io("write", &path))?;
        history.push(operation);
    }
    file.flush().map_err(RunError::io("write", &path))?;
    Ok(history)
}

impl HistoryWriter {
    /// All operations, once every recorder has been dropped.
    pub(crate) async fn finish(self) -> Result<Vec<Operation>, RunError> {
        self.task.await.map_err(|error| RunError::invalid("the history", error))?
    }
}

impl Recorder {
    /// Nanoseconds since the run began.
    pub(crate) fn now_ns(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Milliseconds since the run began.
    pub(crate) fn now_ms(&self) -> u64 {
        self.now_ns() / 1_000_000
    }

    /// Records an operation that has just completed.
    pub(crate) fn record(&self, mut operation: Operation) {
        if self.shared.power_is_failing.load(Ordering::SeqCst) && operation.is_answered() {
            operation.outcome = Outcome::Unknown;
            operation.message = "answered while the power was failing".to_owned();
            self.shared.uncertain_responses.fetch_add(1, Ordering::Relaxed);
        }
        if operation.is_answered() {
            self.shared.answered.fetch_add(1, Ordering::Relaxed);
        }
        // The receiver is gone only if the run was cancelled.
        let _ = self.sender.send(operation);
    }

    /// Operations answered so far.
    pub(crate) fn answered(&self) -> u64 {
        self.shared.answered.load(Ordering::Relaxed)
    }

    /// The number of responses that were recorded as unknown, because all nodes were losing power.
    pub(crate) fn uncertain_responses(&self) -> u64 {
        self.shared.uncertain_responses.load(Ordering::Relaxed)
    }

    /// While all disks fail at once, a sync in flight may still report success. Responses are therefore recorded as unknown until
    /// the guard is dropped.
    pub(crate) fn begin_power_failure(&self) -> PowerFailureGuard {
        self.shared.power_is_failing.store(true, Ordering::SeqCst);
        self.shared.power_cuts.fetch_add(1, Ordering::SeqCst);
        PowerFailureGuard(self.shared.clone())
    }

    /// Changes with each power cut of all nodes, and is `None` during one.
    pub(crate) fn power_epoch(&self) -> Option<u64> {
        let cuts = self.shared.power_cuts.load(Ordering::SeqCst);
        (!self.shared.power_is_failing.load(Ordering::SeqCst)).then_some(cuts)
    }
}

#[cfg(test)]
mod tests {
    use chaos_history::Call;

    use super::*;

    fn found() -> Operation {
        let request = uuid::Uuid::nil();
        let key = "k".to_owned();
        let outcome = Outcome::Found { version: 1, value: "w".to_owned() };
        let client = 1;
        let record = None;
        let called_ns = 1;
        let returned_ns = 2;
        let message = String::new();
        Operation { client, request, record, called_ns, returned_ns, key, call: Call::Get, outcome, message }
    }

    #[tokio::test]
    async fn responses_are_trusted_again_after_a_power_cut_even_if_the_fault_failed() {
        let directory = tempfile::tempdir().unwrap();
        let (recorder, history) = start(&directory.path().join("history.jsonl")).unwrap();
        let failing_fault = || -> Result<(), RunError> {
            let _power_failure = recorder.begin_power_failure();
            assert_eq!(recorder.power_epoch(), None);
            recorder.record(found());
            Err(RunError::invalid("a disk", "it does not unmount"))
        };
        failing_fault().unwrap_err();
        assert_eq!(recorder.power_epoch(), Some(1));
        recorder.record(found());
        assert_eq!((recorder.answered(), recorder.uncertain_responses()), (1, 1));
        drop(recorder);
        let outcomes: Vec<Outcome> = history.finish().await.unwrap().into_iter().map(|operation| operation.outcome).collect();
        assert_eq!(outcomes, [Outcome::Unknown, found().outcome]);
    }
}
