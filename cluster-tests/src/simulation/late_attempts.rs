//! Holds an attempt of a change back, lets its retry be answered, and delivers it after another client has written.

use super::clients::{ATTEMPTS, Begun, Callers};
use super::network::Net;
use super::rng;
use super::simulator::Walk;
use chaos_history::{Call, Expect};
use node_domain::operation::FINAL_ANSWERS_LEVEL;
use std::time::Duration;
use tokio::time::sleep;

/// The percentage of steps that also start this fault.
const FREQUENCY: u64 = 3;
/// Long enough for elections, restarts and snapshots to come in between.
const HELD_MS: std::ops::RangeInclusive<u64> = 0..=3_000;

/// One occurrence of the fault, on a secret that does not exist yet.
struct LateAttempt {
    callers: Callers,
    clients: [u32; 2],
    key: String,
    held: Call,
    overtaking: Call,
    leader: u64,
}

impl Walk {
    pub(super) fn maybe_hold_back(&mut self) {
        let is_supported = self.world.up().iter().any(|(_, node)| node.level() >= FINAL_ANSWERS_LEVEL);
        let leader = self.leaders.values().copied().flatten().next();
        let Some(leader) = leader.filter(|_| is_supported && rng::happens(FREQUENCY)) else { return };
        let held = match rng::of(1..=5) {
            1..=2 => Call::Delete,
            3..=4 => self.put(Expect::Version(1)),
            _ => self.put(Expect::Anything),
        };
        let clients = [self.next_client(), self.next_client()];
        let overtaking = self.put(Expect::Anything);
        let key = format!("sim/late/k{}", clients[0]);
        let late = LateAttempt { callers: self.callers.clone(), clients, key, held, overtaking, leader };
        match rng::one(&self.world.ids()).filter(|node| *node != leader && rng::happens(75)) {
            Some(follower) => self.calls.spawn(late.between_follower_and_leader(self.world.net.clone(), follower)),
            None => self.calls.spawn(late.between_client_and_node()),
        };
    }
}

impl LateAttempt {
    async fn between_client_and_node(self) -> Option<&'static str> {
        let request = self.callers.begin_in_doubt();
        let is_overtaken = self.overtake(request).await;
        sleep(Duration::from_millis(rng::of(HELD_MS))).await;
        let is_decided = self.callers.deliver(rng::one(&self.callers.nodes())?, request, &self.key, &self.held).await;
        (is_overtaken && is_decided).then_some("late attempts of clients")
    }

    async fn between_follower_and_leader(self, net: Net, follower: u64) -> Option<&'static str> {
        let request = self.callers.begin_in_doubt();
        net.cut(follower, self.leader);
        let meanwhile = async {
            let is_overtaken = self.overtake(request).await;
            net.reconnect(follower, self.leader);
            is_overtaken
        };
        let (is_decided, is_overtaken) = tokio::join!(self.callers.deliver(follower, request, &self.key, &self.held), meanwhile);
        (is_overtaken && is_decided).then_some("late attempts of followers")
    }

    /// The retry, and then the other client's write. Returns whether both were answered.
    async fn overtake(&self, request: Begun) -> bool {
        let attempts = *ATTEMPTS.end();
        let key = || self.key.clone();
        let retry = self.callers.finish(request, self.clients[0], key(), self.held.clone(), self.leader, attempts).await;
        let write = self.callers.ask(self.clients[1], key(), self.overtaking.clone(), self.leader, attempts).await;
        retry.is_answered() && write.is_answered()
    }
}
