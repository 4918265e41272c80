//! When log entries were committed, by the leader's monotonic clock. This turns a lag in entries into a lag in time.

use std::time::Duration;
use tokio::time::Instant;

const SAMPLES_MAX: usize = 1024;

/// Samples of the commit index, oldest first. Older ones are merged, which can only overstate a lag.
#[derive(Default)]
pub(super) struct CommitTimes(Vec<(u64, Instant)>);

impl CommitTimes {
    pub(super) fn record(&mut self, committed: u64, now: Instant) {
        if self.0.last().is_some_and(|(last, _)| *last >= committed) {
            return;
        }
        self.0.push((committed, now));
        if self.0.len() > SAMPLES_MAX {
            // Merge the two adjacent samples that span the least time relative to their age, so that the error stays a small
            // fraction of any lag.
            let share =
                |at: &usize| (self.0[at + 2].1 - self.0[*at].1).as_micros() * 1_000_000 / ((now - self.0[*at].1).as_micros() + 1);
            let at = (0..self.0.len() - 2).min_by_key(share).unwrap_or(0);
            self.0[at].0 = self.0.remove(at + 1).0;
        }
    }

    /// Returns the age of the oldest entry after `acknowledged`. Entries that predate the first sample get that sample's time.
    pub(super) fn lag(&self, acknowledged: u64, now: Instant) -> Duration {
        let first_missing = self.0.partition_point(|(committed, _)| *committed <= acknowledged);
        self.0.get(first_missing).map_or(Duration::ZERO, |(_, at)| now - *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_is_the_age_of_the_oldest_missing_entry() {
        let mut times = CommitTimes::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (committed, seconds) in [(10, 0), (20, 1), (20, 2), (21, 60)] {
            times.record(committed, at(seconds));
        }
        assert_eq!([3, 10, 19, 20, 21, 22].map(|index| times.lag(index, at(61)).as_secs()), [61, 60, 60, 1, 0, 0]);
    }

    #[test]
    fn merged_samples_overstate_a_lag_by_little_and_never_understate_it() {
        let mut times = CommitTimes::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        (1..=2000).for_each(|index| times.record(index, at(index)));
        assert_eq!(times.0.len(), SAMPLES_MAX);
        for acknowledged in 0..2000 {
            let lag = times.lag(acknowledged, at(2000)).as_secs();
            let exact = 1999 - acknowledged;
            assert!((exact..=exact + exact / 50).contains(&lag), "{lag} for {exact}");
        }
    }
}
