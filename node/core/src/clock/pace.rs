//! Time that goes on from a stamp, whatever clocks say.

use super::Clock;
use node_domain::ids::Stamp;
use tokio::time::Instant;

/// A stamp, and when it was that time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    stamp: Stamp,
    at: Instant,
}

impl Pace {
    pub(crate) fn new(stamp: Stamp) -> Pace {
        Pace { stamp, at: Instant::now() }
    }

    pub(crate) fn at_full_pace(&self) -> Stamp {
        Stamp(self.stamp.0.saturating_add(self.elapsed_us()))
    }

    /// The time of the log's next record. Where the log is ahead of the clock, because the clock was wrong once, its time goes on at three
    /// quarters of the pace until the clock has caught up: it never stands still, so that tokens end, and never goes back.
    pub(crate) fn next(&mut self, clock: &dyn Clock) -> Stamp {
        let (now, going_on) = (clock.now(), Stamp(self.stamp.0.saturating_add(self.elapsed_us() / 4 * 3)));
        if now < going_on {
            return going_on;
        }
        *self = Pace::new(now);
        now
    }

    fn elapsed_us(&self) -> u64 {
        u64::try_from(self.at.elapsed().as_micros()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    struct Fixed(Stamp);

    impl Clock for Fixed {
        fn now(&self) -> Stamp {
            self.0
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_logs_time_goes_on_while_the_clock_is_behind_it() {
        let (mut pace, clock) = (Pace::new(Stamp(7_200_000_000)), Fixed(Stamp(5)));
        tokio::time::advance(Duration::from_secs(8)).await;
        assert_eq!(pace.next(&clock), Stamp(7_206_000_000));
        tokio::time::advance(Duration::from_secs(8)).await;
        assert_eq!(pace.next(&clock), Stamp(7_212_000_000));
        assert_eq!(pace.next(&Fixed(Stamp(9_000_000_000))), Stamp(9_000_000_000), "the clock has caught up");
        assert_eq!(pace.next(&clock), Stamp(9_000_000_000));
    }
}
