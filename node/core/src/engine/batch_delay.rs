//! Decides whether to delay a batch for callers that have just received their replies.
//!
//! A batch costs the cluster as much as a dozen decisions, whatever its size. When many callers send requests in a loop, they
//! return right after each reply. So a batch waits until it holds half of all callers, but no longer than the previous batch
//! took. The other half gets its replies while the batch is in flight, so no CPU is idle. A few callers never delay a batch.

use std::time::Duration;
use tokio::time::Instant;

/// A batch waits only if at least this many callers are expected to return.
const EXPECTED_MIN: usize = 8;
/// Maximum time that a batch waits.
const WAIT_MAX: Duration = Duration::from_millis(4);

/// Estimates how many callers are about to send another request.
#[derive(Debug, Default)]
pub(crate) struct BatchDelay {
    /// Callers of the last completed batch that have not sent another request.
    last: usize,
    /// The same for the previous batch, whose callers may still be reading their replies. Older batches are ignored.
    previous: usize,
    /// Until when the next batch waits for them.
    until: Option<Instant>,
}

impl BatchDelay {
    /// Records that a batch has completed, with its number of callers and its duration.
    pub(crate) fn record_batch(&mut self, callers: usize, took: Duration) {
        self.previous = self.last;
        self.last = callers;
        self.until = Some(Instant::now() + took.min(WAIT_MAX));
    }

    /// Records a request. Any request is assumed to come from a returning caller.
    pub(crate) fn record_request(&mut self) {
        let expected = if self.previous > 0 { &mut self.previous } else { &mut self.last };
        *expected = expected.saturating_sub(1);
    }

    /// Returns until when a batch of `decisions` should wait for more, or `None` if it is due now.
    pub(crate) fn deadline(&mut self, decisions: usize) -> Option<Instant> {
        let expected = self.previous + self.last;
        if expected < EXPECTED_MIN || decisions >= expected {
            return None;
        }
        let until = self.until.filter(|until| Instant::now() < *until);
        if until.is_none() {
            // Callers that have not returned by now are assumed to be done.
            self.previous = 0;
            self.last = 0;
        }
        until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_batch_waits_until_it_holds_half_of_all_callers() {
        let mut delay = BatchDelay::default();
        assert_eq!(delay.deadline(1), None);
        delay.record_batch(40, WAIT_MAX);
        assert!(delay.deadline(24).is_some(), "24 others have asked meanwhile");
        (0..8).for_each(|_| delay.record_request());
        assert_eq!(delay.deadline(32), None);
        delay.record_batch(32, WAIT_MAX);
        assert!(delay.deadline(40).is_some(), "32 of the batch before are still being answered");
    }

    #[tokio::test(start_paused = true)]
    async fn small_batches_are_not_delayed_and_a_delay_is_not_repeated_after_it_expires() {
        let mut delay = BatchDelay::default();
        for _ in 0..EXPECTED_MIN {
            delay.record_batch(1, WAIT_MAX);
            assert_eq!(delay.deadline(1), None, "callers who take their time");
        }
        delay.record_batch(40, WAIT_MAX);
        tokio::time::advance(WAIT_MAX).await;
        assert_eq!(delay.deadline(1), None, "it has waited long enough");
        delay.record_batch(EXPECTED_MIN - 1, WAIT_MAX);
        assert_eq!(delay.deadline(1), None);
    }
}
