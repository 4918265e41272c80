//! Time that continues from a known value by the monotonic clock.

use node_domain::ids::{ClockTime, Stamp};
use tokio::time::Instant;

/// A clock reading, and when it was taken.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    time: ClockTime,
    at: Instant,
}

impl Reading {
    pub(super) fn new(time: ClockTime) -> Reading {
        Reading { time, at: Instant::now() }
    }

    /// What that clock says now, unless it has jumped.
    pub(super) fn extrapolated(&self) -> ClockTime {
        ClockTime(self.time.0.saturating_add(elapsed_us(self.at)))
    }
}

/// Log time between records. It advances at three quarters of normal speed: tokens still expire, and a clock that is behind catches up.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    stamp: Stamp,
    at: Instant,
}

impl Pace {
    pub(crate) fn new(stamp: Stamp) -> Pace {
        Pace { stamp, at: Instant::now() }
    }

    /// The current log time, which is at least `floor`. It never goes back.
    pub(crate) fn at_least(&mut self, floor: Stamp) -> Stamp {
        let continued = Stamp(self.stamp.0.saturating_add(elapsed_us(self.at) / 4 * 3));
        if floor < continued {
            return continued;
        }
        *self = Pace::new(floor);
        floor
    }
}

fn elapsed_us(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn the_logs_time_goes_on_while_the_clock_is_behind_it() {
        let mut pace = Pace::new(Stamp(7_200_000_000));
        let clock = Stamp(5);
        tokio::time::advance(Duration::from_secs(8)).await;
        assert_eq!(pace.at_least(clock), Stamp(7_206_000_000));
        tokio::time::advance(Duration::from_secs(8)).await;
        assert_eq!(pace.at_least(clock), Stamp(7_212_000_000));
        assert_eq!(pace.at_least(Stamp(9_000_000_000)), Stamp(9_000_000_000), "the clock has caught up");
        assert_eq!(pace.at_least(clock), Stamp(9_000_000_000));
    }
}
