//! Collects the clients' operations for the checker, and keeps the run's clock.

use std::{
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use chaos_history::{Operation, Outcome};

/// Records operations as they complete. Cloning is cheap.
#[derive(Clone, Debug)]
pub(crate) struct Recorder {
    began: Instant,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    operations: Mutex<Vec<Operation>>,
    power_failures: Outages,
    region_losses: Outages,
    answered: AtomicU64,
    last_acknowledged_change: AtomicU64,
    /// Responses that were recorded as unknown, because all nodes were losing power.
    uncertain_responses: AtomicU64,
}

/// Counts the beginnings and the ends of outages of one kind, so it is odd during one. Such a fault locks every node, so two never
/// overlap.
type Outages = Arc<AtomicU64>;

/// Marks an outage until it is dropped, which also happens if the fault returns an error.
#[derive(Debug)]
pub(crate) struct OutageGuard(Outages);

impl OutageGuard {
    fn begin(outages: &Outages) -> OutageGuard {
        outages.fetch_add(1, Ordering::SeqCst);
        OutageGuard(outages.clone())
    }
}

impl Drop for OutageGuard {
    fn drop(&mut self) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

impl Recorder {
    /// Starts the run's clock.
    pub(crate) fn new() -> Recorder {
        Recorder { began: Instant::now(), shared: Arc::default() }
    }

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
        if self.shared.power_failures.load(Ordering::SeqCst) % 2 == 1 && operation.is_answered() {
            operation.outcome = Outcome::Unknown;
            operation.message = "answered while the power was failing".to_owned();
            self.shared.uncertain_responses.fetch_add(1, Ordering::Relaxed);
        }
        if operation.is_answered() {
            self.shared.answered.fetch_add(1, Ordering::Relaxed);
        }
        if let Some(record) = operation.record.filter(|_| operation.changed_version().is_some()) {
            self.shared.last_acknowledged_change.store(record, Ordering::Relaxed);
        }
        self.shared.operations.lock().unwrap_or_else(PoisonError::into_inner).push(operation);
    }

    /// The operations that have completed since the last call.
    pub(crate) fn take_operations(&self) -> Vec<Operation> {
        std::mem::take(&mut self.shared.operations.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The record of the change that was acknowledged last, or 0 before the first.
    pub(crate) fn last_acknowledged_change(&self) -> u64 {
        self.shared.last_acknowledged_change.load(Ordering::Relaxed)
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
    pub(crate) fn begin_power_failure(&self) -> OutageGuard {
        OutageGuard::begin(&self.shared.power_failures)
    }

    /// Marks the time from the loss of a region until its [`Fork`](crate::fork::Fork) is known.
    pub(crate) fn begin_region_loss(&self) -> OutageGuard {
        OutageGuard::begin(&self.shared.region_losses)
    }

    /// Changes with each power cut of all nodes and each loss of a region, and is `None` during one. Within one epoch, the cluster
    /// may forget none of its responses.
    pub(crate) fn epoch(&self) -> Option<u64> {
        let counts = [&self.shared.power_failures, &self.shared.region_losses].map(|outages| outages.load(Ordering::SeqCst));
        counts.iter().all(|count| count % 2 == 0).then(|| counts.iter().sum::<u64>() / 2)
    }
}

#[cfg(test)]
mod tests {
    use chaos_history::Call;

    use super::*;
    use crate::error::RunError;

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

    #[test]
    fn responses_are_trusted_again_after_a_power_cut_even_if_the_fault_failed() {
        let recorder = Recorder::new();
        let failing_fault = || -> Result<(), RunError> {
            let _power_failure = recorder.begin_power_failure();
            assert_eq!(recorder.epoch(), None);
            recorder.record(found());
            Err(RunError::invalid("a disk", "it does not unmount"))
        };
        failing_fault().unwrap_err();
        assert_eq!(recorder.epoch(), Some(1));
        recorder.record(found());
        assert_eq!((recorder.answered(), recorder.uncertain_responses()), (1, 1));
        let outcomes: Vec<Outcome> = recorder.take_operations().into_iter().map(|operation| operation.outcome).collect();
        assert_eq!(outcomes, [Outcome::Unknown, found().outcome]);
    }
}
