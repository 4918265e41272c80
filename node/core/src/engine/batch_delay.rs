//! Whether a batch waits for callers who were answered just now.
//!
//! A batch costs all nodes together as much as a dozen decisions do, however many it holds. Where many callers ask again and again, those who
//! were answered are back in a moment. So a batch waits until it holds half of all callers, though no longer than the last one took. The other
//! half is answered while it is under way, and no processor stands still. One caller, or a few, never make a batch wait.

use std::time::Duration;
use tokio::time::Instant;

/// Minimum callers who have yet to come back for a batch to wait for them.
const EXPECTED_MIN: usize = 8;
/// Maximum time that a batch waits.
const WAIT_MAX: Duration = Duration::from_millis(4);

/// Callers who ask again and again.
#[derive(Debug, Default)]
pub(crate) struct BatchDelay {
    /// Callers of the batch that was answered last who have not asked again.
    last: usize,
    /// The same for the batch before it, whose callers may still be reading their answers. Nobody waits for callers who were answered earlier.
    previous: usize,
    /// Until when the next batch waits for them.
    until: Option<Instant>,
}

impl BatchDelay {
    /// The callers of a batch were answered now: how many there were, and how long the batch took.
    pub(crate) fn record_batch(&mut self, callers: usize, took: Duration) {
        (self.previous, self.last) = (self.last, callers);
        self.until = Some(Instant::now() + took.min(WAIT_MAX));
    }

    /// A caller asks. He counts as one of those who were answered, whoever he is.
    pub(crate) fn record_request(&mut self) {
        let expected = if self.previous > 0 { &mut self.previous } else { &mut self.last };
        *expected = expected.saturating_sub(1);
    }

    /// Until when a batch that holds so many decisions waits for more. `None`: it is due now.
    pub(crate) fn deadline(&mut self, decisions: usize) -> Option<Instant> {
        let expected = self.previous + self.last;
        if expected < EXPECTED_MIN || decisions >= expected {
            return None;
        }
        let until = self.until.filter(|until| Instant::now() < *until);
        if until.is_none() {
            // Whoever has not come back by now has nothing more to ask.
            (self.previous, self.last) = (0, 0);
        }
        until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_batch_waits_until_it_holds_half_of_all_callers() {
        let mut crowd = BatchDelay::default();
        assert_eq!(crowd.deadline(1), None);
        crowd.record_batch(40, WAIT_MAX);
        assert!(crowd.deadline(24).is_some(), "24 others have asked meanwhile");
        (0..8).for_each(|_| crowd.record_request());
        assert_eq!(crowd.deadline(32), None);
        crowd.record_batch(32, WAIT_MAX);
        assert!(crowd.deadline(40).is_some(), "32 of the batch before are still being answered");
    }

    #[tokio::test(start_paused = true)]
    async fn a_few_are_no_crowd_and_nobody_waits_twice_for_those_who_stay_away() {
        let mut crowd = BatchDelay::default();
        for _ in 0..EXPECTED_MIN {
            crowd.record_batch(1, WAIT_MAX);
            assert_eq!(crowd.deadline(1), None, "callers who take their time");
        }
        crowd.record_batch(40, WAIT_MAX);
        tokio::time::advance(WAIT_MAX).await;
        assert_eq!(crowd.deadline(1), None, "it has waited long enough");
        crowd.record_batch(EXPECTED_MIN - 1, WAIT_MAX);
        assert_eq!(crowd.deadline(1), None);
    }
}
