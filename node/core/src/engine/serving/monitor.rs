//! Gathers the evidence for [`Serving`](super::Serving): contact with the leader, and confirmations that this node is up to date.

use super::{BEHIND_AFTER, CONFIRM_EVERY, Evidence, NotServing};
use crate::engine::Engine;
use node_domain::migration;
use proto_time::Backoff;
use raft::{Replica, Role};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// The shortest silence that means lost contact. It exceeds an election, which callers should not notice.
const SILENCE_MIN: Duration = Duration::from_secs(2);
/// An election takes the leader's lease, a wait of at most the same length, and the vote. This many maximum election timeouts
/// exceed that.
const ELECTION_TIMEOUTS: u32 = 3;
/// How often a node that does not serve looks again.
const POLL_EVERY: Duration = Duration::from_millis(25);
/// A migration with a majority at hand is over before the first reminder.
const REMIND_AFTER: Duration = Duration::from_secs(5);
const REMIND_EVERY: Duration = Duration::from_secs(30);
const RETRY: Backoff = Backoff::from_millis(10, 200);

impl Engine {
    /// Keeps the verdict of [`Forwarder::serving`](crate::engine::Forwarder::serving) current until replication stops.
    pub async fn monitor_serving(self: Arc<Self>, replica: Replica) {
        let confirmed = Notify::new();
        tokio::select! {
            () = self.evaluate_regularly(&replica, &confirmed) => {}
            () = self.confirm_regularly(&replica, &confirmed) => {}
            () = self.remind_of_migration() => {}
        }
    }

    /// Logs what the operator has to do while the state waits for its migration. Never returns.
    async fn remind_of_migration(&self) {
        sleep(REMIND_AFTER).await;
        loop {
            if let Err(why @ NotServing::NotMigrated(_)) = self.forwarder.serving().check() {
                tracing::warn!("{why}");
            }
            sleep(REMIND_EVERY).await;
        }
    }

    async fn evaluate_regularly(&self, replica: &Replica, confirmed: &Notify) {
        let serving = self.forwarder.serving();
        let silence_max = SILENCE_MIN.max(replica.config().election_max * ELECTION_TIMEOUTS);
        let started = Instant::now();
        let mut role = replica.watch_role();
        let mut last_contact = None;
        loop {
            if let Role::Stopped { reason } = &*role.borrow_and_update() {
                return serving.publish(&Evidence { stop_reason: Some(reason.clone()), ..Evidence::default() }, true);
            }
            let silence = timeout(SILENCE_MIN, replica.since_last_contact()).await.ok().flatten();
            last_contact = silence.and_then(|silence| Instant::now().checked_sub(silence)).max(last_contact);
            // Calls wait for a node that has just started to find a leader.
            let remaining = silence_max.checked_sub(last_contact.unwrap_or(started).elapsed());
            if remaining.is_none() {
                // Whatever the node missed, it has to catch up on.
                *serving.confirmed.lock() = None;
            }
            serving.publish(&self.evidence(replica, last_contact.is_some() && remaining.is_some()), remaining.is_none());
            let pause =
                remaining.filter(|_| serving.check().is_ok()).map_or(POLL_EVERY, |left| left.clamp(POLL_EVERY, CONFIRM_EVERY));
            tokio::select! {
                () = sleep(pause) => {}
                () = confirmed.notified() => {}
                changed = role.changed() => if changed.is_err() && !matches!(*role.borrow(), Role::Stopped { .. }) {
                    return serving.publish(&Evidence { stop_reason: Some("it is shutting down".into()), ..Evidence::default() }, true);
                },
            }
        }
    }

    fn evidence(&self, replica: &Replica, hears_leader: bool) -> Evidence {
        let view = self.view();
        let is_read_node = raft::is_read_node(self.node_id);
        // A node announces its build after it has joined.
        let is_announced = || view.state.members().build(self.node_id).is_some();
        Evidence {
            stop_reason: None,
            old_level: migration::is_needed(&view.state).then(|| view.state.members().level()),
            is_read_node,
            voters: replica.voters().len(),
            has_joined: view.state.is_initialized() && (!is_read_node || is_announced()),
            hears_leader,
            confirmed_ago: self.forwarder.serving().confirmed().map(|at| at.elapsed()),
            has_root_key: self.barrier.has_root(view.state.keys().root()),
        }
    }

    /// Asks the leader whether this node is up to date, unless a recent call has shown that. Never returns.
    async fn confirm_regularly(&self, replica: &Replica, confirmed: &Notify) {
        let serving = self.forwarder.serving();
        let mut role = replica.watch_role();
        let mut backoff = RETRY;
        loop {
            if let Some(due) = serving.confirmed().map(|at| at + CONFIRM_EVERY).filter(|due| *due > Instant::now()) {
                confirmed.notify_one();
                sleep_until(due).await;
                continue;
            }
            if serving.cut_off().is_some() {
                sleep(POLL_EVERY).await;
                continue;
            }
            let asked = Instant::now();
            role.mark_unchanged();
            let is_current = tokio::select! {
                is_current = timeout(BEHIND_AFTER, self.forwarder.is_current()) => is_current == Ok(true),
                // The former leader may never answer.
                Ok(()) = role.changed() => continue,
            };
            if is_current {
                serving.confirm(asked);
                confirmed.notify_one();
                backoff = RETRY;
            } else if matches!(timeout(backoff.next_delay(), role.changed()).await, Ok(Ok(()))) {
                backoff = RETRY;
            }
        }
    }
}
