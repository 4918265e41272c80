//! Secrets that change by themselves: the work of the node that leads.
//!
//! Where a rotation stands follows from the state alone, and what comes next is decided by [`node_domain::rotation::next`]: a new leader goes
//! on where the last one was. A password is in memory for one call, and overwritten after it.

mod access_key;
pub(crate) mod age_metric;
pub mod calendar;
mod credential;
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

/// How often it is looked whether something is due.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often it is counted how many are due.
const COUNT_INTERVAL: Duration = Duration::from_secs(1);
/// Rotations that are worked on at a time: readers share the log and the disk with them.
const CONCURRENCY_MAX: usize = 8;
/// After so long nothing happens any more that an earlier leader has asked for: it asks only while a quorum has just answered it, and each call
/// has its limit.
const SETTLE_TIME: Duration = LEADER_LEASE.saturating_add(TargetError::TIMEOUT).saturating_add(TargetError::SETTLE_TIME);
/// How long an answer may wait for a password to change: a leader that has just begun changes nothing for a while.
pub const WAIT_TIMEOUT: Duration = SETTLE_TIME.saturating_add(Duration::from_secs(6));
/// A leader that a quorum has answered within this time is the only one.
const LEADER_LEASE: Duration = Duration::from_secs(1);

/// How long nothing is undone outside after an effect that nobody heard of. Tests on one machine know better.
fn settle_time() -> Duration {
    if fault::is_set("rotation: nothing arrives late") { LEADER_LEASE } else { SETTLE_TIME }
}

/// What changes secrets while this node leads.
pub(crate) struct Rotator {
    engine: Arc<Engine>,
    replica: Replica,
    clock: Arc<dyn Clock>,
    outgoing: Outgoing,
    heartbeat: Arc<Heartbeat>,
    rules: RuleChecker,
}

/// The time for which this node leads.
struct LeaderTerm {
    /// What was sent before it, or without an answer, has arrived after this.
    settled_at: Instant,
    /// The same for single secrets.
    unsettled: Mutex<HashMap<SecretId, Instant>>,
    /// Which outside systems answer.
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

    /// Works for as long as the node runs.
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

    /// Works until another node leads. What is under way then is dropped: the next leader looks how far it came.
    async fn lead(&self, role: &mut watch::Receiver<Role>) {
        let term = LeaderTerm {
            settled_at: Instant::now() + settle_time(),
            unsettled: Mutex::default(),
            reachability: Reachability::default(),
        };
        // The leader before may have ended a rotation that still looks open here: to go on with it would undo that outside.
        while self.replica.is_leader() && self.replica.read_barrier().await.is_err() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let (mut queue, mut busy, mut in_flight) = (Queue::default(), HashSet::new(), FuturesUnordered::new());
        let (mut waiting, mut next_count, mut synced_to) = (0, Instant::now(), None);
        let mut drift_check = pin!(self.detect_drift());
        while role.borrow().is_leader() {
            let revision = Some(self.engine.view().state.revision());
            if std::mem::replace(&mut synced_to, revision) != revision {
                let view = self.engine.view();
                // The first look of a term is at every secret that has a schedule.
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
            // Many may be due at once, and only people look at their number.
            if Instant::now() >= next_count {
                (waiting, next_count) = (queue.due_count(now), Instant::now() + COUNT_INTERVAL);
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

    /// Whether no other node can lead at this moment: something outside is changed only then.
    async fn has_leader_lease(&self) -> bool {
        self.replica.is_leader() && self.replica.since_last_contact().await.is_some_and(|silence| silence <= LEADER_LEASE)
    }
}

impl LeaderTerm {
    /// Whether nothing can arrive any more that was sent for this secret before.
    fn is_settled(&self, secret: SecretId) -> bool {
        let now = Instant::now();
        now >= self.settled_at && self.unsettled.lock().get(&secret).is_none_or(|until| now >= *until)
    }

    /// Something was sent that was not answered.
    fn mark_unsettled(&self, secret: SecretId) {
        let mut unsettled = self.unsettled.lock();
        let now = Instant::now();
        unsettled.retain(|_, until| *until > now);
        unsettled.insert(secret, now + settle_time());
    }
}
