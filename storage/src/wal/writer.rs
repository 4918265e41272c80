//! Drains the request queue, on a thread or stepwise in a simulation.

use std::{
    io,
    sync::Arc,
    thread::{self, JoinHandle},
    time::Duration,
};

use parking_lot::Mutex;

use super::{WalOptions, core::WalCore, records::Record, shared::Shared};
use crate::{idle, workers};

/// After this long without a request, a frame that only carries the watermark is written.
const IDLE_TIMEOUT: Duration = Duration::from_millis(50);

/// Drives a log that was opened without threads.
pub struct WalDriver {
    pub(crate) core: WalCore,
    pub(crate) shared: Arc<Shared>,
}

impl WalDriver {
    /// Writes all queued requests as one batch and runs their callbacks. Returns whether there were any.
    pub fn step(&mut self) -> bool {
        let batch = self.shared.take_queue();
        let any = !batch.is_empty();
        self.core.write(&self.shared, batch);
        any
    }

    /// Writes a watermark frame, as the writer thread does when the log is idle.
    pub fn idle(&mut self) {
        self.core.write_watermark(&self.shared);
    }

    fn finish(&mut self) {
        self.core.finish(&self.shared);
    }

    fn run(&mut self) {
        let mut watermark_due = false;
        loop {
            let mut state = self.shared.state.lock();
            // A committed position queued during the last write is also deferred until the next entries.
            if !state.closing && matches!(&state.queue[..], [only] if matches!(only.records[..], [Record::Committed(_)])) {
                self.shared.has_work.wait_for(&mut state, IDLE_TIMEOUT);
            }
            while state.queue.is_empty() && !state.closing {
                if !watermark_due {
                    idle::wait_while(&self.shared.has_work, &mut state, |state| state.queue.is_empty() && !state.closing);
                } else if self.shared.has_work.wait_for(&mut state, IDLE_TIMEOUT).timed_out() && state.queue.is_empty() {
                    watermark_due = false;
                    drop(state);
                    self.core.write_watermark(&self.shared);
                    state = self.shared.state.lock();
                }
            }
            let batch = std::mem::take(&mut state.queue);
            drop(state);
            if batch.is_empty() {
                return self.core.finish(&self.shared);
            }
            self.core.write(&self.shared, batch);
            watermark_due = true;
        }
    }
}

/// Fails the queued requests when the writer thread exits, even by a panic, so that no caller is left waiting.
struct ExitGuard(Arc<Shared>);

impl Drop for ExitGuard {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.record_failure(&io::Error::other("its writer panicked"));
        }
        self.0.state.lock().closing = true;
        drop(self.0.take_queue());
        self.0.has_space.notify_all();
    }
}

enum Writer {
    Thread(JoinHandle<()>),
    /// Stepped by this thread's simulation.
    Simulated(Arc<Mutex<WalDriver>>),
    /// Stepped manually by the driver's owner, or already closed.
    Detached,
}

/// The log behind all handles. Dropping it stops the writer.
pub(crate) struct Inner {
    shared: Arc<Shared>,
    writer: Mutex<Writer>,
    queue_bytes_max: usize,
    threaded: bool,
}

impl Inner {
    pub(crate) fn start(mut driver: WalDriver, options: &WalOptions) -> io::Result<Inner> {
        let shared = Arc::clone(&driver.shared);
        let guard = ExitGuard(Arc::clone(&shared));
        let writer = thread::Builder::new().name("wal".to_owned()).spawn(move || {
            let _guard = guard;
            driver.run();
        })?;
        let writer = Mutex::new(Writer::Thread(writer));
        Ok(Inner { shared, writer, queue_bytes_max: options.queue_bytes_max, threaded: true })
    }

    /// Creates a log that this thread's simulation steps.
    pub(crate) fn simulated(driver: WalDriver, options: &WalOptions) -> Inner {
        let shared = Arc::clone(&driver.shared);
        let driver = Arc::new(Mutex::new(driver));
        let weak = Arc::downgrade(&driver);
        let step = move || {
            if let Some(driver) = weak.upgrade() {
                driver.lock().step();
            }
        };
        if let Some(wake) = workers::register_step(Box::new(step)) {
            // The log is new, so `wake` is still unset.
            let _ = shared.wake.set(wake);
        }
        let writer = Mutex::new(Writer::Simulated(driver));
        Inner { shared, writer, queue_bytes_max: options.queue_bytes_max, threaded: false }
    }

    pub(crate) fn manual(driver: &WalDriver, options: &WalOptions) -> Inner {
        let shared = Arc::clone(&driver.shared);
        Inner { shared, writer: Mutex::new(Writer::Detached), queue_bytes_max: options.queue_bytes_max, threaded: false }
    }

    pub(crate) fn shared(&self) -> &Shared {
        &self.shared
    }

    /// Blocks while the queue is full. Never blocks without a writer thread, since nothing would drain it.
    pub(crate) fn wait_for_space(&self) {
        let mut state = self.shared.state.lock();
        while self.threaded && state.queued_bytes > self.queue_bytes_max && state.failure.is_none() && !state.closing {
            self.shared.has_space.wait(&mut state);
        }
    }

    pub(crate) fn close(&self) {
        self.shared.state.lock().closing = true;
        self.shared.has_work.notify_all();
        let writer = std::mem::replace(&mut *self.writer.lock(), Writer::Detached);
        match writer {
            Writer::Thread(writer) if writer.thread().id() != thread::current().id() => {
                // A writer panic has already been printed and recorded.
                let _ = writer.join();
                self.shared.allocator.stop();
            }
            Writer::Simulated(driver) => {
                let mut driver = driver.lock();
                driver.step();
                driver.finish();
            }
            Writer::Thread(_) | Writer::Detached => {}
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.close();
    }
}
