//! Detects flapping members. A node in a crash loop is never down long enough to raise the alert for unresponsive members.

use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// This many reconnects within [`WINDOW`] cannot be explained by an upgrade or a repair.
pub(super) const FLAP_THRESHOLD: usize = 5;
/// An hour.
const WINDOW: Duration = Duration::from_secs(60 * 60);
/// The alert repeats daily while the flapping continues.
const ALERT_EVERY: Duration = Duration::from_secs(24 * 60 * 60);

/// Counts how often members have reconnected to the leader.
#[derive(Default)]
pub(super) struct FlapDetector(BTreeMap<u64, Member>);

#[derive(Default)]
struct Member {
    is_down: bool,
    /// Invariant: the newest ones, at most [`FLAP_THRESHOLD`].
    reconnects: Vec<Instant>,
    alerted: Option<Instant>,
}

impl Member {
    fn needs_alert(&self, now: Instant) -> bool {
        self.reconnects.len() >= FLAP_THRESHOLD && self.alerted.is_none_or(|at| now.duration_since(at) >= ALERT_EVERY)
    }
}

impl FlapDetector {
    /// Records which members are down, and returns those that need a flapping alert.
    pub(super) fn observe(&mut self, now: Instant, members: &[(u64, bool)]) -> Vec<u64> {
        self.0.retain(|id, _| members.iter().any(|(known, _)| known == id));
        for (id, is_down) in members {
            let member = self.0.entry(*id).or_default();
            if std::mem::replace(&mut member.is_down, *is_down) && !is_down {
                member.reconnects.push(now);
            }
            let surplus = member.reconnects.len().saturating_sub(FLAP_THRESHOLD);
            member.reconnects.drain(..surplus);
            member.reconnects.retain(|at| now.duration_since(*at) < WINDOW);
            if member.reconnects.is_empty() {
                member.alerted = None;
            }
        }
        self.0.iter().filter(|(_, member)| member.needs_alert(now)).map(|(id, _)| *id).collect()
    }

    /// Records that an alert was raised for a member.
    pub(super) fn mark_alerted(&mut self, id: u64, now: Instant) {
        if let Some(member) = self.0.get_mut(&id) {
            member.alerted = Some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Member 3 goes and comes back in a minute after `start`; who is named then.
    fn come_back(returns: &mut FlapDetector, start: Instant, minute: u64) -> Vec<u64> {
        let now = start + Duration::from_secs(minute * 60);
        returns.observe(now, &[(2, false), (3, true)]);
        returns.observe(now, &[(2, false), (3, false)])
    }

    #[test]
    fn a_member_that_returns_five_times_in_an_hour_is_flagged_until_an_alert_is_raised() {
        let mut returns = FlapDetector::default();
        let start = Instant::now();
        for minute in [0, 20, 40, 58] {
            assert!(come_back(&mut returns, start, minute).is_empty());
        }
        assert!(come_back(&mut returns, start, 61).is_empty(), "the first was more than an hour ago");
        assert_eq!(come_back(&mut returns, start, 62), [3]);
        assert_eq!(come_back(&mut returns, start, 63), [3]);
        returns.mark_alerted(3, start + Duration::from_secs(63 * 60));
        assert!(come_back(&mut returns, start, 64).is_empty());
    }

    #[test]
    fn continued_flapping_alerts_once_a_day_and_new_flapping_alerts_at_once() {
        let mut returns = FlapDetector::default();
        let start = Instant::now();
        let mut alert_minutes = Vec::new();
        let two_days = (0..48 * 60).step_by(5);
        for minute in two_days.chain([50 * 60, 50 * 60 + 1, 50 * 60 + 2, 50 * 60 + 3, 50 * 60 + 4]) {
            if come_back(&mut returns, start, minute) == [3] {
                returns.mark_alerted(3, start + Duration::from_secs(minute * 60));
                alert_minutes.push(minute);
            }
        }
        assert_eq!(alert_minutes, [20, 24 * 60 + 20, 50 * 60 + 4]);
    }
}
