//! What the state knows of snapshots, restores and drills.

use super::{BOOTSTRAP_EPOCH, Drill, Failback, Fork, RecoveryEvent, SavedSnapshot};
use crate::ids::{Revision, Stamp};
use crate::limits;
use crate::record::{Digest, RecordContext};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Kinds of rows in the digest: 112 to 119 are of recovery.
mod row {
    pub(super) const RECOVERY: u8 = 112;
}

/// The part of the state that is about recovery.
#[derive(Clone, Debug, Default)]
pub struct RecoveryState {
    /// The newest snapshot that was saved, whole or not.
    saved: Option<Arc<RecordedSnapshot>>,
    /// The newest that holds a whole state.
    full: Option<Arc<RecordedSnapshot>>,
    /// The last drill.
    drill: Option<Arc<RecordedDrill>>,
    /// When a snapshot failed that was due, and none was saved since.
    failed: Option<Stamp>,
    /// Where timelines started, oldest first. Invariant: at most `limits::TIMELINES_MAX`.
    timelines: Vec<Timeline>,
    fork: Option<Arc<Fork>>,
    /// Oldest first, one for each of `timelines` that began with a promotion.
    failbacks: Vec<Arc<Failback>>,
}

/// A snapshot, and when the journal heard of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedSnapshot {
    /// Which one.
    pub snapshot: SavedSnapshot,
    /// When.
    pub at: Stamp,
}

/// A drill, and when the journal heard of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedDrill {
    /// What it found.
    pub drill: Drill,
    /// When.
    pub at: Stamp,
}

/// A start of the cluster's history besides its founding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// Its epoch.
    pub epoch: u32,
    /// The newest record from before.
    pub after: Revision,
    /// Since when.
    pub since: Stamp,
    /// The journal begins with it, as after a restore. After a recovery it goes on.
    pub anew: bool,
}

/// One piece of it in a snapshot.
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
    /// The newest snapshot that was saved, whole or not.
    #[must_use]
    pub fn last_snapshot(&self) -> Option<&RecordedSnapshot> {
        self.saved.as_deref()
    }

    /// The newest that holds a whole state.
    #[must_use]
    pub fn last_full_snapshot(&self) -> Option<&RecordedSnapshot> {
        self.full.as_deref()
    }

    /// The last drill that was reported.
    #[must_use]
    pub fn drill(&self) -> Option<&RecordedDrill> {
        self.drill.as_deref()
    }

    /// When a snapshot failed that was due, where none was saved since.
    #[must_use]
    pub fn failed_at(&self) -> Option<Stamp> {
        self.failed
    }

    /// Where timelines started besides the founding, oldest first.
    #[must_use]
    pub fn timelines(&self) -> &[Timeline] {
        &self.timelines
    }

    /// The epoch of the newest timeline whose first record has been applied.
    #[must_use]
    pub fn started_epoch(&self) -> u32 {
        self.timelines.last().map_or(BOOTSTRAP_EPOCH, |timeline| timeline.epoch)
    }

    /// How that timeline began. `None` for the founding one, and for one that began below feature level 10.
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

    pub(crate) fn fold(&mut self, event: &RecoveryEvent, ctx: &RecordContext<'_>, digest: &mut Digest) {
        // There are a handful of rows: all of them out, and in again.
        self.rows().for_each(|row| digest.subtract(row::RECOVERY, &row));
        match event {
            RecoveryEvent::SnapshotSaved(snapshot) => {
                let saved = Arc::new(RecordedSnapshot { snapshot: SavedSnapshot::clone(snapshot), at: ctx.stamp });
                if snapshot.after.is_none() {
                    self.full = Some(saved.clone());
                }
                (self.saved, self.failed) = (Some(saved), None);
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
        self.rows().for_each(|row| digest.add(row::RECOVERY, &row));
    }

    /// An increment after a snapshot of another timeline would prove nothing.
    fn start_timeline(&mut self, timeline: Timeline) {
        (self.saved, self.full, self.failed, self.fork) = (None, None, None, None);
        self.timelines.push(timeline);
        let excess = self.timelines.len().saturating_sub(limits::TIMELINES_MAX);
        self.timelines.drain(..excess);
        self.failbacks.retain(|failback| self.timelines.iter().any(|timeline| timeline.epoch == failback.failover.epoch));
    }

    /// All pieces, lazily.
    pub(crate) fn rows(&self) -> impl Iterator<Item = RecoveryRow> + '_ {
        let saved = self.saved.iter().cloned().map(RecoveryRow::Saved);
        saved
            .chain(self.full.iter().cloned().map(RecoveryRow::Full))
            .chain(self.drill.iter().cloned().map(RecoveryRow::Drill))
            .chain(self.failed.map(RecoveryRow::Failed))
            .chain(self.timelines.iter().cloned().map(RecoveryRow::Timeline))
            .chain(self.fork.iter().cloned().map(RecoveryRow::Fork))
            .chain(self.failbacks.iter().cloned().map(RecoveryRow::Failback))
    }

    /// Takes in one piece of a snapshot.
    pub(crate) fn load_row(&mut self, row: RecoveryRow) {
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

    /// Adds all rows to a digest that is computed anew.
    pub(crate) fn add_rows(&self, digest: &mut Digest) {
        self.rows().for_each(|row| digest.add(row::RECOVERY, &row));
    }
}
