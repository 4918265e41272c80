//! Guards side effects outside the cluster: on databases, stores, audit streams, alerts and backups.
//!
//! Only the live timeline may cause them. A timeline is the history of one epoch: a cluster's run since its creation, restore or
//! recovery.

use super::{Engine, PublishedView};
use node_domain::migration;
use node_domain::recovery::TimelineRole;

/// Why this node must not act outside its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotLive {
    #[error("this cluster is a test copy, which does not act on databases, stores, receivers or backups; use the live cluster")]
    TestCopy,
    #[error("this cluster was superseded by epoch {0}; use the nodes of that epoch")]
    Superseded(u32),
    #[error("this node has not applied the record that starts its epoch or migrates its data yet; try again")]
    Starting,
}

impl PublishedView {
    pub fn role(&self) -> TimelineRole {
        match self.check_live() {
            Err(NotLive::TestCopy) => TimelineRole::TestCopy,
            Err(NotLive::Superseded(_)) => TimelineRole::Superseded,
            Ok(()) | Err(NotLive::Starting) => TimelineRole::Live,
        }
    }

    /// Call this before every effect outside the cluster.
    pub fn check_live(&self) -> Result<(), NotLive> {
        self.check_timeline()?;
        // The operator may still go back to the earlier release.
        (!migration::is_needed(&self.view().state)).ok_or(NotLive::Starting)
    }

    /// Like [`check_live`](Self::check_live), for fencing, which must also work before a migration.
    pub(crate) fn check_timeline(&self) -> Result<(), NotLive> {
        if let Some(successor) = self.successor.get() {
            return Err(NotLive::Superseded(*successor));
        }
        let view = self.view();
        // Until the first record of its epoch is applied, a test copy looks like the cluster that it was copied from.
        if view.state.epoch() != view.state.recovery().started_epoch() {
            return Err(NotLive::Starting);
        }
        if view.state.recovery().is_test_copy() { Err(NotLive::TestCopy) } else { Ok(()) }
    }

    /// Waits until this node has applied the first decision of its cluster, or of its restored timeline. That sets the feature level.
    pub async fn wait_started(&self) {
        let mut view = self.view();
        while !view.state.is_initialized() || view.state.epoch() != view.state.recovery().started_epoch() {
            view = self.wait_for(view.state.revision().0 + 1).await;
        }
    }

    /// Permanently disables external side effects, because epoch `successor` has superseded this one.
    pub(crate) fn supersede(&self, successor: u32) {
        self.successor.get_or_init(|| successor);
    }
}

impl Engine {
    /// See [`PublishedView::check_live`].
    pub fn check_live(&self) -> Result<(), NotLive> {
        self.forwarder.published().check_live()
    }
}
