//! The replicated state of snapshots, restores and drills.

use super::{BOOTSTRAP_EPOCH, Drill, Failback, Fork, RecoveryEvent, SavedSnapshot};
use crate::ids::{Revision, Stamp};
use crate::limits;
use crate::record::{RecordContext, Rows};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The latest snapshots and drill, and the history of restores and recoveries.
#[derive(Clone, Debug, Default)]
pub struct RecoveryState {
    /// The newest snapshot, full or incremental.
    saved: Option<Arc<RecordedSnapshot>>,
    /// The newest full snapshot.
    full: Option<Arc<RecordedSnapshot>>,
    /// The last drill.
    drill: Option<Arc<RecordedDrill>>,
    /// When a scheduled snapshot last failed, unless one was saved since.
    failed: Option<Stamp>,
    /// The restores and recoveries, oldest first. Invariant: at most `limits::TIMELINES_MAX`.
    timelines: Vec<Timeline>,
    fork: Option<Arc<Fork>>,
    /// Oldest first, one for each of `timelines` that began with a promotion.
    failbacks: Vec<Arc<Failback>>,
}

/// A saved snapshot, with the time of its record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedSnapshot {
    /// The snapshot.
    pub snapshot: SavedSnapshot,
    /// When it was recorded.
    pub at: Stamp,
}

/// A drill result, with the time of its record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedDrill {
    /// The result.
    pub drill: Drill,
    /// When it was recorded.
    pub at: Stamp,
}

/// A period of the cluster's history that began with a restore or a recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// Its epoch.
    pub epoch: u32,
    /// The last record before it.
    pub after: Revision,
    /// When it began.
    pub since: Stamp,
    /// `true` after a restore, which restarts the journal; `false` after a recovery, which continues it.
    pub anew: bool,
}

/// One row of this state in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RecoveryRow {
    Saved(Arc<RecordedSnapshot>),
    Full(Arc<RecordedSnapshot>),
    Drill(Arc<RecordedDrill>),
    Failed(Stamp),
    /// Oldest first.
    Timeline(Timeline),
    Fork(Arc<Fork>),
    /// Oldest first.
    Failback(Arc<Failback>),
}

impl RecoveryState {
    /// The newest snapshot, full or incremental.
    #[must_use]
    pub fn last_snapshot(&self) -> Option<&RecordedSnapshot> {
        self.saved.as_deref()
    }

    /// The newest full snapshot.
    #[must_use]
    pub fn last_full_snapshot(&self) -> Option<&RecordedSnapshot> {
        self.full.as_deref()
    }

    /// The last drill that was reported.
    #[must_use]
    pub fn drill(&self) -> Option<&RecordedDrill> {
        self.drill.as_deref()
    }

    /// When a scheduled snapshot last failed, unless one was saved since.
    #[must_use]
    pub fn failed_at(&self) -> Option<Stamp> {
        self.failed
    }

    /// The timelines after the initial one, oldest first.
    #[must_use]
    pub fn timelines(&self) -> &[Timeline] {
        &self.timelines
    }

    /// The epoch of the newest timeline whose first record has been applied.
    #[must_use]
    pub fn started_epoch(&self) -> u32 {
        self.timelines.last().map_or(BOOTSTRAP_EPOCH, |timeline| timeline.epoch)
    }

    /// How the newest timeline began. `None` for the initial one, and for one that began before roles were recorded.
    #[must_use]
    pub fn fork(&self) -> Option<&Fork> {
        self.fork.as_deref()
    }

    /// Whether this cluster was restored as a test copy.
    #[must_use]
    pub fn is_test_copy(&self) -> bool {
        self.fork().is_some_and(|fork| fork.is_test_copy)
    }

    /// The forced promotions, oldest first.
    #[must_use]
    pub fn failbacks(&self) -> &[Arc<Failback>] {
        &self.failbacks
    }

    /// The promotion that replaced an epoch.
    #[must_use]
    pub fn failback_from(&self, epoch: u32) -> Option<&Failback> {
        self.failbacks.iter().map(Arc::as_ref).find(|failback| failback.failover.parent == epoch)
    }

    /// The promotion that started an epoch.
    #[must_use]
    pub fn failback_into(&self, epoch: u32) -> Option<&Failback> {
        self.failbacks.iter().map(Arc::as_ref).find(|failback| failback.failover.epoch == epoch)
    }

    fn change_failback(&mut self, parent: u32, change: impl FnOnce(&mut Failback)) {
        if let Some(failback) = self.failbacks.iter_mut().find(|failback| failback.failover.parent == parent) {
            change(Arc::make_mut(failback));
        }
    }

    pub(crate) fn fold(&mut self, event: &RecoveryEvent, ctx: &RecordContext<'_>) {
        match event {
            RecoveryEvent::SnapshotSaved(snapshot) => {
                let saved = Arc::new(RecordedSnapshot { snapshot: SavedSnapshot::clone(snapshot), at: ctx.stamp });
                if snapshot.after.is_none() {
                    self.full = Some(saved.clone());
                }
                self.saved = Some(saved);
                self.failed = None;
            }
            RecoveryEvent::SnapshotFailed { .. } => self.failed = Some(ctx.stamp),
            RecoveryEvent::DrillReported(drill) => {
                self.drill = Some(Arc::new(RecordedDrill { drill: Drill::clone(drill), at: ctx.stamp }));
            }
            RecoveryEvent::Restored(restored) => {
                self.start_timeline(Timeline { epoch: restored.epoch, after: restored.revision, since: ctx.stamp, anew: true });
            }
            RecoveryEvent::Recovered(recovered) => {
                self.start_timeline(Timeline {
                    epoch: recovered.epoch,
                    after: recovered.revision,
                    since: ctx.stamp,
                    anew: false,
                });
            }
            RecoveryEvent::Forked(fork) => self.fork = Some(Arc::new(Fork::clone(fork))),
            RecoveryEvent::StandbyPromoted(failover) => {
                let failback = Failback { failover: (**failover).clone(), branch: None, nodes: BTreeSet::new(), closed: None };
                self.failbacks.push(Arc::new(failback));
            }
            RecoveryEvent::BranchKept(branch) => self.change_failback(branch.epoch, |failback| failback.add(branch)),
            RecoveryEvent::BranchClosed { epoch } => self.change_failback(*epoch, |failback| failback.closed = Some(ctx.stamp)),
            RecoveryEvent::SnapshotsPruned { .. } | RecoveryEvent::VersionsReserved(_) => {}
        }
    }

    /// Also clears the latest snapshots, because an increment cannot build on a snapshot of another timeline.
    fn start_timeline(&mut self, timeline: Timeline) {
        self.saved = None;
        self.full = None;
        self.failed = None;
        self.fork = None;
        self.timelines.push(timeline);
        let excess = self.timelines.len().saturating_sub(limits::TIMELINES_MAX);
        self.timelines.drain(..excess);
        self.failbacks.retain(|failback| self.timelines.iter().any(|timeline| timeline.epoch == failback.failover.epoch));
    }
}

impl Rows for RecoveryState {
    type Row = RecoveryRow;

    const KIND: u8 = 112;

    fn rows(&self) -> impl Iterator<Item = RecoveryRow> {
        let saved = self.saved.iter().cloned().map(RecoveryRow::Saved);
        saved
            .chain(self.full.iter().cloned().map(RecoveryRow::Full))
            .chain(self.drill.iter().cloned().map(RecoveryRow::Drill))
            .chain(self.failed.map(RecoveryRow::Failed))
            .chain(self.timelines.iter().cloned().map(RecoveryRow::Timeline))
            .chain(self.fork.iter().cloned().map(RecoveryRow::Fork))
            .chain(self.failbacks.iter().cloned().map(RecoveryRow::Failback))
    }

    fn load_row(&mut self, row: RecoveryRow) {
        match row {
            RecoveryRow::Saved(saved) => self.saved = Some(saved),
            RecoveryRow::Full(full) => self.full = Some(full),
            RecoveryRow::Drill(drill) => self.drill = Some(drill),
            RecoveryRow::Failed(at) => self.failed = Some(at),
            RecoveryRow::Timeline(timeline) => self.timelines.push(timeline),
            RecoveryRow::Fork(fork) => self.fork = Some(fork),
            RecoveryRow::Failback(failback) => self.failbacks.push(failback),
        }
    }
}
