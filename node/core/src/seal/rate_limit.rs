//! Rate-limits unseal attempts, which may each cost 64 MiB and half a second. There is a total limit, and a lower one per source
//! network.

use super::share_pool::{Origin, is_local};
use crate::network::network;
use crate::status::Refused;
use crate::unauthenticated::rate_limit::{Exhausted, NetworkLimiter, NetworkLimits, Rate};
use tokio::time::Instant;

/// Burst sizes and refill rates, in attempts.
const ATTEMPTS: NetworkLimits = NetworkLimits {
    global: Rate { burst: 16.0, per_second: 2.0 },
    per_network: Rate { burst: 12.0, per_second: 1.0 },
    reserve: Rate { burst: 8.0, per_second: 1.0 },
    reserve_per_network: Rate { burst: 4.0, per_second: 1.0 / 60.0 },
};

/// The remaining attempts. Local callers have a separate budget, so that remote ones cannot lock out an operator on the machine.
pub(crate) struct UnsealLimiter {
    remote: NetworkLimiter,
    local: NetworkLimiter,
}

impl UnsealLimiter {
    pub(crate) fn new(now: Instant) -> UnsealLimiter {
        UnsealLimiter { remote: NetworkLimiter::new(ATTEMPTS, now), local: NetworkLimiter::new(ATTEMPTS, now) }
    }

    /// Consumes one attempt.
    ///
    /// # Errors
    /// If this network's limit or the total limit is reached.
    pub(crate) fn take(&mut self, origin: Origin) -> Result<(), Refused> {
        self.take_at(origin, Instant::now())
    }

    /// Refunds an attempt that turned out to be cheap.
    pub(crate) fn refund(&mut self, origin: Origin) {
        let budget = if is_local(origin) { &mut self.local } else { &mut self.remote };
        budget.refund(origin.map(network), 1.0, Instant::now());
    }

    fn take_at(&mut self, origin: Origin, now: Instant) -> Result<(), Refused> {
        let budget = if is_local(origin) { &mut self.local } else { &mut self.remote };
        budget.take(origin.map(network), 1.0, now).map_err(|limit| {
            Refused::resource_exhausted(match limit {
                Exhausted::Network(_) => "too many attempts to unseal from this address: try again in a second",
                Exhausted::Global(_) => "too many attempts to unseal: try again in a second",
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn address(last: u8) -> Origin {
        Some(std::net::IpAddr::from([192, 0, 2, last]))
    }

    #[test]
    fn one_address_does_not_use_up_the_attempts_of_the_others() {
        let now = Instant::now();
        let mut attempts = UnsealLimiter::new(now);
        let taken = (0..20).filter(|_| attempts.take_at(address(1), now).is_ok()).count();
        assert_eq!(taken, 12);
        attempts.take_at(address(2), now).unwrap();
        // It comes back.
        attempts.take_at(address(1), now + Duration::from_secs(1)).unwrap();
        attempts.take_at(address(1), now + Duration::from_secs(1)).unwrap_err();
    }

    #[test]
    fn everybody_together_has_a_measure_too() {
        let now = Instant::now();
        let mut attempts = UnsealLimiter::new(now);
        let taken = (0..200).filter(|at| attempts.take_at(address(*at), now).is_ok()).count();
        assert_eq!(taken, 16 + 8);
    }

    #[test]
    fn the_nodes_own_machine_has_its_turn_whatever_others_take() {
        let now = Instant::now();
        let mut attempts = UnsealLimiter::new(now);
        (0..=255).for_each(|last| while attempts.take_at(address(last), now).is_ok() {});
        assert!(attempts.take_at(address(7), now).is_err());
        attempts.take_at(Some("127.0.0.1".parse().unwrap()), now).unwrap();
        attempts.take_at(Some("::1".parse().unwrap()), now).unwrap();
    }

    #[test]
    fn persistent_addresses_leave_attempts_for_a_new_address() {
        let mut now = Instant::now();
        let mut attempts = UnsealLimiter::new(now);
        for _ in 0..60 {
            for last in 1..=3 {
                while attempts.take_at(address(last), now).is_ok() {}
            }
            now += Duration::from_secs(1);
        }
        for last in 1..=3 {
            while attempts.take_at(address(last), now).is_ok() {}
        }
        for _ in 0..4 {
            attempts.take_at(address(9), now).unwrap();
        }
    }

    #[test]
    fn a_host_with_a_64_of_ipv6_has_the_attempts_of_one_network() {
        let now = Instant::now();
        let mut attempts = UnsealLimiter::new(now);
        let host = |host: u16| Some(format!("2001:db8::{host:x}").parse().unwrap());
        let taken = (0..200).filter(|at| attempts.take_at(host(*at), now).is_ok()).count();
        assert_eq!(taken, 12);
        // What all have is not used up, and neither is what is kept.
        for _ in 0..4 {
            attempts.take_at(address(9), now).unwrap();
        }
    }
}
