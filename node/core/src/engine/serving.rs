//! Decides whether this node can serve requests. Readiness, calls and streams all ask here.
//!
//! A node serves if it has heard from the leader, has caught up with it, and has the root key. None of that is taken from its
//! disk: a node that has just started does not serve until the leader has reached it and answered it.

mod monitor;

use crate::feature_level::PREVIOUS_RELEASE;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

/// An empty node cannot tell whether its cluster is new, running or still to be restored.
pub const NOT_JOINED: &str = "this node has no data and has not joined a cluster yet. To replace a lost cluster, restore a backup \
    on one stopped node (see operate/region-loss.md). Otherwise check that the other nodes run and can reach this one; a new \
    cluster is initialized by the first node of the kit";

/// How often an idle node confirms that it is up to date. A heartbeat of a watch is never based on an older confirmation, and the
/// Python SDK subtracts this from `max_stale`.
const CONFIRM_EVERY: Duration = Duration::from_secs(1);
/// How long a stream waits for a confirmation. It is longer than an election.
const CONFIRM_WAIT: Duration = Duration::from_secs(5);
/// A node that was last up to date longer ago is behind. Requests have run out of time by then.
const BEHIND_AFTER: Duration = Duration::from_secs(10);

/// Why a node cannot serve requests.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotServing {
    /// Replication has stopped for good.
    #[error("this node has stopped: {0}")]
    Stopped(String),
    /// The node has no state yet.
    #[error("{}", NOT_JOINED)]
    NotJoined,
    /// A read node has no state yet.
    #[error("this read node has not joined its cluster yet; see its log")]
    ReadNodeNotJoined,
    /// The state has this feature level, which is too low to decide on.
    #[error(
        "this node's data is from a release before {PREVIOUS_RELEASE} (feature level {0}), and is migrated once a majority of the \
         voters runs this release. Start this release on the other nodes, or go back to the release that ran here before. To \
         upgrade without an outage, go back and upgrade all nodes to {PREVIOUS_RELEASE} first; see operate/upgrade.md"
    )]
    NotMigrated(u32),
    /// The node has not heard from a leader since it started, or for longer than an election takes.
    #[error("this node reaches no majority of the {voters} voters; start those that are down, or see operate/region-loss.md")]
    NoLeader { voters: usize },
    /// It hears the leader, but has not applied what the leader has committed, or cannot call it.
    #[error("this node is catching up with the leader")]
    CatchingUp,
    /// The state uses a root key that the node's seal file does not have yet.
    #[error("this node has not received the current root key yet")]
    NoRootKey,
}

/// What is known about this node. The default is that nothing is.
#[derive(Clone, Debug, Default)]
struct Evidence {
    stop_reason: Option<String>,
    /// The feature level of a state that has to be migrated.
    old_level: Option<u32>,
    is_read_node: bool,
    voters: usize,
    /// Whether the state is initialized and, on a read node, has the record of its joining.
    has_joined: bool,
    /// Whether a leader was heard, or as leader a majority, within the time that an election takes.
    hears_leader: bool,
    /// How long ago the node was last shown to have everything that the cluster had committed.
    confirmed_ago: Option<Duration>,
    has_root_key: bool,
}

fn verdict(evidence: &Evidence) -> Result<(), NotServing> {
    if let Some(reason) = &evidence.stop_reason {
        return Err(NotServing::Stopped(reason.clone()));
    }
    if let Some(level) = evidence.old_level {
        return Err(NotServing::NotMigrated(level));
    }
    if !evidence.has_joined {
        return Err(if evidence.is_read_node { NotServing::ReadNodeNotJoined } else { NotServing::NotJoined });
    }
    if !evidence.hears_leader {
        return Err(NotServing::NoLeader { voters: evidence.voters });
    }
    if evidence.confirmed_ago.is_none_or(|ago| ago > BEHIND_AFTER) {
        return Err(NotServing::CatchingUp);
    }
    if evidence.has_root_key { Ok(()) } else { Err(NotServing::NoRootKey) }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Status {
    verdict: Result<(), NotServing>,
    /// Whether waiting is pointless, because no leader was heard for longer than an election takes.
    is_cut_off: bool,
}

/// Whether this node can serve requests. [`Engine::monitor_serving`](super::Engine::monitor_serving) keeps it current.
pub struct Serving {
    status: watch::Sender<Status>,
    /// The latest moment up to which this node is known to have everything that the cluster had committed. Each call sets it.
    confirmed: Mutex<Option<Instant>>,
    /// Changes whenever the monitor has looked at `confirmed` or has renewed it.
    checked: watch::Sender<()>,
}

impl Default for Serving {
    fn default() -> Serving {
        let status = Status { verdict: verdict(&Evidence::default()), is_cut_off: false };
        Serving { status: watch::Sender::new(status), confirmed: Mutex::new(None), checked: watch::Sender::new(()) }
    }
}

impl Serving {
    /// The current verdict.
    ///
    /// # Errors
    /// If this node cannot serve requests.
    pub fn check(&self) -> Result<(), NotServing> {
        self.status.borrow().verdict.clone()
    }

    /// Waits until this node serves. One that is cut off fails at once, so that clients fail over.
    pub(super) async fn admit(&self, deadline: Instant) -> Result<(), NotServing> {
        if self.check().is_ok() {
            return Ok(());
        }
        let mut status = self.status.subscribe();
        drop(timeout_at(deadline, status.wait_for(|status| status.verdict.is_ok() || status.is_cut_off)).await);
        self.check()
    }

    /// Why this node does not serve, if it is cut off from its cluster or has stopped.
    pub(super) fn cut_off(&self) -> Option<NotServing> {
        let status = self.status.borrow();
        if status.is_cut_off { status.verdict.clone().err() } else { None }
    }

    /// Waits until this node no longer serves.
    pub async fn interrupted(&self) -> NotServing {
        let mut status = self.status.subscribe();
        loop {
            if let Err(why) = &status.borrow_and_update().verdict {
                return why.clone();
            }
            // `self` holds the sender, so the wait cannot fail.
            let _ = status.changed().await;
        }
    }

    /// Whether this node serves, and was up to date a second ago or later. It waits out an election. A stream needs this before it
    /// tells its client that nothing has changed.
    pub async fn is_up_to_date(&self) -> bool {
        let asked = Instant::now();
        let mut checked = self.checked.subscribe();
        let is_recent = |(): &()| self.confirmed().is_some_and(|at| at + CONFIRM_EVERY >= asked) && self.check().is_ok();
        timeout(CONFIRM_WAIT, checked.wait_for(is_recent)).await.is_ok()
    }

    /// Records that this node has everything that the cluster had committed at `at`.
    pub(super) fn confirm(&self, at: Instant) {
        let mut confirmed = self.confirmed.lock();
        *confirmed = (*confirmed).max(Some(at));
    }

    fn confirmed(&self) -> Option<Instant> {
        *self.confirmed.lock()
    }

    fn publish(&self, evidence: &Evidence, is_cut_off: bool) {
        let new = Status { verdict: verdict(evidence), is_cut_off };
        self.status.send_if_modified(|status| std::mem::replace(status, new.clone()) != new);
        self.checked.send_replace(());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    fn complete() -> Evidence {
        let confirmed_ago = Some(Duration::ZERO);
        Evidence { voters: 3, has_joined: true, hears_leader: true, confirmed_ago, has_root_key: true, ..Evidence::default() }
    }

    #[test]
    fn a_node_serves_only_with_all_of_the_evidence() {
        assert_eq!(verdict(&complete()), Ok(()));
        assert!(Serving::default().check().is_err());
        for (evidence, why) in [
            (Evidence { has_joined: false, ..complete() }, NotServing::NotJoined),
            (Evidence { old_level: Some(18), ..complete() }, NotServing::NotMigrated(18)),
            (Evidence { hears_leader: false, ..complete() }, NotServing::NoLeader { voters: 3 }),
            (Evidence { confirmed_ago: None, ..complete() }, NotServing::CatchingUp),
            (Evidence { confirmed_ago: Some(BEHIND_AFTER * 2), ..complete() }, NotServing::CatchingUp),
            (Evidence { has_root_key: false, ..complete() }, NotServing::NoRootKey),
            (Evidence { stop_reason: Some("bug".into()), ..complete() }, NotServing::Stopped("bug".into())),
        ] {
            assert_eq!(verdict(&evidence), Err(why));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_waits_for_a_node_that_starts_but_not_for_one_that_is_cut_off() {
        let serving = Serving::default();
        let began = Instant::now();
        let deadline = began + Duration::from_secs(5);
        let starts = async {
            sleep(Duration::from_secs(1)).await;
            serving.publish(&complete(), false);
        };
        assert_eq!(tokio::join!(serving.admit(deadline), starts).0, Ok(()));
        serving.publish(&Evidence { hears_leader: false, ..complete() }, true);
        assert_eq!(serving.admit(deadline).await, Err(NotServing::NoLeader { voters: 3 }));
        assert_eq!(began.elapsed(), Duration::from_secs(1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_confirmation_lasts_a_second_and_a_stream_waits_out_an_election_but_not_an_outage() {
        let serving = Serving::default();
        serving.confirm(Instant::now());
        serving.publish(&complete(), false);
        assert!(serving.is_up_to_date().await);
        sleep(CONFIRM_EVERY * 2).await;
        assert!(!serving.is_up_to_date().await);
        let election = async {
            sleep(Duration::from_secs(3)).await;
            serving.confirm(Instant::now());
            serving.publish(&complete(), false);
        };
        assert!(tokio::join!(serving.is_up_to_date(), election).0);
    }
}
