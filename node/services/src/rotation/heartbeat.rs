//! A sign that secrets are being looked after, for the health report.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// What the leader's work on rotations last said of itself.
#[derive(Default)]
pub struct Pulse {
    /// None while another node leads.
    looked: Mutex<Option<Instant>>,
    waiting: AtomicUsize,
    late: AtomicUsize,
}

impl Pulse {
    /// It has looked, and so many secrets wait whose time has come.
    pub(super) fn beat(&self, waiting: usize) {
        *self.looked.lock() = Some(Instant::now());
        self.waiting.store(waiting, Ordering::Relaxed);
    }

    /// Another node does it.
    pub(super) fn rest(&self) {
        *self.looked.lock() = None;
        self.waiting.store(0, Ordering::Relaxed);
    }

    /// How long ago it looked, where this node does it.
    pub fn silence(&self) -> Option<Duration> {
        self.looked.lock().map(|looked| looked.elapsed())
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
