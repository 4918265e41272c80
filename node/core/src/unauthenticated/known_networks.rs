//! Gives a network one credit for each connection that presented a valid token or logged in. A new connection with a credit is
//! admitted like an authenticated one.
//!
//! Authenticated and unauthenticated clients may share an address, behind a load balancer or in one office. So each new
//! connection uses up a credit, and earns it back only by authenticating.

use crate::network::Network;
use parking_lot::Mutex;
use std::collections::HashMap;

/// Maximum number of networks that are tracked.
const NETWORKS_MAX: usize = 4096;
const CREDITS_MAX: u32 = 1024;

#[derive(Default)]
pub struct KnownNetworks(Mutex<HashMap<Network, u32>>);

impl KnownNetworks {
    /// Adds a credit for a connection that has authenticated.
    pub fn add(&self, network: Network) {
        let mut networks = self.0.lock();
        if networks.len() >= NETWORKS_MAX && !networks.contains_key(&network) {
            // Clients are admitted as unauthenticated once more, and then earn their credits again.
            networks.clear();
        }
        let credits = networks.entry(network).or_default();
        *credits = (*credits + 1).min(CREDITS_MAX);
    }

    /// Uses up one credit. Returns false if the network has none.
    pub fn take(&self, network: Network) -> bool {
        let mut networks = self.0.lock();
        let Some(credits) = networks.get_mut(&network).filter(|credits| **credits > 0) else { return false };
        *credits -= 1;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{IpAddr, Ipv4Addr};

    #[test]
    fn as_many_connections_are_taken_for_callers_as_turned_out_to_be() {
        let known = KnownNetworks::default();
        let [office, unknown] = [1, 2].map(|last| Some(IpAddr::from([192, 0, 2, last])));
        assert!(!known.take(office));
        (0..3).for_each(|_| known.add(office));
        assert_eq!([(); 4].map(|()| known.take(office)), [true, true, true, false]);
        assert!(!known.take(unknown));
    }

    #[test]
    fn what_is_remembered_is_bounded() {
        let known = KnownNetworks::default();
        (0..10_000).for_each(|number| known.add(Some(Ipv4Addr::from_bits(number).into())));
        assert!(known.0.lock().len() <= NETWORKS_MAX);
        (0..10_000).for_each(|_| known.add(None));
        assert_eq!((0..10_000).filter(|_| known.take(None)).count(), CREDITS_MAX as usize);
    }
}
