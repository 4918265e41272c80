//! Tracks recent forward jumps of the clock, so that they cannot make anything old enough to be deleted.
//!
//! A node cannot tell a wrong clock from a corrected one or from downtime. So in all three cases, retention ignores the skipped
//! time until the node has run for another week. That only delays deletions.

use node_domain::ids::ClockTime;
use serde::{Deserialize, Serialize};

/// Long enough for someone to notice a wrong clock, even over a holiday.
const PROBATION_US: u64 = 7 * 24 * 3_600_000_000;
/// Smaller steps are ordinary corrections or restarts.
const JUMP_US_MIN: u64 = 10 * 60_000_000;
/// Further jumps are merged into the newest one.
const JUMPS_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Jumps {
    /// The last reading of the clock.
    seen: ClockTime,
    /// Oldest first.
    pending: Vec<Jump>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Jump {
    size_us: u64,
    probation_left_us: u64,
}

impl Jumps {
    pub(super) fn since(seen: ClockTime) -> Jumps {
        Jumps { seen, pending: Vec::new() }
    }

    /// Takes a reading of the clock, `elapsed_us` of monotonic time after the last one. Returns it without the pending jumps.
    pub(super) fn observe(&mut self, now: ClockTime, elapsed_us: u64) -> ClockTime {
        let expected_us = std::mem::replace(&mut self.seen, now).0.saturating_add(elapsed_us);
        let is_jump = now.0.abs_diff(expected_us) >= JUMP_US_MIN;
        let mut back_us = if is_jump { expected_us.saturating_sub(now.0) } else { 0 };
        for jump in self.pending.iter_mut().rev() {
            let undone_us = back_us.min(jump.size_us);
            back_us -= undone_us;
            jump.size_us -= undone_us;
            jump.probation_left_us = jump.probation_left_us.saturating_sub(elapsed_us);
        }
        self.pending.retain(|jump| jump.size_us >= JUMP_US_MIN && jump.probation_left_us > 0);
        if is_jump && now.0 > expected_us {
            let merged = if self.pending.len() >= JUMPS_MAX { self.pending.pop() } else { None };
            let size_us = (now.0 - expected_us).saturating_add(merged.map_or(0, |jump| jump.size_us));
            self.pending.push(Jump { size_us, probation_left_us: PROBATION_US });
        }
        ClockTime(now.0.saturating_sub(self.pending_us()))
    }

    pub(super) fn pending_us(&self) -> u64 {
        self.pending.iter().map(|jump| jump.size_us).fold(0, u64::saturating_add)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_US: u64 = 24 * 3_600_000_000;

    /// The retention time after each reading, given as the clock's day and the days that really passed. The clock starts on day 100.
    fn days<const N: usize>(readings: [(u64, u64); N]) -> [u64; N] {
        let mut jumps = Jumps::since(ClockTime(100 * DAY_US));
        readings.map(|(day, elapsed)| jumps.observe(ClockTime(day * DAY_US), elapsed * DAY_US).0 / DAY_US)
    }

    #[test]
    fn a_steady_clock_delays_nothing() {
        assert_eq!(days([(101, 1), (131, 30)]), [101, 131]);
    }

    #[test]
    fn each_jump_counts_after_its_own_week() {
        assert_eq!(days([(160, 0), (176, 6), (177, 1), (183, 6)]), [100, 106, 167, 183]);
    }

    #[test]
    fn a_corrected_jump_never_counts() {
        assert_eq!(days([(160, 0), (101, 1), (111, 10)]), [100, 101, 111]);
    }

    #[test]
    fn what_was_dated_by_a_clock_that_was_behind_is_not_old_at_once() {
        assert_eq!(days([(10, 0), (101, 1), (108, 7)]), [10, 11, 108]);
    }

    #[test]
    fn many_jumps_take_bounded_space_and_none_is_lost() {
        let mut jumps = Jumps::since(ClockTime(0));
        assert!((1..200).all(|day| jumps.observe(ClockTime(day * DAY_US), 0) == ClockTime(0)));
        assert_eq!(jumps.pending.len(), JUMPS_MAX);
    }
}
