//! Remembers the IP address from which each member last connected. A member that returns at a new address, as a restarted pod does,
//! is dialled there while DNS still has the old one.
//!
//! Only connections that have proved their membership count, and whoever answers at the address has to prove it again. A copy of a
//! member's disk passes those checks too. So an address is never used if the member was also alive at another one.
//!
//! Two members that have both moved cannot connect to each other by name. So a member that has no connection from another one uses the
//! address that a third one reports.

use std::{
    collections::HashMap,
    net::{IpAddr, SocketAddr},
};

use tokio::{sync::watch, time::Instant};

/// Most contested addresses that are kept for one member.
const CONTESTED_MAX: usize = 8;

/// Where the members connect from.
#[derive(Default)]
pub(super) struct Origins(watch::Sender<HashMap<u64, Origin>>);

struct Origin {
    address: IpAddr,
    source: Source,
    /// Whether dialling it has failed to authenticate, since the member last connected from there.
    is_wrong: bool,
    /// Addresses from which the member's identity was used at the same time.
    contested: Vec<IpAddr>,
}

/// How this node knows an origin.
enum Source {
    /// The member has connected to this node from there, first at this time.
    Observed(Instant),
    /// The member with this id has reported it.
    Reported(u64),
}

impl Origin {
    fn is_observed(&self) -> bool {
        matches!(self.source, Source::Observed(_))
    }

    fn is_usable(&self) -> bool {
        !self.is_wrong && !self.contested.contains(&self.address)
    }
}

impl Origins {
    /// Records an authenticated connection of `member`.
    pub(super) fn record_connection(&self, member: u64, address: IpAddr, now: Instant) {
        self.0.send_if_modified(|origins| {
            let contested = match origins.get_mut(&member) {
                Some(known) if known.address == address && known.is_observed() => return std::mem::take(&mut known.is_wrong),
                Some(known) => known.contested.clone(),
                None => Vec::new(),
            };
            origins.insert(member, Origin { address, source: Source::Observed(now), is_wrong: false, contested });
            true
        });
    }

    /// Records where `member` has connected from according to `reporter`, or that `reporter` no longer knows. It never replaces what this
    /// node has seen itself, and replaces another member's report only if that has proved wrong.
    pub(super) fn record_report(&self, member: u64, reporter: u64, address: Option<IpAddr>) {
        self.0.send_if_modified(|origins| {
            let is_news = origins.get(&member).is_none_or(|known| {
                let is_replaceable = matches!(known.source, Source::Reported(earlier) if earlier == reporter || known.is_wrong);
                is_replaceable && Some(known.address) != address
            });
            if !is_news {
                return false;
            }
            let Some(address) = address else { return origins.remove(&member).is_some() };
            origins
                .insert(member, Origin { address, source: Source::Reported(reporter), is_wrong: false, contested: Vec::new() });
            true
        });
    }

    /// The address to report for `member`. Reports are not passed on, so an outdated one cannot circulate.
    pub(super) fn observed(&self, member: u64) -> Option<IpAddr> {
        self.0.borrow().get(&member).filter(|origin| origin.is_observed() && origin.is_usable()).map(|origin| origin.address)
    }

    /// Records a request on a connection that was opened at `opened`. After a move, the old connections are silent.
    pub(super) fn record_request(&self, member: u64, address: IpAddr, opened: Instant) {
        self.0.send_if_modified(|origins| {
            if let Some(known) = origins.get_mut(&member)
                && known.address != address
                && matches!(known.source, Source::Observed(since) if opened <= since)
            {
                known.contested.retain(|other| ![address, known.address].contains(other));
                known.contested.splice(0..0, [address, known.address]);
                known.contested.truncate(CONTESTED_MAX);
            }
            false
        });
    }

    /// Stops using `address`, at which something else than `member` has answered.
    pub(super) fn forget(&self, member: u64, address: IpAddr) {
        self.0.send_if_modified(|origins| {
            if let Some(known) = origins.get_mut(&member).filter(|known| known.address == address) {
                known.is_wrong = true;
            }
            false
        });
    }

    /// Another place to look for `member`, whose address is `name` (`host:port`). An IP address has no alternative: a member that
    /// changes it announces that.
    pub(super) fn alternative(&self, member: u64, name: &str) -> Option<SocketAddr> {
        let port = name.rsplit_once(':').filter(|_| name.parse::<SocketAddr>().is_err())?.1.parse().ok()?;
        let origins = self.0.borrow();
        let origin = origins.get(&member).filter(|origin| origin.is_usable())?;
        Some(SocketAddr::new(origin.address, port))
    }

    /// Waits until `member` has an [`alternative`](Origins::alternative) other than `tried`.
    pub(super) async fn next_alternative(&self, member: u64, name: &str, tried: Option<SocketAddr>) -> SocketAddr {
        let mut changes = self.0.subscribe();
        loop {
            if let Some(address) = self.alternative(member, name).filter(|address| Some(*address) != tried) {
                return address;
            }
            // `self` holds the sender, so the wait cannot fail.
            let _ = changes.changed().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const NAME: &str = "holdfast-1.holdfast:7200";

    fn ip(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    #[test]
    fn a_member_with_a_host_name_is_also_found_where_it_last_connected_from() {
        let origins = Origins::default();
        let start = Instant::now();
        assert_eq!(origins.alternative(2, NAME), None);
        origins.record_connection(2, ip(1), start);
        origins.record_request(2, ip(1), start);
        origins.record_connection(2, ip(9), start + Duration::from_secs(3));
        assert_eq!(origins.alternative(2, NAME), Some(SocketAddr::new(ip(9), 7200)));
        assert_eq!(origins.alternative(3, NAME), None);
        assert_eq!(origins.alternative(2, "10.0.0.1:7200"), None);
        origins.forget(2, ip(9));
        assert_eq!(origins.alternative(2, NAME), None);
    }

    #[test]
    fn a_reported_address_is_used_until_the_member_connects_and_is_not_passed_on() {
        let origins = Origins::default();
        origins.record_report(2, 1, Some(ip(1)));
        origins.record_report(2, 1, Some(ip(5)));
        assert_eq!((origins.alternative(2, NAME), origins.observed(2)), (Some(SocketAddr::new(ip(5), 7200)), None));
        origins.forget(2, ip(5));
        origins.record_report(2, 1, Some(ip(5)));
        assert_eq!(origins.alternative(2, NAME), None);
        origins.record_connection(2, ip(5), Instant::now());
        origins.record_report(2, 1, Some(ip(9)));
        origins.record_report(2, 1, None);
        assert_eq!((origins.alternative(2, NAME), origins.observed(2)), (Some(SocketAddr::new(ip(5), 7200)), Some(ip(5))));
    }

    #[test]
    fn a_report_stands_until_its_author_withdraws_it_or_it_proves_wrong() {
        let origins = Origins::default();
        origins.record_report(2, 1, Some(ip(1)));
        origins.record_report(2, 4, Some(ip(4)));
        origins.record_report(2, 5, None);
        assert_eq!(origins.alternative(2, NAME), Some(SocketAddr::new(ip(1), 7200)));
        origins.forget(2, ip(1));
        origins.record_report(2, 4, Some(ip(4)));
        assert_eq!(origins.alternative(2, NAME), Some(SocketAddr::new(ip(4), 7200)));
        origins.record_report(2, 4, None);
        assert_eq!(origins.alternative(2, NAME), None);
    }

    #[test]
    fn a_copy_that_ran_beside_the_member_is_not_dialled_while_the_member_restarts() {
        let origins = Origins::default();
        let start = Instant::now();
        origins.record_connection(2, ip(1), start);
        origins.record_connection(2, ip(9), start + Duration::from_secs(1));
        origins.record_request(2, ip(1), start);
        assert_eq!(origins.alternative(2, NAME), None);
        origins.record_connection(2, ip(1), start + Duration::from_secs(2));
        origins.record_connection(2, ip(9), start + Duration::from_secs(3));
        origins.record_report(2, 1, Some(ip(9)));
        assert_eq!((origins.alternative(2, NAME), origins.observed(2)), (None, None));
    }
}
