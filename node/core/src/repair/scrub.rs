//! The scrub: reads everything that lies on the node's disk, slowly, again and again, and has mended what is not what was written.
//!
//! Nobody reads an old journal segment, a snapshot or a seldom used value for months; damage there must not wait until it is needed, or
//! until the last good copy is gone too. It reads on a thread of its own, which gives way to everybody else.

mod files;
mod index;
mod rows;

use super::records::RecordRepair;
use super::values::ValueRepair;
use crate::config::ScrubConfig;
use crate::engine::snapshots::Snapshots;
use node_domain::repair::RepairPart;
use raft::Replica;
use std::cell::Cell;
use std::fmt::Display;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use storage::disk::is_disk_failure;
use storage::wal::Wal;
use storage::{Disk, ReadThrottle, ThrottledDisk, workers};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// How often it is looked whether the node has come so far that there is something to read.
const POLL_EVERY: Duration = Duration::from_secs(1);
/// How long to rest after a pass that left something damaged or unread.
const FAILURE_PAUSE_MAX: Duration = Duration::from_secs(30);
/// How often something is tried to be mended in one pass, and how long to wait in between.
const TRIES: u32 = 5;
const RETRY: Duration = Duration::from_secs(1);

/// How far the scrub has come since the node started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Whether anything is read at all.
    pub is_enabled: bool,
    /// Times that everything was read.
    pub passes: u64,
    /// The journal was read, and proven to be what was written, up to this record.
    pub journal_seq: u64,
    /// Things found damaged.
    pub damages: u64,
    /// The first thing that the last pass could not read. Such a pass is not counted.
    pub skipped: Option<&'static str>,
}

/// What is read.
pub struct ScrubTargets {
    pub repair: Arc<ValueRepair>,
    pub replica: Replica,
    pub wal: Wal,
    pub snapshots: Arc<Snapshots>,
    pub records: Arc<RecordRepair>,
}

struct Scrub {
    targets: ScrubTargets,
    throttle: Arc<ReadThrottle>,
    /// The node's disk, read at that pace.
    disk: ThrottledDisk,
    pause: Duration,
    stop: CancellationToken,
    runtime: Handle,
    /// The first thing that the current pass could not read.
    skipped: Cell<Option<&'static str>>,
}

/// The node stops: nothing more is to be read.
struct Stopped;

/// Starts the scrub, where it is wanted; its task ends when the node stops and its thread has let go of everything.
pub fn start(
    targets: ScrubTargets,
    disk: Arc<dyn Disk>,
    config: ScrubConfig,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    // A simulation has no other threads, and its disk is damaged by its own rules.
    if config.bytes_per_second == 0 || workers::are_simulated() {
        return;
    }
    targets.repair.repairs.update_scrub(|progress| progress.is_enabled = true);
    let throttle = Arc::new(ReadThrottle::new(config.bytes_per_second));
    let scrub = Scrub {
        targets,
        throttle: throttle.clone(),
        disk: ThrottledDisk::new(disk, throttle.clone()),
        pause: Duration::from_millis(config.pause_ms),
        stop: stop.clone(),
        runtime: Handle::current(),
        skipped: Cell::new(None),
    };
    let (stop, guard) = (stop.clone(), StopGuard(throttle));
    tasks.spawn(async move {
        let (exit, stopped) = oneshot::channel::<()>();
        let thread = std::thread::Builder::new().name("scrub".to_owned()).spawn(move || {
            // Dropped when the thread ends, however it does, and after all that it read.
            let _exit = exit;
            let scrub = scrub;
            let Stopped = scrub.run();
        });
        if let Err(error) = thread {
            tracing::error!(%error, "the background integrity check (scrub) could not be started: damage will be found only when data is read");
            stop.cancelled().await;
            return Ok(());
        }
        stop.cancelled().await;
        drop(guard);
        let _ = stopped.await;
        Ok(())
    });
}

/// The pace as the task has it. A task that is cut off before it hears of the stop drops it too: a thread that nobody tells would rest for
/// hours with all that it holds, and the node could not be opened again.
struct StopGuard(Arc<ReadThrottle>);

impl Drop for StopGuard {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

impl Scrub {
    fn run(&self) -> Stopped {
        workers::lower_priority(19);
        loop {
            if let Err(stopped) = self.run_cycle() {
                return stopped;
            }
        }
    }

    /// Waits until there is something to read, reads it, and rests.
    fn run_cycle(&self) -> Result<(), Stopped> {
        while !self.targets.repair.engine.view().state.is_initialized() || self.targets.replica.leader().is_none() {
            self.sleep(POLL_EVERY)?;
        }
        let is_intact = self.check_all()?;
        let skipped = self.skipped.take();
        let completed = u64::from(skipped.is_none());
        self.targets.repair.repairs.update_scrub(|progress| {
            progress.passes += completed;
            progress.skipped = skipped;
        });
        metrics::counter!("holdfast_scrub_passes_total").increment(completed);
        self.sleep(if is_intact && skipped.is_none() { self.pause } else { self.pause.min(FAILURE_PAUSE_MAX) })
    }

    /// Reads everything once; whether all of it is whole now.
    fn check_all(&self) -> Result<bool, Stopped> {
        let journal = self.check_journal()?;
        let index = self.check_index()?;
        let log = self.check_log()?;
        let snapshots = self.check_snapshots()?;
        let values = self.check_values()?;
        Ok(journal && index && log && snapshots && values)
    }

    fn sleep(&self, time: Duration) -> Result<(), Stopped> {
        if self.throttle.sleep(time) { Err(Stopped) } else { Ok(()) }
    }

    /// Reads something slowly, and counts it.
    fn read<T>(&self, read: impl FnOnce(&ThrottledDisk) -> T) -> T {
        let result = read(&self.disk);
        metrics::counter!("holdfast_scrub_bytes_total").absolute(self.throttle.bytes());
        result
    }

    /// Counts what was read by another way, and waits until so much may have been.
    fn charge(&self, bytes: u64) -> Result<(), Stopped> {
        self.read(|_| self.throttle.consume(bytes)).map_err(|_| Stopped)
    }

    /// Goes on after something could not be read, unless the node stops.
    fn check_running(&self) -> Result<(), Stopped> {
        if self.stop.is_cancelled() { Err(Stopped) } else { Ok(()) }
    }

    /// Waits for what is done elsewhere.
    fn wait<T>(&self, work: impl Future<Output = T>) -> Result<T, Stopped> {
        self.runtime.block_on(self.stop.run_until_cancelled(work)).ok_or(Stopped)
    }

    /// Tries until it is done; why not, if it never was.
    fn retry(&self, mut repair: impl FnMut() -> Result<Result<(), String>, Stopped>) -> Result<Result<(), String>, Stopped> {
        let mut result = repair()?;
        for _ in 1..TRIES {
            if result.is_ok() {
                break;
            }
            self.sleep(RETRY)?;
            result = repair()?;
        }
        Ok(result)
    }

    /// Notes data that this pass could not read to its end. Only the first of a pass is logged.
    fn skip(&self, what: &'static str, error: &dyn Display) {
        if self.skipped.get().is_none() {
            tracing::warn!(%error, "the integrity check could not read {what}");
            self.skipped.set(Some(what));
        }
    }

    fn report_damage(&self, part: RepairPart, what: impl Into<String>) {
        let repairs = &self.targets.repair.repairs;
        repairs.update_scrub(|progress| progress.damages += 1);
        repairs.begin(part, what);
    }

    /// What came of a repair; whether it succeeded.
    fn report_result(&self, part: RepairPart, result: Result<(), String>) -> bool {
        let repairs = &self.targets.repair.repairs;
        match result {
            Ok(()) => {
                repairs.finish(part);
                true
            }
            Err(why) => {
                repairs.fail(part, why);
                false
            }
        }
    }
}

/// Whether the disk says that bytes are lost, rather than that it does not answer now.
fn is_loss(error: &io::Error) -> bool {
    is_disk_failure(error) || error.kind() == io::ErrorKind::NotFound
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_thread_that_rests_is_told_though_its_task_is_cut_off() {
        for is_begun in [false, true] {
            let pace = Arc::new(ReadThrottle::new(1));
            let (held, mut tasks) = (StopGuard(pace.clone()), JoinSet::new());
            tasks.spawn(async move {
                std::future::pending::<()>().await;
                drop(held);
            });
            if is_begun {
                tokio::task::yield_now().await;
            }
            tasks.abort_all();
            while tasks.join_next().await.is_some() {}
            assert!(pace.sleep(Duration::from_secs(60)), "begun: {is_begun}");
        }
    }
}
