//! The fault of `--late-attempts`: delays the first attempt of a change until its retry has been answered and another client has
//! written the same secret.

use super::clients::{ATTEMPTS_PER_REQUEST, Clients, PendingRequest};
use super::network::Network;
use super::rng;
use super::simulator::Simulator;
use chaos_history::{Call, Expect};
use std::time::Duration;
use tokio::time::sleep;

/// The percentage of steps that also start this fault.
const FREQUENCY_PERCENT: u64 = 3;
/// Long enough for elections, restarts and snapshots to come in between.
const DELAY_MS: std::ops::RangeInclusive<u64> = 0..=3_000;

/// One occurrence of the fault, on a secret that does not exist yet.
struct LateAttempt {
    clients: Clients,
    client_ids: [u32; 2],
    key: String,
    delayed: Call,
    overtaking: Call,
    leader: u64,
}

impl Simulator {
    pub(super) fn maybe_delay_attempt(&mut self) {
        let leader = self.leaders.values().copied().flatten().next();
        let Some(leader) = leader.filter(|_| rng::percent_chance(FREQUENCY_PERCENT)) else { return };
        let delayed = match rng::in_range(1..=5) {
            1..=2 => Call::Delete,
            3..=4 => self.new_put(Expect::Version(1)),
            _ => self.new_put(Expect::Anything),
        };
        let client_ids = [self.next_client_id(), self.next_client_id()];
        let overtaking = self.new_put(Expect::Anything);
        let key = format!("sim/late/k{}", client_ids[0]);
        let late = LateAttempt { clients: self.clients.clone(), client_ids, key, delayed, overtaking, leader };
        match rng::choose(&self.cluster.ids()).filter(|node| *node != leader && rng::percent_chance(75)) {
            Some(follower) => self.calls.spawn(late.between_follower_and_leader(self.cluster.network.clone(), follower)),
            None => self.calls.spawn(late.between_client_and_node()),
        };
    }
}

impl LateAttempt {
    async fn between_client_and_node(self) -> Option<&'static str> {
        let request = self.clients.begin_delayed();
        let is_overtaken = self.overtake(request).await;
        sleep(Duration::from_millis(rng::in_range(DELAY_MS))).await;
        let is_decided = self.clients.deliver(rng::choose(&self.clients.nodes())?, request, &self.key, &self.delayed).await;
        (is_overtaken && is_decided).then_some("late attempts of clients")
    }

    async fn between_follower_and_leader(self, network: Network, follower: u64) -> Option<&'static str> {
        let request = self.clients.begin_delayed();
        network.cut(follower, self.leader);
        let overtake_and_reconnect = async {
            let is_overtaken = self.overtake(request).await;
            network.reconnect(follower, self.leader);
            is_overtaken
        };
        let (is_decided, is_overtaken) =
            tokio::join!(self.clients.deliver(follower, request, &self.key, &self.delayed), overtake_and_reconnect);
        (is_overtaken && is_decided).then_some("late attempts of followers")
    }

    /// Sends the retry, and then the other client's write. Returns whether both were answered.
    async fn overtake(&self, request: PendingRequest) -> bool {
        let attempts = *ATTEMPTS_PER_REQUEST.end();
        let key = || self.key.clone();
        let retry = self.clients.finish(request, self.client_ids[0], key(), self.delayed.clone(), self.leader, attempts).await;
        let write = self.clients.execute(self.client_ids[1], key(), self.overtaking.clone(), self.leader, attempts).await;
        retry.is_answered() && write.is_answered()
    }
}
