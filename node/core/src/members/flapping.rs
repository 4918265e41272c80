//! Members that come and go. One that the system ends again and again is never silent for long enough to be missed.

use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// So many returns within [`WINDOW`] are neither an upgrade nor a repair.
pub(super) const FLAP_THRESHOLD: usize = 5;
/// An hour.
const WINDOW: Duration = Duration::from_secs(60 * 60);
/// Somebody is told again once a day while it goes on.
const ALERT_EVERY: Duration = Duration::from_secs(24 * 60 * 60);

/// How often members have come back to the leader.
#[derive(Default)]
pub(super) struct FlapDetector(BTreeMap<u64, Member>);

#[derive(Default)]
struct Member {
    is_down: bool,
    /// Invariant: the newest ones, at most [`OFTEN`].
    reconnects: Vec<Instant>,
    alerted: Option<Instant>,
}

impl Member {
    fn needs_alert(&self, now: Instant) -> bool {
        self.reconnects.len() >= FLAP_THRESHOLD && self.alerted.is_none_or(|at| now.duration_since(at) >= ALERT_EVERY)
    }
}

impl FlapDetector {
    /// Takes down who is away; whom somebody is to be told of, because it has come back too often of late.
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

    /// Somebody was told of a member.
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
    fn a_member_that_comes_back_five_times_in_an_hour_is_named_until_somebody_was_told() {
        let (mut returns, start) = (FlapDetector::default(), Instant::now());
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
    fn somebody_is_told_once_a_day_of_a_member_that_goes_on_and_at_once_when_it_begins_anew() {
        let (mut returns, start) = (FlapDetector::default(), Instant::now());
        let mut told = Vec::new();
        let two_days = (0..48 * 60).step_by(5);
        for minute in two_days.chain([50 * 60, 50 * 60 + 1, 50 * 60 + 2, 50 * 60 + 3, 50 * 60 + 4]) {
            if come_back(&mut returns, start, minute) == [3] {
                returns.mark_alerted(3, start + Duration::from_secs(minute * 60));
                told.push(minute);
            }
        }
        assert_eq!(told, [20, 24 * 60 + 20, 50 * 60 + 4]);
    }
}
