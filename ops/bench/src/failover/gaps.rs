//! Computes gaps: periods in which no write was acknowledged.

use std::time::Duration;

use super::history::Write;

/// The longest gaps after one fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Gap {
    /// The longest time without any acknowledged write.
    pub(super) cluster: Duration,
    /// The longest time that a single writer went without an acknowledged write.
    pub(super) writer: Duration,
}

/// The longest gaps between `injected_at` and `end`. `writes` must be ordered by the time of their acknowledgement.
pub(super) fn longest(writes: &[Write], writers: usize, injected_at: Duration, end: Duration) -> Gap {
    let within = || writes.iter().filter(move |write| write.finished >= injected_at && write.finished <= end);
    let cluster = longest_gap(within().map(|write| write.finished), injected_at, end);
    let writer_gap =
        |writer| longest_gap(within().filter(|write| write.writer == writer).map(|write| write.finished), injected_at, end);
    Gap { cluster, writer: (0..writers).map(writer_gap).max().unwrap_or_default() }
}

/// Whether every writer has an acknowledged write that started after `injected_at`.
pub(super) fn has_recovered(writes: &[Write], writers: usize, injected_at: Duration) -> bool {
    (0..writers).all(|writer| writes.iter().any(|write| write.writer == writer && write.started > injected_at))
}

/// Returns the longest gap, not the first: a response that was in flight when the leader failed must not hide the outage after
/// it.
fn longest_gap(acknowledged_at: impl Iterator<Item = Duration>, from: Duration, to: Duration) -> Duration {
    let mut last = from;
    let mut longest = Duration::ZERO;
    for time in acknowledged_at.chain([to]) {
        longest = longest.max(time.saturating_sub(last));
        last = last.max(time);
    }
    longest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(writer: usize, started_ms: u64, finished_ms: u64) -> Write {
        let started = Duration::from_millis(started_ms);
        let finished = Duration::from_millis(finished_ms);
        Write { writer, started, finished }
    }

    #[test]
    fn a_response_in_flight_does_not_hide_the_gap_after_it() {
        let writes = [write(0, 90, 101), write(1, 95, 102), write(0, 102, 700), write(1, 110, 900), write(0, 701, 905)];
        let gap = longest(&writes, 2, Duration::from_millis(100), Duration::from_millis(905));
        assert_eq!(gap.cluster, Duration::from_millis(598));
        assert_eq!(gap.writer, Duration::from_millis(798));
    }

    #[test]
    fn recovery_needs_a_write_from_every_writer_that_started_after_the_fault() {
        let injected_at = Duration::from_millis(100);
        let writes = [write(0, 110, 120), write(1, 99, 130)];
        assert!(!has_recovered(&writes, 2, injected_at));
        assert!(has_recovered(&[&writes[..], &[write(1, 131, 140)]].concat(), 2, injected_at));
    }

    #[test]
    fn a_gap_that_lasts_until_the_end_is_measured() {
        let gap = longest(&[], 1, Duration::from_millis(100), Duration::from_millis(400));
        assert_eq!(gap.cluster, Duration::from_millis(300));
    }
}
