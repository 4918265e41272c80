//! Limits unauthenticated connections to the peer port.
//!
//! Each network gets a few concurrent handshakes, and a few failed ones per second. Unknown networks cannot use up the slots of
//! networks in which a node has authenticated.

use std::{
    collections::HashMap,
    net::{IpAddr, Ipv6Addr},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::Notify, time};

/// Maximum concurrent handshakes from all unknown networks together.
const UNKNOWN_PENDING_MAX: usize = 256;
/// Maximum concurrent handshakes per network (an IPv4 address or an IPv6 /64). A node opens up to five connections to each peer.
const NETWORK_PENDING_MAX: usize = 32;
/// How long a failed handshake from an unknown network keeps its slot. This allows 16 per second per network, and 128 in total.
const FAILURE_PENALTY: Duration = Duration::from_secs(2);
/// The number of tracked networks at which idle ones are forgotten.
const NETWORKS_MAX: usize = 1024;

/// Tracks handshakes by source network.
#[derive(Default)]
pub(super) struct HandshakeLimiter {
    networks: Mutex<HashMap<IpAddr, Network>>,
    /// Notified when a node authenticates from a previously unknown network.
    node_seen: Notify,
}

#[derive(Clone, Copy, Default)]
struct Network {
    /// Handshakes in progress.
    pending: usize,
    reputation: Reputation,
}

/// The authentication history of a network.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Reputation {
    /// No node has authenticated from it.
    #[default]
    Unknown,
    /// A node has authenticated, and no handshake has failed since.
    Trusted,
    /// A node has authenticated, but a later handshake failed: its own, or that of another client at its address.
    Mixed,
}

/// A slot for one handshake, released on drop.
pub(super) struct HandshakePermit {
    limiter: Arc<HandshakeLimiter>,
    /// `None` in a simulation, where no limits apply.
    network: Option<IpAddr>,
    is_expected: bool,
}

impl HandshakeLimiter {
    /// Reserves a slot, unless the network's limit or the limit for unknown networks is reached.
    pub(super) fn try_acquire(self: &Arc<Self>, address: Option<IpAddr>) -> Option<HandshakePermit> {
        let limiter = Arc::clone(self);
        let Some(address) = address else { return Some(HandshakePermit { limiter, network: None, is_expected: true }) };
        let address = network(address);
        let mut networks = self.networks.lock();
        let mut state = networks.get(&address).copied().unwrap_or_default();
        let unknown =
            || networks.values().filter(|net| net.reputation == Reputation::Unknown).map(|net| net.pending).sum::<usize>();
        if state.pending >= NETWORK_PENDING_MAX || state.reputation == Reputation::Unknown && unknown() >= UNKNOWN_PENDING_MAX {
            return None;
        }
        state.pending += 1;
        networks.insert(address, state);
        Some(HandshakePermit { limiter, network: Some(address), is_expected: state.reputation == Reputation::Trusted })
    }

    /// Records that a node has authenticated at this address.
    pub(super) fn record_node(&self, address: IpAddr) {
        let mut networks = self.networks.lock();
        if networks.len() >= NETWORKS_MAX {
            // Changing node addresses leave stale entries. Current ones that are dropped too are learned again.
            networks.retain(|_, net| net.pending > 0);
        }
        let before = std::mem::replace(&mut networks.entry(network(address)).or_default().reputation, Reputation::Trusted);
        drop(networks);
        if before == Reputation::Unknown {
            self.node_seen.notify_waiters();
        }
    }

    /// Records a failed handshake. Returns whether the network is unknown.
    fn record_failure(&self, network: IpAddr) -> bool {
        let mut networks = self.networks.lock();
        let state = networks.entry(network).or_default();
        if state.reputation == Reputation::Trusted {
            state.reputation = Reputation::Mixed;
        }
        state.reputation == Reputation::Unknown
    }
}

/// Maps an address to its network: an IPv4 address itself, or the /64 of an IPv6 address, since one host often has all of it.
#[must_use]
pub fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64))),
        address => address,
    }
}

impl HandshakePermit {
    /// Whether the caller is probably a node, because its network was trusted when it connected.
    pub(super) fn is_expected(&self) -> bool {
        self.is_expected
    }

    /// Records a successful handshake and releases the slot.
    pub(super) fn accept(self) {
        if let Some(network) = self.network {
            self.limiter.record_node(network);
        }
    }

    /// Records a failed handshake. In an unknown network, holds the slot for up to `FAILURE_PENALTY`. Otherwise releases it at
    /// once, since the next caller may be a node.
    pub(super) async fn refuse(self) {
        let node_seen = self.limiter.node_seen.notified();
        if self.network.is_some_and(|network| self.limiter.record_failure(network)) {
            let _ = time::timeout(FAILURE_PENALTY, node_seen).await;
        }
    }
}

impl Drop for HandshakePermit {
    fn drop(&mut self) {
        let Some(network) = self.network else { return };
        let mut networks = self.limiter.networks.lock();
        if let Some(state) = networks.get_mut(&network) {
            state.pending -= 1;
            if state.pending == 0 && state.reputation == Reputation::Unknown {
                networks.remove(&network);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    #[test]
    fn pending_handshakes_are_bounded_per_network_and_in_total() {
        let arrivals = Arc::new(HandshakeLimiter::default());
        let enter = |last| arrivals.try_acquire(Some(address(last)));
        let mut held: Vec<_> = (0..NETWORK_PENDING_MAX).map(|_| enter(1).unwrap()).collect();
        assert!(enter(1).is_none());
        held.pop();
        assert!(enter(1).is_some(), "one that has ended makes room");
        held.extend((2..=255).flat_map(enter));
        assert_eq!(held.len(), UNKNOWN_PENDING_MAX);
        held.clear();
        let of_ipv6 = |host: u16| Some(IpAddr::from([0xfd00, 0, 0, 7, 0, 0, 0, host]));
        held.extend((0..100).filter_map(|host| arrivals.try_acquire(of_ipv6(host))));
        assert_eq!(held.len(), NETWORK_PENDING_MAX);
        held.clear();
        assert!(arrivals.networks.lock().is_empty());
    }

    #[test]
    fn a_64_of_ipv6_is_one_network_and_so_is_each_address_of_ipv4() {
        let of = |text: &str| network(text.parse().unwrap());
        let many: std::collections::HashSet<IpAddr> = (0..200).map(|host| of(&format!("2001:db8:0:7::{host:x}"))).collect();
        assert_eq!(many.len(), 1);
        assert_ne!(of("2001:db8:0:7::1"), of("2001:db8:0:8::1"));
        assert_ne!(of("192.0.2.1"), of("192.0.2.2"));
        assert_eq!(of("::ffff:192.0.2.1"), of("192.0.2.1"), "an IPv6 socket shows IPv4 callers so");
    }

    #[test]
    fn unknown_peers_from_other_networks_cannot_lock_out_a_node() {
        let arrivals = Arc::new(HandshakeLimiter::default());
        arrivals.record_node(address(1));
        let everywhere = (2..=255).flat_map(|last| [last; NETWORK_PENDING_MAX]);
        let held: Vec<_> = everywhere.filter_map(|last| arrivals.try_acquire(Some(address(last)))).collect();
        assert_eq!(held.len(), UNKNOWN_PENDING_MAX);
        let nodes: Vec<_> = (0..NETWORK_PENDING_MAX).filter_map(|_| arrivals.try_acquire(Some(address(1)))).collect();
        assert!(nodes.len() == NETWORK_PENDING_MAX && nodes.iter().all(HandshakePermit::is_expected));
    }

    #[tokio::test]
    async fn unknown_peers_are_rate_limited_unless_a_node_may_share_their_address() {
        let arrivals = Arc::new(HandshakeLimiter::default());
        let refuse = || Box::pin(arrivals.try_acquire(Some(address(1))).unwrap().refuse());
        let mut refused: Vec<_> = (0..NETWORK_PENDING_MAX).map(|_| refuse()).collect();
        assert!(refused.iter_mut().all(|refused| refused.now_or_never().is_none()));
        assert!(arrivals.try_acquire(Some(address(1))).is_none(), "each keeps his place for a while");
        // This node has reached another one at that address.
        arrivals.record_node(address(1));
        assert!(refused.iter_mut().all(|refused| refused.now_or_never().is_some()));
        drop(refused);
        assert!(arrivals.try_acquire(Some(address(1))).unwrap().is_expected());
        assert!(refuse().now_or_never().is_some());
        assert!(!arrivals.try_acquire(Some(address(1))).unwrap().is_expected(), "it may be the stranger again");
        arrivals.try_acquire(Some(address(1))).unwrap().accept();
        assert!(arrivals.try_acquire(Some(address(1))).unwrap().is_expected());
    }
}
