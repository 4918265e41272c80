//! Decides when a snapshot is due and takes it, so that the log stays short.
//!
//! openraft stops a node if its snapshot fails. A full disk must not do that, so the file is written here first. Only once it is
//! durable is openraft triggered to build a snapshot, and given the finished file. A failure is logged and retried.

use std::{
    io,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use openraft::async_runtime::watch::WatchReceiver;
use storage::wal::Wal;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time,
};

use crate::{
    config::ReplicaConfig,
    handle::Raft,
    machine::Machine,
    role::Role,
    state_machine::{StateMachine, blocking},
};

/// Receives the last index in the new snapshot, or `None` if nothing has been applied yet.
pub(crate) type Request = oneshot::Sender<io::Result<Option<u64>>>;

pub(crate) struct Compaction {
    raft: Raft,
    wal: Wal,
    machine: Arc<dyn Machine>,
    config: ReplicaConfig,
    /// The first entry that a log hold protects from purging; `u64::MAX` without a hold.
    held: Arc<AtomicU64>,
    /// The last entry that openraft was asked to purge.
    purged: u64,
    /// Remaining checks during which the whole log is treated as held.
    startup_checks: u32,
}

impl Compaction {
    pub(crate) fn new(
        raft: Raft,
        wal: Wal,
        machine: Arc<dyn Machine>,
        config: ReplicaConfig,
        held: Arc<AtomicU64>,
    ) -> Compaction {
        let startup_checks = if wal.last().is_some() { STARTUP_CHECKS } else { 0 };
        Compaction { raft, wal, machine, config, held, purged: 0, startup_checks }
    }

    /// Runs until the replica stops or the request channel closes.
    pub(crate) async fn run(
        mut self,
        mut requests: mpsc::Receiver<Request>,
        mut role: watch::Receiver<Role>,
        applied: watch::Receiver<Option<u64>>,
    ) {
        let mut checks = time::interval(self.config.snapshot_check);
        checks.set_missed_tick_behavior(time::MissedTickBehavior::Delay);
        let mut stopped = pin!(async move {
            // A closed channel also means that the replica has stopped.
            let _ = role.wait_for(|role| matches!(role, Role::Stopped { .. })).await;
        });
        loop {
            tokio::select! {
                () = &mut stopped => return,
                request = requests.recv() => {
                    let Some(reply) = request else { return };
                    self.startup_checks = 0;
                    // The requester may be gone.
                    let _ = reply.send(self.take_snapshot().await);
                }
                _ = checks.tick() => {
                    let applied = *applied.borrow();
                    if self.is_due(applied) && let Err(error) = self.take_snapshot().await {
                        tracing::error!(%error, "snapshot failed; the log is not compacted until one succeeds");
                    }
                    self.purge().await;
                    self.startup_checks = self.startup_checks.saturating_sub(1);
                }
            }
        }
    }

    /// The last entry in the newest snapshot, whether this node wrote or received it.
    fn snapshot_index(&self) -> u64 {
        self.raft.metrics().borrow_watched().snapshot.map_or(0, |log_id| log_id.index)
    }

    /// This node's position among the members: voters first, then by id.
    fn member_rank(&self) -> u64 {
        let receiver = self.raft.metrics();
        let metrics = receiver.borrow_watched();
        let members = metrics.membership_config.membership();
        let order = |id: u64| (members.voter_ids().all(|voter| voter != id), id);
        members.nodes().filter(|(id, _)| order(**id) < order(metrics.id)).count() as u64
    }

    fn is_due(&self, applied: Option<u64>) -> bool {
        let snapshot = self.snapshot_index();
        let applied = applied.unwrap_or(0);
        let entries = applied.saturating_sub(snapshot);
        let bytes = self.wal.bytes_after(snapshot).saturating_sub(self.wal.bytes_after(applied));
        let bytes_max = self.config.snapshot_bytes.min(self.config.log_growth_bytes_max());
        let is_wanted = self.machine.wants_snapshot(self.member_rank());
        // Without a single entry a new snapshot would free nothing.
        entries > 0 && (is_wanted || entries >= self.config.snapshot_entries || bytes >= bytes_max)
    }

    /// Captures the state between two entries, writes it off the apply task, passes the file to openraft, and purges.
    async fn take_snapshot(&mut self) -> io::Result<Option<u64>> {
        let mut tries = 1;
        let (position, path) = loop {
            let capture = self.raft.with_state_machine(|machine: &mut StateMachine| {
                let captured = machine.capture();
                Box::pin(async move { captured })
            });
            let Some((position, write)) = capture.await.map_err(io::Error::other)? else { return Ok(None) };
            match self.purge_during(blocking(write)).await {
                Err(error) if error.kind() == io::ErrorKind::Interrupted && tries < TRIES_MAX => {
                    tracing::info!(%error, tries, "restarting the snapshot from a newer state");
                    tries += 1;
                }
                written => break (position, written?),
            }
        };
        let index = position.last_log_id.map_or(0, |log_id| log_id.index);
        let offer = self.raft.with_state_machine(move |machine: &mut StateMachine| {
            machine.offer(position, path);
            Box::pin(async {})
        });
        offer.await.map_err(io::Error::other)?;
        self.raft.trigger().snapshot().await.map_err(io::Error::other)?;
        let has_snapshot = |metrics: &openraft::RaftMetrics<_>| metrics.snapshot.is_some_and(|log_id| log_id.index >= index);
        let picked_up = self.raft.wait(Some(PICK_UP_TIMEOUT)).metrics(has_snapshot, "snapshot picked up").await;
        picked_up.map_err(io::Error::other)?;
        self.purge().await;
        Ok(Some(index))
    }

    /// Awaits `work` and keeps purging periodically: a large snapshot spans many check intervals, and a held log must not exceed
    /// its size limit meanwhile.
    async fn purge_during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            match time::timeout(self.config.snapshot_check, &mut work).await {
                Ok(done) => return done,
                Err(_) => self.purge().await,
            }
        }
    }

    /// Purges the log as far as the newest snapshot, `entries_kept` and the hold allow. Size limits override the last two.
    async fn purge(&mut self) {
        let snapshot = self.snapshot_index();
        let kept_bytes = self.wal.bytes_after(snapshot).saturating_add(self.config.kept_bytes_max());
        let unneeded = snapshot.saturating_sub(self.config.entries_kept).max(self.wal.purge_index_for(kept_bytes).unwrap_or(0));
        let held = if self.startup_checks > 0 { 0 } else { self.held.load(Ordering::Acquire) };
        let excess = self.wal.purge_index_for(self.config.held_bytes_max()).unwrap_or(0);
        let upto = unneeded.min(held.saturating_sub(1)).max(excess).min(snapshot);
        if upto <= self.purged {
            return;
        }
        // This fails only if the replica has stopped, which its role reports.
        if self.raft.trigger().purge_log(upto).await.is_ok() {
            self.purged = upto;
        }
    }
}

/// A log hold is not persisted, so after a restart its owner gets this many check intervals to renew it.
const STARTUP_CHECKS: u32 = 10;
/// Maximum tries for one snapshot, each from a newer state.
const TRIES_MAX: u32 = 5;
/// How long to wait for openraft to adopt a snapshot. It only has to open the finished file.
const PICK_UP_TIMEOUT: Duration = Duration::from_secs(30);
