//! Automatic secret rotation, run by the leader.
//!
//! A rotation's progress is derived from the state alone, and [`node_domain::rotation::next_action`] decides each step, so a new leader
//! resumes where the previous one stopped. Passwords are held in memory for one call and then zeroized.
//!
//! The queue follows the changes of the state, so a million secrets cost nothing while nobody writes to them. It works on eight
//! rotations at a time.

mod access_key;
pub(crate) mod age_metric;
pub mod calendar;
mod credential;
mod cron;
pub(crate) mod daily_summary;
mod drift;
#[doc(hidden)]
pub mod fuzzing;
mod generator;
mod heartbeat;
pub(crate) mod key_issuer;
mod key_steps;
mod layout;
mod ownership;
mod queue;
mod reachability;
mod readers;
mod replicas;
mod sessions;
mod start;
mod steps;
pub(crate) mod stored_value;
pub(crate) mod target;
mod verification;

use crate::outgoing::Outgoing;
pub use credential::password_in;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
pub(crate) use heartbeat::Heartbeat;
use node_adapters::TargetError;
use node_core::clock::Clock;
use node_core::engine::Engine;
use node_core::engine::rules::RuleChecker;
use node_core::fault;
use node_domain::ids::{SecretId, Stamp};
use parking_lot::Mutex;
use queue::Queue;
use raft::{Replica, Role};
use reachability::Reachability;
pub(crate) use readers::pending_readers;
use std::collections::{HashMap, HashSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often the scheduler checks for due rotations.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often the due rotations are counted.
const COUNT_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum concurrent rotations. They share the log and the disk with readers.
const CONCURRENCY_MAX: usize = 8;
/// After this time, no request from an earlier leader can still take effect: a leader sends only within its lease, and each call
/// has a timeout.
const SETTLE_TIME: Duration = LEADER_LEASE.saturating_add(TargetError::TIMEOUT).saturating_add(TargetError::SETTLE_TIME);
/// How long a request may wait for a rotation. It covers the settle time, during which a new leader holds back changes.
pub const WAIT_TIMEOUT: Duration = SETTLE_TIME.saturating_add(Duration::from_secs(6));
/// A leader that has heard from a quorum within this time is the only leader.
const LEADER_LEASE: Duration = Duration::from_secs(1);

/// How long to wait before undoing a request with an unknown outcome. Tests on one machine can shorten it.
fn settle_time() -> Duration {
    if fault::is_set("rotation: nothing arrives late") { LEADER_LEASE } else { SETTLE_TIME }
}

/// The background task that rotates secrets while this node is the leader.
pub(crate) struct Rotator {
    engine: Arc<Engine>,
    replica: Replica,
    clock: Arc<dyn Clock>,
    outgoing: Outgoing,
    heartbeat: Arc<Heartbeat>,
    rules: RuleChecker,
}

/// Scheduler state for one period of leadership.
struct LeaderTerm {
    /// The time after which requests from earlier leaders can no longer arrive.
    settled_at: Instant,
    /// The same per secret, for this leader's unanswered requests.
    unsettled: Mutex<HashMap<SecretId, Instant>>,
    reachability: Reachability,
}

impl Rotator {
    pub(crate) fn new(
        engine: Arc<Engine>,
        replica: Replica,
        clock: Arc<dyn Clock>,
        outgoing: Outgoing,
        heartbeat: Arc<Heartbeat>,
    ) -> Rotator {
        Rotator { engine, replica, clock, outgoing, heartbeat, rules: RuleChecker::default() }
    }

    /// Runs until the node stops.
    pub(crate) async fn run(self) {
        let mut role = self.replica.watch_role();
        loop {
            if role.borrow_and_update().is_leader() {
                self.lead(&mut role).await;
            }
            self.heartbeat.clear();
            if role.changed().await.is_err() {
                return;
            }
        }
    }

    /// Runs until leadership is lost. Steps in flight are then dropped, and the next leader determines how far they got.
    async fn lead(&self, role: &mut watch::Receiver<Role>) {
        let term = LeaderTerm {
            settled_at: Instant::now() + settle_time(),
            unsettled: Mutex::default(),
            reachability: Reachability::default(),
        };
        // The previous leader may have finished a rotation that still looks open here. Continuing it would undo that in the
        // target.
        while self.replica.is_leader() && self.replica.read_barrier().await.is_err() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let mut queue = Queue::default();
        let mut busy = HashSet::new();
        let mut in_flight = FuturesUnordered::new();
        let mut waiting = 0;
        let mut next_count = Instant::now();
        let mut synced_to = None;
        let mut drift_check = pin!(self.detect_drift());
        while role.borrow().is_leader() {
            let revision = Some(self.engine.view().state.revision());
            if std::mem::replace(&mut synced_to, revision) != revision {
                let view = self.engine.view();
                // The first sync of a term scans every scheduled secret, so it runs on a blocking thread.
                let sync = raft::offload(move || {
                    queue.sync(&view.state);
                    queue
                });
                let Ok(synced) = sync.await else { return };
                queue = synced;
            }
            let now = self.log_time();
            while in_flight.len() < CONCURRENCY_MAX
                && let Some(item) = queue.pop(now, &busy)
            {
                busy.insert((item.environment.clone(), item.secret));
                in_flight.push(self.process(item, &term));
            }
            // Counting is expensive when many are due, and the number is only informational.
            if Instant::now() >= next_count {
                waiting = queue.due_count(now);
                next_count = Instant::now() + COUNT_INTERVAL;
            }
            self.heartbeat.beat(waiting);
            tokio::select! {
                Some((item, retry_at)) = in_flight.next() => {
                    busy.remove(&(item.environment.clone(), item.secret));
                    if let Some(at) = retry_at {
                        queue.requeue(&item, at);
                    }
                }
                () = tokio::time::sleep(POLL_INTERVAL) => {}
                () = &mut drift_check => {}
                changed = role.changed() => if changed.is_err() { return },
            }
        }
    }

    fn log_time(&self) -> Stamp {
        self.clock.log_time(&self.engine.view().state)
    }

    /// Whether no other node can be the leader right now. Targets are changed only while this holds.
    async fn has_leader_lease(&self) -> bool {
        self.replica.is_leader() && self.replica.since_last_contact().await.is_some_and(|silence| silence <= LEADER_LEASE)
    }
}

impl LeaderTerm {
    /// Whether no earlier request for this secret can still reach its target.
    fn is_settled(&self, secret: SecretId) -> bool {
        let now = Instant::now();
        now >= self.settled_at && self.unsettled.lock().get(&secret).is_none_or(|until| now >= *until)
    }

    /// Records that a request for this secret went unanswered.
    fn mark_unsettled(&self, secret: SecretId) {
        let mut unsettled = self.unsettled.lock();
        let now = Instant::now();
        unsettled.retain(|_, until| *until > now);
        unsettled.insert(secret, now + settle_time());
    }
}
