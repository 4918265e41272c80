//! The scrub: repeatedly reads all data on the node's disk at a limited rate, and repairs corruption.
//!
//! Old journal segments, snapshots and rarely used values may go unread for months. Damage must be found before they are needed,
//! and while a good copy still exists. The scrub runs on its own low-priority thread.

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

/// How often to check whether the cluster is initialized and has a leader.
const POLL_EVERY: Duration = Duration::from_secs(1);
/// Maximum pause after a pass that left something damaged or unread.
const FAILURE_PAUSE_MAX: Duration = Duration::from_secs(30);
/// Attempts per repair in one pass.
const TRIES: u32 = 5;
const RETRY: Duration = Duration::from_secs(1);

/// The scrub's progress since the node started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Whether the scrub is enabled.
    pub is_enabled: bool,
    /// The number of complete passes.
    pub passes: u64,
    /// The journal is verified up to this record.
    pub journal_seq: u64,
    /// The number of damaged items found.
    pub damages: u64,
    /// The first thing that the last pass could not read. Such a pass is not counted.
    pub skipped: Option<&'static str>,
}

/// The components that the scrub checks.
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
    /// The node's disk, with reads limited by `throttle`.
    disk: ThrottledDisk,
    pause: Duration,
    stop: CancellationToken,
    runtime: Handle,
    /// The first thing that the current pass could not read.
    skipped: Cell<Option<&'static str>>,
}

/// The node is stopping, so the scrub must return.
struct Stopped;

/// Starts the scrub if it is enabled. Its task ends once the node stops and the thread has released its resources.
pub fn start(
    targets: ScrubTargets,
    disk: Arc<dyn Disk>,
    config: ScrubConfig,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    // A simulation has no other threads, and injects disk faults itself.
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
    let stop = stop.clone();
    let guard = StopGuard(throttle);
    tasks.spawn(async move {
        let (exit, stopped) = oneshot::channel::<()>();
        let thread = std::thread::Builder::new().name("scrub".to_owned()).spawn(move || {
            // Dropped when the thread ends, even by a panic, and after `scrub`.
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

/// Wakes and stops the thread on drop, even if the task is aborted. Otherwise the thread could sleep for hours with the stores
/// open, and the node could not be reopened.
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

    /// Waits until the node is ready, runs one pass, and pauses.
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

    /// Checks everything once, and returns whether it is all intact now.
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

    /// Runs a read on the throttled disk, and updates the byte metric.
    fn read<T>(&self, read: impl FnOnce(&ThrottledDisk) -> T) -> T {
        let result = read(&self.disk);
        metrics::counter!("holdfast_scrub_bytes_total").absolute(self.throttle.bytes());
        result
    }

    /// Charges `bytes` read outside the throttled disk, and waits as the rate limit requires.
    fn charge(&self, bytes: u64) -> Result<(), Stopped> {
        self.read(|_| self.throttle.consume(bytes)).map_err(|_| Stopped)
    }

    /// Fails if the node is stopping. Called after a read error, which the stop may have caused.
    fn check_running(&self) -> Result<(), Stopped> {
        if self.stop.is_cancelled() { Err(Stopped) } else { Ok(()) }
    }

    /// Blocks on async work, unless the node stops.
    fn wait<T>(&self, work: impl Future<Output = T>) -> Result<T, Stopped> {
        self.runtime.block_on(self.stop.run_until_cancelled(work)).ok_or(Stopped)
    }

    /// Tries a repair up to `TRIES` times, and returns the last result.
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

    /// Reports a repair's result, and returns whether it succeeded.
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

/// Whether an I/O error means data loss, rather than a transient failure.
fn is_loss(error: &io::Error) -> bool {
    is_disk_failure(error) || error.kind() == io::ErrorKind::NotFound
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn aborting_the_task_wakes_its_throttled_thread() {
        for is_begun in [false, true] {
            let pace = Arc::new(ReadThrottle::new(1));
            let held = StopGuard(pace.clone());
            let mut tasks = JoinSet::new();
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
