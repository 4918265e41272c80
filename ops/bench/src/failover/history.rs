//! Records the history: each client operation, with its outcome and timing.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use chaos_history::{Call, Operation, Outcome};
use uuid::Uuid;

/// An acknowledged write. Times are relative to the start of the run.
#[derive(Clone, Debug)]
pub(super) struct Write {
    pub(super) writer: usize,
    pub(super) started: Duration,
    pub(super) finished: Duration,
}

/// The recorded operations and their counts.
#[derive(Debug, Default)]
pub(super) struct Recording {
    /// All writes and all successful reads, in order of completion.
    pub(super) operations: Vec<Operation>,
    /// The number of acknowledged writes of each writer.
    pub(super) writes_by_writer: Vec<u64>,
    /// The number of successful reads at each node.
    pub(super) reads_by_node: Vec<u64>,
    /// Writes that were not acknowledged after all retries.
    pub(super) writes_failed: u64,
    /// Reads that failed or timed out at the reader's node.
    pub(super) reads_failed: u64,
}

/// A history that clients record into concurrently. Writers have the lowest client numbers, followed by the readers.
pub(super) struct History {
    origin: Instant,
    writers: usize,
    recording: Mutex<Recording>,
}

impl History {
    pub(super) fn new(writers: usize, nodes: usize) -> History {
        let recording = Recording { writes_by_writer: vec![0; writers], reads_by_node: vec![0; nodes], ..Recording::default() };
        History { origin: Instant::now(), writers, recording: Mutex::new(recording) }
    }

    /// The time since the run started.
    pub(super) fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    fn now_ns(&self) -> u64 {
        u64::try_from(self.now().as_nanos()).unwrap_or(u64::MAX)
    }

    pub(super) fn writers(&self) -> usize {
        self.writers
    }

    /// Whether the writer has an acknowledged write, so that its secret exists.
    pub(super) fn has_written(&self, writer: usize) -> bool {
        self.recording().writes_by_writer[writer] > 0
    }

    /// Creates an operation that is invoked now.
    pub(super) fn begin(&self, client: usize, key: String, call: Call) -> Operation {
        Operation {
            client: client as u32,
            request: Uuid::now_v7(),
            record: None,
            called_ns: self.now_ns(),
            returned_ns: u64::MAX,
            key,
            call,
            outcome: Outcome::Unknown,
            message: String::new(),
        }
    }

    /// Records a completed write. `version` is the version that it created, or `None` if it was not acknowledged.
    pub(super) fn record_write(&self, write: Operation, version: Option<u64>) {
        let mut recording = self.recording();
        match version {
            Some(_) => recording.writes_by_writer[write.client as usize] += 1,
            None => recording.writes_failed += 1,
        }
        let outcome = version.map_or(Outcome::Unknown, |version| Outcome::Written { version });
        recording.operations.push(Operation { returned_ns: self.now_ns(), outcome, ..write });
    }

    /// Records a successful read at `node`.
    pub(super) fn record_read(&self, read: Operation, node: usize, outcome: Outcome) {
        let mut recording = self.recording();
        recording.reads_by_node[node] += 1;
        recording.operations.push(Operation { returned_ns: self.now_ns(), outcome, ..read });
    }

    pub(super) fn record_failed_read(&self) {
        self.recording().reads_failed += 1;
    }

    /// The writes that were acknowledged at or after `since`.
    pub(super) fn writes_since(&self, since: Duration) -> Vec<Write> {
        let operations = &self.recording().operations;
        let from = operations.partition_point(|operation| Duration::from_nanos(operation.returned_ns) < since);
        let write = |write: &Operation| Write {
            writer: write.client as usize,
            started: Duration::from_nanos(write.called_ns),
            finished: Duration::from_nanos(write.returned_ns),
        };
        operations[from..].iter().filter(|operation| operation.changed_version().is_some()).map(write).collect()
    }

    pub(super) fn take(&self) -> Recording {
        std::mem::take(&mut *self.recording())
    }

    fn recording(&self) -> MutexGuard<'_, Recording> {
        self.recording.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
