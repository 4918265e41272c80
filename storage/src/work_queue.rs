//! A bounded queue of jobs that a dedicated thread processes in order.

use crate::workers;
use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::{self, JoinHandle};

/// Passes jobs `W` to a worker `D`, which may fail with `E`. Dropping the queue waits for the pending jobs.
pub(crate) struct WorkQueue<W, D, E>(State<W, D, E>);

enum State<W, D, E> {
    /// In a simulation, jobs run on the caller's thread.
    Inline {
        worker: D,
        step: fn(&mut D, W) -> Result<(), E>,
    },
    Thread {
        queue: SyncSender<W>,
        thread: JoinHandle<Result<D, E>>,
    },
    Stopped,
}

impl<W: Send + 'static, D: Send + 'static, E: Send + 'static> WorkQueue<W, D, E> {
    /// Starts the thread, except in a simulation. Up to `capacity` jobs can be queued.
    pub(crate) fn start(name: &str, capacity: usize, mut worker: D, step: fn(&mut D, W) -> Result<(), E>) -> io::Result<Self> {
        if workers::are_simulated() {
            return Ok(WorkQueue(State::Inline { worker, step }));
        }
        let (queue, work) = sync_channel(capacity);
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
            work.into_iter().try_for_each(|work| step(&mut worker, work))?;
            Ok(worker)
        })?;
        Ok(WorkQueue(State::Thread { queue, thread }))
    }

    /// Submits a job, and blocks while the queue is full. After a failure, it returns the worker's error once, and then
    /// `Err(None)`.
    pub(crate) fn submit(&mut self, job: W) -> Result<(), Option<E>> {
        match &mut self.0 {
            State::Inline { worker, step } => {
                let result = step(worker, job);
                if result.is_err() {
                    self.0 = State::Stopped;
                }
                result.map_err(Some)
            }
            State::Thread { queue, .. } if queue.send(job).is_ok() => Ok(()),
            _ => Err(self.finish().err().flatten()),
        }
    }

    /// Waits for all jobs, and returns the worker.
    pub(crate) fn finish(&mut self) -> Result<D, Option<E>> {
        match std::mem::replace(&mut self.0, State::Stopped) {
            State::Inline { worker, .. } => Ok(worker),
            State::Thread { queue, thread } => {
                drop(queue);
                thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map_err(Some)
            }
            State::Stopped => Err(None),
        }
    }
}

/// Joins the thread, so that the worker's resources are released before the owner continues.
impl<W, D, E> Drop for WorkQueue<W, D, E> {
    fn drop(&mut self) {
        if let State::Thread { queue, thread } = std::mem::replace(&mut self.0, State::Stopped) {
            drop(queue);
            drop(thread.join());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn adding(ahead: usize) -> WorkQueue<u64, u64, String> {
        let step = |sum: &mut u64, more: u64| {
            *sum += more;
            if *sum > 100 { Err(format!("{sum} is too much")) } else { Ok(()) }
        };
        WorkQueue::start("adding", ahead, 0, step).unwrap()
    }

    #[test]
    fn all_that_was_given_is_done_before_it_ends() {
        let mut behind = adding(2);
        (1..=10).for_each(|more| behind.submit(more).unwrap());
        assert_eq!(behind.finish(), Ok(55));
        assert_eq!((behind.finish(), behind.submit(1)), (Err(None), Err(None)));
    }

    #[test]
    fn a_failure_is_reported_once_and_later_work_is_refused() {
        let mut behind = adding(0);
        let failed = (0..50).find_map(|_| behind.submit(60).err());
        assert_eq!(failed, Some(Some("120 is too much".to_owned())));
        assert_eq!(behind.submit(1), Err(None));
        assert_eq!(behind.finish(), Err(None));
    }
}
