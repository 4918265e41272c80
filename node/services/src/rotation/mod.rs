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
pub(crate) use heartbeat::Pulse;
use node_adapters::Fault;
use node_core::clock::Clock;
use node_core::engine::Engine;
use node_core::engine::rules::RuleChecker;
use node_core::fault;
use node_domain::ids::{SecretId, Stamp};
use parking_lot::Mutex;
use queue::Queue;
use raft::{Replica, Role};
use reachability::Answering;
pub(crate) use readers::waits_for;
use std::collections::{HashMap, HashSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often it is looked whether something is due.
const LOOK: Duration = Duration::from_millis(250);
/// How often it is counted how many are due.
const COUNT: Duration = Duration::from_secs(1);
/// Rotations that are worked on at a time: readers share the log and the disk with them.
const AT_ONCE: usize = 8;
/// After so long nothing happens any more that an earlier leader has asked for: it asks only while a quorum has just answered it, and each call
/// has its limit.
const SILENCE: Duration = CONFIRMED.saturating_add(Fault::LIMIT).saturating_add(Fault::LATE);
/// How long an answer may wait for a password to change: a leader that has just begun changes nothing for a while.
pub const PATIENCE: Duration = SILENCE.saturating_add(Duration::from_secs(6));
/// A leader that a quorum has answered within this time is the only one.
const CONFIRMED: Duration = Duration::from_secs(1);

/// How long nothing is undone outside after an effect that nobody heard of. Tests on one machine know better.
fn silence() -> Duration {
    if fault::is_set("rotation: nothing arrives late") { CONFIRMED } else { SILENCE }
}

/// What changes secrets while this node leads.
pub(crate) struct Rotator {
    engine: Arc<Engine>,
    replica: Replica,
    clock: Arc<dyn Clock>,
    outgoing: Outgoing,
    pulse: Arc<Pulse>,
    rules: RuleChecker,
}

/// The time for which this node leads.
struct Term {
    /// What was sent before it, or without an answer, has arrived after this.
    quiet: Instant,
    /// The same for single secrets.
    noisy: Mutex<HashMap<SecretId, Instant>>,
    /// Which outside systems answer.
    answering: Answering,
}

impl Rotator {
    pub(crate) fn new(
        engine: Arc<Engine>,
        replica: Replica,
        clock: Arc<dyn Clock>,
        outgoing: Outgoing,
        pulse: Arc<Pulse>,
    ) -> Rotator {
        Rotator { engine, replica, clock, outgoing, pulse, rules: RuleChecker::default() }
    }

    /// Works for as long as the node runs.
    pub(crate) async fn run(self) {
        let mut role = self.replica.watch_role();
        loop {
            if role.borrow_and_update().leads() {
                self.lead(&mut role).await;
            }
            self.pulse.rest();
            if role.changed().await.is_err() {
                return;
            }
        }
    }

    /// Works until another node leads. What is under way then is dropped: the next leader looks how far it came.
    async fn lead(&self, role: &mut watch::Receiver<Role>) {
        let term = Term { quiet: Instant::now() + silence(), noisy: Mutex::default(), answering: Answering::default() };
        // The leader before may have ended a rotation that still looks open here: to go on with it would undo that outside.
        while self.replica.leads() && self.replica.read_barrier().await.is_err() {
            tokio::time::sleep(LOOK).await;
        }
        let (mut queue, mut busy, mut under_way) = (Queue::default(), HashSet::new(), FuturesUnordered::new());
        let (mut waiting, mut next_count, mut followed_to) = (0, Instant::now(), None);
        let mut comparing = pin!(self.compare());
        while role.borrow().leads() {
            let revision = Some(self.engine.view().state.revision());
            if std::mem::replace(&mut followed_to, revision) != revision {
                let view = self.engine.view();
                // The first look of a term is at every secret that has a schedule.
                let following = raft::offload(move || {
                    queue.follow(&view.state);
                    queue
                });
                let Ok(followed) = following.await else { return };
                queue = followed;
            }
            let now = self.log_time();
            while under_way.len() < AT_ONCE
                && let Some(item) = queue.pop(now, &busy)
            {
                busy.insert((item.environment.clone(), item.secret));
                under_way.push(self.look(item, &term));
            }
            // Many may be due at once, and only people look at their number.
            if Instant::now() >= next_count {
                (waiting, next_count) = (queue.waiting(now), Instant::now() + COUNT);
            }
            self.pulse.beat(waiting);
            tokio::select! {
                Some((item, again)) = under_way.next() => {
                    busy.remove(&(item.environment.clone(), item.secret));
                    if let Some(at) = again {
                        queue.again(&item, at);
                    }
                }
                () = tokio::time::sleep(LOOK) => {}
                () = &mut comparing => {}
                changed = role.changed() => if changed.is_err() { return },
            }
        }
    }

    fn log_time(&self) -> Stamp {
        self.clock.log_time(&self.engine.view().state)
    }

    /// Whether no other node can lead at this moment: something outside is changed only then.
    async fn is_confirmed(&self) -> bool {
        self.replica.leads() && self.replica.silence().await.is_some_and(|silence| silence <= CONFIRMED)
    }
}

impl Term {
    /// Whether nothing can arrive any more that was sent for this secret before.
    fn is_quiet(&self, secret: SecretId) -> bool {
        let now = Instant::now();
        now >= self.quiet && self.noisy.lock().get(&secret).is_none_or(|until| now >= *until)
    }

    /// Something was sent that was not answered.
    fn make_noisy(&self, secret: SecretId) {
        let mut noisy = self.noisy.lock();
        let now = Instant::now();
        noisy.retain(|_, until| *until > now);
        noisy.insert(secret, now + silence());
    }
}
