//! Counts the connections of each network that showed a valid token or logged in. As many of its next connections are let in like those of
//! callers, and all others like those of strangers.
//!
//! Callers and strangers may share an address, behind a balancer or in one office. So each new connection takes one from the count, and only a
//! caller's gives it back.

use crate::network::Network;
use parking_lot::Mutex;
use std::collections::HashMap;

/// Maximum number of networks that are remembered, and of connections that count for each.
const NETWORKS_MAX: usize = 4096;
const CREDITS_MAX: u32 = 1024;

#[derive(Default)]
pub struct KnownNetworks(Mutex<HashMap<Network, u32>>);

impl KnownNetworks {
    /// A connection from there has turned out to be a caller's.
    pub fn add(&self, network: Network) {
        let mut networks = self.0.lock();
        if networks.len() >= NETWORKS_MAX && !networks.contains_key(&network) {
            // Callers are let in among strangers once more, and are known again after that.
            networks.clear();
        }
        let credits = networks.entry(network).or_default();
        *credits = (*credits + 1).min(CREDITS_MAX);
    }

    /// Whether one more connection from there is taken for a caller's.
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
        let (known, [office, elsewhere]) = (KnownNetworks::default(), [1, 2].map(|last| Some(IpAddr::from([192, 0, 2, last]))));
        assert!(!known.take(office));
        (0..3).for_each(|_| known.add(office));
        assert_eq!([(); 4].map(|()| known.take(office)), [true, true, true, false]);
        assert!(!known.take(elsewhere));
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
