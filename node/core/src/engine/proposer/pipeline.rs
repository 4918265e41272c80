//! Decides when a batch may be proposed while earlier ones are in flight.
//!
//! Waiting for them costs a request half a round trip on average, but each further batch costs as much CPU as a dozen decisions.
//! So the interval between two batches grows with the number of waiting requests. A few overlapping requests hardly wait, while
//! under heavy load the batch in flight commits first, and batches stay large.
//!
//! The next batch follows after 0.5 ms for each request that is in flight or in that batch: 1 ms for two callers, and 32 ms for
//! 64 callers. By calculation, the wait averages under a fifth of a round trip up to 500 requests a second. From 1,000 a second,
//! the batch in flight commits first. A fixed interval would shrink batches when CPU is scarcest.
//!
//! Up to 32 batches are in flight, or 4 once they take 4 MiB.

use super::FULL_BYTES;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// Batches that may be in flight, however large they are.
const LARGE_BATCHES_MAX: usize = 4;
/// Batches that may be in flight while they take less than [`BYTES_MAX`] together. With [`INTERVAL_PER_REQUEST`], it takes a round trip
/// of over 250 ms to reach this. An openraft follower queues 64 unanswered appends.
const BATCHES_MAX: usize = 32;
const BYTES_MAX: usize = LARGE_BATCHES_MAX * FULL_BYTES;
/// What each request in flight or in the next batch adds to the interval. It is about the CPU time that a request costs the cluster.
const INTERVAL_PER_REQUEST: Duration = Duration::from_micros(500);

/// The batches in flight that were decided on one head.
#[derive(Default)]
pub(super) struct Pipeline {
    /// Oldest first.
    in_flight: VecDeque<ProposedBatch>,
    /// Whether a batch of this head has been accepted. Until then only one may be in flight, because an abandoned batch of an
    /// earlier head could still commit in its place. If both had the same number of records, a second batch would pass the
    /// revision check and be applied to the wrong state.
    is_confirmed: bool,
}

struct ProposedBatch {
    decisions: usize,
    bytes: usize,
    at: Instant,
}

impl Pipeline {
    pub(super) fn on_proposed(&mut self, decisions: usize, bytes: usize) {
        self.in_flight.push_back(ProposedBatch { decisions, bytes, at: Instant::now() });
    }

    /// Records the outcome of the oldest batch.
    pub(super) fn on_finished(&mut self, is_accepted: bool) {
        self.in_flight.pop_front();
        self.is_confirmed = is_accepted;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Whether another batch may be in flight.
    pub(super) fn has_capacity(&self) -> bool {
        let bytes: usize = self.in_flight.iter().map(|batch| batch.bytes).sum();
        let batches_max = if bytes < BYTES_MAX { BATCHES_MAX } else { LARGE_BATCHES_MAX };
        self.is_empty() || (self.is_confirmed && self.in_flight.len() < batches_max)
    }

    /// Returns until when a partial batch of `decisions` waits for those in flight, or `None` if it is due now.
    pub(super) fn deadline(&self, decisions: usize) -> Option<Instant> {
        let newest = self.in_flight.back()?;
        let requests = decisions + self.in_flight.iter().map(|batch| batch.decisions).sum::<usize>();
        let until = newest.at + INTERVAL_PER_REQUEST * u32::try_from(requests).unwrap_or(u32::MAX);
        (Instant::now() < until).then_some(until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_batch_of_a_head_is_in_flight_alone() {
        let mut pipeline = Pipeline::default();
        assert!(pipeline.has_capacity());
        pipeline.on_proposed(1, 100);
        assert!(!pipeline.has_capacity());
        pipeline.on_finished(true);
        pipeline.on_proposed(1, 100);
        assert!(pipeline.has_capacity());
    }

    fn confirmed() -> Pipeline {
        Pipeline { is_confirmed: true, ..Pipeline::default() }
    }

    #[test]
    fn fewer_large_batches_than_small_ones_are_in_flight() {
        for (bytes, batches) in [(100, BATCHES_MAX), (FULL_BYTES / 2, 8), (6 * FULL_BYTES, LARGE_BATCHES_MAX)] {
            let mut pipeline = confirmed();
            while pipeline.has_capacity() {
                pipeline.on_proposed(1, bytes);
            }
            assert_eq!(pipeline.in_flight.len(), batches);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_5_ms_apart_do_not_wait_during_a_round_trip_of_40_ms() {
        let mut pipeline = confirmed();
        for _ in 0..8 {
            assert!(pipeline.has_capacity());
            assert_eq!(pipeline.deadline(1), None);
            pipeline.on_proposed(1, 100);
            tokio::time::advance(Duration::from_millis(5)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_interval_grows_with_the_callers_and_ends_with_the_commit() {
        for (decisions, interval_ms) in [(1, 1), (32, 32)] {
            let mut pipeline = confirmed();
            pipeline.on_proposed(decisions, 100);
            assert_eq!(pipeline.deadline(decisions), Some(Instant::now() + Duration::from_millis(interval_ms)));
            pipeline.on_finished(true);
            assert_eq!(pipeline.deadline(decisions), None);
        }
    }
}
