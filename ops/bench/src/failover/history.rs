//! What callers were told, and when.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use chaos_history::{Call, Operation, Outcome};
use uuid::Uuid;

/// A write that was acknowledged. Times count from the beginning of the drill.
#[derive(Clone, Debug)]
pub(super) struct Write {
    pub(super) writer: usize,
    pub(super) began: Duration,
    pub(super) ended: Duration,
}

/// Everything that was told.
#[derive(Debug, Default)]
pub(super) struct Told {
    /// All writes and the reads that were answered, in the order in which they ended.
    pub(super) operations: Vec<Operation>,
    /// Writes that were acknowledged, for each writer.
    pub(super) written: Vec<u64>,
    /// Reads that were answered, for each node.
    pub(super) read: Vec<u64>,
    /// Calls of writers that ended without an acknowledgement, after all retries.
    pub(super) writes_failed: u64,
    /// Calls of readers that their one node did not answer in time.
    pub(super) reads_failed: u64,
}

/// A history in the making. Writers are its first clients, readers the others.
pub(super) struct History {
    origin: Instant,
    writers: usize,
    told: Mutex<Told>,
}

impl History {
    pub(super) fn new(writers: usize, nodes: usize) -> History {
        let told = Told { written: vec![0; writers], read: vec![0; nodes], ..Told::default() };
        History { origin: Instant::now(), writers, told: Mutex::new(told) }
    }

    /// Since the drill began.
    pub(super) fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    fn now_ns(&self) -> u64 {
        u64::try_from(self.now().as_nanos()).unwrap_or(u64::MAX)
    }

    pub(super) fn writers(&self) -> usize {
        self.writers
    }

    /// Whether a writer's secret is there.
    pub(super) fn has_written(&self, writer: usize) -> bool {
        self.told().written[writer] > 0
    }

    /// An operation that begins now.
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

    /// A write has ended: with the version that it made, or without an acknowledgement.
    pub(super) fn write_ended(&self, write: Operation, version: Option<u64>) {
        let mut told = self.told();
        match version {
            Some(_) => told.written[write.client as usize] += 1,
            None => told.writes_failed += 1,
        }
        let outcome = version.map_or(Outcome::Unknown, |version| Outcome::Written { version });
        told.operations.push(Operation { returned_ns: self.now_ns(), outcome, ..write });
    }

    /// A node has answered a read.
    pub(super) fn answered(&self, read: Operation, node: usize, outcome: Outcome) {
        let mut told = self.told();
        told.read[node] += 1;
        told.operations.push(Operation { returned_ns: self.now_ns(), outcome, ..read });
    }

    pub(super) fn read_failed(&self) {
        self.told().reads_failed += 1;
    }

    /// The writes that were acknowledged from `since` on.
    pub(super) fn writes_since(&self, since: Duration) -> Vec<Write> {
        let operations = &self.told().operations;
        let from = operations.partition_point(|operation| Duration::from_nanos(operation.returned_ns) < since);
        let write = |write: &Operation| Write {
            writer: write.client as usize,
            began: Duration::from_nanos(write.called_ns),
            ended: Duration::from_nanos(write.returned_ns),
        };
        operations[from..].iter().filter(|operation| operation.changed_version().is_some()).map(write).collect()
    }

    pub(super) fn take(&self) -> Told {
        std::mem::take(&mut *self.told())
    }

    fn told(&self) -> MutexGuard<'_, Told> {
        self.told.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
