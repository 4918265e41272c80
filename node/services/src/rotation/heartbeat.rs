//! A sign that secrets are being looked after, for the health report.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// What the leader's work on rotations last said of itself.
#[derive(Default)]
pub struct Heartbeat {
    /// None while another node leads.
    last_run: Mutex<Option<Instant>>,
    waiting: AtomicUsize,
    late: AtomicUsize,
}

impl Heartbeat {
    /// It has looked, and so many secrets wait whose time has come.
    pub(super) fn beat(&self, waiting: usize) {
        *self.last_run.lock() = Some(Instant::now());
        self.waiting.store(waiting, Ordering::Relaxed);
    }

    /// Another node does it.
    pub(super) fn clear(&self) {
        *self.last_run.lock() = None;
        self.waiting.store(0, Ordering::Relaxed);
    }

    /// How long ago it looked, where this node does it.
    pub fn elapsed(&self) -> Option<Duration> {
        self.last_run.lock().map(|last_run| last_run.elapsed())
    }

    /// Takes the number of late rotations from the list of open work.
    pub fn set_late(&self, late: usize) {
        self.late.store(late, Ordering::Relaxed);
    }

    pub(crate) fn late(&self) -> usize {
        self.late.load(Ordering::Relaxed)
    }

    /// Secrets that wait whose time has come.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }
}
