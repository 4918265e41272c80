//! The rotation scheduler's heartbeat, for the health report.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// When the scheduler last ran, and how many rotations are due or overdue.
#[derive(Default)]
pub struct Heartbeat {
    /// `None` unless this node is the leader.
    last_run: Mutex<Option<Instant>>,
    waiting: AtomicUsize,
    late: AtomicUsize,
}

impl Heartbeat {
    /// Records a scheduler run, and the number of due secrets that are queued.
    pub(super) fn beat(&self, waiting: usize) {
        *self.last_run.lock() = Some(Instant::now());
        self.waiting.store(waiting, Ordering::Relaxed);
    }

    /// Records that this node is not the leader.
    pub(super) fn clear(&self) {
        *self.last_run.lock() = None;
        self.waiting.store(0, Ordering::Relaxed);
    }

    /// Returns the time since the last run, if this node is the leader.
    pub fn elapsed(&self) -> Option<Duration> {
        self.last_run.lock().map(|last_run| last_run.elapsed())
    }

    /// Sets the number of overdue rotations, which is computed outside the scheduler.
    pub fn set_late(&self, late: usize) {
        self.late.store(late, Ordering::Relaxed);
    }

    pub(crate) fn late(&self) -> usize {
        self.late.load(Ordering::Relaxed)
    }

    /// Returns the number of due secrets that are queued.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }
}
