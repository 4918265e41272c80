//! The async runtime of `holdfastd`. It suspends the worker threads that the load does not need.
//!
//! Tokio wakes another worker whenever two tasks are ready. A single request passes through dozens of short tasks, and those wake-ups cost
//! more than the tasks. A suspended worker blocks inside a task, so Tokio regards it as busy and does not wake it.
//!
//! Tokio has no setting against these wake-ups. The woken thread usually finds nothing, or takes the request to a processor with
//! cold caches.
//!
//! A node has one Tokio worker per processor. A supervisor thread measures how many of them are idle. While more than one is, it
//! suspends one every 100 ms, by giving it a task that blocks. When the remaining workers have been busy for nine tenths of 25
//! ms, all resume.
//!
//! # Cost
//!
//! - A burst or a long task can delay other tasks by about 50 ms before the workers resume.
//! - The supervisor wakes 40 times a second.
//! - It relies on `block_in_place` making all of a worker's tasks available to the others. A test fails if a new Tokio stops
//!   doing so.
//!
//! # Rejected alternatives
//!
//! A fixed single worker would limit a node to one processor, and one long task would stop its heartbeats. A separate runtime for
//! Raft would add two hand-offs to each request.

use crate::memory::{THREAD_KEEP_ALIVE, trim_if_due};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::io;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::task::{Context, Wake, Waker};
use std::time::Duration;
use tokio::runtime::{Builder, Handle};
use tokio::time::Instant;

/// How often the load is measured while workers are suspended. A long task delays others by about twice this.
const CHECK_INTERVAL: Duration = Duration::from_millis(25);
/// All workers resume when, on average, fewer than this many were idle during one check.
const IDLE_MIN: f64 = 0.1;
/// One worker is suspended when, on average, more than this many were idle during [`IDLE_WINDOW`].
const IDLE_MAX: f64 = 1.15;
const IDLE_WINDOW: Duration = Duration::from_millis(100);
/// How often a suspended worker wakes to return freed memory.
const TRIM_INTERVAL: Duration = Duration::from_secs(3);

/// Blocks a thread at the other end of its channel until it is dropped.
type Hold = Sender<Infallible>;

/// A multi-threaded Tokio runtime, and the thread that suspends and resumes its workers.
pub struct Runtime {
    /// Dropped first, because Tokio waits for its workers.
    _supervisor: Hold,
    tokio: tokio::runtime::Runtime,
}

impl Runtime {
    /// Starts one worker per processor.
    ///
    /// # Errors
    /// When the system has no thread or file descriptor left.
    pub fn start() -> io::Result<Runtime> {
        Runtime::from_builder(&mut Builder::new_multi_thread(), &Arc::new(Mutex::new(IdleTime::new())))
    }

    fn from_builder(builder: &mut Builder, idle: &Arc<Mutex<IdleTime>>) -> io::Result<Runtime> {
        let [parked, unparked, measured] = [idle; 3].map(Arc::clone);
        let tokio = builder
            .enable_all()
            .thread_keep_alive(THREAD_KEEP_ALIVE)
            .on_thread_park(move || {
                trim_if_due();
                parked.lock().advance().workers += 1;
            })
            .on_thread_unpark(move || unparked.lock().advance().workers -= 1)
            .build()?;
        let (supervisor, stop) = mpsc::channel();
        let handle = tokio.handle().clone();
        std::thread::Builder::new().name("supervisor".to_owned()).spawn(move || supervise(&handle, &measured, &stop))?;
        Ok(Runtime { _supervisor: supervisor, tokio })
    }

    /// Stops without waiting for tasks that block.
    pub fn shutdown_background(self) {
        self.tokio.shutdown_background();
    }
}

impl Deref for Runtime {
    type Target = tokio::runtime::Runtime;

    fn deref(&self) -> &Self::Target {
        &self.tokio
    }
}

/// Accumulates the time that workers spend waiting for tasks, excluding suspended workers.
#[derive(Clone, Copy)]
struct IdleTime {
    workers: u32,
    /// The sum of all workers' waiting times until `at`.
    total: Duration,
    at: Instant,
}

impl IdleTime {
    fn new() -> IdleTime {
        IdleTime { workers: 0, total: Duration::ZERO, at: Instant::now() }
    }

    fn advance(&mut self) -> &mut IdleTime {
        let now = Instant::now();
        self.total += (now - self.at) * self.workers;
        self.at = now;
        self
    }

    fn average_since(&self, earlier: &IdleTime) -> f64 {
        self.total.saturating_sub(earlier.total).div_duration_f64(self.at - earlier.at)
    }
}

fn supervise(runtime: &Handle, idle: &Mutex<IdleTime>, stop: &Receiver<Infallible>) {
    let measure = || *idle.lock().advance();
    let mut suspended: Vec<Hold> = Vec::new();
    let [mut checked, mut decided] = [measure(); 2];
    while is_held_for(stop, if suspended.is_empty() { IDLE_WINDOW } else { CHECK_INTERVAL }) {
        let now = measure();
        if now.average_since(&checked) < IDLE_MIN {
            suspended.clear();
            decided = now;
        } else if now.at - decided.at >= IDLE_WINDOW {
            if now.average_since(&decided) > IDLE_MAX {
                suspended.extend(suspend_one(runtime));
            }
            decided = measure();
        }
        checked = now;
    }
}

/// Suspends a worker until the result is dropped. `None`: no worker was available.
fn suspend_one(runtime: &Handle) -> Option<Hold> {
    let (hold, held) = mpsc::channel();
    let (confirm, confirmed) = mpsc::channel();
    runtime.spawn(async move {
        // Moves the tasks that only this worker could run to where others can steal them. The worker may move to another thread meanwhile.
        tokio::task::block_in_place(|| ());
        if is_worker() && confirm.send(()).is_ok() {
            while is_held_for(&held, TRIM_INTERVAL) {
                trim_if_due();
            }
        }
    });
    confirmed.recv_timeout(CHECK_INTERVAL).ok()?;
    // Wakes another worker, which steals those tasks and then waits for sockets and timers.
    runtime.spawn(async {});
    Some(hold)
}

/// Waits for `time`. Returns false as soon as the [`Hold`] is dropped.
fn is_held_for(held: &Receiver<Infallible>, time: Duration) -> bool {
    held.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
}

/// Whether this thread runs a worker. Only a worker postpones the wake-up of a task that yields.
fn is_worker() -> bool {
    struct Woken(AtomicBool);
    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let woken = Arc::new(Woken(AtomicBool::new(false)));
    let _ = std::pin::pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(&Waker::from(woken.clone())));
    !woken.0.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;
    use std::sync::Barrier;
    use std::thread;

    const WORKERS: usize = 3;
    const TIMEOUT: Duration = Duration::from_secs(60);

    /// Returns when only one worker is left, and it is idle.
    fn wait_until_suspended(idle: &Mutex<IdleTime>) {
        let began = Instant::now();
        loop {
            let before = *idle.lock().advance();
            thread::sleep(IDLE_WINDOW);
            if (idle.lock().advance().average_since(&before) - 1.0).abs() < 0.001 {
                return;
            }
            assert!(began.elapsed() < TIMEOUT, "no workers were suspended");
        }
    }

    #[test]
    fn workers_are_suspended_while_idle_and_all_resume_when_tasks_block() {
        let idle = Arc::new(Mutex::new(IdleTime::new()));
        let runtime = Runtime::from_builder(Builder::new_multi_thread().worker_threads(WORKERS), &idle).unwrap();
        for _ in 0..2 {
            wait_until_suspended(&idle);
            let barrier = Arc::new(Barrier::new(WORKERS));
            let (sender, threads) = mpsc::channel();
            for _ in 0..WORKERS {
                let barrier = barrier.clone();
                let sender = sender.clone();
                runtime.spawn(async move {
                    barrier.wait();
                    sender.send(thread::current().id()).unwrap();
                });
            }
            let threads: HashSet<_> = (0..WORKERS).map(|_| threads.recv_timeout(TIMEOUT).unwrap()).collect();
            assert_eq!(threads.len(), WORKERS);
        }
        // It also stops while workers are suspended.
        wait_until_suspended(&idle);
    }

    /// This relies on how Tokio schedules, so a new version of it could break it. No supervisor runs here, which would hide that.
    #[test]
    fn a_suspended_worker_keeps_no_task_or_timer_waiting() {
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let began = Instant::now();
        let mut suspensions = 0;
        while suspensions < 200 {
            assert!(began.elapsed() < TIMEOUT, "only {suspensions} suspensions succeeded");
            let (sender, finished) = mpsc::channel();
            for _ in 0..4 {
                let sender = sender.clone();
                runtime.spawn(async move {
                    for _ in 0..20 {
                        tokio::spawn(tokio::task::yield_now()).await.unwrap();
                    }
                    tokio::time::sleep(Duration::from_millis(1)).await;
                    sender.send(()).unwrap();
                });
            }
            let hold = suspend_one(runtime.handle());
            (0..4).for_each(|_| finished.recv_timeout(TIMEOUT).expect("a task is stuck"));
            suspensions += usize::from(hold.is_some());
        }
    }

    #[test]
    fn a_thread_that_has_handed_over_its_worker_is_not_one() {
        let runtime = Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let task = runtime.spawn(async { (is_worker(), tokio::task::block_in_place(is_worker)) });
        assert_eq!(runtime.block_on(task).unwrap(), (true, false));
    }
}
